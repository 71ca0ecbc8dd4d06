package commands_test

import (
	"strings"
	"testing"

	"github.com/dbbot/dbbot/commands/command"
	. "github.com/dbbot/dbbot/commands/commandtest"
	"github.com/dbbot/dbbot/commands/parse"
	. "github.com/dbbot/dbbot/commands/wiredtest"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/testkit"
)

func TestExactCommandKeepsEveryCharacterOfStatement(t *testing.T) {
	testkit.SkipIfShort(t)
	c := AllCommands(Tools{Targets: ShopTargets})
	for _, sql := range []string{
		`UPDATE p SET name = 'The “best” mug' WHERE id = 1`,
		"UPDATE p SET name = 'Men’s shirt, 10\u00a0kg' WHERE id = 1",
		`UPDATE p SET data = $${"a": "say “hi”"}$$ WHERE id = 1`,
		`UPDATE "User" SET "a—b" = n - 1, note = ' -- &amp; <http://a|b>' WHERE id < 2`,
		"/* x */ WITH old AS (SELECT 1) -- one\nUPDATE p SET n = 1 FROM orders",
		"DELETE FROM p WHERE id IN (0" + strings.Repeat(", 1", 4000) + ")",
	} {
		for _, in := range []parse.ExactCommand{
			{Line: "run", SQL: sql, Database: "orders"},
			{Line: "run " + sql + " orders"},
			{Line: "/db run orders " + sql + " -- a reason"},
			{Line: command.FormatCall(command.RunInfo.Call(sql, "orders")) + ` -- the "reason"`},
			{Line: "explain analyze " + sql + " orders"},
		} {
			bound, err := c.BindExact(in)
			if args := bound.Call.Args; err != nil || args[command.StatementArg] != sql || args["database"] != "orders" {
				t.Errorf("%.200v\ngot  %.200v, %v\nwant %.200s on orders", in, args, err, sql)
			}
		}
	}
}

func TestExactCommandAcceptsExampleOfEveryCommand(t *testing.T) {
	c := AllCommands(Tools{Targets: ShopTargets})
	for _, info := range c.Commands() {
		example := AdaptExample(info)
		want, err := c.ParseLine(example)
		if err != nil { // it needs other names than those of this test
			continue
		}
		want.Call.Reason = ""
		got, err := c.BindExact(parse.ExactCommand{Line: example})
		if err != nil || got.Call.String() != want.Call.String() {
			t.Errorf("%s: got %s, %v, want %s", info.Example, got.Call, err, want.Call)
		}
	}
}

func TestExactCommandIsNeverGuessed(t *testing.T) {
	c := AllCommands(Tools{Targets: ShopTargets})
	for in, want := range map[parse.ExactCommand]string{
		{Line: "count orders by status"}:                               "Unknown command",
		{Line: "stauts orders"}:                                        "Did you mean “status orders”?",
		{Line: "DELETE FROM p WHERE id = 1"}:                           "Put it into the argument sql",
		{Line: "status", SQL: "SELECT 1"}:                              "Only the commands run, query and explain",
		{Line: "run UPDATE p SET a = ‘x y’ WHERE id = 1 orders"}:       "This is not valid SQL",
		{Line: "query", SQL: "SELECT 1", Database: "ordres"}:           "There is no database called “ordres”.",
		{Line: "query orders", SQL: "SELECT 1", Database: "reporting"}: "takes one database at a time",
		{Line: "run", SQL: strings.Repeat(" ", 70_000)}:                "The limit is",
	} {
		bound, err := c.BindExact(in)
		if err == nil || !strings.Contains(ops.ErrorMessageWithHint(err, ""), want) {
			t.Errorf("%.80v: got %s, %v, want %q", in, bound.Call, err, want)
		}
	}
}
