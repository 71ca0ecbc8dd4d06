package commands

import (
	"slices"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/commands/migrations"
	"github.com/dbbot/dbbot/ops/migrate"
	"github.com/dbbot/dbbot/ops/policy"
)

// expectAdviceMarked fails if an answer shows a statement that is not marked as recommended, because the statement would have neither a
// button nor a reason. Code blocks are exempt: people copy them as a whole, and their title says who runs them.
func expectAdviceMarked(t *testing.T, line string, view answer.View) {
	t.Helper()
	parts := append(slices.Clone(view.Parts), answer.Part{Section: &answer.Section{Lines: append(slices.Clone(view.Notes), view.Lead)}})
	for _, part := range parts {
		if part.Code != nil || strings.HasPrefix(line, "migrate") || part.Section != nil && part.Section.Title == "Only a superuser can run this" {
			continue // a migration shows what it will run, and the title says why there is no button
		}
		for _, shown := range part.FormatLines() {
			for _, span := range answer.MarkRecommendedStatements(shown) {
				if span.IsRecommended && !slices.Contains(part.RecommendedStatements(), span.Text) {
					t.Errorf("/db %s shows %q as plain text, want it marked as recommended", line, span.Text)
				}
			}
		}
	}
}

// stubStatementRunner is a StatementRunner that only says that statements can run.
type stubStatementRunner struct{ migrations.StatementRunner }

// Every recommended statement has a button, or a note says why not.
func TestRecommendedStatementsGetButtonOrReason(t *testing.T) {
	t.Parallel()
	rules := policy.Policy{Entries: []policy.Entry{{Environments: []string{"production"}, Run: policy.StatementKinds{"upkeep"}}}}
	tools := Tools{Targets: shopTargets, Statements: stubStatementRunner{}, Policy: rules, Databases: map[string]command.Database{"orders": {Migrations: migrate.Folder{Tool: migrate.Prisma, Dir: "prisma/migrations"}}}}
	table := answer.Table{Columns: []answer.Column{{Name: "statement"}}}
	for _, index := range []string{"a", "b", "c", "d", "e"} {
		table.Rows = append(table.Rows, []answer.Text{answer.FormatFix("DROP INDEX CONCURRENTLY public." + index + ";")})
	}
	view := tools.SplitBySubject().Migrations.AddStatementButtons(answer.View{
		Parts: []answer.Part{
			{Section: &answer.Section{Title: "One", Lines: []answer.Text{answer.FormatFix(`Give it up: SELECT pg_drop_replication_slot('old'); Then VACUUM public."it;s";`)}}},
			{Section: &answer.Section{Title: "Two", Lines: []answer.Text{answer.FormatFix("REINDEX INDEX CONCURRENTLY a;"), answer.FormatFix("ALTER TABLE c ADD PRIMARY KEY (…);"), answer.FormatFix("ALTER TABLE notes ENABLE ROW LEVEL SECURITY;")}}},
			{Section: &answer.Section{Title: "Not ours", Lines: []answer.Text{{answer.LiteralSpan("DELETE FROM orders;")}}}},
			{Table: &table},
		},
		Notes: []answer.Text{answer.FormatFix("GRANT pg_monitor TO dbbot;")},
	}, ana, shopTargets[:1])
	expectGolden(t, "advice.golden", view.FormatText()+"\n\n"+strings.Join(listButtons(view), "\n")+"\n")
}
