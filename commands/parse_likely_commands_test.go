package commands_test

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/commands/command"
	. "github.com/dbbot/dbbot/commands/commandtest"
	. "github.com/dbbot/dbbot/commands/wiredtest"
	"github.com/dbbot/dbbot/ops"
)

func TestUnclearSentenceGetsThreeWorkingButtonsAndNoArgumentError(t *testing.T) {
	t.Parallel()
	c := AllCommands(Tools{Targets: ShopTargets, Apps: []command.App{{Name: "web", Target: Orders}}})

	for line, wantPath := range map[string]string{
		"customer says their order disappeared":         "backup before",
		"a client wrote that his ordr vanished":         "backup before",
		"finance says the report takes forever":         "slow",
		"boss wonders whether the order page has locks": "locks",
		"check whether anybody touched an order":        "check",
		"can we cancel whatever blocks everybody":       "locks",
		"refresh staging from prod":                     "status",
		"take a snapshot before I do something stupid":  "backup now",
		"go back to how it was an hour ago":             "backup before",
		"write a poem about the website":                "status",
		"stauts ordres":                                 "status",
	} {
		call, err := c.ParseLine(line)
		refusal, isRefusal := errors.AsType[*ops.Error](err)
		if !isRefusal || !strings.HasPrefix(refusal.Message, "dbbot is not sure") {
			t.Errorf("%q: got %q, %v, want that dbbot is not sure", line, call.Path, err)
			continue
		}

		paths := ops.Map(refusal.Suggestions, func(s ops.Suggestion) string { return s.Call.Path })
		if len(paths) != 3 || !slices.Contains(paths, wantPath) {
			t.Errorf("%q: got buttons %q, want three, with %q", line, paths, wantPath)
		}
		for _, suggestion := range refusal.Suggestions {
			if _, err := c.Bind(suggestion.Call); err != nil {
				t.Errorf("%q: button %q gives %v, want no error", line, suggestion.Name, err)
			}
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
		"i ran update without a where clause help": "backup before orders reporting",
		"help i ran update without a where clause": "backup before orders reporting",
		"help restore latest into copy":            "help",
		"help me with migrate up":                  "help",
	})
}
