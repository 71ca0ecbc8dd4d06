package migrations

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/migrations/proposal"
	"github.com/dbbot/dbbot/commands/migrations/render"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/apply"
	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/migrations/review"
	"github.com/dbbot/dbbot/ops/migrations/review/lint"
	"github.com/dbbot/dbbot/ops/migrations/review/lint/schema"
)

// maxNewestFiles is how many migrations ViewNewestFiles shows.
const maxNewestFiles = 5

// ViewNewestFiles shows what the linter says about the newest migrations, the newest first. It judges each one as if it
// were the only pending one, and reads no database. The short answer sums it up, and is nil if there are no migrations.
func ViewNewestFiles(ctx context.Context, set planner.MigrationSet, explainsLocks bool) (view answer.View) {
	steps := listUpSteps(set)
	count := min(len(steps), maxNewestFiles)
	if count == 0 {
		return view
	}

	var sections []answer.Section
	var worst lint.Finding
	for i := len(steps) - 1; i >= len(steps)-count; i-- {
		section, warnings := lintFile(ctx, set.Tool, steps[i], steps[:i], explainsLocks)
		if len(warnings) > 0 && warnings[0].Level.ToSeverity() > worst.Level.ToSeverity() {
			worst = warnings[0]
		}
		sections = append(sections, section)
		view.AddSection(section)
	}

	subject := ops.Plural(count, "the only migration", fmt.Sprintf("the newest %d migrations", count))
	view.Title = "The linter's view of " + subject
	view.Lead = answer.PlainText("dbbot has read only the files. A plan also knows the size and use of the tables.")
	view.Short = summarizeFiles(sections, subject)
	view.Short.Title = answer.JoinNonEmpty(". ", view.Short.Title, worst.Message)
	return view
}

func listUpSteps(set planner.MigrationSet) []planner.Step {
	withFile := ops.Filter(set.Migrations, func(m planner.Migration) bool { return m.Up != nil })
	return ops.Map(withFile, func(m planner.Migration) planner.Step { return planner.Step{Migration: m, To: m.Name} })
}

// summarizeFiles is never green, because the files alone do not prove that a migration is harmless.
func summarizeFiles(sections []answer.Section, subject string) *answer.View {
	openings := map[ops.Severity]string{
		ops.Critical: "The linter has severe findings in ",
		ops.Warning:  "The linter warns about ",
		ops.Unknown:  "The linter could not check ",
	}
	for _, severity := range []ops.Severity{ops.Critical, ops.Warning, ops.Unknown} {
		chosen := ops.Filter(sections, func(s answer.Section) bool { return s.Severity == severity })
		if names := ops.Map(chosen, func(s answer.Section) string { return s.Title }); len(names) > 0 {
			return answer.NewShort(severity, openings[severity]+ops.JoinNames(names, len(names)))
		}
	}
	return answer.NewShort(ops.NoSeverity, "The linter has no warning about "+subject)
}

// lintFile also returns the warnings that count for the verdict.
func lintFile(
	ctx context.Context, tool planner.Tool, step planner.Step, earlier []planner.Step, explainsLocks bool,
) (_ answer.Section, worstFirst []lint.Finding) {
	section := answer.Section{ID: "migration", Title: step.Migration.Name, Severity: ops.Unknown}
	if len(step.File().SQL) > maxParsedBytes {
		section.Summary = answer.Textf("not read, because it has more than %s", ops.Bytes(maxParsedBytes))
		return section, nil
	}

	steps := apply.ParseSteps([]planner.Step{step})
	result, err := review.Run(ctx, review.Request{Steps: steps, EarlierSteps: earlier, Tool: tool})
	if err != nil {
		section.Summary = answer.PlainText(ops.ErrorMessage(err, "The linter has failed."))
		return section, nil
	}

	findings := slices.Concat(result.FindingsOfLevel(lint.Severe), result.FindingsOfLevel(lint.Warning))
	warnings, lockNotes := splitLockNotes(findings)
	section.Severity = lint.WorstUnallowedLevel(warnings).ToSeverity()
	section.Summary = answer.PlainText(ops.FormatCount(len(warnings), "finding"))
	if len(warnings) == 0 {
		section.Summary = answer.PlainText("no warning")
	}

	section.Lines = listFirstFindings(result, warnings)
	if explainsLocks {
		section.Lines = append(section.Lines, listFirstFindings(result, lockNotes)...)
	} else if len(lockNotes) > 0 {
		section.Lines = append(section.Lines, summarizeLockNotes(lockNotes))
	}
	return section, warnings
}

// splitLockNotes turns the warnings whose only harm is a lock into notes. Whether they matter depends on the size of
// the table, which the files do not tell.
func splitLockNotes(findings []lint.Finding) (warnings, lockNotes []lint.Finding) {
	for _, f := range findings {
		if f.IsAboutLock && f.Level == lint.Warning && !f.LosesData {
			f.Level = lint.Note
			lockNotes = append(lockNotes, f)
		} else {
			warnings = append(warnings, f)
		}
	}
	return warnings, lockNotes
}

func summarizeLockNotes(notes []lint.Finding) answer.Text {
	keys := ops.AppendNew(nil, ops.Map(notes, func(f lint.Finding) string { return f.Table })...)
	tables := ops.Map(ops.Subtract(keys, []string{""}), schema.DisplayName)
	names := cmp.Or(ops.JoinNames(tables, len(tables)), "tables")
	return answer.Textf("note: It locks %s. That matters only for large or busy tables. --details shows more.", names)
}

func listFirstFindings(result review.Result, findings []lint.Finding) []answer.Text {
	first := proposal.ConvertFindings(result, findings[:min(len(findings), maxShownRisks)])
	lines := slices.Concat(ops.Map(first, render.DescribeFinding)...)
	if hidden := len(findings) - maxShownRisks; hidden > 0 {
		lines = append(lines, answer.Textf("and %d more, which dbbot lint --all shows", hidden))
	}
	return lines
}

// DescribeState says in a few words whether a database has its migrations, and reports whether a fault stops them.
func (t Tools) DescribeState(ctx context.Context, target ops.Target) (state string, cannotRun bool) {
	d, err := t.ReadDatabaseMigrations(ctx, target)
	switch {
	case err != nil:
		return "unknown", false
	case d.Status.Running != nil:
		return "one is running", false
	case len(d.Status.Failed) > 0:
		return "one has failed", true
	case len(d.Status.Faults) > 0:
		return "cannot run", true
	case len(d.Status.Pending) > 0:
		return fmt.Sprintf("%d pending", len(d.Status.Pending)), false
	}
	return "none pending", false
}
