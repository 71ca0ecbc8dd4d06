package checks

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/pg/privateserver"
	"github.com/dbbot/dbbot/ops/status/postgres"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
	"github.com/dbbot/dbbot/ops/testkit/pgtest"
)

// readIndexFixes reads the indexes and returns "problem: fix" for each finding.
func readIndexFixes(t *testing.T, r *postgres.Reader) (x postgres.IndexReport, all []string) {
	t.Helper()
	x = r.FindIndexProblems(t.Context(), "orders")
	if x.Down != nil {
		t.Fatal(x.Down)
	}
	for _, g := range IndexFindingsByProblem(x) {
		if g.Severity == ops.Unknown {
			t.Errorf("%s is unknown (%s %s), want it checked", g.Problem, g.Why, g.Note.Verbatim())
		}
		for _, f := range g.Findings {
			all = append(all, fmt.Sprintf("%s: %s", g.Problem, f.Fix.Verbatim()))
		}
	}
	return x, all
}

// healthyIndexesSQL has every kind of index that looks like a problem but is none. The comments say what is different.
var healthyIndexesSQL = []string{
	"CREATE TABLE customers (id int PRIMARY KEY, email text UNIQUE, code int)",
	"CREATE UNIQUE INDEX customers_code ON customers (code)",
	"CREATE TABLE bills (id int PRIMARY KEY, customer int REFERENCES customers, code int REFERENCES customers (code), maybe int REFERENCES customers, note text)",
	"CREATE INDEX longer_than_the_key ON bills (customer, note)",
	"CREATE INDEX for_equality_alone ON bills USING hash (code)",
	"CREATE INDEX without_nulls ON bills (maybe) WHERE maybe IS NOT NULL",
	"CREATE INDEX an_expression ON bills (lower(note))",
	"CREATE INDEX another_expression ON bills (upper(note))",
	"CREATE INDEX a_condition ON bills (id, note) WHERE code > 5",
	"CREATE INDEX another_condition ON bills (id, note) WHERE code > 6",
	"CREATE INDEX its_operators ON bills (id, note text_pattern_ops)",
	`CREATE INDEX its_collation ON bills (id, note COLLATE "C")`,
	"CREATE INDEX its_direction ON bills (id, note DESC)",
	"INSERT INTO customers SELECT n, 'c' || n, n FROM generate_series(1, 20) n",
	"INSERT INTO bills SELECT n, n % 20 + 1, n % 20 + 1, NULL, repeat('x', 50) || n FROM generate_series(1, 20000) n",
	"VACUUM ANALYZE",
}

func TestHealthyIndexesGetNoAdvice(t *testing.T) {
	testkit.SkipIfShort(t)
	pgtest.ForEachVersion(t, func(t *testing.T, c *privateserver.Cluster) {
		url := pgtest.CreateShop(t, c)
		pgtest.ExecSQL(t, clustertest.Connect(t, url), healthyIndexesSQL...)
		x, all := readIndexFixes(t, newTestReader(t, postgres.Database{URL: ops.Secret(url)}))
		if len(all) > 0 {
			t.Errorf("fixes = %q, want none", all)
		}
		if g := IndexFindingsByProblem(x)[3]; g.Severity != ops.OK || !strings.Contains(g.Note.Verbatim(), "Check again after a week") {
			t.Errorf("unused indexes of a new server = %+v, want OK with a note to check later", g)
		}
	})
}

func TestIndexProblemsAreFoundWithWorkingFixes(t *testing.T) {
	testkit.SkipIfShort(t)
	pgtest.ForEachVersion(t, func(t *testing.T, c *privateserver.Cluster) {
		url := pgtest.CreateShop(t, c)
		conn := clustertest.Connect(t, url)
		pgtest.ExecSQL(t, conn, healthyIndexesSQL...)
		pgtest.ExecSQL(t, conn,
			`CREATE TABLE "Old Bills" (id int PRIMARY KEY, "the ""customer""" int REFERENCES customers, note text)`,
			`INSERT INTO "Old Bills" SELECT n, n % 20 + 1, repeat('x', 90) FROM generate_series(1, 20000) n`,
			"DELETE FROM customers WHERE id = 0",
			"CREATE INDEX bills_upper_again ON bills (upper(note))",
			"CREATE INDEX bills_note ON bills (note)", "CREATE INDEX bills_note_id ON bills (note, id)",
			"CREATE INDEX bills_id_again ON bills (id)",
			"CREATE TABLE numbers (n int)", "INSERT INTO numbers SELECT generate_series(1, 1200000)", "CREATE INDEX numbers_n ON numbers (n)",
			"DELETE FROM numbers WHERE n % 100 <> 0", "VACUUM ANALYZE")
		if _, err := conn.Exec(t.Context(), "CREATE UNIQUE INDEX CONCURRENTLY bills_broken ON bills (customer)"); err == nil {
			t.Fatal("the unique index was built, want it to fail")
		}
		r := newTestReader(t, postgres.Database{URL: ops.Secret(url)})
		_, all := readIndexFixes(t, r)
		want := []string{
			"Invalid: REINDEX INDEX CONCURRENTLY public.bills_broken;",
			`Missing for foreign keys: CREATE INDEX CONCURRENTLY ON public."Old Bills" ("the ""customer""");`,
			"Duplicate: DROP INDEX CONCURRENTLY public.bills_upper_again;",
			"Duplicate: DROP INDEX CONCURRENTLY public.bills_id_again;",
			"Overlapping: DROP INDEX CONCURRENTLY public.bills_note;",
			"Bloated: REINDEX INDEX CONCURRENTLY public.numbers_n;",
		}
		if !slices.Equal(all, want) {
			t.Errorf("advised\n%s\nwant\n%s", strings.Join(all, "\n"), strings.Join(want, "\n"))
		}
		for _, fix := range all { // every suggested statement works, and removes its finding
			_, sql, _ := strings.Cut(fix, ": ")
			if strings.Contains(sql, "bills_broken") {
				sql = "DROP INDEX CONCURRENTLY bills_broken"
			}
			pgtest.ExecSQL(t, conn, sql)
		}
		pgtest.ExecSQL(t, conn, "VACUUM ANALYZE")
		if _, all = readIndexFixes(t, r); len(all) > 0 {
			t.Errorf("fixes = %q, want none", all)
		}
	})
}

