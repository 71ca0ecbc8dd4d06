package migrations

import (
	"slices"
	"strings"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/pg/script"
)

// describeChecks lists the queries that run before and after the statements of Prisma 8. Only the details have them, because
// they can only read, and are several times as long as the statements.
func describeChecks(file *planner.File) (lines []answer.Text) {
	for _, o := range file.Operations {
		for _, check := range slices.Concat(o.Prechecks, o.Postchecks) {
			sql := strings.ReplaceAll(script.Redact(check.SQL), "\n", " ")
			lines = append(lines, answer.Textf("Prisma's check, read-only: %v", answer.LiteralSpan(sql)))
		}
	}
	return lines
}
