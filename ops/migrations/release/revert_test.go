package release

import (
	"crypto/sha256"
	"fmt"
	"testing"
	"time"

	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/rules/approval"
)

var sampleSQL = map[string]string{
	"1_init":     "CREATE TABLE carts (id int, fax text);",
	"2_drop":     "ALTER TABLE carts DROP fax;",
	"2_renamed":  "ALTER TABLE carts DROP fax;",
	"2_optional": "ALTER TABLE carts ADD city text; CREATE INDEX ON carts (city);",
	"2_table":    "CREATE TABLE tags (id int NOT NULL); ALTER TABLE tags ADD UNIQUE (id);",
	"2_required": "ALTER TABLE carts ADD city text NOT NULL;",
	"2_not_null": "ALTER TABLE carts ALTER fax SET NOT NULL;",
	"2_dynamic":  "DO $$ BEGIN EXECUTE 'DROP TABLE ' || 'carts'; END $$;",
	"3_add_back": "ALTER TABLE carts ADD fax text;",
	"3_drop_id":  "ALTER TABLE carts DROP id;",
	"4_squash":   "CREATE TABLE carts (id int);",
}

func newSampleFiles(names ...string) (set planner.MigrationSet, applied planner.History) {
	set.Tool = planner.Prisma
	for _, name := range names {
		sql := []byte(sampleSQL[name])
		file := &planner.File{SQL: sql, Sum: fmt.Sprintf("%x", sha256.Sum256(sql))}
		set.Migrations = append(set.Migrations, planner.Migration{Name: name, Up: file})
		applied.Rows = append(applied.Rows, planner.HistoryRow{Name: name, Checksum: file.Sum, Finished: &time.Time{}})
	}
	return set, applied
}

func TestRevertIsHeldOnlyIfOlderCodeMayBreak(t *testing.T) {
	type names = []string
	const first = "1_init"
	for name, tt := range map[string]struct {
		released, earlier, applied, merged names // applied has those beside released
		want                               Hold
	}{
		"drop":            {released: names{first, "2_drop"}, merged: names{first}, want: RevertedMigration},
		"required column": {released: names{first, "2_required"}, merged: names{first}, want: RevertedMigration},
		"NOT NULL":        {released: names{first, "2_not_null"}, merged: names{first}, want: RevertedMigration},
		"dynamic SQL":     {released: names{first, "2_dynamic"}, merged: names{first}, want: RevertedMigration},
		"optional column": {released: names{first, "2_optional"}, merged: names{first}},
		"new table":       {released: names{first, "2_table"}, merged: names{first}},
		"renamed file": {
			released: names{first, "2_drop"}, applied: names{"2_renamed"}, merged: names{first, "2_renamed"},
		},
		"squash": {released: names{first, "2_dynamic"}, applied: names{"4_squash"}, merged: names{"4_squash"}},
		"added back": {
			released: names{first, "2_drop"}, applied: names{"3_add_back"}, merged: names{first, "3_add_back"},
		},
		"added back soon": {
			released: names{first, "2_drop"}, merged: names{first, "3_add_back"}, want: PendingMigration,
		},
		"beside a kept drop": {released: names{first, "2_optional", "3_drop_id"}, merged: names{first, "3_drop_id"}},
		"never released": {
			released: names{first}, earlier: names{first, "2_drop"}, applied: names{"2_drop"}, merged: names{first},
			want: RevertedMigration,
		},
		"never run": {released: names{first}, earlier: names{first, "2_drop"}, merged: names{first}},
	} {
		_, history := newSampleFiles(append(tt.released, tt.applied...)...)
		history.Accepted = []planner.AcceptedDifference{{Name: "2_drop"}} // a deferral accepts no revert
		released, _ := newSampleFiles(tt.released...)
		earlier, _ := newSampleFiles(tt.earlier...)
		files, _ := newSampleFiles(tt.merged...)

		facts := Facts{
			Commit: "1", Files: files, Status: files.CompareWith(history), Released: &released,
			Earlier: []planner.Status{earlier.CompareWith(history)},
		}
		if got := Decide(facts); got.Hold != tt.want {
			t.Errorf("%s: got %+v, want %q", name, got, tt.want)
		}
	}
}

func TestHotfixWaitsDuringOutageOnlyIfDbbotKnowsReason(t *testing.T) {
	releasedAt := time.Unix(100, 0)
	newRun := func(state approval.State, second int64, name string) Request {
		run := Request{ID: 7, State: state, EndedAt: time.Unix(second, 0)}
		if name != "" {
			run.Sums = map[string]string{name: "sum"}
		}
		return run
	}
	failure := newRun(approval.Failed, 200, "2_drop")

	for name, tt := range map[string]struct {
		run       Request
		last      Decision // about an older commit
		wantsHold bool
	}{
		"nothing known":         {},
		"its own file has run":  {run: newRun(approval.Succeeded, 200, "1_init")},
		"failed before release": {run: newRun(approval.Failed, 50, "2_drop")},
		"another file waits":    {last: Decision{Hold: PendingMigration, Names: []string{"2_drop"}}},
		"failed without a trace": {
			run: failure, last: Decision{Hold: PendingMigration, Names: []string{"2_drop"}, Request: failure},
		},

		"running":              {run: newRun(approval.Running, 0, "2_drop"), wantsHold: true},
		"failed":               {run: failure, wantsHold: true},
		"another file has run": {run: newRun(approval.Succeeded, 200, "2_drop"), wantsHold: true},
		"undone":               {run: newRun(approval.Succeeded, 200, ""), wantsHold: true},
		"failed in the tool":   {last: Decision{Hold: FailedMigration}, wantsHold: true},
		"running in the tool":  {last: Decision{Hold: RunningMigration}, wantsHold: true},
		"its own file waits":   {last: Decision{Hold: PendingMigration, Names: []string{"1_init"}}, wantsHold: true},
	} {
		files, _ := newSampleFiles("1_init")
		outage := Outage{
			HasReleasedFiles: true, ReleasedAt: releasedAt, LastRun: tt.run,
			Waiting: []WaitingCommit{{ID: "1", Decision: tt.last}},
		}

		got := Decide(Facts{Commit: "2", Files: files, ReadError: "It is down.", Outage: &outage})
		if got.IsHeld() != tt.wantsHold {
			t.Errorf("%s: got %+v, want a hold = %t", name, got, tt.wantsHold)
		}
	}
}
