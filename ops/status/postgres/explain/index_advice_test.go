package explain

import (
	"fmt"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/status/postgres"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
	"github.com/dbbot/dbbot/ops/testkit/pgtest"
)

var ormSchema = []string{
	`SET synchronous_commit = on`, // VACUUM marks only pages whose commits are on disk
	`CREATE TYPE "Status" AS ENUM ('NEW', 'PAID', 'SENT')`,
	`CREATE TABLE "User" (id int PRIMARY KEY, email varchar(200), "deletedAt" timestamp, note text)`,
	`INSERT INTO "User" SELECT n, 'u' || n, NULL, repeat('x', 200) FROM generate_series(1, 20000) n`,
	`CREATE TABLE "Order" (id int PRIMARY KEY, "userId" int, status "Status", total int, "createdAt" timestamp, meta jsonb, note text)`,
	`INSERT INTO "Order" SELECT n, n % 4000, (enum_range(NULL::"Status"))[1 + n % 3], n, timestamp '2026-01-01' + n * 7919 % 20011 * interval '10 min',
		jsonb_build_object('ref', 'r' || n), repeat('x', 600) FROM generate_series(1, 20000) n`,
	`CREATE TABLE "Product" (id int PRIMARY KEY, name text, description text, tags text[], note text)`,
	`INSERT INTO "Product" SELECT n, left(md5(n::text), 9), right(md5(n::text), 9), ARRAY['t' || n % 9000], repeat('x', 200) FROM generate_series(1, 20000) n`,
	`CREATE TABLE "OrderItem" (id int PRIMARY KEY, "orderId" int, "productId" int, note text)`,
	`INSERT INTO "OrderItem" SELECT n, n / 2, n % 5000, repeat('x', 200) FROM generate_series(1, 20000) n`,
	`CREATE TABLE events (id int PRIMARY KEY, tenant_id int, payload jsonb, created_at timestamptz, note text)`,
	`INSERT INTO events SELECT n, n % 20, jsonb_build_object('sessionId', 's' || n), timestamptz '2026-01-01' + n * interval '1 min',
		repeat('x', 300) FROM generate_series(1, 20000) n`,
	`CREATE TABLE posts (id int PRIMARY KEY, author_id int, slug text, published bool, published_at timestamptz, note text)`,
	`INSERT INTO posts SELECT n, n % 5000, 'S' || n, n % 2 = 0, timestamptz '2026-01-01' + n * 7919 % 20011 * interval '1 min',
		repeat('x', 300) FROM generate_series(1, 20000) n`,
	`CREATE VIEW live_posts AS SELECT * FROM posts WHERE published`,
	`CREATE TABLE contacts (id int PRIMARY KEY, team int, owner int, email text, name text, seen int, note text)`,
	`INSERT INTO contacts SELECT n, n % 5, n % 4000, left(md5(n::text), 9), right(md5(n::text), 9), n * 7919 % 20011, repeat('x', 300)
		FROM generate_series(1, 20000) n`,
	`CREATE INDEX ON contacts (team)`,
	`CREATE TABLE badges AS SELECT n AS user_id, repeat('x', 200) AS note FROM generate_series(1, 3000) n`,
	`VACUUM ANALYZE`,
	`SET synchronize_seqscans = off`,
}

type adviceCase struct{ sql, want, jsonKey, problem string }

