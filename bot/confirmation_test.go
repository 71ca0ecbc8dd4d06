package bot

import (
	"strings"
	"testing"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/ops"
)

// changeOnTarget binds every call to a Change of one database.
type changeOnTarget struct {
	*botFixture
	target ops.Target
}

func (c changeOnTarget) Bind(ops.CommandCall) (command.BoundCall, error) {
	info := command.CommandInfo{Path: "up", Risk: ops.RiskChange}
	return command.BoundCall{CommandInfo: info, Targets: []ops.Target{c.target}, Change: &command.BoundChange{}}, nil
}

func TestRequestConfirmationMentionsApprovalsOnceAndOnlyIfRequired(t *testing.T) {
	for target, want := range map[ops.Target]int{orders: 1, reporting: 0} {
		w := newBotFixture(t)
		w.Commands = changeOnTarget{w, target}
		confirm := command.NewRequestConfirm("Restore missing rows?", "dbbot copies them.")
		buttons := []answer.Button{{Name: "Restore", Call: ops.CommandCall{Path: "up"}, Confirm: confirm}}

		w.addApproversToConfirmations(t.Context(), "U0ANA", buttons)

		if text := buttons[0].Confirm.Text; strings.Count(text, "Nothing runs before") != want {
			t.Errorf("%s: text = %q, want %d sentences about approvals", target.Database, text, want)
		}
	}
}
