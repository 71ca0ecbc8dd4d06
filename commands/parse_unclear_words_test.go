package commands_test

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/commands/command"
	. "github.com/dbbot/dbbot/commands/commandtest"
	"github.com/dbbot/dbbot/commands/parse"
	. "github.com/dbbot/dbbot/commands/wiredtest"
	"github.com/dbbot/dbbot/ops"
)

func TestUnclearSentenceGetsNoGuessAndNoArgumentError(t *testing.T) {
	t.Parallel()
	c := AllCommands(Tools{Targets: ShopTargets, Apps: []command.App{{Name: "web", Target: Orders}}})

	for _, line := range []string{
		"customer says their order disappeared",
		"a client wrote that his ordr vanished",
		"finance says the report takes forever",
		"boss wonders whether the order page has locks",
		"check whether anybody touched an order",
		"can we cancel whatever blocks everybody",
		"take a snapshot before I do something stupid",
		"go back to how it was an hour ago",
		"write a poem about the website",
		"my boss is waiting for me",
		"frobnicate",
	} {
		call, err := c.ParseLine(line)
		hasGuess := slices.ContainsFunc(ops.ExplainError(err, "").Suggestions, func(s ops.Suggestion) bool {
			return s.Call.Path != command.StatusInfo.Path
		})
		if !errors.Is(err, parse.ErrNoCommand) || hasGuess {
			t.Errorf("%q: got %q, %v, want no command, and at most a button for the status", line, call.Path, err)
		}
	}
}

func TestTyposInQuestionAndDatabaseAreCorrectedTogether(t *testing.T) {
	t.Parallel()
	c := AllCommands(Tools{Targets: ShopTargets})

	for line, want := range map[string]string{
		"stauts ordres":        "status orders",
		"sizess order":         "sizes orders",
		"lcoks reportign":      "locks reporting",
		"migrate stauts ordrs": "migrate status orders",
	} {
		_, err := c.ParseLine(line)
		buttons := ops.ExplainError(err, "").Suggestions
		if len(buttons) != 1 || command.FormatCall(buttons[0].Call) != want {
			t.Errorf("%q: got %v with %v, want a button for %q", line, err, buttons, want)
		}
	}
}

func TestNumberOfRequestIsNoSession(t *testing.T) {
	t.Parallel()
	c := AllCommands(Tools{Targets: ShopTargets})

	for line, isRequest := range map[string]bool{
		"cancel #8":                            true,
		"please cancel request 8":              true,
		"terminate #8 orders -- wrong table":   true,
		"kill #8":                              true,
		"cancel 8 orders":                      false,
		"cancel query #8 orders":               false,
		"cancel 4242 orders -- it blocks #8":   false,
		"terminate 4242 orders as it holds #8": false,
		"why was #8 cancelled":                 false,
	} {
		_, err := c.ParseLine(line)
		got := slices.ContainsFunc(ops.ExplainError(err, "").Suggestions, func(s ops.Suggestion) bool {
			return s.Call.Path == command.RequestInfo.Path
		})
		if got = got && strings.HasPrefix(err.Error(), "#8 means a request."); got != isRequest {
			t.Errorf("%q: got %v, want a request: %v", line, err, isRequest)
		}
	}
}

func TestTypedCommandStillReportsWrongArgument(t *testing.T) {
	t.Parallel()
	c := AllCommands(Tools{Targets: ShopTargets})

	for line, want := range map[string]string{
		"status ordres":                          "There is no database called “ordres”.",
		"please vacuum ordres":                   "There is no database called “ordres”.",
		"timeline orders 3xm":                    "dbbot does not understand the time “3xm”.",
		"orders trend 3xm":                       "dbbot does not understand the time “3xm”.",
		"backup now orders gift notes need this": "“backup now” does not accept “gift”.",
	} {
		if _, err := c.ParseLine(line); err == nil || err.Error() != want {
			t.Errorf("%q: got %v, want %s", line, err, want)
		}
	}
}

func TestWordHelpDoesNotHideDescribedProblem(t *testing.T) {
	t.Parallel()
	expectCommands(t, map[string]string{
		"i ran update without a where clause help": "restore orders reporting",
		"help i ran update without a where clause": "restore orders reporting",
		"help restore latest into copy":            "help",
		"help me with migrate up":                  "help",
	})
}