// ormQueries have the forms that Prisma and Drizzle send. want is the recommended index, or "" if none helps.
var ormQueries = []adviceCase{
	{sql: `SELECT "public"."Order"."id" FROM "public"."Order" WHERE 1=1 ORDER BY "public"."Order"."createdAt" DESC LIMIT 20 OFFSET 0`, want: `Order (createdAt)`},
	{sql: `SELECT id FROM "Order" WHERE "Order"."userId" = 7 ORDER BY "Order"."createdAt" DESC LIMIT 20 OFFSET 0`, want: `Order (userId, createdAt)`},
	{sql: `SELECT id FROM "Order" WHERE status = CAST('PAID'::text AS "Status") ORDER BY "createdAt" DESC LIMIT 20`, want: `Order (status, createdAt)`},
	{sql: `SELECT id FROM "Product" WHERE name::text ILIKE ('%' || 'c4ca42' || '%') ORDER BY id ASC LIMIT 20 OFFSET 0`, want: `Product (name)`},
	{sql: `SELECT id FROM "Product" WHERE (name ILIKE '%c4ca42%' OR description ILIKE '%c4ca42%') OFFSET 0`, want: `Product (name or description)`},
	{sql: `SELECT id FROM "Order" WHERE ("meta"#>ARRAY['ref']::text[])::jsonb::jsonb = '"r7"' OFFSET 0`, want: `Order ((meta #> ARRAY['…']))`, jsonKey: "ref"},
	{sql: `SELECT id FROM "OrderItem" WHERE "orderId" IN (1, 2, 3) OFFSET 0`, want: `OrderItem (orderId)`},
	{sql: `SELECT id FROM "User" WHERE (email = 'u19000' AND "deletedAt" IS NULL) LIMIT 1 OFFSET 0`, want: `User (email, deletedAt)`},
	{sql: `SELECT COUNT(*) FROM (SELECT id FROM "Order" WHERE "createdAt" >= '2026-02-01' AND "createdAt" < '2026-02-01 06:00' OFFSET 0) AS sub`, want: `Order (createdAt)`},
	{sql: `SELECT COUNT(*) FROM (SELECT note FROM "Order" WHERE 1=1 OFFSET 0) AS sub`},
	{sql: `SELECT SUM(total), status FROM "Order" WHERE 1=1 GROUP BY status OFFSET 0`},
	{sql: `SELECT id FROM "Product" WHERE tags @> '{t7}' OFFSET 0`, want: `Product (tags)`},
	{sql: `SELECT id FROM "Order" WHERE EXISTS(SELECT t0."orderId" FROM "OrderItem" AS t0 WHERE t0."productId" = 7 AND "Order".id = t0."orderId" AND t0."orderId" IS NOT NULL)`, want: `OrderItem (productId)`},
	{sql: `UPDATE "Order" SET total = 0 WHERE ("userId" = 7 AND status = CAST('NEW'::text AS "Status"))`, want: `Order (userId, status)`},
	{sql: `select id from events where (tenant_id = 7 and created_at >= '2026-01-02') order by created_at desc limit 20`, want: `events (tenant_id, created_at)`},
	{sql: `select id from events where events.payload->>'sessionId' = 's7'`, want: `events ((payload ->> '…'))`, jsonKey: "sessionId"},
	{sql: `select id from posts where lower(posts.slug) = 's7'`, want: `posts ((lower(slug)))`},
	{sql: `select posts.id from posts inner join "User" on posts.author_id = "User".id where "User".email = 'u7'`, want: `posts (author_id), User (email)`},
	{sql: `select id from posts where published = true order by published_at desc, id asc limit 20`, want: `posts (published, published_at DESC, id)`},
	{sql: `select id from posts order by random() limit 5`},

	{sql: `select id from live_posts where author_id = 8`, want: `posts (published, author_id)`},
	{sql: `select id from posts order by published_at desc nulls last limit 5`, want: `posts (published_at DESC NULLS LAST)`},
	{sql: `select id from events where tenant_id = 3 order by created_at limit 1 for update skip locked`, want: `events (tenant_id, created_at)`},
	{sql: `select id from events where payload @> '{"sessionId": "s7"}'`, want: `events (payload)`},
	{sql: `select id from posts where author_id = (select id from "User" where id = 7)`, want: `posts (author_id)`},
	{sql: `select id from posts where published = false`},
	{sql: `select slug from posts where id = 7`},

	{sql: `select u.id, o.data from "User" u left join lateral (select coalesce(json_agg(json_build_array(o.id, o.total)), '[]'::json) as data
		from "Order" o where o."userId" = u.id) o on true limit 20`, want: `Order (userId)`},
	{sql: `select u.id, o.data from "User" u left join lateral (select json_agg(json_build_array(o.id, i.data)) as data from "Order" o
		left join lateral (select json_agg(i.id) as data from "OrderItem" i where i."orderId" = o.id) i on true
		where o."userId" = u.id) o on true limit 3`, want: `Order (userId), OrderItem (orderId)`},
	{sql: `select u.id, p.data from "User" u left join lateral (select json_agg(p.id) as data from (select * from posts where author_id = u.id
		order by published_at desc limit 3) p) p on true limit 10`, want: `posts (author_id, published_at)`},
	{sql: `select id, (select count(*) from badges where user_id = u.id) from "User" u limit 20`, want: `badges (user_id)`},
	{sql: `SELECT u.id, o.data FROM "User" u LEFT JOIN LATERAL (SELECT COALESCE(JSONB_AGG(JSONB_BUILD_OBJECT(` + strings.Repeat(`'k', o.total, `, 30) +
		`'id', o.id)), '[]') AS data FROM "Order" o WHERE u.id = o."userId") o ON true ORDER BY u.id LIMIT 10 OFFSET 0`, want: `Order (userId)`},
	{sql: `SELECT u.id, COALESCE(a.n, 0) FROM "User" u LEFT JOIN (SELECT "userId", COUNT(*) AS n FROM "Order" WHERE 1=1 GROUP BY "userId") a
		ON u.id = a."userId" WHERE 1=1 ORDER BY u.id LIMIT 20 OFFSET 0`, want: `Order (userId)`},
	{sql: `SELECT u.id, a.n FROM "User" u LEFT JOIN (SELECT author_id, COUNT(*) AS n FROM posts WHERE published = true GROUP BY author_id) a
		ON u.id = a.author_id WHERE u.id BETWEEN 1 AND 3 OFFSET 0`, want: `posts (author_id, published)`},
	{sql: `SELECT u.id, a.n FROM "User" u LEFT JOIN (SELECT "userId", max(note) AS n FROM "Order" GROUP BY "userId") a ON u.id = a."userId"`},
	{sql: `SELECT id FROM contacts WHERE team = 1 AND email ILIKE '%c4ca42%' ORDER BY seen DESC LIMIT 20 OFFSET 0`, want: `contacts (email)`},
	{sql: `SELECT id FROM contacts WHERE team = 1 AND (email LIKE '%c4ca42%' OR name LIKE '%c4ca42%') ORDER BY seen LIMIT 20`, want: `contacts (email or name)`},
	{sql: `SELECT id FROM contacts WHERE owner = 1 AND email ILIKE '%c%'`, want: `contacts (owner)`},
	{sql: `SELECT note FROM "Order" WHERE 1=1 ORDER BY id LIMIT 20 OFFSET 15000`, problem: "OFFSET"},
	{sql: `SELECT o.note, u.email FROM "Order" o LEFT JOIN "User" u ON u.id = o."userId" ORDER BY o.id LIMIT 20 OFFSET 15000`, problem: "OFFSET"},
	{sql: `SELECT total FROM "Order" WHERE 1=1 ORDER BY id LIMIT 20 OFFSET 0`},
	{sql: `SELECT total FROM "Order" ORDER BY random() LIMIT 20 OFFSET 0`},
}

