package app

import (
	"context"
	"errors"
	"fmt"

	"github.com/dbbot/dbbot/cmd/dbbot/terminal"
	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/commands/migrations"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/planner"
)

const initStep = "To review and approve migrations in Slack, run: dbbot init"

// formatPlan writes the SQL first and the verdict last, because a terminal shows the end of a long output. The details
// have the SQL too, so they replace it.
func formatPlan(view answer.View, showsDetails bool) string {
	short := view.FirstAnswer()
	isSQL := func(part answer.Part) bool { return part.Code != nil }
	isFinding := func(part answer.Part) bool { return !isSQL(part) }

	beginning := answer.View{Lead: short.Lead, Parts: ops.Filter(short.Parts, isSQL)}
	findings := answer.View{Parts: ops.Filter(short.Parts, isFinding), Notes: short.Notes}
	hasDetails := view.Short != nil
	if showsDetails && hasDetails {
		beginning = view.Details()
	}

	steps := []string{initStep}
	if hasDetails && !showsDetails {
		steps = []string{"To see each statement with its locks, and safer SQL, add --details.", initStep}
	}

	ending := "Plan: " + ops.Printable(short.Title, terminal.MaxLineLength) + "\n" +
		terminal.FormatVerdict(view.Verdict(), explainPlanVerdict(view.Verdict(), short), steps...)
	return answer.JoinNonEmpty("\n\n", beginning.FormatText(), findings.FormatText(), ending)
}

// formatStatus leaves out the details, which repeat the verdict. Without a problem, the title alone states it.
func formatStatus(view answer.View) string {
	short := view.FirstAnswer()
	if short.Severity == ops.OK {
		short.Severity = ops.NoSeverity
	}
	return short.FormatText() + "\n\n" + terminal.FormatNextSteps("To see more figures, add --details.")
}

// explainPlanVerdict returns the sentences that follow the verdict.
func explainPlanVerdict(verdict ops.Severity, plan answer.View) string {
	causesVerdict := func(p answer.Part) bool { return p.Section != nil && p.Section.Severity == verdict }
	switch harm, isFound := ops.Find(plan.Parts, causesVerdict); {
	case verdict == ops.OK:
		return "dbbot found no harm in what it could check."
	case verdict == ops.Unknown:
		return "dbbot could not check everything. Check the rest before you apply this."
	case isFound && verdict >= ops.Warning:
		return harm.Section.Summary.String()
	}
	return "Read the findings above before you apply this."
}

// printAfterError prints what dbbot can offer instead of the answer.
func (t *trial) printAfterError(ctx context.Context, err error) {
	_, usesOtherTool := errors.AsType[planner.OtherToolError](err)
	switch {
	case usesOtherTool:
		fmt.Fprintln(t.process.Stderr, "\n"+terminal.FormatNextSteps(
			"To see how the database is doing, run: dbbot ask status",
			"To set up the status, backups and queries in Slack, run: dbbot init"))
	case errors.Is(err, planner.ErrNothingPending):
		t.printNewestFiles(ctx, t.folder, "Nothing is pending.",
			"Write a migration, and run this again before you apply it.", initStep)
	case errors.Is(err, errNoAddress) && t.commandPath == command.MigratePlanInfo.Path:
		folder, err := t.findOnlyFolder()
		if err != nil {
			terminal.PrintError(t.process.Stderr, err)
			return
		}

		fmt.Fprint(t.process.Stderr, t.describeSkippedFolders(folder))
		t.printNewestFiles(ctx, folder, "There is no plan without a database.",
			"Set DATABASE_URL and run this again. dbbot then knows what is pending, and how large the tables are.")
	}
}

// printNewestFiles shows what the linter finds. reason says why there is no plan.
func (t *trial) printNewestFiles(ctx context.Context, folder planner.Folder, reason string, nextSteps ...string) {
	set, err := folder.Load()
	if err != nil {
		terminal.PrintError(t.process.Stderr, err)
		return
	}

	view := migrations.ViewNewestFiles(ctx, set, t.flags.Details)
	if view.Short == nil {
		return
	}

	ending := terminal.FormatVerdict(view.Verdict(), reason+" "+view.Short.Title, nextSteps...)
	fmt.Fprintln(t.process.Stdout, "\n"+view.FormatText()+"\n\n"+ending)
}
