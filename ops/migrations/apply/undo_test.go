package apply

import (
	"maps"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

// runInEachFormat runs the cases with each kind of folder. Each begins with an empty database.
func runInEachFormat(t *testing.T, cases map[string]func(*undoProject)) {
	runInFormats(t, undoFormats, cases)
}

// runInFormatsThatRunOlderFiles leaves out golang-migrate, which never runs an older file.
func runInFormatsThatRunOlderFiles(t *testing.T, cases map[string]func(*undoProject)) {
	formats := maps.Clone(undoFormats)
	delete(formats, "golang-migrate")
	runInFormats(t, formats, cases)
}

func runInFormats(t *testing.T, formats map[string]planner.Tool, cases map[string]func(*undoProject)) {
	t.Parallel()
	for format := range formats {
		t.Run(format, func(t *testing.T) {
			t.Parallel()
			url := clustertest.NewDatabase(t)
			for name, run := range cases {
				t.Run(name, func(t *testing.T) {
					p := newUndoProject(t, format, url)
					p.clear()
					run(p)
				})
			}
		})
	}
}

func TestUndoMakesFilesPendingAgain(t *testing.T) {
	testkit.SkipIfShort(t)
	runInEachFormat(t, map[string]func(*undoProject){
		"two files": func(p *undoProject) {
			p.migrateLikeTool(1)
			request := p.migrate(2, 3)
			p.undo(request)
			p.expectApplied("t1")

			again := p.migrate()
			p.expectApplied("t1 t2 t3")
			_, err := p.planUndo(request)(p.readStatus())
			if err == nil || !strings.Contains(err.Error(), "nothing to undo") {
				p.Errorf("the second undo of the first run returned %v, want a refusal", err)
			}
			p.undo(again)
			p.expectApplied("t1")
		},
		"all runs, the newest first": func(p *undoProject) {
			first := p.migrate(1)
			p.undo(p.migrate(2))
			p.undo(first)
			p.expectApplied("")
		},
		"a request number that an earlier state database has used": func(p *undoProject) {
			p.files[1] = undoFile{title: "t1", up: "CREATE TABLE t1 ();", down: "DROP TABLE t1;"}
			reused := p.migrate()
			p.migrate(2)
			clustertest.Exec(p, p.url, "UPDATE "+recordedStepsTable.sql()+" SET asked = asked - interval '1 day'")

			p.requests = reused - 1
			p.undo(p.migrate(3))
			p.expectApplied("t1 t2")
		},
		"the same number in the run just before": func(p *undoProject) {
			p.files[1] = undoFile{title: "t1", up: "CREATE TABLE t1 ();", down: "DROP TABLE t1;"}
			p.requests = p.migrate() - 1
			clustertest.Exec(p, p.url, "UPDATE "+recordedStepsTable.sql()+" SET asked = asked - interval '1 day'")

			p.undo(p.migrate(2, 3))
			p.expectApplied("t1")
		},
	})
}

func TestUndoRemovesRevertedFilesFromHistory(t *testing.T) {
	runInEachFormat(t, map[string]func(*undoProject){
		"two files": func(p *undoProject) {
			p.migrate(1)
			request := p.migrate(2, 3)
			delete(p.files, 2)
			delete(p.files, 3)
			p.undo(request)
			p.expectApplied("t1")
		},
	})
}

func TestUndoWorksAfterRevertOfFile(t *testing.T) {
	testkit.SkipIfShort(t)
	runInEachFormat(t, map[string]func(*undoProject){
		"the only file": func(p *undoProject) {
			request := p.migrate(1)
			delete(p.files, 1)
			p.undo(request)
			p.expectApplied("")
		},
		"another file has taken its version": func(p *undoProject) {
			p.migrate(1)
			request := p.migrate(2)
			p.files[2] = undoFile{title: "t7", up: "CREATE TABLE t7 ();", down: "DROP TABLE t7;"}
			p.undo(request)
			p.expectApplied("t1")

			p.migrate()
			p.expectApplied("t1 t7")
		},
	})
}

func TestUndoWorksAfterEditOfAppliedFile(t *testing.T) {
	testkit.SkipIfShort(t)
	runInEachFormat(t, map[string]func(*undoProject){
		"other statements": func(p *undoProject) {
			p.migrate(1)
			request := p.migrate(2)
			p.files[2] = undoFile{title: "t2", up: "CREATE TABLE t2 (id int);"}
			p.undo(request)
			p.expectApplied("t1")

			p.migrate()
			p.expectApplied("t1 t2")
			clustertest.Exec(p, p.url, "SELECT id FROM t2")
		},
		"no statements": func(p *undoProject) {
			p.migrate(1)
			request := p.migrate(2)
			p.files[2] = undoFile{title: "t2", up: "-- CREATE TABLE t2 ();"}
			p.undo(request)
			p.expectApplied("t1")
		},
	})
}

func TestUndoKeepsOtherFilesIfVersionsAreOutOfOrder(t *testing.T) {
	testkit.SkipIfShort(t)
	runInFormatsThatRunOlderFiles(t, map[string]func(*undoProject){
		"an older and a newer file ran": func(p *undoProject) {
			p.migrateLikeTool(1, 3)
			p.undo(p.migrate(2, 4))
			p.expectApplied("t1 t3")
		},
		"an older file ran, and was reverted": func(p *undoProject) {
			p.migrate(1, 3)
			request := p.migrate(2)
			delete(p.files, 2)
			p.undo(request)
			p.expectApplied("t1 t3")
		},
	})
}

func TestUndoKeepsOlderFilePending(t *testing.T) {
	testkit.SkipIfShort(t)
	runInEachFormat(t, map[string]func(*undoProject){
		"an older file has not run": func(p *undoProject) {
			p.migrate(1)
			request := p.migrate(3)
			p.add(2)
			p.undo(request)
			p.expectApplied("t1")

			p.migrate()
			p.expectApplied("t1 t2 t3")
		},
	})
}

// golang-migrate's history has only one version, so the folder cannot tell which one came before.
func TestUndoReturnsToVersionWhoseFileIsGone(t *testing.T) {
	t.Parallel()
	for name, older := range map[string][]int{"the only older file": {2}, "the last of the older files": {1, 2}} {
		t.Run(name, func(t *testing.T) {
			p := newUndoProject(t, "golang-migrate", clustertest.NewDatabase(t))
			p.migrateLikeTool(older...)
			want := p.readStatus().CurrentVersion
			request := p.migrate(3)

			delete(p.files, 2)
			p.undo(request)
			if got := p.readStatus().CurrentVersion; got != want {
				t.Errorf("version = %q, want %s", got, want)
			}
		})
	}
}

func TestUndoIsRefusedWithNamesOfLaterFiles(t *testing.T) {
	testkit.SkipIfShort(t)
	runInEachFormat(t, map[string]func(*undoProject){
		"dbbot and the tool ran them": func(p *undoProject) {
			p.migrateLikeTool(1)
			request := p.migrate(2)
			p.migrate(3)
			p.expectRefusal(request, "t3")

			p.migrateLikeTool(4)
			p.add(5)
			p.expectRefusal(request, "t3", "t4")
		},
		"the tool ran one after the first file": func(p *undoProject) {
			request := p.migrate(1)
			p.migrateLikeTool(2)
			p.expectRefusal(request, "t2")
		},
	})
}

func TestUndoRefusesAfterLaterFilesWithLowerVersions(t *testing.T) {
	testkit.SkipIfShort(t)
	runInFormatsThatRunOlderFiles(t, map[string]func(*undoProject){
		"dbbot and the tool ran them": func(p *undoProject) {
			p.migrate(1, 3)
			request := p.migrate(5)
			p.migrate(2)
			p.migrateLikeTool(4)
			p.expectRefusal(request, "t2", "t4")
		},
	})
}