// The partitions of an index have one finding together, with a statement that PostgreSQL accepts.
func TestPartitionedIndexGetsOneFindingWithWorkingFix(t *testing.T) {
	pgtest.ForEachVersion(t, func(t *testing.T, c *privateserver.Cluster) {
		url := pgtest.CreateShop(t, c)
		conn := clustertest.Connect(t, url)
		pgtest.ExecSQL(t, conn,
			"CREATE TABLE days (day int, customer int REFERENCES orders, note text, PRIMARY KEY (day)) PARTITION BY RANGE (day)",
			"CREATE TABLE days_1 PARTITION OF days FOR VALUES FROM (0) TO (10000)", "CREATE TABLE days_2 PARTITION OF days FOR VALUES FROM (10000) TO (99999)",
			"INSERT INTO days SELECT n, n % 5000 + 1, repeat('x', 100) FROM generate_series(1, 20000) n",
			"CREATE INDEX days_note ON days (note, day)", "CREATE INDEX days_note_again ON days (note, day)", "CREATE INDEX days_half ON ONLY days (lower(note))", "VACUUM ANALYZE")
		r := newTestReader(t, postgres.Database{URL: ops.Secret(url)})
		x, all := readIndexFixes(t, r)
		want := []string{
			"Invalid: Create it on each of them, then ALTER INDEX public.days_half ATTACH PARTITION with each.",
			"Missing for foreign keys: First CREATE INDEX CONCURRENTLY on each partition. Then attach them: CREATE INDEX ON public.days (customer);",
			"Duplicate: DROP INDEX public.days_note_again;",
		}
		if !slices.Equal(all, want) {
			t.Errorf("fixes = %q, want %q", all, want)
		}
		if v := x.Unused.Value; v.Count != 2 || !v.Indexes[0].Partitioned || v.Indexes[0].Bytes < postgres.MinIndexBytes {
			t.Errorf("unused = %+v, want 2, the first partitioned and large", v)
		}
		pgtest.ExecSQL(t, conn, "DROP INDEX public.days_note_again", "CREATE INDEX CONCURRENTLY ON days_1 (customer)",
			"CREATE INDEX CONCURRENTLY ON days_2 (customer)",
			"CREATE INDEX ON public.days (customer)", "CREATE INDEX one ON days_1 (lower(note))", "CREATE INDEX two ON days_2 (lower(note))",
			"ALTER INDEX public.days_half ATTACH PARTITION one", "ALTER INDEX public.days_half ATTACH PARTITION two")
		if _, all := readIndexFixes(t, r); all != nil {
			t.Errorf("fixes = %q, want none", all)
		}
	})
}

// The counts include everything, even if the list is shortened.
func TestReportsCountIndexesAndMigrationsBeyondListLimit(t *testing.T) {
	url := pgtest.CreateShop(t, pgtest.TakeServer(t))
	pgtest.ExecSQL(t, clustertest.Connect(t, url), "CREATE TABLE many ()",
		`DO $$ BEGIN FOR n IN 1..41 LOOP -- five duplicates for each column
			EXECUTE format('ALTER TABLE many ADD c%s int;' || repeat('CREATE INDEX ON many (c%1$s);', 6), n);
		END LOOP; END $$`,
		"CREATE TABLE _prisma_migrations (migration_name text, started_at timestamptz, finished_at timestamptz, rolled_back_at timestamptz, checksum text, logs text)",
		"INSERT INTO _prisma_migrations SELECT n, now(), now() FROM generate_series(1, 3000) n")
	r := newTestReader(t, withHistory(planner.Prisma, postgres.Database{URL: ops.Secret(url)}))
	x, all := readIndexFixes(t, r)
	if g := IndexFindingsByProblem(x)[2]; len(all) != 200 || g.MoreCount != 5 {
		t.Errorf("got %d fixes and %d more, want 200 and 5", len(all), g.MoreCount)
	}
	if rows := historyOf(readStatus(t, r)).Rows; len(rows) != 3000 {
		t.Errorf("migrations = %d, want 3000", len(rows))
	}
}
