package procedure_test

import (
	"testing"

	"github.com/dbbot/dbbot/ops/backup/restore/dbserver"
	"github.com/dbbot/dbbot/ops/backup/restore/procedure"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
	. "github.com/dbbot/dbbot/ops/testkit/restoretest"
)

func TestRestoreOverDatabasePostgresSurvivesKillAndCanBeUndone(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	url := clustertest.Start(t, nil).URL("postgres")
	clustertest.Exec(t, url, "CREATE TABLE note AS SELECT generate_series(1, 50) id")
	source, target := TakeBackup(t, url, BackupFormat{HasZstd: true}), NewTarget(url, "postgres")
	clustertest.Exec(t, url, "TRUNCATE note")
	expectNotes := func(when, want string) {
		t.Helper()
		if got := QueryText(t, url, "SELECT count(*)::text FROM note"); got != want {
			t.Errorf("notes %s = %s, want %s", when, got, want)
		}
	}

	runUntilKilled(t, source, childTask{Operation: "over", Step: "emptied", Occurrence: 1, URL: url, Name: "postgres"})
	withoutName := target
	withoutName.Name = ""
	_, err := dbserver.CleanUpAndFindRestoreOutcome(t.Context(), withoutName)
	Must(t, err)
	expectNotes("after the kill", "0")

	report, err := restoreOver(t.Context(), source, target, IgnoreProgress)
	Must(t, err)
	expectNotes("after the restore", "50")

	_, err = procedure.UndoReplacement(t.Context(), target, report.RetainedName, IgnoreProgress)
	Must(t, err)
	expectNotes("after the undo", "0")
}
