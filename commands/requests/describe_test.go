package requests

import (
	"fmt"
	"testing"

	"pgregory.net/rapid"

	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/rules/approval"
	"github.com/dbbot/dbbot/ops/rules/audit"
)

// A terminal cannot mention people. Names from people and servers must not break the line.
func TestAuditActorIsMentionedOnlyInOwnWorkspace(t *testing.T) {
	here := command.Asker{Person: ops.Person{ID: ops.PersonID{Team: "T0DEMO", User: "U0ANA"}}}
	terminal := here
	terminal.AtTerminal = true
	for _, tt := range []struct {
		e    audit.Entry
		by   command.Asker
		want string
	}{
		{audit.Entry{Team: here.Person.ID.Team, User: "U0LEE", Name: "Lee"}, here, "@U0LEE"},
		{audit.Entry{Team: here.Person.ID.Team, User: "U0LEE", Name: "Lee"}, terminal, "Lee (U0LEE)"},
		{audit.Entry{Team: "T0OTHER", User: "U0EVE", Name: "Eve\n*"}, here, `Eve\u000a* (U0EVE)`},
		{audit.Entry{Team: "T0OTHER", User: "U0EVE"}, here, "U0EVE"},
	} {
		if got := entryActor(tt.e, tt.by).String(); got != tt.want {
			t.Errorf("got %s, want %s", got, tt.want)
		}
	}
}

// A running request never shows 100 %, whatever it reports.
func TestRunningRequestNeverShowsHundredPercent(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		p := approval.Progress{Phase: "x", Done: rapid.Int64().Draw(t, "done"), Total: rapid.Int64Min(1).Draw(t, "total")}
		var percent int
		if _, err := fmt.Sscanf(describeProgress(p).String(), "%d%% · x", &percent); err != nil || percent < 0 || percent > 99 {
			t.Fatalf("%d of %d: %q", p.Done, p.Total, describeProgress(p))
		}
	})
}
