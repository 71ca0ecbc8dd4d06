package commands_test

import (
	"errors"
	"slices"
	"testing"

	"github.com/dbbot/dbbot/commands/command"
	. "github.com/dbbot/dbbot/commands/commandtest"
	"github.com/dbbot/dbbot/commands/parse"
	. "github.com/dbbot/dbbot/commands/wiredtest"
	"github.com/dbbot/dbbot/ops"
)

func TestSentenceWithOneMatchingWordGetsTheNearestCommands(t *testing.T) {
	t.Parallel()
	c := AllCommands(Tools{Targets: depots, Apps: []command.App{{Name: "web", Target: liveDepot}}})

	for line, wantPath := range map[string]string{
		"stop pinging me":            "ping",
		"stop the weekly messages":   "help",
		"stop spamming this channel": "help",
		"kill the lights":            "locks",
		"promote my colleague":       "deploy list",
		"connect claude code":        "connections",
		"connect cursor":             "connections",
		"pool party on friday":       "connections",
		"lee is on holiday, how do I approve my own migration": "requests",
		"reset my keyboard layout":                             "status",
	} {
		_, err := c.ParseLine(line)
		paths := ops.Map(ops.ExplainError(err, "").Suggestions, func(s ops.Suggestion) string { return s.Call.Path })

		if !errors.Is(err, parse.ErrUnclearSentence) || !slices.Contains(paths, wantPath) {
			t.Errorf("%q: got %v with %q, want that dbbot is not sure, and %q", line, err, paths, wantPath)
		}
	}
}

func TestOneMatchingWordIsEnoughIfTheOthersFit(t *testing.T) {
	t.Parallel()
	const offer = "dbbot does not request a change on a guess."

	expectCalls(t, AllCommands(Tools{Targets: depots}), map[string]string{
		"stop it":                  offer,
		"stop 4242":                offer,
		"kill that":                offer,
		"promote the build":        offer,
		"rollback the hotfix":      "“rollback the hotfix” may mean several things.",
		"who is connected":         "connections",
		"deadlocks everywhere":     "locks",
		"alerts firing everywhere": "watch",
	})
}
