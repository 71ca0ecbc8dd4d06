package commands_test

import (
	"context"
	"errors"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	. "github.com/dbbot/dbbot/commands/commandtest"
	"github.com/dbbot/dbbot/commands/parse"
	. "github.com/dbbot/dbbot/commands/wiredtest"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/testkit"
)

var (
	liveDepot = ops.Target{Database: "depot", Environment: "production"}
	testDepot = ops.Target{Database: "depot-test", Environment: "staging"}
	depots    = []ops.Target{liveDepot, testDepot}
)

// expectCalls compares the calls, or the beginnings of the errors.
func expectCalls(t *testing.T, c parse.CommandSet, wantByLine map[string]string) {
	t.Helper()
	for line, want := range wantByLine {
		bound, err := c.ParseLine(line)
		got := command.FormatCall(bound.Call)

		if err == nil && got != want || err != nil && !strings.HasPrefix(err.Error(), want) {
			t.Errorf("%q: got %q, %v, want %q", line, got, err, want)
		}
	}
}

func TestOnlyQuestionsThatNeedADatabaseGetTheDefault(t *testing.T) {
	t.Parallel()
	expectCalls(t, AllCommands(Tools{Targets: depots}).WithDefaultDatabase("depot"), map[string]string{
		"did my migration run":  "migrate status depot",
		"prisma migrate status": "migrate status depot",
		"migrate plan":          "migrate plan depot",
		"show tables":           "tables depot",
		`\d Project`:            "tables Project depot",
		"explain select 1":      "explain select 1 depot",
		"backup show latest":    "backup show latest depot",
		"what changed today":    "timeline depot 24h",
		"select * from users":   "query select * from users depot",
		"logs":                  "logs depot",

		"status": "status",
		"locks":  "locks",

		"migrate up":                         "Which database?",
		"backup now":                         "Which database?",
		"backup verify":                      "Which database?",
		"cancel 4242":                        "Which database?",
		"run delete from users where id = 1": "Which database?",

		"tables depot-test":                 "tables depot-test",
		"did the migration run on staging":  "migrate status depot-test",
		"migration failed again on staging": "migrate status depot-test",
		"did my migration run on stage":     "Which database?",
		"migrate plan stagng":               "Which database?",
		"tables depot-tset":                 "Which database?",
	})
}

func TestDefaultDatabaseChoosesAmongApplications(t *testing.T) {
	t.Parallel()
	web, admin := command.App{Name: "web", Target: liveDepot}, command.App{Name: "admin", Target: liveDepot}
	preview := command.App{Name: "preview", Target: testDepot}
	withApps := func(database string, apps ...command.App) parse.CommandSet {
		return AllCommands(Tools{Targets: depots, Apps: apps}).WithDefaultDatabase(database)
	}

	expectCalls(t, withApps("depot", web, preview), map[string]string{"logs": "logs web"})
	expectCalls(t, withApps("depot", web, admin), map[string]string{"logs": "Which application"})
	expectCalls(t, withApps("depot-test", web), map[string]string{
		"timeline": "timeline depot-test", "deploy list": "deploy list web",
	})
}

func TestAnswerAndErrorNameTheDefaultDatabase(t *testing.T) {
	t.Parallel()
	const note = "This is about depot (production)."
	var failure error
	trend := command.QuestionCommand(command.Question[struct{}]{
		CommandInfo: command.TrendInfo,
		Parse:       func(v command.Values) (struct{}, []ops.Target, error) { return struct{}{}, v.Targets, nil },
		Answer: func(context.Context, command.Asker, struct{}, []ops.Target) (answer.View, error) {
			return answer.View{Title: "Trend"}, failure
		},
	})
	c := parse.NewCommandSet(depots, nil, []command.Command{trend}).WithDefaultDatabase("depot")

	for line, wantCount := range map[string]int{"trend": 1, "trend depot": 0} {
		if text := AskAsText(t, c, line); strings.Count(text, note) != wantCount {
			t.Errorf("%q: got\n%s\nwant %d times %q", line, text, wantCount, note)
		}
	}

	failure = &ops.Error{Message: "There are no samples.", Hint: "Wait a minute.", Cause: ops.ErrUnavailable}
	bound, err := c.ParseLine("trend")
	testkit.FailOnError(t, err)

	_, err = bound.Answer(t.Context(), Ana, bound.Targets)
	hint := ops.ExplainError(err, "").Hint
	if !errors.Is(err, ops.ErrUnavailable) || !strings.HasPrefix(hint, "Wait a minute. "+note) {
		t.Errorf("error = %v with the hint %q, want its cause, its hint and %q", err, hint, note)
	}
}
