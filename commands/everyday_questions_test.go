package commands_test

import (
	"context"
	"errors"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/commands/command"
	. "github.com/dbbot/dbbot/commands/commandtest"
	. "github.com/dbbot/dbbot/commands/wiredtest"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/migrations/runner"
	"github.com/dbbot/dbbot/ops/rules/approval"
	"github.com/dbbot/dbbot/ops/rules/audit"
	"github.com/dbbot/dbbot/ops/rules/policy"
	"github.com/dbbot/dbbot/ops/testkit"
)

var (
	liveShop    = ops.Target{Database: "shop", Environment: "production"}
	stagingShop = ops.Target{Database: "shop-test", Environment: "staging"}
)

func TestSentencesKeepTheirPeriodAndTheirTwoDatabases(t *testing.T) {
	t.Parallel()
	const comparison = "migrate status shop-test with=shop"
	expectCalls(t, AllCommands(Tools{Targets: []ops.Target{liveShop, stagingShop}}), map[string]string{
		"What changed in production this week": "timeline shop 168h",
		"what happened on shop this month":     "timeline shop 744h",
		"what changed on shop last month":      "timeline shop 744h",
		"what changed this week on shop":       "timeline shop 168h",

		"Is staging in sync with production?":             comparison,
		"are staging and prod in sync":                    comparison,
		"is shop-test behind shop":                        comparison,
		"is staging up to date with production":           comparison,
		"compare staging to production":                   comparison,
		"what is the difference between staging and prod": comparison,
		"does staging have the same migrations as prod":   comparison,
		comparison:                           comparison,
		"sync staging with production":       "A copy into another environment",
		"migrate status shop with=shop":      "with= needs the name of another database.",
		"migrate status shop with=elsewhere": "with= needs the name of another database.",
	})
}

// migratorsByDatabase gives each database its own history.
type migratorsByDatabase struct {
	*FakeMigrator
	versions map[string]planner.HistoryRow
}

func (m migratorsByDatabase) NewSession(database string) runner.Session {
	migrator := *m.FakeMigrator
	migrator.History.Rows = []planner.HistoryRow{m.versions[database]}
	return migrator.NewSession(database)
}

func TestComparisonOfTwoDatabasesAnswersInItsTitle(t *testing.T) {
	t.Parallel()
	for want, staging := range map[string]planner.HistoryRow{
		"shop-test and shop have the same migrations":                    {Version: "3"},
		"shop-test is 2 migrations behind shop":                          {Version: "1"},
		"shop-test is 1 migration ahead of shop":                         {Version: "4"},
		"A failed migration keeps shop-test and shop from being in sync": {Version: "3", Dirty: true},
	} {
		project := NewProject(t, planner.GolangMigrate, MigrationFiles)
		database := project.Databases["orders"]
		versions := map[string]planner.HistoryRow{"shop": {Version: "3"}, "shop-test": staging}
		tools := Tools{
			Targets:   []ops.Target{liveShop, stagingShop},
			Databases: map[string]command.Database{"shop": database, "shop-test": database},
			Migrator:  migratorsByDatabase{project.FakeMigrator, versions},
		}

		got := Ask(t, tools, Ana, "is staging in sync with production?").FirstAnswer()
		if got.Title != want {
			t.Errorf("got\n%s\nwant the title %q", got.FormatText(), want)
		}
	}
}

func TestBackupIsOfferedOnlyForDatabasesWithAStore(t *testing.T) {
	t.Parallel()
	tools := Tools{Targets: []ops.Target{stagingShop, liveShop}}
	tools.Configure("shop", func(d *command.Database) { d.Backups = &command.BackupRules{} })

	_, err := tools.CommandSet().ParseLine("backup now")
	question, _ := errors.AsType[*ops.Error](err)
	if question == nil || len(question.Suggestions) != 1 || strings.Contains(question.MessageWithHint(), "shop-test") {
		t.Errorf("got %+v, want only shop", question)
	}
}

func TestAuditFindsAPersonByName(t *testing.T) {
	t.Parallel()
	newEntry := func(user, name, database string) audit.Entry {
		return audit.Entry{Team: "T0DEMO", User: user, Name: name, Event: audit.RowsQueried, Database: database}
	}
	tools := Tools{Targets: []ops.Target{liveShop}}
	tools.Audit = FakeAudit{Entries: []audit.Entry{
		newEntry("U0LEE", "Lee Park", "shop"), newEntry("U0MIA", "Mia", "shop"), newEntry("U0MIB", "Mia Roth", "shop"),
		newEntry("U0ZOE", "Zoe", "unreadable"),
	}}

	for name, want := range map[string]string{
		"Lee":        "by @U0LEE",
		"@lee":       "by @U0LEE",
		`"Mia Roth"`: "by @U0MIB",
		"Mia":        "2 people named",
		"shpo":       "is not a database, a person or a request",
		"Zoe":        "is not a database, a person or a request",
	} {
		call, err := tools.CommandSet().ParseLine("audit " + name)
		testkit.FailOnError(t, err)

		view, err := call.Answer(context.Background(), Ana, call.Targets)
		if got := ops.ErrorMessageWithHint(err, view.FormatText()); !strings.Contains(got, want) {
			t.Errorf("audit %s: got %q, want %q", name, got, want)
		}
	}
}

func TestUndoOfARequestThatHasNotRunSaysSo(t *testing.T) {
	t.Parallel()
	for _, state := range []approval.State{approval.Rejected, approval.Pending, approval.Withdrawn, approval.Expired} {
		request := approval.Request{ID: 3, Command: command.RunInfo.Path, State: state, Target: liveShop}
		tools := Tools{Targets: []ops.Target{liveShop}, Requests: SingleRequestStore{Request: request}}
		call, err := tools.CommandSet().ParseLine("undo 3 shop")
		testkit.FailOnError(t, err)

		_, err = call.Change.Plan(t.Context())
		if got := ops.ErrorMessageWithHint(err, ""); !strings.HasPrefix(got, "#3 has not run") {
			t.Errorf("%s: got %q", state, got)
		}
	}
}

func TestUndoOfAnUnknownRequestSaysSo(t *testing.T) {
	t.Parallel()
	tools := Tools{Targets: []ops.Target{liveShop}, Requests: SingleRequestStore{Request: approval.Request{ID: 3}}}
	call, err := tools.CommandSet().ParseLine("undo 9 shop")
	testkit.FailOnError(t, err)

	_, err = call.Change.Plan(t.Context())
	if got := ops.ErrorMessage(err, ""); got != "There is no request #9." {
		t.Errorf("got %q, want the unknown number", got)
	}
}

func TestTeamWithOnlyUserGroupsIsNotSentToTheConfiguration(t *testing.T) {
	t.Parallel()
	tools := Tools{Targets: []ops.Target{liveShop}}
	tools.Policy.Groups = map[string]policy.Group{"leads": {Usergroups: []string{"S0LEADS"}}}

	got := Ask(t, tools, Ana, "whoami team").FormatText()
	if !strings.Contains(got, "change its user group in Slack") || strings.Contains(got, "dbbot.yml") {
		t.Errorf("got\n%s\nwant only the user group", got)
	}
}
