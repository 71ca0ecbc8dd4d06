package parse

import "testing"

func TestTypedSQLKeepsCharactersInsideValidStringConstants(t *testing.T) {
	for typed, want := range map[string]string{
		`UPDATE p SET name = 'The “best” mug'`:           `UPDATE p SET name = 'The “best” mug'`,
		`UPDATE p SET name = 'Men’s shirt'`:              `UPDATE p SET name = 'Men’s shirt'`,
		"UPDATE\u00a0p SET name = '10\u00a0kg'":          "UPDATE p SET name = '10\u00a0kg'",
		`UPDATE p SET data = $${"a": "say “hi”"}$$`:      `UPDATE p SET data = $${"a": "say “hi”"}$$`,
		`UPDATE p SET name = $$a — b’s$$`:                `UPDATE p SET name = $$a — b’s$$`,
		`UPDATE “User” SET name = ‘The “best” mug’`:      `UPDATE "User" SET name = 'The “best” mug'`,
		`UPDATE p SET name = 'Ana’ WHERE note = 'b’`:     `UPDATE p SET name = 'Ana' WHERE note = 'b'`,
		`UPDATE p SET name = 'a &amp; b' WHERE n &lt; 2`: `UPDATE p SET name = 'a & b' WHERE n < 2`,
	} {
		if got := (statementSplitter{}).split(typed); got.sql != want || got.args+got.reason != "" {
			t.Errorf("%s\ngot  %+v\nwant %s", typed, got, want)
		}
	}
}
