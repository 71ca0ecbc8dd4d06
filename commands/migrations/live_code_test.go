package migrations

import (
	"testing"

	"github.com/dbbot/dbbot/ops/review/compare"
	"github.com/dbbot/dbbot/ops/review/lint/breaking"
)

func TestCardGuessesOnlyWhatNoFailingStatementProves(t *testing.T) {
	drop := func(table, column string) breaking.Change {
		return breaking.Change{Kind: breaking.Dropped, Table: "public." + table, Object: table + "." + column}
	}
	failing := compare.LiveStatement{
		RecordedStatement: compare.RecordedStatement{Text: "SELECT note FROM orders", Usage: compare.Usage{Calls: 9}},
		Error:             compare.ServerError{Code: "42703", Message: `column "note" does not exist`},
	}

	for want, breaks := range map[string][]breaking.Change{
		"":                                  {drop("orders", "note")},
		"Live code: web may use orders.fax": {drop("orders", "note"), drop("orders", "fax")},
		"Live code: web may use carts.note": {drop("orders", "note"), drop("carts", "note")},
	} {
		m := migrationPreview{liveCode: &liveCodeRisk{apps: []string{"web"}, breaks: breaks, canRunAfterward: true}}
		m.Rehearsal.Comparison = &compare.Report{
			Statements: compare.StatementReport{Failing: []compare.LiveStatement{failing}},
		}

		got := ""
		warnings, advice := m.splitLiveCodeSection()
		for _, warning := range warnings {
			got += warning.Summary.String()
		}
		if got != want || advice == nil {
			t.Errorf("got %q and the advice %v, want %q and advice", got, advice, want)
		}
	}
}
