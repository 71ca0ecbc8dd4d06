package commands_test

import (
	"strings"
	"testing"

	"github.com/dbbot/dbbot/commands/command"
	. "github.com/dbbot/dbbot/commands/commandtest"
	"github.com/dbbot/dbbot/commands/parse"
	. "github.com/dbbot/dbbot/commands/wiredtest"
	"github.com/dbbot/dbbot/ops"
)

func newShopAndStagingCommands() parse.CommandSet {
	targets := []ops.Target{
		{Database: "shop", Environment: "production"},
		{Database: "shop-staging", Environment: "staging"},
	}
	return AllCommands(Tools{Targets: targets}).WithDefaultDatabase("shop")
}

func TestOrderOfWordsDecidesTheQuestion(t *testing.T) {
	t.Parallel()
	c := newShopAndStagingCommands()

	for want, lines := range map[string][]string{
		"timeline shop dropped": {
			"who dropped the column", "Who removed the email column?", "who renamed that table",
			"who dropped orders.note",
		},
		"timeline shop": {
			"who altered the users table", "who added this index", "who changed the schema",
		},
		"timeline shop-staging dropped": {"who dropped the column email on staging"},
		"timeline shop 48h dropped":     {"who dropped the index yesterday"},
		"requests": {
			"what's waiting for me", "What’s waiting for me?", "is anything waiting on us?", "what should I approve",
			"anything for me to approve?", "what do I need to approve", "do I have anything to review",
		},
		"migrate history shop undo": {
			"undo last migration", "revert the latest migration", "roll back the last migration on prod",
			"take back my migration", "how do I undo a migration",
		},
		"migrate history shop-staging undo": {"undo the last migration on staging"},

		// Similar words keep their own answers.
		"restore":              {"who deleted the orders", "someone dropped the column"},
		"slow":                 {"what slow queries should I review"},
		"connections":          {"who dropped the connection"},
		"locks":                {"what is waiting", "who is waiting for a lock"},
		"locks shop":           {"show me what is waiting on shop"},
		"status":               {"customers are waiting for us"},
		"migrate history shop": {"last migration"},
		"migrate down 1 shop":  {"migrate down 1 shop"},
	} {
		for _, line := range lines {
			call, err := c.ParseLine(line)
			if got := command.FormatCall(call.Call); err != nil || got != want {
				t.Errorf("%q: got %q, %v, want %q", line, got, err, want)
			}
		}
	}
}

func TestWaitingRequestsOfSeveralProductionDatabasesAreListedTogether(t *testing.T) {
	t.Parallel()
	targets := []ops.Target{{Database: "shop", Environment: "production"}, {Database: "crm", Environment: "production"}}

	call, err := AllCommands(Tools{Targets: targets}).ParseLine("what is waiting for me on prod")
	if got := command.FormatCall(call.Call); err != nil || got != "requests" {
		t.Errorf("got %q, %v, want requests", got, err)
	}
}

func TestCopyBetweenEnvironmentsNamesTheCommandForATerminal(t *testing.T) {
	t.Parallel()
	c := newShopAndStagingCommands()

	for want, lines := range map[string][]string{
		"dbbot restore latest over shop-staging --database shop --look": {
			"copy prod to staging", "Copy production into staging", "clone shop to shop-staging",
			"refresh staging from prod", "sync staging with production", "get prod data into staging",
			"can you copy the production database to staging?", "refresh staging", "reset staging to prod",
		},
		"dbbot restore latest over TARGET --database shop --look": {"copy prod to dev"},
		"does not copy another database into production":          {"copy staging to prod", "sync shop from staging"},

		// Similar words keep their own answers.
		"For a CSV file":             {"copy orders to csv", "export users as csv", "copy shop"},
		"This is SQL, not a command": {"COPY staging FROM '/tmp/a.csv'", "COPY prod (id) TO STDOUT"},
		"Which backup?":              {"restore shop into staging"},
	} {
		for _, line := range lines {
			_, err := c.ParseLine(line)
			if got := ops.ErrorMessageWithHint(err, ""); !strings.Contains(got, want) {
				t.Errorf("%q: got %q, want %q", line, got, want)
			}
		}
	}
}
