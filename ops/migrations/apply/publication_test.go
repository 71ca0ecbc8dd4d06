package apply

import (
	"reflect"
	"testing"

	"github.com/dbbot/dbbot/ops/migrations/history"
	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
	"github.com/dbbot/dbbot/ops/testkit/pgtest"
)

const (
	publishAllSQL       = "CREATE PUBLICATION everything FOR ALL TABLES"
	stepsPersistenceSQL = "SELECT relpersistence::text FROM pg_class WHERE oid = 'dbbot_migrations.steps'::regclass"
)

func TestRecordIsUnloggedOnlyWhilePublicationWouldGetIt(t *testing.T) {
	t.Parallel()
	url := clustertest.NewDatabase(t)
	files := fileContents{}
	for i, step := range []struct{ setupSQL, file, want string }{
		{"SELECT", "1_a.up.sql", "p"},
		{publishAllSQL, "2_b.up.sql", "u"},
		{"DROP PUBLICATION everything", "3_c.up.sql", "p"},
	} {
		clustertest.Exec(t, url, step.setupSQL)
		files[step.file] = "SELECT 1;"
		_, err := runMigrations(t, url, int64(i+1), writeFolder(t, planner.GolangMigrate, files), planAllUp)
		testkit.FailOnError(t, err)

		steps := readHistory(t, url, planner.GolangMigrate).RecordedSteps
		if got := clustertest.QueryText(t, url, stepsPersistenceSQL); got != step.want || len(steps) != i+1 {
			t.Errorf("after %s: got %s with %d steps, want %s with %d", step.setupSQL, got, len(steps), step.want, i+1)
		}
	}
}

// Without its steps, dbbot would run an undone file again, or the applied part of a file.
func TestUnloggedRecordKeepsItsStepsOnReplicaAndAfterCrash(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	url, replicaURL := pgtest.StartPrimaryAndReplica(t, clustertest.Start(t, nil), publishAllSQL)
	folder := writeFolder(t, planner.GolangMigrate, fileContents{
		"101_a.up.sql":   "CREATE TABLE a ();",
		"101_a.down.sql": "DROP TABLE a;",
	})
	clustertest.Exec(t, url, "DROP TABLE IF EXISTS schema_migrations")
	_, err := runMigrations(t, url, 1, folder, planAllUp)
	testkit.FailOnError(t, err)
	_, err = runMigrations(t, url, 2, folder, planDown(1))
	testkit.FailOnError(t, err)
	want := readHistory(t, url, planner.GolangMigrate).RecordedSteps

	clustertest.WaitUntil(t, "the replica has both steps", func() bool {
		source := history.Source{Tool: planner.GolangMigrate}
		reading, err := source.Read(t.Context(), clustertest.Connect(t, replicaURL))
		testkit.FailOnError(t, err)
		return len(reading.History.RecordedSteps) == 2
	})

	pgtest.CrashServer(t, url)
	if got := readHistory(t, url, planner.GolangMigrate).RecordedSteps; len(got) != 2 || !reflect.DeepEqual(got, want) {
		t.Errorf("after the crash: got %+v, want %+v", got, want)
	}

	_, err = runMigrations(t, url, 3, folder, planAllUp)
	testkit.FailOnError(t, err)
	const countSQL = "SELECT count(*)::text FROM dbbot_migrations.steps WHERE request > 0"
	if got := clustertest.QueryText(t, url, countSQL); got != "3" {
		t.Errorf("got %s steps after the next run, want 3", got)
	}
}
