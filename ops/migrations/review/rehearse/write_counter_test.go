package rehearse

import (
	"fmt"
	"testing"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/migrations/review/lint"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

const writtenTablesSQL = `CREATE TABLE users (id int PRIMARY KEY, name text);
	INSERT INTO users SELECT n, 'x' FROM generate_series(1, 10) n;
	CREATE TABLE visits (owner int REFERENCES users ON DELETE CASCADE) PARTITION BY RANGE (owner);
	CREATE TABLE visits_1 PARTITION OF visits FOR VALUES FROM (1) TO (3);
	CREATE TABLE visits_2 PARTITION OF visits DEFAULT;
	INSERT INTO visits SELECT id FROM users;
	CREATE FUNCTION rename_users() RETURNS void LANGUAGE sql AS 'UPDATE users SET name = id WHERE id > 6'`

func TestRehearsalOnRowsCountsWrittenRows(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	url := clustertest.NewDatabase(t)
	clustertest.Exec(t, url, writtenTablesSQL)
	o := Options{Alias: "shop", URL: ops.Secret(url), Tool: planner.GolangMigrate}
	o.ScratchServerURL = ops.Secret(clustertest.Start(t, nil).URL("postgres"))
	o.Rows = &fakeRowSource{tb: t, sql: writtenTablesSQL}
	r := newTestRehearser(t)

	const update = "UPDATE users SET name = 'y' WHERE id < 3;"
	for _, tt := range []struct {
		files []string
		want  string // inserted, updated and deleted rows
	}{
		{
			[]string{"DO $$ BEGIN DELETE FROM users WHERE id < 5; END $$"},
			"map[public.users:{0 0 4} public.visits:{0 0 4}]",
		},
		{[]string{"SELECT rename_users()", update}, "map[public.users:{0 6 0}]"},
		{[]string{"DELETE FROM visits WHERE owner > 50"}, "map[public.visits:{0 0 0}]"},
		{[]string{"CREATE TABLE names AS SELECT name FROM users"}, "map[public.names:{10 0 0}]"},
		{[]string{update + "ALTER TABLE users ALTER name TYPE varchar(9)"}, "map[public.users:{0 2 0}]"},
		{[]string{update + "ALTER TABLE users RENAME TO people"}, "map[public.users:{0 2 0}]"},
		{[]string{update + "CREATE INDEX CONCURRENTLY ON users (name);" + update}, "map[public.users:{0 4 0}]"},
		{[]string{"BEGIN;" + update + "SAVEPOINT a;" + update + "COMMIT;" + update}, "map[public.users:{0 6 0}]"},
		{[]string{update, "DO $$ BEGIN " + update + " COMMIT; END $$"}, "map[]"},
	} {
		got := r.RehearseOnRows(t.Context(), o, planner.Status{Tool: planner.GolangMigrate}, parseSteps(tt.files...))
		if fmt.Sprint(got.WrittenRows) != tt.want || !got.allStepsPassed() || got.Gaps.FindMain() != nil {
			t.Errorf("%q: got %v, %v and %+v, want %s", tt.files, got.WrittenRows, got.Gaps, got.Failure, tt.want)
		}
	}
}

func TestCountOnSmallTablesReplacesEstimateOfPlanner(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	superuserURL := clustertest.NewDatabase(t)
	owner, url := clustertest.NewRole(t, superuserURL, "owner", "CREATEDB")
	clustertest.Exec(t, superuserURL, "GRANT ALL ON SCHEMA public TO "+owner)
	clustertest.Exec(t, url, `CREATE TABLE items (id int PRIMARY KEY, code int, price int);
		INSERT INTO items SELECT n, least(n, 39880), n FROM generate_series(1, 40000) n`, "ANALYZE items")
	r := newTestRehearser(t)
	reader := openForPlans(t, url)

	const deleteCopies = "DELETE FROM items a USING items b WHERE a.code = b.code AND a.id > b.id;"
	for sql, want := range map[string]string{
		deleteCopies: "Deletes 120 rows of items.",
		"DO $$ BEGIN " + deleteCopies + " END $$":         "Deletes 120 rows of items.",
		"DO $$ BEGIN " + deleteCopies + " COMMIT; END $$": "Deletes 120 rows of items.",
		"UPDATE items SET price = 0 WHERE id + 0 > 39990": "",
		"UPDATE items SET price = 0 WHERE id + 0 > 10000": "UPDATE writes 30,000 rows of items, as counted on a copy.",
	} {
		steps := parseSteps(sql)
		observed := rehearseSteps(t, r, newOptionsWithRows(url), steps)
		observed.AddToSteps(steps)

		got := ""
		for _, f := range lint.Check(steps, readPlanFacts(t, reader, steps)) {
			if f.Rows != nil {
				got += f.Message
			}
		}
		if got != want {
			t.Errorf("%s: got %q, want %q", sql, got, want)
		}
	}
}
