package migrations

import (
	"context"
	"fmt"
	"slices"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrate"
	"github.com/dbbot/dbbot/ops/migrate/apply"
	"github.com/dbbot/dbbot/ops/review"
	"github.com/dbbot/dbbot/ops/review/lint"
)

// maxNewestFiles is how many migrations ViewNewestFiles shows.
const maxNewestFiles = 5

// ViewNewestFiles shows what the linter says about the newest migrations, the newest first. It judges each one as if it
// were the only pending one, and reads no database. The view has no title if there are no migrations.
func ViewNewestFiles(ctx context.Context, set migrate.MigrationSet) (view answer.View) {
	var steps []migrate.Step
	for _, m := range set.Migrations {
		if m.Up != nil {
			steps = append(steps, migrate.Step{Migration: m, To: m.Name})
		}
	}
	count := min(len(steps), maxNewestFiles)
	if count == 0 {
		return view
	}

	subject := ops.Plural(count, "the only migration", fmt.Sprintf("the newest %d migrations", count))
	view.Title = "The linter's view of " + subject
	view.Lead = answer.PlainText("dbbot has read only the files. A plan also knows the size and use of the tables.")
	for i := len(steps) - 1; i >= len(steps)-count; i-- {
		view.AddSection(lintFile(ctx, set.Tool, steps[i], steps[:i]))
	}
	return view
}

func lintFile(ctx context.Context, tool migrate.Tool, step migrate.Step, earlier []migrate.Step) answer.Section {
	section := answer.Section{ID: "migration", Title: step.Migration.Name, Severity: ops.Unknown}
	if len(step.File().SQL) > maxParsedBytes {
		section.Summary = answer.Textf("not read, because it has more than %s", ops.Bytes(maxParsedBytes))
		return section
	}

	var err error
	preview := migrationPreview{steps: apply.ParseSteps([]migrate.Step{step})}
	preview.Result, err = review.Run(ctx, review.Request{Steps: preview.steps, EarlierSteps: earlier, Tool: tool})
	if err != nil {
		section.Summary = answer.PlainText(ops.ErrorMessage(err, "The linter has failed."))
		return section
	}

	warnings := slices.Concat(preview.FindingsOfLevel(lint.Severe), preview.FindingsOfLevel(lint.Warning))
	section.Severity = max(ops.OK, severityOfFinding(lint.Finding{Level: lint.WorstUnallowedLevel(warnings)}))
	section.Summary = answer.PlainText(ops.FormatCount(len(warnings), "finding"))
	section.Lines = preview.findingLines(warnings[:min(len(warnings), maxShownRisks)])
	if hidden := len(warnings) - maxShownRisks; hidden > 0 {
		section.Lines = append(section.Lines, answer.Textf("and %d more, which dbbot lint --all shows", hidden))
	}
	return section
}

// DescribeState says in a few words whether a database has its migrations.
func (t Tools) DescribeState(ctx context.Context, target ops.Target) string {
	d, err := t.ReadDatabaseMigrations(ctx, target)
	switch {
	case err != nil:
		return "unknown"
	case d.Status.Running != nil:
		return "one is running"
	case len(d.Status.Failed) > 0:
		return "one has failed"
	case len(d.Status.Faults) > 0:
		return "cannot run"
	case len(d.Status.Pending) > 0:
		return fmt.Sprintf("%d pending", len(d.Status.Pending))
	}
	return "none pending"
}
