package commands_test

import (
	"strings"
	"testing"

	"github.com/dbbot/dbbot/commands"
	. "github.com/dbbot/dbbot/commands/commandtest"
	"github.com/dbbot/dbbot/commands/parse"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/rules/policy"
)

func newCommandsWithApprovals(forChange, forDestroy *policy.RequiredApprovals) parse.CommandSet {
	rules := map[ops.Risk]policy.Rule{ops.RiskChange: {Approve: forChange}, ops.RiskDestroy: {Approve: forDestroy}}
	return commands.All(commands.Tools{
		Targets: []ops.Target{Orders},
		Policy:  policy.Policy{Entries: []policy.Entry{{Environments: []string{"*"}, Rules: rules}}},
	})
}

func TestHelpNamesBreakGlassOrItsCommand(t *testing.T) {
	on, off := &policy.RequiredApprovals{Count: 1, BreakGlass: true}, &policy.RequiredApprovals{Count: 1}
	for _, tt := range []struct {
		forChange, forDestroy *policy.RequiredApprovals
		line, want            string
	}{
		{on, on, "help break glass", "On: for orders\n"},
		{off, off, "help break glass", "dbbot init --break-glass"},
		{on, off, "help break glass", "Off: for orders (destroy)\n"},
		{nil, nil, "help break glass", "No change here needs a second approver."},
	} {
		got := AskAsText(t, newCommandsWithApprovals(tt.forChange, tt.forDestroy), tt.line)
		if !strings.Contains(got, tt.want) {
			t.Errorf("%s: want %q in:\n%s", tt.line, tt.want, got)
		}
	}

	if got := AskAsText(t, newCommandsWithApprovals(on, off), "help"); strings.Contains(got, "Break glass") {
		t.Errorf("want no Break glass on the first page, got:\n%s", got)
	}
}

func TestEverySpellingOfBreakGlassShowsItsHelp(t *testing.T) {
	set := newCommandsWithApprovals(nil, nil)
	for _, line := range []string{
		"help Break Glass", "help break-glass", "help break_glass", "help breakglass", `help "break glass"`,
		"break glass", "break the glass",
	} {
		if got := AskAsText(t, set, line); !strings.Contains(got, "Break glass lets one approver approve alone") {
			t.Errorf("%s: want the page about Break glass, got:\n%s", line, got)
		}
	}
}