func countBlocks(t *testing.T, app *pgx.Conn, sql string) int {
	t.Helper()
	var plans []struct {
		Plan struct {
			Hit  int `json:"Shared Hit Blocks"`
			Read int `json:"Shared Read Blocks"`
		}
	}
	if err := app.QueryRow(t.Context(), "EXPLAIN (ANALYZE, BUFFERS, FORMAT JSON) "+sql, pgx.QueryExecModeSimpleProtocol).Scan(&plans); err != nil {
		t.Fatal(err)
	}
	return plans[0].Plan.Hit + plans[0].Plan.Read
}

func TestRecommendedIndexesMakeORMQueriesReadTenTimesLess(t *testing.T) {
	testkit.SkipIfShort(t)
	url := pgtest.CreateShop(t, pgtest.TakeServer(t))
	app, explainer := clustertest.Connect(t, url), newTestExplainer(t, postgres.Database{URL: ops.Secret(url)})
	pgtest.ExecSQL(t, app, ormSchema...)
	installHypoPG(t, url) // so that the trial must confirm each index

	for _, query := range ormQueries {
		expectHelpfulAdvice(t, app, explainer, query)
	}
}

// expectHelpfulAdvice builds the indexes as the login of the session, and measures as its default role.
func expectHelpfulAdvice(t *testing.T, app *pgx.Conn, explainer *Explainer, query adviceCase) {
	t.Helper()
	report := runAndExplain(t, app, explainer, query.sql)
	var indexes, statements []string
	for _, remark := range report.Remarks() {
		if remark.Index.SQL != "" {
			indexes = append(indexes, remark.Index.Table+" ("+remark.Index.Columns+")")
			statements = append(statements, remark.Fix.Statements()...)
		}
	}
	if got := strings.Join(indexes, ", "); got != query.want || report.Fault != nil {
		t.Errorf("%s: index = %q, fault = %v, want %q", query.sql, got, report.Fault, query.want)
	}
	if got := fmt.Sprint(ops.Map(report.Remarks(), func(r PlanRemark) string { return r.Problem })); !strings.Contains(got, query.problem) ||
		query.problem == "" && strings.Contains(got, "OFFSET") {
		t.Errorf("%s: problems = %s, want %q", query.sql, got, query.problem)
	}
	if statements == nil {
		return
	}
	if report.IsMeasuredAsCheap() {
		t.Errorf("%s counts as cheap, want that it reads too much", query.sql)
	}

	before := countBlocks(t, app, query.sql)
	pgtest.ExecSQL(t, app, "BEGIN", "SET LOCAL ROLE NONE")
	pgtest.ExecSQL(t, app, ops.Map(statements, strings.NewReplacer(" CONCURRENTLY", "", keyPlaceholder, query.jsonKey).Replace)...)
	pgtest.ExecSQL(t, app, "RESET ROLE")
	if after := countBlocks(t, app, query.sql); after*10 > before {
		t.Errorf("%s reads %d blocks after %q, want a tenth of %d", query.sql, after, statements, before)
	}
	pgtest.ExecSQL(t, app, "ROLLBACK")
}

