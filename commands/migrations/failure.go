package migrations

import (
	"fmt"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/requests"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/apply"
)

// lockNotAvailableCode is the SQLSTATE of a lock timeout. dbbot writes the message and the hint for it, because it
// knows which session holds the lock.
const lockNotAvailableCode = "55P03"

func addMigrationFailure(v *answer.View, f apply.Failure, buttons []answer.Button) {
	var messagePrefix, hintPrefix string
	if isFromPostgres := f.Code != lockNotAvailableCode && !f.IsEndedWait; isFromPostgres {
		messagePrefix = "PostgreSQL says: "
		if !f.IsDbbotHint {
			hintPrefix = "Hint: "
		}
	}

	var lines []string
	if f.Message != "" {
		lines = append(lines, messagePrefix+f.Message+answer.SQLStateInBrackets(f.Code))
	}
	if f.Hint != "" {
		lines = append(lines, hintPrefix+f.Hint)
	}

	switch {
	case f.HasStages:
		lines = append(lines, apply.ContinuationText)
	case f.NothingRemains:
		lines = append(lines, "This migration left no changes.")
	case f.AppliedStatements > 0:
		lines = append(lines, fmt.Sprintf("Applied: the first %s.", ops.FormatCount(f.AppliedStatements, "statement")))
	}

	section := answer.Section{ID: "failed_migration", Title: f.Name, Severity: ops.Critical, Buttons: buttons}
	section.Summary = answer.PlainText(describeFailurePosition(f))
	section.Lines = answer.NonEmptyLines(lines...)
	for _, index := range f.InvalidIndexes {
		const format = "Unfinished index, unused by queries: %v. The next attempt removes it first."
		section.Lines = append(section.Lines, answer.Textf(format, answer.LiteralSpan(index)))
	}

	v.AddSection(section)
	if f.OffendingRowsSQL != "" {
		v.AddCode("Query to find conflicting rows", f.OffendingRowsSQL)
		v.Buttons = append(v.Buttons, requests.ConflictingRowsRetryButton)
	}
	v.AddCode("The statement", f.Text)
}

func describeFailurePosition(f apply.Failure) string {
	switch {
	case f.IsInWork:
		return "failed before its transaction"
	case f.InRecord:
		return "failed in dbbot's own record"
	case f.Line > 0 && f.Column > 0:
		return fmt.Sprintf("failed at statement %d, line %d, column %d", f.Statement+1, f.Line, f.Column)
	case f.Line > 0:
		return fmt.Sprintf("failed at statement %d, line %d", f.Statement+1, f.Line)
	}
	return "failed"
}
