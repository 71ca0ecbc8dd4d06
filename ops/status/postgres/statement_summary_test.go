package postgres

import "testing"

func TestStatementSummaryReturnsCommandAndTable(t *testing.T) {
	t.Parallel()
	for sql, want := range map[string]string{
		`SELECT * FROM orders WHERE id = $1`: "SELECT … FROM orders",
		`SELECT "public"."Order"."id", "public"."Order"."total" FROM "public"."Order" WHERE ("public"."Order"."id" = $1 AND $2=$3) LIMIT $4 OFFSET $5`: "SELECT … FROM Order",
		`select "id", (select count(*) from "items" where "order" = "orders"."id") from "orders" "o" limit $1`:                                         "SELECT … FROM orders",
		`SELECT extract($1 FROM placed_at) FROM shop.orders`:                                                                                           "SELECT … FROM shop.orders",
		`SELECT "from" FROM (SELECT id FROM carts) c`:                                                                                                  `SELECT "from" FROM (SELECT id FROM carts) c`,
		`SELECT o.id FROM ONLY orders o, carts`:                                                                                                        "SELECT … FROM orders",
		`UPDATE "public"."orders" SET "total" = $1 WHERE id = $2`:                                                                                      "UPDATE orders",
		`INSERT INTO orders(id) VALUES ($1)`:                                                                                                           "INSERT INTO orders",
		`DELETE FROM carts`:                                                                                                                            "DELETE FROM carts",
		`WITH old AS (SELECT 1) SELECT * FROM old`:                                                                                                     `WITH old AS (SELECT 1) SELECT * FROM old`,
		`SELECT $1`: `SELECT $1`,
		``:          ``,
	} {
		if got := NormalizedSQL(sql).Summarize(); got != want {
			t.Errorf("%s\n got %s\nwant %s", sql, got, want)
		}
	}
}

