package rehearse

import (
	"context"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgerrcode"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/migrations/review/gap"
	"github.com/dbbot/dbbot/ops/pg/scratchdb"
	"github.com/dbbot/dbbot/ops/pg/toolhistory"
	"github.com/dbbot/dbbot/ops/rows/relation"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

// fakeRowSource is a source whose copies have the state after some SQL.
type fakeRowSource struct {
	tb          testing.TB
	sql         string
	histories   toolhistory.State        // at the time of the rows
	selection   scratchdb.TableSelection // the last one
	onCopied    func()
	emptyTables []string

	omittedTable string // in the schema public
}

func (f *fakeRowSource) CopyTables(
	ctx context.Context, _ string, findServer func(context.Context) (ops.Secret, error), selectTables func(scratchdb.RowOrigin) (scratchdb.TableSelection, error),
) (c scratchdb.Copy, err error) {
	server, err := findServer(ctx)
	if err != nil {
		return c, err
	}
	c.Origin = scratchdb.RowOrigin{
		At: time.Date(2026, 12, 1, 3, 0, 0, 0, time.UTC),
		CompareHistories: func(later toolhistory.State) toolhistory.Comparison {
			return later.CompareWith(f.histories)
		},
	}
	f.selection, err = selectTables(c.Origin)
	if err != nil {
		return c, err
	}
	c.EmptyTables = f.emptyTables
	c.OmittedTables = f.omittedTable
	c.OmittedParts = []string{"public." + f.omittedTable}
	name := "dbbot_scratch_" + newID()
	clustertest.Exec(f.tb, server.Reveal(), "CREATE DATABASE "+name)
	url := strings.Replace(server.Reveal(), "/postgres?", "/"+name+"?", 1)
	clustertest.Exec(f.tb, url, f.sql)
	if f.onCopied != nil {
		f.onCopied()
	}
	c.URL, c.Drop = ops.Secret(url), func(context.Context) error {
		clustertest.Exec(f.tb, server.Reveal(), scratchdb.DropSQL(name))
		return nil
	}
	return c, nil
}

func TestRehearsalOnRowsSelectsUsedTablesAndDropsCopy(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	url, other := newShopDatabase(t), clustertest.Start(t, nil)
	rows := &fakeRowSource{tb: t, sql: shopSQL}
	o := Options{Alias: "orders", URL: ops.Secret(url), ScratchServerURL: ops.Secret(other.URL("postgres")), Rows: rows, Tool: planner.GolangMigrate}
	r := newTestRehearser(t)
	rehearse := func(files ...string) Observation {
		return r.RehearseOnRows(t.Context(), o, planner.Status{Tool: planner.GolangMigrate}, parseSteps(files...))
	}
	got := rehearse("UPDATE orders SET note = 'y'", "ALTER TABLE orders ALTER total TYPE bigint")
	if got.refusalText()+got.stopText() != "" || got.Failure != nil || !got.Copy.HasRows() ||
		got.Copy.RowsAt.Hour() != 3 || len(formatTracedLocks(got)) != 2 {
		t.Errorf("got %+v %+v, want two statements traced on rows", got, got.Failure)
	}
	if s := rows.selection; !s.IsUsed("public", "orders") || s.IsUsed("public", "customers") || !s.WithReferringTables {
		t.Errorf("got %+v, want orders and its referring tables", s)
	}
	if left := listScratchDatabases(t, other.URL("postgres")); len(left) > 0 {
		t.Errorf("scratch databases = %q, want none", left)
	}
}

const (
	firstTen    = "1, 2, 3, 4, 5, 6, 7, 8, 9, 10; "
	datesAsText = "UPDATE orders SET note = CASE id WHEN 4 THEN 'soon' WHEN 300 THEN '2026-02-30' ELSE '2026-01-05' END"
	manyVisits  = `CREATE TABLE visits (shop int, "Day" int, seconds text, PRIMARY KEY (shop, "Day")) PARTITION BY HASH (shop);
			CREATE TABLE visits_0 PARTITION OF visits FOR VALUES WITH (MODULUS 2, REMAINDER 0); CREATE TABLE visits_1 PARTITION OF visits FOR VALUES WITH (MODULUS 2, REMAINDER 1);
			INSERT INTO visits SELECT n / 100, n % 100, CASE WHEN n IN (0, 10000, 24999) THEN '?' ELSE '5' END FROM generate_series(0, 24999) n`
)

// brokenMigrations have a first file that prepares the rows, and a second one that fails.
var brokenMigrations = []struct{ first, sql, code, want string }{
	{"", "ALTER TABLE orders ADD CHECK (id > 3)", pgerrcode.CheckViolation, "3 rows of orders: 1, 2, 3; UPDATE orders SET id = … WHERE id IN (1, 2, 3);"},
	{"", "ALTER TABLE orders ADD CHECK (id <> 7 AND total > -1)", pgerrcode.CheckViolation, "1 row of orders: 7; UPDATE orders SET id = …, total = … WHERE id IN (7);"},
	{
		"CREATE TABLE x (id int PRIMARY KEY); INSERT INTO x SELECT generate_series(3, 1000)", "ALTER TABLE orders ADD FOREIGN KEY (customer) REFERENCES x",
		pgerrcode.ForeignKeyViolation, "2 rows of orders: 1, 2; UPDATE orders SET customer = NULL WHERE id IN (1, 2);",
	},
	{
		"", "CREATE TABLE x (id int PRIMARY KEY); INSERT INTO x SELECT generate_series(2, 1000); ALTER TABLE orders ADD FOREIGN KEY (customer) REFERENCES x ON DELETE CASCADE",
		pgerrcode.ForeignKeyViolation, "1 row of orders: 1; DELETE FROM orders WHERE id IN (1);",
	},
	{
		"", "ALTER TABLE orders ADD COLUMN x int; ALTER TABLE orders ALTER x SET NOT NULL",
		pgerrcode.NotNullViolation, "500 rows of orders: " + firstTen + "in the file: UPDATE orders SET x = … WHERE x IS NULL;",
	},
	{
		"", "BEGIN; ALTER TABLE orders ADD x int; COMMIT; BEGIN; UPDATE orders SET x = nullif(id, 12); ALTER TABLE orders ALTER note SET NOT NULL, ALTER x SET NOT NULL; COMMIT",
		pgerrcode.NotNullViolation, "1 row of orders: 12; in the file: UPDATE orders SET x = … WHERE id IN (12);",
	},
	{
		"ALTER TABLE orders ALTER note SET DEFAULT ''; UPDATE orders SET note = NULL WHERE id > 489", "ALTER TABLE orders ALTER note SET NOT NULL", pgerrcode.NotNullViolation,
		"11 rows of orders: 490, 491, 492, 493, 494, 495, 496, 497, 498, 499; in the file: UPDATE orders SET note = DEFAULT WHERE note IS NULL;",
	},
	{
		"UPDATE orders SET total = 8 WHERE id = 9", "CREATE UNIQUE INDEX CONCURRENTLY ON orders (total)",
		pgerrcode.UniqueViolation, "2 rows of orders: 8, 9; in the file: UPDATE orders SET total = … WHERE id IN (8, 9);",
	},
	{
		"CREATE FUNCTION is_valid(numeric) RETURNS bool LANGUAGE plpgsql AS 'BEGIN RETURN $1 <> 44; END'", "ALTER TABLE orders ADD CHECK (is_valid(total))",
		pgerrcode.CheckViolation, "1 row of orders: 44; UPDATE orders SET total = … WHERE id IN (44);",
	},
	{
		"", "ALTER TABLE orders ADD CONSTRAINT small CHECK (total < 499) NOT VALID; ALTER TABLE orders VALIDATE CONSTRAINT small",
		pgerrcode.CheckViolation, "2 rows of orders: 499, 500; in the file: UPDATE orders SET total = … WHERE id IN (499, 500);",
	},
	{
		datesAsText, "ALTER TABLE orders ALTER total TYPE bigint, ALTER note TYPE date USING note::date",
		pgerrcode.InvalidDatetimeFormat, "2 rows of orders: 4, 300; in the file: UPDATE orders SET note = … WHERE id IN (4, 300);",
	},
	{
		"", "ALTER TABLE orders ALTER total TYPE smallint USING total * 66",
		pgerrcode.NumericValueOutOfRange, "4 rows of orders: 497, 498, 499, 500; UPDATE orders SET total = … WHERE id IN (497, 498, 499, 500);",
	},
	{
		"", "ALTER TABLE orders ALTER total TYPE numeric(2)",
		pgerrcode.NumericValueOutOfRange, "401 rows of orders: 100, 101, 102, 103, 104, 105, 106, 107, 108, 109; " +
			"UPDATE orders SET total = … WHERE abs(round(total, 0)) >= 100;",
	},
	{datesAsText, "DELETE FROM orders o WHERE o.note::date < '2020-01-01'", pgerrcode.InvalidDatetimeFormat, "2 rows of orders: 4, 300; "},
	{"", "UPDATE orders SET total = 1 / (total - c.id * (c.id % 250)) FROM customers c WHERE c.id = customer", pgerrcode.DivisionByZero, "2 rows of orders: 1, 251; "},
	{"", "UPDATE orders SET total = note::int", pgerrcode.InvalidTextRepresentation, "at least 100 rows of orders: " + firstTen},
	{"DELETE FROM orders WHERE id NOT IN (5, 6)", "DELETE FROM customers", pgerrcode.ForeignKeyViolation, "2 rows of customers: 5, 6; "},
	{
		"", "CREATE TABLE totals (total int UNIQUE); INSERT INTO totals SELECT least(o.total, 498) FROM orders o JOIN customers c ON c.id = o.customer",
		pgerrcode.UniqueViolation, "2 rows of orders: 499, 500; ",
	},
	{
		manyVisits, "UPDATE visits SET seconds = seconds::int * 1000",
		pgerrcode.InvalidTextRepresentation, "3 rows of visits: (0, 0), (100, 0), (249, 99); ",
	},
	{"", "UPDATE orders SET total = 'many'", pgerrcode.InvalidTextRepresentation, ""},
	{"", "UPDATE orders SET total = 1 / 0", pgerrcode.DivisionByZero, ""},
}

func TestRehearsalOnRowsListsOffendingRowsAndRepairSQL(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	url, other := newShopDatabase(t), clustertest.Start(t, nil)
	o := Options{Alias: "orders", URL: ops.Secret(url), ScratchServerURL: ops.Secret(other.URL("postgres")), Rows: &fakeRowSource{tb: t, sql: shopSQL}, Tool: planner.GolangMigrate}
	for _, tt := range brokenMigrations {
		got := newTestRehearser(t).RehearseOnRows(t.Context(), o, planner.Status{Tool: planner.GolangMigrate}, parseSteps(tt.first, tt.sql))
		if got.Failure == nil || got.Failure.Code != tt.code || got.Failure.Certain {
			t.Errorf("%s: got %+v %+v, want an uncertain failure with %s", tt.sql, got, got.Failure, tt.code)
			continue
		}
		reported := ""
		if rows := got.Failure.Rows; rows != nil {
			if rows.MayBeMore {
				reported = "at least "
			}
			reported += ops.FormatCount(int(rows.Count), "row") + " of " + rows.Table + ": " + strings.Join(rows.Keys, ", ") + "; "
			if rows.IsRepairInFile && rows.RepairSQL != "" {
				reported += "in the file: "
			}
			reported += rows.RepairSQL
		}
		if reported != tt.want {
			t.Errorf("%s:\n got %s\nwant %s", tt.sql, reported, tt.want)
		}
	}
	if left := listScratchDatabases(t, other.URL("postgres")); len(left) > 0 {
		t.Errorf("scratch databases = %q, want none", left)
	}
}

// The application's own statements run beside the files, with values of the copy. They wait as long as a lock lasts.
func TestRehearsalMeasuresLockWaitsOfApplicationQueries(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	live, other := clustertest.Start(t, map[string]string{"shared_preload_libraries": "pg_stat_statements"}), clustertest.Start(t, nil)
	url := live.URL("postgres")
	const shop = shopSQL + "; CREATE TABLE notes AS SELECT 1 AS id"
	clustertest.Exec(t, url, "CREATE EXTENSION pg_stat_statements", shop)
	conn := clustertest.Connect(t, url)
	for n := range 9 { // the most frequent write fails with the id of an existing row
		if _, err := conn.Exec(t.Context(), "INSERT INTO orders (id) VALUES ($1)", 1000+n); err != nil {
			t.Fatal(err)
		}
	}
	for range 5 {
		for _, sql := range []string{
			"SELECT total FROM orders WHERE id = $1 LIMIT 3", "UPDATE orders SET note = CASE WHEN total > 0 THEN 'z' END WHERE id = $1",
			`SELECT "public"."notes"."id" FROM "public"."notes" WHERE ("public"."notes"."id" = $1 AND 1=1) LIMIT 1 OFFSET 0`, // as Prisma writes it
			"SELECT pg_sleep(0.3), note FROM orders WHERE id = $1",
		} {
			if _, err := conn.Exec(t.Context(), sql, 4); err != nil {
				t.Fatal(err)
			}
		}
	}
	o := Options{
		Alias: "orders", URL: ops.Secret(url), ScratchServerURL: ops.Secret(other.URL("postgres")), Rows: &fakeRowSource{tb: t, sql: shop}, Tool: planner.GolangMigrate,
	}
	rehearse := func(sql string) Observation {
		return newTestRehearser(t).RehearseOnRows(t.Context(), o, planner.Status{Tool: planner.GolangMigrate}, parseSteps(sql))
	}
	got := rehearse("ALTER TABLE orders ADD x int; SELECT pg_sleep(1)")
	waits := got.TableWaits()
	if got.Gaps.Find(gap.Waits).String() != "" || len(waits) != 1 || len(got.MeasuredWaits) != 1 ||
		waits[0].Duration != got.MeasuredWaits["orders"] || waits[0].Duration < time.Second/2 {
		t.Errorf("got %+v, %+v, %+v, want a measured wait for orders", got, got.Failure, waits)
	}
	got = rehearse("UPDATE orders SET total = 1; SELECT pg_sleep(2)")
	if waits := got.TableWaits(); len(waits) != 1 || waits[0].Access != "writes" {
		t.Errorf("waits for locked rows = %+v, want one of writes", waits)
	}
	if got := rehearse("ALTER TABLE notes ADD x int"); got.Gaps.Find(gap.Waits).String() != "" {
		t.Errorf("read with LIMIT and OFFSET: got %s, want a measurement", got.Gaps.Find(gap.Waits).String())
	}
	if got := rehearse("ALTER TABLE customers ADD x int"); got.Gaps.Find(gap.Waits).String() == "" ||
		len(got.TableWaits()) != 1 || len(got.MeasuredWaits) != 0 {
		t.Errorf("unused table: got %+v, want a wait that was not measured", got)
	}
}

// A restore omits all policies if the server lacks one role of the backup.
func TestRolesForAnotherServerIncludeFirstSuperuser(t *testing.T) {
	t.Parallel()
	url := clustertest.NewDatabase(t)
	_, ownerURL := clustertest.NewRole(t, url, "owner", "")
	owner := clustertest.Connect(t, ownerURL)
	roles, err := relation.QueryTexts(t.Context(), owner, "SELECT rolname FROM ("+rolesSQL+") r", "")
	if first := clustertest.QueryText(t, url, "SELECT pg_get_userbyid(10)::text"); !slices.Contains(roles, first) {
		t.Errorf("roles = %q, %v, want %s among them", roles, err, first)
	}
}