func TestIndexIsRecommendedUntilItExistsAndAlsoWithoutRowCounts(t *testing.T) {
	testkit.SkipIfShort(t)
	url := pgtest.CreateShop(t, pgtest.TakeServer(t))
	app, monitor := clustertest.Connect(t, url), pgtest.CreateRole(t, url, "monitor")
	pgtest.ExecSQL(t, app, "GRANT pg_monitor TO monitor",
		"CREATE TABLE jobs (id int PRIMARY KEY, queue int, due date, done date, args jsonb, note text)",
		"INSERT INTO jobs SELECT n, n % 9, date '2026-01-01' + n % 900, NULL, '{}', repeat('x', 99) FROM generate_series(1, 20000) n",
		"CREATE INDEX ON jobs (queue, due DESC NULLS LAST)", "ANALYZE jobs")
	explainer := newTestExplainer(t, postgres.Database{URL: ops.Secret(monitor), MigrateURL: ops.Secret(url)})

	typed := explainer.Explain(t.Context(), "orders", "SELECT id FROM jobs WHERE args ->> 'user' = 'ana'").Remarks()
	if len(typed) != 1 || strings.Contains(typed[0].Problem, "keep") || !strings.Contains(typed[0].Fix.Verbatim(), "((args ->> 'user'::text))") {
		t.Errorf("typed SQL: remarks = %+v, want the index with its key, and no estimate", typed)
	}

	const sql = "SELECT id FROM jobs WHERE queue = 3 AND done IS NULL ORDER BY due DESC LIMIT 5"
	index := runAndExplain(t, app, explainer, sql).MissingIndex()
	if index.Columns != "queue, due" {
		t.Fatalf("index = %+v, want one on queue and due, because the existing one has another order", index)
	}
	pgtest.ExecSQL(t, app, index.SQL)
	if again := runAndExplain(t, app, explainer, sql).MissingIndex(); again.SQL != "" {
		t.Errorf("after it was built: index = %+v, want none", again)
	}
}

func TestIndexKeysAreEqualitiesAndThenOneRange(t *testing.T) {
	scan := tableScan{node: &PlanNode{Alias: "o"}, table: PlanTable{ColumnTypes: map[string]string{"c": "varchar", "at": "timestamptz"}}}
	for condition, want := range map[Expression]string{
		"(o.customer = $1)": "customer",
		"((o.a = $1) AND (o.b > $2) AND ((o.c)::text = $3))":            "a c b",
		`((o."Odd one" = ANY ($1)) AND (o.d = $2))`:                     `d "Odd one"`,
		"((o.a = $1) OR (o.b = $2))":                                    "a, b",
		"((o.a = $1) OR (other.b = $2))":                                "",
		"(lower(o.email) = $1)":                                         "(lower(email))",
		"((o.at >= $1) AND (o.at < $2) AND (o.price <= $3))":            "at",
		"(c.id = o.customer)":                                           "customer",
		"(NOT o.done)":                                                  "done",
		"((o.a = $1) AND (other.b = $2) AND (date_part($3, o.x) = $4))": "a",
		"((o.a = (InitPlan 1).col1) AND (NOT (hashed SubPlan 2)))":      "a",
		"((o.at)::text = $1)":                                           "",
		"(o.a = o.b)":                                                   "",
		"(o.a <> $1)":                                                   "",
		"":                                                              "",
	} {
		required, alternatives := scan.findSearchKeys(condition)
		indexes, _ := scan.chooseIndexes(required, alternatives, nil)
		got := strings.Join(ops.Map(indexes, func(keys []indexKey) string {
			return strings.Join(ops.Map(keys, func(key indexKey) string { return key.sql }), " ")
		}), ", ")
		if got != want {
			t.Errorf("%s: got %q, want %q", condition, got, want)
		}
	}
}
