package release

import (
	"crypto/sha256"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/dbbot/dbbot/ops/migrations/planner"
)

// newPrismaFiles returns a folder with one migration, or with none if sql is empty.
func newPrismaFiles(sql string) planner.MigrationSet {
	set := planner.MigrationSet{Tool: planner.Prisma}
	if sql != "" {
		file := &planner.File{SQL: []byte(sql), Sum: fmt.Sprintf("%x", sha256.Sum256([]byte(sql)))}
		set.Migrations = []planner.Migration{{Name: "1_init", Up: file}}
	}
	return set
}

func TestOnlyNewEditOfSQLHoldsCommit(t *testing.T) {
	const ran = "SELECT 'a b', U&'c';"
	sum := newPrismaFiles(ran).Migrations[0].Up.Sum
	row := planner.HistoryRow{Name: "1_init", Checksum: sum, Finished: &time.Time{}}
	history := planner.History{Rows: []planner.HistoryRow{row}}

	for name, tt := range map[string]struct {
		released, earlier, merged string
		want                      Hold
	}{
		"formatted":                    {ran, "", "/* x */ select\r\n\t'a b' , U&'c' ; -- y", ""},
		"formatted before any release": {"", ran, "-- x\n" + ran, ""},
		"old edit":                     {"SELECT 2;", "", "SELECT 2;", ""},
		"old edit, formatted":          {"SELECT 2;", "", "SELECT 2 ;", ""},
		"old edit, reverted":           {"SELECT 2;", "", ran, ""},
		"old edit, edited again":       {"SELECT 2;", "", "SELECT 3;", EditedFile},
		"space in a string":            {ran, "", "SELECT 'a  b', U&'c';", EditedFile},
		"other Unicode string":         {ran, "", "SELECT 'a b', U&'d';", EditedFile},
		"commented out":                {ran, "", "-- " + ran, EditedFile},
		"unterminated string":          {ran, "", ran + "'", EditedFile},
		"edited before any release":    {"", ran, "SELECT 2;", EditedFile},
		"behind an edit":               {ran, "SELECT 2;", "SELECT 2;", EditedFile},
	} {
		files := newPrismaFiles(tt.merged)
		facts := Facts{
			Commit: "1", Files: files, Status: files.CompareWith(history), Released: new(newPrismaFiles(tt.released)),
			Earlier: []planner.Status{newPrismaFiles(tt.earlier).CompareWith(history)},
		}
		if got := Decide(facts); got.Hold != tt.want {
			t.Errorf("%s: got %+v, want %q", name, got, tt.want)
		}
	}
}

func TestAcceptedModelFreesOnlyCommitStatusUntilNextRelease(t *testing.T) {
	facts := Facts{Commit: "2", ModelBase: "1", MissingObjects: []string{"enum value Plan.TEAM"}}
	accepted := []planner.AcceptedDifference{{Name: Decide(facts).ListAcceptableNames()[0]}}
	facts.Status = newPrismaFiles("").CompareWith(planner.History{Accepted: accepted})

	build := facts
	build.IsBuild = true
	later := facts
	later.ModelBase = "3"

	if Decide(facts).IsHeld() || !Decide(build).IsHeld() || !Decide(later).IsHeld() {
		t.Errorf("got %+v, for a build %+v, and later %+v", Decide(facts), Decide(build), Decide(later))
	}
}

func TestQueueHasEachCommitOfConfiguredGatesOnce(t *testing.T) {
	newCommit := func(id string, second int64) WaitingCommit {
		return WaitingCommit{ID: id, Decision: Decision{Hold: PendingMigration, Since: time.Unix(second, 0)}}
	}
	record := Record{Gates: map[string]Gate{
		"web":     {Waiting: []WaitingCommit{newCommit("b", 2), newCommit("a", 3)}},
		"admin":   {Waiting: []WaitingCommit{newCommit("b", 4)}},
		"removed": {Waiting: []WaitingCommit{newCommit("old", 1)}},
	}}

	got := record.BuildQueue([]string{"web", "admin"})
	if !slices.Equal(got.ListIDs(), []string{"b", "a"}) || got.Since.Unix() != 2 {
		t.Errorf("got %+v, want b and a since second 2", got)
	}
}

func TestCommitWaitsForLaterCommitThatCorrectsItsFiles(t *testing.T) {
	files := newPrismaFiles("ALTER TABLE carts DROP note;")
	deferral := planner.AcceptedDifference{Name: "1_init", Sum: files.Migrations[0].Up.Sum}
	deferred := planner.History{Accepted: []planner.AcceptedDifference{deferral}}

	corrected := newPrismaFiles("ALTER TABLE carts DROP notes;")
	row := planner.HistoryRow{Name: "1_init", Checksum: corrected.Migrations[0].Up.Sum, Finished: &time.Time{}}
	applied := planner.History{Rows: []planner.HistoryRow{row}}

	own := files.Migrations[0]
	for name, tt := range map[string]struct {
		branch  []planner.Migration
		history planner.History
		want    Hold
	}{
		"reverted":                  {nil, planner.History{}, ReplacedMigration},
		"corrected and run":         {corrected.Migrations, applied, ReplacedMigration},
		"edited, also on branch":    {files.Migrations, applied, EditedFile},
		"deferred":                  {files.Migrations, deferred, ""},
		"deferred after a new file": {[]planner.Migration{{Name: "0_optional"}, own}, deferred, ReplacedMigration},
		"deferred before another":   {[]planner.Migration{own, {Name: "2_tags"}}, deferred, ""},
	} {
		facts := Facts{
			Commit: "1", Files: files, Status: files.CompareWith(tt.history), Released: new(newPrismaFiles("")),
			HasLaterCommit: true,
		}
		if facts.NeedsBranch() {
			facts.Branch = &planner.MigrationSet{Tool: planner.Prisma, Migrations: tt.branch}
		}

		if got := Decide(facts); got.Hold != tt.want {
			t.Errorf("%s: got %+v, want %q", name, got, tt.want)
		}
	}
}

func TestEditThatSupabaseChecksumIgnoresHoldsCommit(t *testing.T) {
	newFiles := func(sql string) planner.MigrationSet {
		return planner.MigrationSet{Tool: planner.Supabase, Migrations: newPrismaFiles(sql).Migrations}
	}
	released := newFiles("-- x\nSELECT 'a b'")
	row := planner.HistoryRow{Version: "1", Checksum: fmt.Sprintf("%x", sha256.Sum256([]byte("--xSELECT'ab'")))}

	for sql, want := range map[string]Hold{
		"-- x\nSELECT\n\t'a b';\n": "",
		"-- x\nSELECT 'a  b'":      EditedFile,
		"-- x\nSELECT 'a; b'":      EditedFile,
		"-- x SELECT 'a b'":        EditedFile,
	} {
		files := newFiles(sql)
		status := files.CompareWith(planner.History{Rows: []planner.HistoryRow{row}})

		got := Decide(Facts{Commit: "1", Files: files, Status: status, Released: &released})
		if got.Hold != want || len(status.Edited) > 0 {
			t.Errorf("%q: got %+v and the edits %q, want %q and none", sql, got, status.Edited, want)
		}
	}
}