func TestStatementOfPostgRESTIsNamedByItsTable(t *testing.T) {
	t.Parallel()
	const answer = `) SELECT $3::bigint AS total_result_set, pg_catalog.count(_postgrest_t) AS page_total
		FROM ( SELECT * FROM pgrst_source ) _postgrest_t`
	const body = `FROM (SELECT $1 AS json_data) pgrst_payload,
		LATERAL (SELECT "id" FROM json_to_record(pgrst_payload.json_data) AS _("id" integer) ) pgrst_body `

	for _, tt := range []struct{ source, want string }{
		{` SELECT "public"."notes".* FROM "public"."notes" WHERE "public"."notes"."id" = $1 `, "SELECT … FROM notes"},
		{`SELECT "api"."words"("notes") AS "words" FROM "api"."notes"`, "SELECT … FROM api.notes"},
		{
			`SELECT "public"."carts".*, row_to_json("b".*) FROM "public"."carts"
				LEFT JOIN LATERAL ( SELECT "name" FROM "public"."buyers" ) AS "b" ON $1`,
			"SELECT … FROM carts",
		},
		{`INSERT INTO "public"."notes"("id") SELECT "pgrst_body"."id" ` + body + `RETURNING $2`, "INSERT INTO notes"},
		{`UPDATE "public"."notes" SET "id" = "pgrst_body"."id" ` + body + `RETURNING $2`, "UPDATE notes"},
		{`DELETE FROM "public"."notes" WHERE "public"."notes"."id" = $1 RETURNING $2`, "DELETE FROM notes"},
		{`SELECT "pgrst_call".* FROM "public"."list_notes"() pgrst_call`, "SELECT … FROM list_notes()"},
		{
			`SELECT pgrst_call.pgrst_scalar ` + body +
				`, LATERAL (SELECT "public"."pay"("id" := pgrst_body."id") pgrst_scalar) pgrst_call`,
			"SELECT … FROM pay()",
		},
	} {
		for _, ending := range []string{answer, ""} { // the server cuts long texts
			if got := NormalizeSQL("WITH pgrst_source AS (" + tt.source + ending).Summarize(); got != tt.want {
				t.Errorf("%s\n got %s\nwant %s", tt.source, got, tt.want)
			}
		}
	}

	const want = "SELECT id FROM notes WHERE owner = $1"
	sql := NormalizeSQL(`WITH pgrst_source AS ( SELECT "id" FROM "public"."notes" WHERE "owner" = $1 ` + answer)
	if got := sql.Abbreviate(); got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestAbbreviatedStatementKeepsTableAndCondition(t *testing.T) {
	t.Parallel()
	for sql, want := range map[NormalizedSQL]string{
		`SELECT id FROM parcel WHERE tracking = $1`: `SELECT id FROM parcel WHERE tracking = $1`,
		`SELECT "public"."Order"."id", "public"."Order"."total" FROM "public"."Order" WHERE "public"."Order"."userId" = $1`: `SELECT … FROM Order WHERE userId = $1`,
		`select "id", "name", "email", "created_at", "updated_at" from "users" where "users"."email" = $1`:                  `select … from users where email = $1`,
		`SELECT o.id FROM orders o JOIN carts ON carts.id = o.cart`:                                                         `SELECT o.id FROM orders o JOIN carts ON carts.id = o.cart`,
		`UPDATE "public"."carts" SET "total" = $1 RETURNING "public"."carts"."id", "public"."carts"."total"`:                `UPDATE carts SET total = $1 RETURNING …`,
		`SELECT refresh_all_the_reports_of_this_month($1)`:                                                                  `SELECT refresh_all_the_reports_of_this_month($1)`,
		`SELECT`: `SELECT`,
		``:       ``,
	} {
		if got := sql.Abbreviate(); got != want {
			t.Errorf("%s: got %q, want %q", sql, got, want)
		}
	}
}

func TestAbbreviatedStatementKeepsTablesOfItsSubqueries(t *testing.T) {
	t.Parallel()
	const list = "customer_id, date_trunc($1, placed_at), sum(total), extract($2 FROM placed_at)"
	for sql, want := range map[NormalizedSQL]string{
		"WITH sums AS (SELECT " + list + " FROM orders) SELECT * FROM sums":  "WITH sums AS (SELECT … FROM orders) SELECT * FROM sums",
		"SELECT count(*) FROM (SELECT " + list + " FROM orders) s":           "SELECT count(*) FROM (SELECT … FROM orders) s",
		"INSERT INTO sums SELECT " + list + " FROM orders RETURNING " + list: "INSERT INTO sums SELECT … FROM orders RETURNING …",
		"SELECT id FROM carts UNION SELECT " + list + " FROM orders":         "SELECT id FROM carts UNION SELECT … FROM orders",
		"SELECT (SELECT $1), (SELECT " + list + " FROM orders)":              "SELECT (SELECT $1), (SELECT … FROM orders)",
	} {
		if got := sql.Abbreviate(); got != want {
			t.Errorf("%s: got %q, want %q", sql, got, want)
		}
	}
}

func FuzzAbbreviate(f *testing.F) {
	f.Add("WITH s AS (SELECT a FROM t) INSERT INTO u SELECT (SELECT 1) FROM s RETURNING a")
	f.Add("SELECT customer_id, placed_at, total, note RETURNING a FROM t")
	f.Add(") SELECT ( ) ) SELECT customer_id, placed_at, total, note ( FROM ) FROM")
	f.Fuzz(func(t *testing.T, sql string) {
		if got := NormalizedSQL(sql).Abbreviate(); len(got) > len(sql) {
			t.Errorf("%q became the longer text %q", sql, got)
		}
	})
}

func TestRemovedValuesBecomeNumberedParameters(t *testing.T) {
	t.Parallel()
	got := NormalizeSQL(`SELECT "a?" FROM t WHERE a = 'x' AND b = $2 LIMIT 10`).WithParameters()
	if want := `SELECT "a?" FROM t WHERE a = $3 AND b = $2 LIMIT $4`; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
