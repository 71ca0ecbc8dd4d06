package procedure_test

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup/inventory"
	"github.com/dbbot/dbbot/ops/backup/restore"
	"github.com/dbbot/dbbot/ops/backup/restore/dbserver"
	"github.com/dbbot/dbbot/ops/backup/restore/procedure"
	"github.com/dbbot/dbbot/ops/backup/workdir"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
	. "github.com/dbbot/dbbot/ops/testkit/restoretest"
)

// Whatever a killed process was doing, the next CleanUpAndFindRestoreOutcome repairs it and says what it did.
func TestCleanupRepairsRestoreKilledAtAnyStep(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	for i, test := range []struct {
		do, step     string
		at           int
		wantFinished bool
		wantRepair   string
	}{
		{"verify", "filling", 12, false, "an interrupted verification"},
		{"verify", "compared", 1, false, "an interrupted verification"},
		{"copy", "filling", 12, false, "an interrupted rehearsal"},
		{"copy", "copied", 1, false, "an interrupted rehearsal"}, // while the migrations run there
		{"into", "framed", 1, false, "an interrupted restore"},
		{"into", "renamed", 1, true, workdir.FolderPrefix},
		{"over", "closed", 1, false, "accepts connections again"},
		{"over", "emptied", 1, false, "accepts connections again"},
		{"over", "swapped", 1, true, workdir.FolderPrefix},
		// The remaining steps run only if all tests are requested.
		{"verify", "unpacked", 1, false, workdir.FolderPrefix},
		{"verify", "scratch named", 1, false, workdir.FolderPrefix},
		{"over", "marked", 1, false, "an interrupted restore"},
		{"verify", "scratch made", 1, false, "an interrupted process"},
		{"verify", "filling", 1, false, "an interrupted verification"},
		{"verify", "filling", 6, false, "an interrupted verification"},
		{"verify", "filling", 9, false, "an interrupted verification"},
		{"verify", "filled", 1, false, "an interrupted verification"},
		{"verify", "dropping", 1, false, "an interrupted verification"},
		{"into", "unpacked", 1, false, workdir.FolderPrefix},
		{"into", "scratch named", 1, false, workdir.FolderPrefix},
		{"into", "scratch made", 1, false, "an interrupted process"},
		{"into", "filling", 1, false, "an interrupted restore"},
		{"into", "filling", 6, false, "an interrupted restore"},
		{"into", "filling", 12, false, "an interrupted restore"},
		{"into", "filled", 1, false, "an interrupted restore"},
		{"into", "compared", 1, false, "an interrupted restore"},
		{"over", "unpacked", 1, false, workdir.FolderPrefix},
		{"over", "scratch made", 1, false, "an interrupted process"},
		{"over", "filling", 9, false, "an interrupted restore"},
		{"over", "filled", 1, false, "an interrupted restore"},
		{"over", "compared", 1, false, "an interrupted restore"},
		{"over", "framed", 1, false, "an interrupted restore"},
	} {
		if i == 9 && !clustertest.WantsAllTests() {
			break
		}
		t.Run(test.do+" "+test.step, func(t *testing.T) {
			t.Parallel()
			url, s := newChangedLiveDatabase(t, fmt.Sprintf("smith_%d", i))
			db := DatabaseName(t, url)
			want, wantProperties := ReadInventory(t, url)
			task := childTask{Operation: test.do, Step: test.step, Occurrence: test.at, URL: url, Name: db}
			if test.do == "into" {
				task.Name = "fresh"
			}
			folder := runUntilKilled(t, s, task)
			found, err := dbserver.CleanUpAndFindRestoreOutcome(t.Context(), NewTarget(url, task.Name))
			repairs := strings.Join(append(found.Repairs, workdir.RemoveOrphanedFoldersIn(folder)...), " ")
			if err != nil || found.IsFinished != test.wantFinished || !strings.Contains(repairs, test.wantRepair) {
				t.Fatalf("outcome = %+v, repairs %q, error %v; want finished: %t, and the repair %q",
					found, repairs, err, test.wantFinished, test.wantRepair)
			}
			expectNoLeftovers(t, url, folder)
			if test.wantFinished {
				revertFinishedRun(t, url, found)
			}
			n := QueryText(t, url,
				"SELECT count(*)::text FROM pg_database WHERE datname = 'fresh' OR datname ~ '_(before|undone)_'")
			if n != "0" {
				t.Errorf("remaining databases = %s, want 0", n)
			}
			got, gotProperties := ReadInventory(t, url)
			differences := inventory.Compare(want, got)
			if len(differences) > 0 || gotProperties.Owner != wantProperties.Owner {
				t.Errorf("live database: differences = %q, owner = %s; want none, and %s",
					differences, gotProperties.Owner, wantProperties.Owner)
			}
		})
	}
}

