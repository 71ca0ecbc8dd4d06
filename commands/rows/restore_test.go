package rows_test

import (
	"fmt"
	"testing"

	"github.com/dbbot/dbbot/commands/command"
	. "github.com/dbbot/dbbot/commands/commandtest"
	"github.com/dbbot/dbbot/commands/rows"
	"github.com/dbbot/dbbot/ops"
)

func TestRestoreRowsParsesColumnsAndCondition(t *testing.T) {
	c := AllCommands(rows.Tools{Statements: stubStatementRunner{}})
	for typed, want := range map[string]string{
		"changed users":                                  "changed users",
		"changed users columns=name,email":               `changed users "columns=name,email"`,
		`columns = name, "fullName" users`:               `users "columns=name,fullName"`,
		"users where id &lt; 5 -- where it broke":        `users "where=id < 5"`,
		"changed users column=credits where credits = 0": `changed users columns=credits "where=credits = 0"`,
		`users WHERE "isActive" AND note = ‘a -- b’ —x`:  `users "where=""isActive"" AND note = 'a -- b'"`,
		`users where="id - 1 = 4"`:                       `users "where=id - 1 = 4"`,
		`users where “isActive”`:                         `users "where=""isActive"""`,
		`users "where=note = 'where columns are'"`:       `users "where=note = 'where columns are'"`,
		"users -- where are the columns":                 "users",
		`users "columns=a,b" where id = 1`:               `users "columns=a,b" "where=id = 1"`,
		"columns changed":                                `changed "columns"`,
		"users set a = 'x', b = c where id = 1":          `users "set=a = 'x', b = c" "where=id = 1"`,
		`set "User"."isNew" = false -- set a = 1`:        `"set=""User"".""isNew"" = false"`,
		"columns=name":                                   "Columns and a condition need a table.",
		"where id = 1":                                   "Columns and a condition need a table.",
		"users where=":                                   "“columns” and “where” need a value.",
	} {
		const prefix = "restore rows orders_1 orders "
		bound, err := c.ParseLine(prefix + typed)
		if err != nil {
			if got := ops.ErrorMessage(err, ""); got != want {
				t.Errorf("%s: got %s, want %s", typed, got, want)
			}
			continue
		}

		formatted := command.FormatCall(bound.Call)
		again, err := c.ParseLine(formatted)
		if formatted != prefix+want || err != nil || command.FormatCall(again.Call) != formatted {
			t.Errorf("%s: got %s, which reads back as %v, %v; want %s", typed, formatted, again.Call, err, prefix+want)
		}
	}
}

// Version 42a60625 stored the exact number of rows for columns of a large table too.
func TestApprovalOfExactRowCountCoversPlanWithUpperLimit(t *testing.T) {
	c := AllCommands(rows.Tools{Statements: stubStatementRunner{}})
	bound, err := c.ParseLine("restore rows orders_1 orders users columns=phone")
	if err != nil {
		t.Fatal(err)
	}

	const plan = `{"alias":"orders","system":"1","database":"orders","rows":%d,"all":true,"copy":"orders_1","table":"users","columns":["phone"]%s}`
	approved := fmt.Appendf(nil, plan, 100_000, "")
	for ending, want := range map[string]bool{"": false, `,"at_most":true`: true, `,"where":"id = 1","at_most":true`: false} {
		if got := bound.Change.ApprovalCovers(approved, fmt.Appendf(nil, plan, 690_000, ending)); got != want {
			t.Errorf("plan that ends with %q: got covered = %t, want %t", ending, got, want)
		}
	}
}

// Version d32aee4b stored no missed files, and an empty source for a value that it had taken from other rows.
func TestApprovalOfOlderRestoreCoversNoMissedFileAndNoGuess(t *testing.T) {
	bound, err := AllCommands(rows.Tools{Statements: stubStatementRunner{}}).ParseLine("restore rows orders_1 orders")
	if err != nil {
		t.Fatal(err)
	}

	const plan = `{"alias":"orders","system":"1","database":"orders","rows":3,"copy":"orders_1"%s}`
	for _, tt := range []struct {
		approved, now string
		isCovered     bool
	}{
		{`,"inferred":["public.users.title=name"]`, `,"inferred":["public.users.title=name"]`, true},
		{`,"inferred":["public.users.plan="]`, "", false},
		{"", `,"missed":["2_cents"]`, false},
	} {
		got := bound.Change.ApprovalCovers(fmt.Appendf(nil, plan, tt.approved), fmt.Appendf(nil, plan, tt.now))
		if got != tt.isCovered {
			t.Errorf("%+v: got covered = %t", tt, got)
		}
	}
}
