package rows_test

import (
	"testing"

	"github.com/dbbot/dbbot/commands/command"
	. "github.com/dbbot/dbbot/commands/commandtest"
	"github.com/dbbot/dbbot/commands/rows"
	"github.com/dbbot/dbbot/ops"
)

func TestStatementSeriesArgumentsAreParsedOrRefused(t *testing.T) {
	c := AllCommands(rows.Tools{Statements: stubStatementRunner{}})
	for line, want := range map[string]string{
		"series 200 30m carts,users orders -- remove duplicates": "series 200 30m carts users orders",
		"series carts 200 30 orders":                             "series 200 30m carts orders",
		"series 200 rows 30 minutes carts, users orders":         "series 200 30m carts users orders",
		"series 1,000 1h public.carts and users on orders":       "series 1000 60m public.carts users orders",
		`series 200 30m "User","Order Item" orders`:              `series 200 30m User "Order Item" orders`,
		"series 200 30m orders orders":                           "series 200 30m orders orders",
		"series 0 30m carts orders":                              "A series can change 1 to 100000 rows. Request fewer rows, or write a migration.",
		"series 200 9h carts orders":                             "A series can last 1 to 240 minutes. Request another series later.",
		`run "DELETE FROM carts WHERE id = 1" orders series=12`:  `run DELETE FROM carts WHERE id = 1 orders series=12`,
		`run "DELETE FROM carts WHERE id = 1" orders series=x`:   "“x” is not the number of a series. For example: series=12",
		`run "VACUUM carts" orders series=12`:                    "A series allows only INSERT, UPDATE and DELETE. Nothing was run. Request this statement without the series, so that people approve it.",
	} {
		bound, err := c.ParseLine(line)
		got := command.FormatCall(bound.Call)
		if err != nil {
			got = ops.ErrorMessageWithHint(err, "")
		}
		if got != want {
			t.Errorf("%s\ngot  %s\nwant %s", line, got, want)
		}
	}
}
