package restore

import (
	"testing"

	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

func TestRestoreOverDatabasePostgresSurvivesKillAndCanBeUndone(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	url := clustertest.Start(t, nil).URL("postgres")
	clustertest.Exec(t, url, "CREATE TABLE note AS SELECT generate_series(1, 50) id")
	source, target := takeBackup(t, url, backupFormat{zstd: true}), newTarget(url, "postgres")
	clustertest.Exec(t, url, "TRUNCATE note")
	expectNotes := func(when, want string) {
		t.Helper()
		if got := queryText(t, url, "SELECT count(*)::text FROM note"); got != want {
			t.Errorf("notes %s = %s, want %s", when, got, want)
		}
	}

	runUntilKilled(t, source, childTask{Operation: "over", Step: "emptied", Occurrence: 1, URL: url, Name: "postgres"})
	withoutName := target
	withoutName.Name = ""
	_, err := CleanUpAndFindRestoreOutcome(t.Context(), withoutName)
	must(t, err)
	expectNotes("after the kill", "0")

	report, err := restoreOver(t.Context(), source, target, ignoreProgress)
	must(t, err)
	expectNotes("after the restore", "50")

	_, err = UndoReplacement(t.Context(), target, report.RetainedName, ignoreProgress)
	must(t, err)
	expectNotes("after the undo", "0")
}
