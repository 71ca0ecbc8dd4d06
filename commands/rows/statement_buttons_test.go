package rows_test

import (
	"strings"
	"testing"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	. "github.com/dbbot/dbbot/commands/commandtest"
	"github.com/dbbot/dbbot/commands/rows"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/rules/policy"
)

// Every recommended statement has a button, or a note says why not.
func TestRecommendedSQLGetsRunButtonOrNoteWhyNot(t *testing.T) {
	t.Parallel()
	rules := policy.Policy{Entries: []policy.Entry{{Environments: []string{"production"}, Run: policy.StatementKinds{"upkeep"}}}}
	tools := rows.Tools{Statements: stubStatementRunner{}, Policy: rules, Databases: map[string]command.Database{
		"orders": {Migrations: planner.Folder{Tool: planner.Prisma, Dir: "prisma/migrations"}},
	}}
	table := answer.Table{Columns: []answer.Column{{Name: "statement"}}}
	for _, index := range []string{"a", "b", "c", "d", "e"} {
		table.Rows = append(table.Rows, []answer.Text{ops.SQL("DROP INDEX CONCURRENTLY public." + index + ";")})
	}
	view := tools.AddStatementButtons(answer.View{
		Parts: []answer.Part{
			{Section: &answer.Section{Title: "One", Lines: []answer.Text{ops.Textf("Give it up: %v Then %v", ops.SQL("SELECT pg_drop_replication_slot('old')"), ops.SQL(`VACUUM public."it;s"`))}}},
			{Section: &answer.Section{Title: "Two", Lines: []answer.Text{ops.SQL("REINDEX INDEX CONCURRENTLY a;"), ops.SQL("ALTER TABLE c ADD PRIMARY KEY (…);"), ops.SQL("ALTER TABLE notes ENABLE ROW LEVEL SECURITY;")}}},
			{Section: &answer.Section{Title: "Not ours", Lines: []answer.Text{{answer.LiteralSpan("DELETE FROM orders;")}}}},
			{Table: &table},
		},
		Notes: []answer.Text{ops.SQL("GRANT pg_monitor TO dbbot;")},
	}, Ana, ShopTargets[:1])
	ExpectGolden(t, "advice.golden", view.FormatText()+"\n\n"+strings.Join(ListButtons(view), "\n")+"\n")
}
