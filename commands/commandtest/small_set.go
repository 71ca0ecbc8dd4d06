package commandtest

import (
	"cmp"
	"context"
	"fmt"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/rules/approval"
)

// EchoCommand is a command that answers with its arguments.
func EchoCommand(path string, args ...command.Arg) command.Command {
	chapter := cmp.Or(
		map[string]string{"status": "How it is", "backup show": "Backups", "migrate status": "Migrations"}[path],
		"Slow or stuck",
	)
	return command.QuestionCommand(command.Question[command.Values]{
		CommandInfo: command.CommandInfo{
			Path: path, Chapter: chapter, Args: args, Risk: ops.RiskRead, Summary: "says what it got", Example: path,
			Needs: command.FindInfo(path).Needs, HelpParent: command.FindInfo(path).HelpParent,
		},
		Parse: func(v command.Values) (command.Values, []ops.Target, error) { return v, v.Databases(), nil },
		Answer: func(_ context.Context, _ command.Asker, v command.Values, targets []ops.Target) (answer.View, error) {
			return answer.View{Lead: answer.PlainText(fmt.Sprint(targets, v.Args))}, nil
		},
	})
}

var (
	DatabasesArg = command.Arg{Name: "database", Kind: command.DatabasesArg, Hint: "which"}
	DatabaseArg  = command.Arg{Name: "database", Kind: command.DatabaseArg, Hint: "which"}
	RowsArg      = command.Arg{Name: "rows", Kind: command.NumberArg, Optional: true, Hint: "how many"}
	IDArg        = command.Arg{Name: "id", Kind: command.WordArg, Hint: "which one"}
)

// FakeChange is a Change that does nothing.
var FakeChange = command.Change[FakePlan, FakePlan]{
	CommandInfo: command.CommandInfo{
		Path: "migrate up", Chapter: "Migrations", Needs: command.NeedsMigrations,
		Args: []command.Arg{DatabaseArg, RowsArg, {Name: "from", Kind: command.NamedArg, Hint: "where it begins"}},
		Risk: ops.RiskChange, Summary: "moves forward", Example: "migrate up",
	},
	Parse: func(v command.Values) (FakePlan, ops.Target, error) {
		n, _ := v.Number("rows")
		return FakePlan{Database: v.Word("database"), From: v.Word("from"), Count: n}, v.Databases()[0], nil
	},
	Plan: func(_ context.Context, s FakePlan) (command.PlannedChange[FakePlan], error) {
		if s.Count == 0 {
			return command.PlannedChange[FakePlan]{}, &ops.Error{Message: "Nothing to do."}
		}
		return command.PlannedChange[FakePlan]{
			Plan: s, View: answer.View{Title: "Forward"},
			DatabaseIdentity: approval.DatabaseIdentity{System: "7", Database: "shop"},
		}, nil
	},
	Run: func(_ context.Context, _ approval.Request, s FakePlan, progress ops.Progress) (answer.View, error) {
		progress("walking", int64(s.Count), 10)
		return answer.View{Title: fmt.Sprint(s.Count, " steps from ", s.From)}, nil
	},
	InspectOrphaned: func(_ context.Context, _ approval.Request, s FakePlan) (command.ChangeOutcome, answer.View, error) {
		return command.ChangeDone, answer.View{Title: fmt.Sprint("came to ", s.Count)}, nil
	},
}

type FakePlan struct {
	Database string
	From     string
	Count    int
}

// ListSampleCommands returns a few commands that stay the same when real commands change.
func ListSampleCommands() []command.Command {
	return []command.Command{
		EchoCommand("status", DatabasesArg),
		EchoCommand("locks", DatabaseArg),
		EchoCommand("slow", DatabaseArg, RowsArg),
		EchoCommand("backup show", IDArg),
		EchoCommand("migrate status", DatabaseArg),
		command.ChangeCommand(FakeChange),
	}
}
