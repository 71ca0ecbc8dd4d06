package rows

import (
	"context"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/migrations"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrate"
	"github.com/dbbot/dbbot/ops/tablerows"
)

// MigrationReader compares the migration history of a database with its folder.
type MigrationReader interface {
	ReadDatabaseMigrations(ctx context.Context, target ops.Target) (migrations.DatabaseMigrations, error)
}

// listLaterFiles returns the files that have run since the time of a copy. With an error, some may be missing.
func (t Tools) listLaterFiles(
	ctx context.Context, database string, source copySource,
) (files []tablerows.LaterFile, _ error) {
	if !t.Databases[database].HasMigrations() {
		return nil, nil
	}

	steps, err := t.listLaterSteps(ctx, database, source)
	for _, step := range steps {
		file, name := step.File(), step.Migration.Name
		if file == nil {
			continue
		}
		if step.Down {
			name = file.Path
		}
		files = append(files, tablerows.LaterFile{Name: name, Script: file.Parse()})
	}
	return files, err
}

func (t Tools) listLaterSteps(ctx context.Context, database string, source copySource) ([]migrate.Step, error) {
	live, err := t.Migrations.ReadDatabaseMigrations(ctx, ops.Target{Database: database})
	if err != nil {
		return nil, err
	}

	if source.partialCopyOf != "" { // its history table has no rows
		if source.backup.Migration == nil {
			return nil, &ops.Error{Message: "The backup does not name its last migration."}
		}
		return live.Status.StepsSince(source.backup.Migration.Version, source.backup.Started)
	}

	earlier, err := t.Statements.ReadHistoryOfCopy(ctx, database, source.CopyConnection)
	if err != nil {
		return nil, err
	}
	return live.Status.StepsSinceHistory(earlier)
}

const unknownMigrationsText = "Migrations since the copy were not checked, because none are configured."

// missedFilesSection names each file that ran without the restored rows. It is nil if dbbot knows that there is none.
func (r restoreCard) missedFilesSection() *answer.Section {
	lines := ops.Map(r.MissedFiles, describeMissedFile)
	if len(lines) > 0 {
		advice := answer.PlainText("Correct the rows afterwards, if they need it.")
		if len(r.plan.Columns) == 0 && r.plan.Assignments == "" {
			line := r.plan.formatLineWithAssignments([]string{"<table>.<column> = <SQL>"})
			advice = answer.Textf("To give them other values: %v", answer.LiteralSpan(line))
		}
		lines = append(lines, answer.Textf("dbbot does not repeat that for them. %v", advice))
	}

	if r.laterFilesErr != nil {
		reason := ops.ErrorMessage(r.laterFilesErr, "The migration history of the copy is unreadable.")
		lines = append(lines, answer.Textf("dbbot could not check all migrations since the copy. %s", reason))
	}
	return newSentenceSection("missed_migrations", "Missed migrations", ops.Warning, lines)
}

func describeMissedFile(file tablerows.MissedFile) answer.Text {
	var effects []answer.Text
	if len(file.Written) > 0 {
		effects = append(effects, answer.Textf("wrote to %v", joinTableNames(file.Written)))
	}
	if len(file.MaybeWritten) > 0 {
		effects = append(effects, answer.Textf("may have written to %v", joinTableNames(file.MaybeWritten)))
	}
	if len(file.Read) > 0 {
		effects = append(effects, answer.Textf("filled another table from %v", joinTableNames(file.Read)))
	}
	return answer.Textf("The rows have missed %v, which %v.",
		answer.LiteralName(file.Name), answer.JoinTexts(", and ", effects...))
}

// missedFilesSection keeps the names of the files on the finished card. It is nil if there are none.
func (r rowChangePlan) missedFilesSection() *answer.Section {
	if len(r.MissedFiles) == 0 {
		return nil
	}

	severity := ops.Warning
	if r.Assignments != "" { // somebody has adapted the rows
		severity = ops.NoSeverity
	}
	line := answer.Textf("%v did not run on the restored rows.", joinLiteralNames(r.MissedFiles))
	return newSentenceSection("missed_migrations", "Missed migrations", severity, []answer.Text{line})
}
