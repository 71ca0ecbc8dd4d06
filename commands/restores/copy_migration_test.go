package restores_test

import (
	"encoding/json"
	"strings"
	"testing"

	. "github.com/dbbot/dbbot/commands/commandtest"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/rows/fromcopy"
	"github.com/dbbot/dbbot/ops/rows/relation"
	"github.com/dbbot/dbbot/ops/rules/approval"
	"github.com/dbbot/dbbot/ops/testkit"
)

// Users have deleted rows of lines and tags in all cases. The other tests of the card have plans without a migration.
func TestCopyFromBeforeAMigrationLeadsToItsChanges(t *testing.T) {
	dropNote := func(l *fromcopy.Losses) { l.Differing[1].DroppedColumns = []relation.DroppedColumn{{Name: "note"}} }
	changeCarts := func(l *fromcopy.Losses) { l.Differing = append(l.Differing, newChangedTable("carts", 3)) }
	unread := ops.ColumnSet{ops.AnyName: {ops.AnyName}}

	for name, tt := range map[string]struct {
		changed            ops.ColumnSet
		differ             func(*fromcopy.Losses)
		wantButtons, wants string
	}{
		"a dropped column": {ops.ColumnSet{"tags": {"note"}}, dropNote, "Restore note, ", "First add note again"},
		"a changed column": {
			ops.ColumnSet{"carts": {"column_1"}},
			changeCarts,
			"Restore column_1, ",
			"#9 has changed carts.column_1.",
		},
		"two columns": {
			ops.ColumnSet{"carts": {"column_1", "column_2"}},
			changeCarts,
			"Restore 2 columns, ",
			"carts.column_2",
		},
		"a dropped table": {
			ops.ColumnSet{"old": {ops.AnyName}},
			func(l *fromcopy.Losses) { l.DroppedTables = []string{"public.old"} },
			"Restore old, ",
			"#9 has dropped old.",
		},
		"deleted rows": {
			ops.ColumnSet{"tags": {ops.AnyName}},
			changeCarts,
			"Restore tags, ",
			"#9 has changed the rows of tags.",
		},
		"unread code that drops":  {unread, dropNote, "Restore note, ", "tags.note"},
		"unread code that writes": {unread, changeCarts, "", "cannot tell which differences are from #9"},
	} {
		t.Run(name, func(t *testing.T) {
			losses := newLosses("lines", "tags")
			tt.differ(&losses)
			facts, err := json.Marshal(approval.PlanFacts{
				Scope:   ops.ChangeScope{Migrations: []string{"4_change"}},
				Columns: ops.ColumnUse{Changed: tt.changed},
			})
			testkit.FailOnError(t, err)
			_, tools := restoreTools(NightlyBackups())
			tools.Losses = fakeDifferences{losses: losses}
			tools.Requests = &FakeRequestStore{Requests: []approval.Request{{ID: 9, Target: Orders, PlanView: facts}}}

			change := ParseChange(t, tools, "restore copy "+comparedBackup+" orders request=9")
			planned, err := change.Plan(t.Context())
			testkit.FailOnError(t, err)
			view, err := change.Run(t.Context(), SampleRequest, planned.Plan, IgnoreProgress)
			testkit.FailOnError(t, err)

			if got := joinButtonNames(view.Short.Buttons); got != tt.wantButtons+"Show differences" {
				t.Errorf("buttons = %s, want %sShow differences", got, tt.wantButtons)
			}
			if text := view.Short.FormatText(); !strings.Contains(text, tt.wants) || strings.Contains(text, "older") {
				t.Errorf("got %s\nwant %q, and no advice about older data", text, tt.wants)
			}
		})
	}
}