func expectNoLeftovers(t *testing.T, url, folder string) {
	t.Helper()
	if got := FindLeftovers(t, URLForDatabase(t, url, "postgres")); got != "" {
		t.Errorf("leftovers = %s, want none", got)
	}
	if rest, err := filepath.Glob(folder + "/" + workdir.FolderPrefix + "*"); err != nil || len(rest) > 0 {
		t.Errorf("temporary folders = %v, %v; want none", rest, err)
	}
}

// revertFinishedRun removes the results of a completed run.
func revertFinishedRun(t *testing.T, url string, found restore.OrphanedRunOutcome) {
	t.Helper()
	if found.RetainedName == "" {
		clustertest.Exec(t, url, "DROP DATABASE "+found.Name)
		return
	}
	r, err := procedure.UndoReplacement(t.Context(), NewTarget(url, found.Name), found.RetainedName, IgnoreProgress)
	Must(t, err)
	_, err = dbserver.DropRetainedDatabase(t.Context(), NewTarget(url, found.Name), r.RetainedName)
	Must(t, err)
}

// appendFieldToMark makes a mark look like one of 0.18, which wrote other fields after that of the swap.
func appendFieldToMark(t *testing.T, url, database string) {
	t.Helper()
	const commentSQL = "SELECT shobj_description(oid, 'pg_database') FROM pg_database WHERE datname = "
	mark := QueryText(t, url, commentSQL+ops.QuoteLiteral(database))
	clustertest.Exec(t, url, dbserver.SetCommentSQL(database, strings.TrimSuffix(mark, "}")+`,"left":1}`))
}

// If a process is killed while it undoes a restore, the live database is open and the replaced one still exists.
func TestKilledUndoLeavesLiveDatabaseOpenAndKeepsReplacedOne(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	url, s := newChangedLiveDatabase(t, "tailor")
	db := DatabaseName(t, url)
	before, _ := ReadInventory(t, url)
	r, err := restoreOver(t.Context(), s, NewTarget(url, db), IgnoreProgress)
	Must(t, err)
	for _, step := range []string{"marked", "closed", "emptied", "swapped"} {
		runUntilKilled(t, s, childTask{
			Operation: "undo", Step: step, Occurrence: 1, URL: url, Name: db, RetainedName: r.RetainedName,
		})
		if step == "closed" {
			appendFieldToMark(t, URLForDatabase(t, url, "postgres"), r.RetainedName)
		}
		found, err := dbserver.CleanUpAndFindRestoreOutcome(t.Context(), NewTarget(url, db))
		all, failed := dbserver.ListReplacedDatabases(t.Context(), ops.Secret(url), db)
		Must(t, failed)
		if err != nil || len(all) != 1 || all[0].IsUndone != (step == "swapped") || !found.IsFinished {
			t.Errorf("%s: outcome = %+v, replaced databases = %+v, error %v; want one, undone only after the swap",
				step, found, all, err)
		}
		got, _ := ReadInventory(t, url)
		if same := len(inventory.Compare(before, got)) == 0; same != (step == "swapped") {
			t.Errorf("%s: the previous database is live: %t, want that only after the swap", step, same)
		}
	}
	all, err := dbserver.ListReplacedDatabases(t.Context(), ops.Secret(url), db)
	Must(t, err)
	_, err = dbserver.DropRetainedDatabase(t.Context(), NewTarget(url, db), all[0].Name)
	Must(t, err)
}
