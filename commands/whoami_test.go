package commands_test

import (
	"strings"
	"testing"

	"github.com/dbbot/dbbot/commands"
	. "github.com/dbbot/dbbot/commands/commandtest"
	. "github.com/dbbot/dbbot/commands/wiredtest"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/rows/query"
	"github.com/dbbot/dbbot/ops/rules/policy"
)

func TestWhoamiMatchesGoldenFile(t *testing.T) {
	ExpectGolden(t, "whoami.golden", AskAsText(t, AllCommands(Tools{Targets: ShopTargets}), "whoami"))
}

func TestWhoamiShowsQueryRuleWhereQueriesAreOn(t *testing.T) {
	tools := Tools{Targets: ShopTargets}.Subjects()
	tools.Queries.Service = query.NewService([]query.Database{{Name: "orders", URL: "postgres://reader@localhost/orders"}})
	tools.Policy.Entries = []policy.Entry{{
		Environments: []string{policy.AnyEnvironment}, Rules: map[ops.Risk]policy.Rule{policy.QueryRows: {Allow: []string{"engineers"}}},
	}}

	got := AskAsText(t, commands.All(tools), "whoami")
	for _, want := range []string{"You can read rows with /db query.", "query: yes", "query: no. Queries are off"} {
		if strings.Count(got, want) != 1 {
			t.Errorf("want %q for one of the two databases in:\n%s", want, got)
		}
	}
}

func TestWhoamiShowsNoneForPersonWithoutGroups(t *testing.T) {
	loner := Ana
	loner.Groups = nil
	view := commands.IdentityView(loner, nil)
	if got := view.Parts[0].Section.Summary.String(); got != "none" {
		t.Errorf("groups = %q, want none", got)
	}
}

// A person at a terminal is not known in Slack, so the help claims nothing about Slack.
func TestWhoamiAtTerminalShowsNoSlackAccount(t *testing.T) {
	operator := Ana
	operator.AtTerminal = true
	ExpectGolden(t, "whoami_terminal.golden", commands.IdentityView(operator, ShopTargets).FormatText()+"\n")
}

func TestWhoamiShowsWhoHasAccessAndHowToChangeThat(t *testing.T) {
	tools := Tools{Targets: ShopTargets}
	tools.Policy.Groups = map[string]policy.Group{
		"leads":     {Users: []string{"U0LEE", "U0LEFT"}},
		"engineers": {Usergroups: []string{"S0ENGINEER"}},
	}
	byLeads := &policy.RequiredApprovals{By: []string{"leads"}, Count: 1}
	tools.Policy.Entries = []policy.Entry{{
		Environments: []string{"production"},
		Rules: map[ops.Risk]policy.Rule{
			ops.RiskRead:   {Allow: []string{policy.Everyone}},
			ops.RiskChange: {Allow: []string{"engineers"}, Approve: byLeads},
		},
	}}
	asker := Ana
	asker.ListMembers = func(groups []string) []string {
		return map[string][]string{"leads": {"U0LEE"}, "engineers": {"U0ANA", "U0BEN"}}[groups[0]]
	}

	ExpectGolden(t, "whoami_team.golden", Ask(t, tools, asker, "whoami team").FormatText()+"\n")

	tools.Advisor.UsesVariables = true
	ExpectGolden(t, "whoami_manage.golden", Ask(t, tools, asker, "whoami orders manage").FormatText()+"\n")
}
