package apply

import (
	"errors"
	"reflect"
	"testing"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/history"
	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

func TestReadKeepsNamesThatNeedEscapes(t *testing.T) {
	t.Parallel()
	const odd = `<a & "b">%s{table}'ü\`
	table := `"<a & ""b"">%s{table}'ü\"."<a & ""b"">%s{table}'ü\"`
	url := clustertest.NewDatabase(t)
	clustertest.Exec(t, url, `CREATE SCHEMA "<a & ""b"">%s{table}'ü\"`, planner.Prisma.Definition().CreateTableSQL("", table),
		"INSERT INTO "+table+" (id, checksum, migration_name, logs) VALUES ('1', 'x', "+ops.QuoteLiteral(odd)+", '</hex>')",
		"CREATE SCHEMA dbbot_migrations", "CREATE TABLE dbbot_migrations.accepted (history text, name text, sum text)",
		"INSERT INTO dbbot_migrations.accepted VALUES ("+ops.QuoteLiteral(table)+", 'ours', 'y'), ('another', 'theirs', 'z')")

	source := history.Source{
		Tool: planner.Prisma, Table: planner.HistoryTable{Schema: odd, Name: odd}, Alias: odd, ReadsFailureLog: true,
	}
	got, err := source.Read(t.Context(), clustertest.Connect(t, url))
	if err != nil || got.LastFailure == nil || *got.LastFailure != (history.Failure{Name: odd, Log: "</hex>"}) {
		t.Fatalf("got %+v, %v, want the failed migration %s", got, err, odd)
	}
	if want := []planner.AcceptedDifference{{Name: "ours", Sum: "y"}}; !reflect.DeepEqual(got.Accepted, want) {
		t.Errorf("accepted = %+v, want %+v", got.Accepted, want)
	}
}

func TestReadRefusesWhatIsNotTheToolsTable(t *testing.T) {
	t.Parallel()
	url := clustertest.NewDatabase(t)
	clustertest.Exec(t, url, "CREATE TYPE answer AS ENUM ('no')", "CREATE SEQUENCE a_sequence", "CREATE TABLE no_columns ()",
		"CREATE TABLE of_rails (version varchar)", "CREATE TABLE own_type (version bigint, dirty answer)",
		"CREATE VIEW a_view AS SELECT 1 AS version, false AS dirty")

	conn := clustertest.Connect(t, url)
	for _, name := range []string{"a_sequence", "no_columns", "of_rails", "own_type", "a_view"} {
		_, err := history.Source{
			Tool: planner.GolangMigrate, Table: planner.HistoryTable{Name: name},
		}.Read(t.Context(), conn)
		unreadable, _ := errors.AsType[*history.UnreadableError](err)
		if unreadable == nil || unreadable.Obstacle != history.Foreign {
			t.Errorf("%s: got %v, want a foreign table", name, err)
		}
	}
}

func TestReadKeepsTablesOfTheSameNameApart(t *testing.T) {
	t.Parallel()
	const stepSQL = ` AS SELECT 1 AS request, 1 AS step, '' AS sum, false AS down, '' AS from_version, '' AS to_version,
		1 AS statements, 1 AS done, true AS whole, now() AS started, now() AS finished, `
	url := clustertest.NewDatabase(t)
	clustertest.Exec(t, url, "CREATE SCHEMA dbbot_migrations", "CREATE SCHEMA other",
		"CREATE TABLE steps AS SELECT 7 AS version, false AS dirty", "CREATE TABLE accepted ()",
		"CREATE TABLE dbbot_migrations.steps"+stepSQL+"'recorded' AS name",
		"CREATE TABLE public.dbbot_migrations"+stepSQL+"'older' AS name",
		"CREATE TABLE other.dbbot_migrations"+stepSQL+"'of another application' AS name")

	source := history.Source{Tool: planner.GolangMigrate, Table: planner.HistoryTable{Name: history.StepsTable}}
	got, err := source.Read(t.Context(), clustertest.Connect(t, url))
	if err != nil || len(got.Rows) != 1 || got.Rows[0].Version != "7" || got.DependsOnRole {
		t.Fatalf("got %+v, %v, want version 7 for every role", got, err)
	}

	names := ops.Map(got.RecordedSteps, func(step planner.RecordedStep) string { return step.Name })
	if want := []string{"recorded", "older"}; !reflect.DeepEqual(names, want) {
		t.Errorf("steps = %q, want %q", names, want)
	}
}

func TestLocateDoesNotWaitForLockedTable(t *testing.T) {
	t.Parallel()
	url := clustertest.NewDatabase(t)
	create := planner.GolangMigrate.Definition().CreateTableSQL
	clustertest.Exec(t, url, "CREATE SCHEMA other", create("", "other.schema_migrations"), create("", "schema_migrations"))
	if _, err := clustertest.Connect(t, url).Exec(t.Context(), "BEGIN; LOCK schema_migrations, other.schema_migrations"); err != nil {
		t.Fatal(err)
	}

	got, err := history.Source{Tool: planner.GolangMigrate}.Locate(
		t.Context(), clustertest.Connect(t, url+"&lock_timeout=1000"),
	)
	if err != nil || got.String() != "public.schema_migrations" {
		t.Errorf("got %v, %v, want public.schema_migrations", got, err)
	}
}

func TestOnlyBriefReadRefusesHugeHistory(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	url := clustertest.NewDatabase(t)
	clustertest.Exec(t, url, "CREATE SCHEMA drizzle", "CREATE TABLE drizzle.__drizzle_migrations (id int, hash text, created_at bigint)",
		"INSERT INTO drizzle.__drizzle_migrations SELECT n, repeat('x', 1 << 20), n FROM generate_series(1, 5) n")

	conn := clustertest.Connect(t, url)
	_, err := (history.Source{Tool: planner.Drizzle, IsBrief: true}).Read(t.Context(), conn)
	if !errors.Is(err, history.ErrTooLarge) {
		t.Errorf("brief read: got %v, want %v", err, history.ErrTooLarge)
	}
	if got, err := (history.Source{Tool: planner.Drizzle}).Read(t.Context(), conn); err != nil || len(got.Rows) != 5 {
		t.Errorf("whole read: got %d rows, %v, want 5", len(got.Rows), err)
	}
}
