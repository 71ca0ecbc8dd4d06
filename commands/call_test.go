package commands_test

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"testing"

	"github.com/dbbot/dbbot/commands"
	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	. "github.com/dbbot/dbbot/commands/commandtest"
	"github.com/dbbot/dbbot/commands/parse"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/approval"
)

// parseFakeChange returns the Change of migrate up, as the bot gets it.
func parseFakeChange(t *testing.T, line string) *command.BoundChange {
	t.Helper()
	call, err := newSmallSet(ShopTargets...).ParseLine(line)
	if err != nil || call.Change == nil || call.Answer != nil {
		t.Fatalf("%q: got %+v, %v, want a change", line, call, err)
	}
	return call.Change
}

func TestBoundChangePassesPlanAsJSONToRunAndInspection(t *testing.T) {
	change := parseFakeChange(t, "migrate up orders 3 from=here -- it is time")
	planned, err := change.Plan(context.Background())
	if err != nil || string(planned.Plan) != `{"Database":"orders","From":"here","Count":3}` || planned.View.Title != "Forward" || planned.DatabaseIdentity.System != "7" {
		t.Fatalf("got %+v, %v, want a plan of 3 steps from here", planned, err)
	}
	var phase string
	view, err := change.Run(context.Background(), approval.Request{}, planned.Plan, func(p string, done, total int64) {
		if done == 3 && total == 10 {
			phase = p
		}
	})
	if err != nil || view.Title != "3 steps from here" || phase != "walking" {
		t.Errorf("run: got %q in phase %q, %v, want 3 steps in phase walking", view.Title, phase, err)
	}
	outcome, view, err := change.InspectOrphaned(context.Background(), approval.Request{}, planned.Plan)
	if err != nil || outcome != command.ChangeDone || view.Title != "came to 3" {
		t.Errorf("inspection: got %s, %q, %v, want done at 3", outcome, view.Title, err)
	}
}

func TestFailedPlanningReturnsErrorAndNoPlan(t *testing.T) {
	planned, err := parseFakeChange(t, "migrate up orders").Plan(context.Background())
	if err == nil || err.Error() != "Nothing to do." || planned.Plan != nil {
		t.Errorf("got %s, %v, want no plan and the error of Plan", planned.Plan, err)
	}
}

// A plan of another version may mean something else, so dbbot neither runs it nor looks for its outcome.
func TestPlansOfOtherVersionsAreRefused(t *testing.T) {
	change := parseFakeChange(t, "migrate up orders 3")
	for _, body := range []string{
		``, `null`, `[]`, `{}`, `{"Database":"orders","From":"","Count":3,"Force":true}`,
		`{"Database":"orders","Count":3}`, `{"database":"orders","from":"","count":3}`, `{"Database":"orders","From":"","Count":3} `,
	} {
		_, err := change.Run(context.Background(), approval.Request{}, json.RawMessage(body), func(string, int64, int64) {})
		if marked, ok := errors.AsType[*ops.Error](err); !ok || marked.Hint != "Request it again to get a new plan." {
			t.Errorf("%s: run error = %v, want a refusal", body, err)
		}
		outcome, _, err := change.InspectOrphaned(context.Background(), approval.Request{}, json.RawMessage(body))
		if outcome != command.ChangeUnclear || err == nil {
			t.Errorf("%s: inspection = %s, %v, want unclear and an error", body, outcome, err)
		}
	}
}

// echoCommand is a command that answers with its arguments.
func echoCommand(path string, args ...command.Arg) command.Command {
	chapter := cmp.Or(map[string]string{"status": "How it is", "backup show": "Backups", "migrate status": "Migrations"}[path], "Slow or stuck")
	return command.QuestionCommand(command.Question[command.Values]{
		CommandInfo: command.CommandInfo{Path: path, Chapter: chapter, Args: args, Risk: ops.RiskRead, Summary: "says what it got", Example: path},
		Parse:       func(v command.Values) (command.Values, []ops.Target, error) { return v, v.Databases(), nil },
		Answer: func(_ context.Context, _ command.Asker, v command.Values, targets []ops.Target) (answer.View, error) {
			return answer.View{Lead: answer.PlainText(fmt.Sprint(targets, v.Args))}, nil
		},
	})
}

var (
	databasesArg = command.Arg{Name: "database", Kind: command.DatabasesArg, Hint: "which"}
	databaseArg  = command.Arg{Name: "database", Kind: command.DatabaseArg, Hint: "which"}
	rowsArg      = command.Arg{Name: "rows", Kind: command.NumberArg, Optional: true, Hint: "how many"}
	idArg        = command.Arg{Name: "id", Kind: command.WordArg, Hint: "which one"}
)

// fakeChange is a Change that does nothing.
var fakeChange = command.Change[fakePlan, fakePlan]{
	CommandInfo: command.CommandInfo{
		Path: "migrate up", Chapter: "Migrations", Args: []command.Arg{databaseArg, rowsArg, {Name: "from", Kind: command.NamedArg, Hint: "where it begins"}},
		Risk: ops.RiskChange, Summary: "moves forward", Example: "migrate up",
	},
	Parse: func(v command.Values) (fakePlan, ops.Target, error) {
		n, _ := v.Number("rows")
		return fakePlan{Database: v.Word("database"), From: v.Word("from"), Count: n}, v.Databases()[0], nil
	},
	Plan: func(_ context.Context, s fakePlan) (command.PlannedChange[fakePlan], error) {
		if s.Count == 0 {
			return command.PlannedChange[fakePlan]{}, &ops.Error{Message: "Nothing to do."}
		}
		return command.PlannedChange[fakePlan]{Plan: s, View: answer.View{Title: "Forward"}, DatabaseIdentity: approval.DatabaseIdentity{System: "7", Database: "shop"}}, nil
	},
	Run: func(_ context.Context, _ approval.Request, s fakePlan, progress ops.Progress) (answer.View, error) {
		progress("walking", int64(s.Count), 10)
		return answer.View{Title: fmt.Sprint(s.Count, " steps from ", s.From)}, nil
	},
	InspectOrphaned: func(_ context.Context, _ approval.Request, s fakePlan) (command.ChangeOutcome, answer.View, error) {
		return command.ChangeDone, answer.View{Title: fmt.Sprint("came to ", s.Count)}, nil
	},
}

type fakePlan struct {
	Database string
	From     string
	Count    int
}

func newSmallSet(databases ...ops.Target) parse.CommandSet {
	return commands.NewSetWithHelp(databases,
		echoCommand("status", databasesArg), echoCommand("locks", databaseArg), echoCommand("slow", databaseArg, rowsArg),
		echoCommand("backup show", idArg), echoCommand("migrate status", databaseArg), command.ChangeCommand(fakeChange),
	)
}
