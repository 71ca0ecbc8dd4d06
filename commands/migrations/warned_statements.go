package migrations

import (
	"fmt"
	"slices"
	"strings"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/review/harm"
	"github.com/dbbot/dbbot/ops/pg/script"
)

const maxWarnedStatementRunes = 2000

// addWarnedStatements is for a terminal, which has no thread for long SQL.
func (m migrationPreview) addWarnedStatements(short *answer.View) {
	warnings := m.Harms.ListWarnings().WithRepeats()
	for step, s := range m.steps {
		for i, statement := range s.Script.Statements {
			isAboutStatement := func(h harm.Harm) bool { return h.Finding.Step == step && h.Finding.Statement == i }
			if slices.ContainsFunc(warnings, isAboutStatement) {
				title := fmt.Sprintf("%s, line %d", answer.ShortName(s.Step.Migration.Name), statement.Line)
				short.AddCode(title, formatWarnedStatement(showSQL(s.Step.File(), statement.Text)))
			}
		}
	}
}

// formatWarnedStatement leaves out the comments above the statement.
func formatWarnedStatement(text string) string {
	text = text[ops.FirstSQLTokenOffset(text):]
	sql := []rune(strings.TrimSpace(script.Redact(text)))
	if len(sql) > maxWarnedStatementRunes {
		return string(sql[:maxWarnedStatementRunes]) + "\n…"
	}
	return string(sql)
}
