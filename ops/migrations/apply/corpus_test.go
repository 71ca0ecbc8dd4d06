package apply

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

// objectsSQL lists everything that migration files can have created, except for the migration histories, one object a line.
const objectsSQL = `SELECT string_agg(line, E'\n' ORDER BY line) FROM (
	SELECT format('%s.%s %s %s %s %s', c.relname, a.attname, format_type(a.atttypid, a.atttypmod), a.attnotnull, concat(a.attidentity, a.attgenerated), pg_get_expr(d.adbin, d.adrelid)) AS line
		FROM pg_class c JOIN pg_attribute a ON a.attrelid = c.oid LEFT JOIN pg_attrdef d ON (d.adrelid, d.adnum) = (a.attrelid, a.attnum)
		WHERE c.relnamespace::regnamespace::text IN ('public', 'stats') AND a.attnum > 0 AND NOT a.attisdropped AND c.relkind <> 'i'
	UNION ALL SELECT pg_get_indexdef(indexrelid) || ' ' || indisvalid FROM pg_index JOIN pg_class ON oid = indexrelid WHERE relnamespace::regnamespace::text IN ('public', 'stats')
	UNION ALL SELECT format('%s %s %s %s', conrelid::regclass, conname, pg_get_constraintdef(oid), convalidated) FROM pg_constraint WHERE connamespace::regnamespace::text IN ('public', 'stats')
	UNION ALL SELECT concat(pg_get_functiondef(oid), proacl) FROM pg_proc WHERE pronamespace = 'public'::regnamespace
	UNION ALL SELECT pg_get_triggerdef(oid) FROM pg_trigger WHERE NOT tgisinternal
	UNION ALL SELECT format('%s %s', viewname, definition) FROM pg_views WHERE schemaname = 'public'
	UNION ALL SELECT format('%s %s', t.typname, string_agg(e.enumlabel, ' ' ORDER BY e.enumsortorder)) FROM pg_type t JOIN pg_enum e ON e.enumtypid = t.oid GROUP BY t.typname
	UNION ALL SELECT format('%s %s %s', tablename, policyname, qual) FROM pg_policies
	UNION ALL SELECT format('%s %s %s', relname, relrowsecurity, relacl) FROM pg_class WHERE relnamespace = 'public'::regnamespace
) everything WHERE line NOT LIKE '%dbbot\_migrations%'`

func corpusFolder(tool string) planner.Folder {
	kind := map[string]planner.Tool{"golang": planner.GolangMigrate, "prisma": planner.Prisma}[tool]
	dir, _ := filepath.Abs("../review/lint/testdata/corpus/" + tool) // fails only without a working directory
	return planner.Folder{Tool: kind, Dir: dir}
}

// assertSameSchema fails if two databases differ, and shows the different lines.
func assertSameSchema(t *testing.T, when, ours, theirs string) {
	t.Helper()
	got, want := strings.Split(clustertest.QueryText(t, ours, objectsSQL), "\n"), strings.Split(clustertest.QueryText(t, theirs, objectsSQL), "\n")
	in := func(all []string, line string) bool {
		return strings.Contains("\n"+strings.Join(all, "\n")+"\n", "\n"+line+"\n")
	}
	for _, line := range got {
		if !in(want, line) {
			t.Errorf("%s: only dbbot has %s, want equal schemas", when, line)
		}
	}
	for _, line := range want {
		if !in(got, line) {
			t.Errorf("%s: only the tool has %s, want equal schemas", when, line)
		}
	}
}

// A whole history of golang-migrate leaves the same database with dbbot as with the tool, all the way up and down, with
// rows in the tables.
func TestGolangMigrateCorpusGivesSameDatabaseAsTool(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	requireCLI(t)
	f := corpusFolder("golang")
	ours, theirs := clustertest.NewDatabase(t), clustertest.NewDatabase(t)
	rows := []string{
		"INSERT INTO members (id, email, display_name) SELECT md5(n::text)::uuid, n || '@example.com', 'Member ' || n FROM generate_series(1, 50) n",
		"INSERT INTO tools (name, price) SELECT 'Tool ' || n, n / 4.0 FROM generate_series(1, 20) n",
		"INSERT INTO loans (tool_id, member_id, taken_at) SELECT 1 + n % 20, md5((1 + n % 50)::text)::uuid, '2026-01-01'::timestamptz + n * interval '1 day' FROM generate_series(1, 100) n",
	}
	for request, step := range []struct{ line, want string }{{"up 2", "up 2"}, {"up", "up"}, {"down -all", "goto none"}} {
		if out, err := runCLI(t, theirs, f, strings.Fields(step.line)...); err != nil {
			t.Fatalf("%s: %s", step.line, out)
		}
		want := planAllUp
		switch step.want {
		case "up 2":
			want = func(v planner.Status) ([]planner.Step, error) { return v.PlanUp(2, "") }
		case "goto none":
			want = func(v planner.Status) ([]planner.Step, error) { return v.PlanGoto(planner.NoVersion) }
		}
		if _, err := runMigrations(t, ours, int64(request+1), f, want); err != nil {
			t.Fatal(formatErrorChain(err))
		}
		assertSameSchema(t, step.line, ours, theirs)
		if step.want == "up 2" {
			clustertest.Exec(t, ours, rows...)
			clustertest.Exec(t, theirs, rows...)
		}
		if step.want == "up" {
			const sums = `SELECT concat_ws(' ', (SELECT count(*) FROM members), (SELECT sum(price_cents) FROM tools), (SELECT md5(string_agg(due_at::text, ',' ORDER BY id)) FROM loans))`
			if got, want := clustertest.QueryText(t, ours, sums), clustertest.QueryText(t, theirs, sums); got != want {
				t.Errorf("rows = %s, want %s", got, want)
			}
		}
	}
}

// The same for a history of Prisma, which has no down migrations.
func TestPrismaCorpusGivesSameDatabaseAsEngine(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	e := startEngine(t)
	f := corpusFolder("prisma")
	ours, theirs := clustertest.NewDatabase(t), clustertest.NewDatabase(t)
	if got := e.runAction(t, theirs, f, "deploy", ""); got.Message != "" {
		t.Fatal(got.Message)
	}
	report, err := runMigrations(t, ours, 1, f, planAllUp)
	if err != nil {
		t.Fatal(formatErrorChain(err))
	}
	assertSameSchema(t, fmt.Sprintf("after %d files", len(report.FinishedSteps)), ours, theirs)
	if got, want := clustertest.QueryText(t, ours, prismaHistorySQL), clustertest.QueryText(t, theirs, prismaHistorySQL); got != want {
		t.Errorf("got\n%s\nwant the engine's\n%s", got, want)
	}
	e.assertSameStatus(t, ours, f)
	e.assertSameStatus(t, theirs, f)
}
