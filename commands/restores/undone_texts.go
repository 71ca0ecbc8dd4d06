package restores

import (
	"slices"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup/restore"
	"github.com/dbbot/dbbot/ops/pg/toolhistory"
)

func (u undoneMigrations) judge() ops.Severity {
	if len(u.listUndone()) > 0 || u.fault != nil || len(u.Unread) > 0 {
		return ops.Warning
	}
	return ops.NoSeverity
}

// tenseWords are the words of a plan, or of a result.
type tenseWords struct{ undo, mayUndo, bringBack, advice string }

var planWords = tenseWords{
	undo:      "Undoes",
	mayUndo:   "Undoes or brings back",
	bringBack: "Brings back",
	advice:    "The live code may then fail until you migrate again, or roll the code back.",
}

var resultWords = tenseWords{
	undo:      "Undid",
	mayUndo:   "Undid or brought back",
	bringBack: "Brought back",
	advice:    "The live code may fail now. Migrate again, or roll the code back.",
}

// describe returns no sentence if all histories are the same.
func (u undoneMigrations) describe(words tenseWords, maxNames int) (lines []answer.Text) {
	if u.fault != nil {
		text := answer.PlainText("dbbot could not compare the migration histories.")
		return []answer.Text{answer.JoinTexts(" ", text, u.fault.MessageText(), u.fault.HintText())}
	}

	for _, change := range u.listUndone() {
		verb := words.undo
		if change.Direction == toolhistory.Unordered {
			verb = words.mayUndo
		}
		undone := command.DescribeAddedMigrations(change, maxNames)
		lines = append(lines, answer.Textf("%v %v.", answer.StrongSpan(verb), undone))
	}
	if len(lines) > 0 {
		lines = append(lines, answer.PlainText(words.advice))
	}

	for _, change := range ops.Filter(u.Changes, toolhistory.Change.HasUndoneMigrations) {
		returning := command.DescribeRemovedMigrations(change, maxNames)
		lines = append(lines, answer.Textf("%s %v.", words.bringBack, returning))
	}

	unread := command.DescribeUnreadHistories(u.Unread)
	if denied := ops.Map(u.Denied, command.FormatQuotedName); len(denied) > 0 {
		role := "dbbot's role in migrate_url"
		if u.isReadByRestoreRole {
			role = "The role with which dbbot restores"
		}
		const text = "%v %s needs SELECT on %v, without row-level security."
		unread = answer.Textf(text, unread, role, answer.LiteralNames(denied))
	}
	return answer.NonEmptyTexts(append(lines, unread)...)
}

// DescribeUndoneMigrations returns sentences for a terminal: those before a restore, and those after it.
func DescribeUndoneMigrations(preview restore.Preview) (plan, result []answer.Text) {
	loss := preview.Current.DataLoss
	if loss == nil {
		return nil, nil
	}

	undone := undoneMigrations{fault: &ops.Error{Message: loss.MigrationsFault}}
	if loss.Migrations != nil {
		undone = undoneMigrations{Comparison: *loss.Migrations, isReadByRestoreRole: true}
	}
	const maxNames = command.MaxNamedMigrationsInPlan
	return undone.describe(planWords, maxNames), undone.describe(resultWords, maxNames)
}

// addTo returns the new sections of the view and of its short form, if there is something to say.
func (u undoneMigrations) addTo(view *answer.View, words tenseWords) []*answer.Section {
	return addMigrationsSection(view, u.judge(),
		u.describe(words, command.MaxNamedMigrationsInPlan), u.describe(words, command.MaxNamedMigrations))
}

// addMigrationsSection puts the sentences after the critical parts of a view. It returns the new sections.
func addMigrationsSection(
	view *answer.View, severity ops.Severity, lines, shortLines []answer.Text,
) []*answer.Section {
	if len(lines) == 0 {
		return nil
	}

	section := &answer.Section{
		ID:       "migrations",
		Title:    "Migrations",
		Severity: severity,
		Summary:  lines[0],
		Lines:    lines[1:],
	}
	paragraph := answer.Paragraph(severity, shortLines...)
	insertAfterCriticalParts(view, section)
	insertAfterCriticalParts(view.Short, paragraph)
	return []*answer.Section{section, paragraph}
}

func insertAfterCriticalParts(view *answer.View, section *answer.Section) {
	position := 0
	for i, part := range view.Parts {
		if part.Section != nil && part.Section.Severity == ops.Critical {
			position = i + 1
		}
	}

	view.Parts = slices.Insert(view.Parts, position, answer.Part{Section: section})
	view.Severity = max(view.Severity, section.Severity)
}
