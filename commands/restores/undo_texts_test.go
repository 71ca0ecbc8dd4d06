package restores_test

import (
	"strings"
	"testing"

	"github.com/dbbot/dbbot/commands/command"
	. "github.com/dbbot/dbbot/commands/commandtest"
	"github.com/dbbot/dbbot/ops/backup/restore"
	"github.com/dbbot/dbbot/ops/rules/approval"
	"github.com/dbbot/dbbot/ops/testkit"
)

func TestCardsAfterUndoSayThatRetainedDatabaseHasTheRestoredData(t *testing.T) {
	server, tools := restoreTools(NightlyBackups())
	server.replaced[0].Name, server.replaced[0].IsUndone = "shop_undone_20261123", true

	result, err := RunAsText(t, tools, "restore undo orders")
	testkit.FailOnError(t, err)

	ExpectGolden(t, "restore_redo_plan.golden", PlanAsText(t, tools, "restore undo orders"))
	ExpectGolden(t, "restore_redo_ran.golden", result)
	ExpectGolden(t, "restore_release_undone_plan.golden", PlanAsText(t, tools, "restore release orders"))
}

func TestOrphanedUndoSaysWhichDataIsLive(t *testing.T) {
	for want, isRedo := range map[string]bool{"Undid the restore": false, "Redid the restore": true} {
		server, tools := restoreTools(NightlyBackups())
		server.replaced[0].IsUndone = isRedo
		change := ParseChange(t, tools, "restore undo orders")
		planned, err := change.Plan(t.Context())
		testkit.FailOnError(t, err)

		server.replaced[0] = restore.RetainedDatabase{Name: "shop_undone_20261124", IsUndone: !isRedo}
		outcome, view, err := change.InspectOrphaned(t.Context(), approval.Request{}, planned.Plan)
		testkit.FailOnError(t, err)

		if outcome != command.ChangeDone || !strings.HasPrefix(view.Short.Title, want) {
			t.Errorf("got %s, %q; want done, %q", outcome, view.Short.Title, want)
		}
	}
}
