package releases

import (
	"context"
	"fmt"
	"slices"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/platform/neon"
	"github.com/dbbot/dbbot/ops/rules/approval"
	"github.com/dbbot/dbbot/ops/text/hostvar"
)

// branchService reads and deletes the copies of a database that preview deployments create and do not delete.
type branchService interface {
	ReadBranchUsage(ctx context.Context) (neon.BranchUsage, error)
	DeleteStaleBranches(ctx context.Context, ids []string, onProgress func(done int)) (left []string, err error)
}

func (t Tools) findBranchService(target ops.Target) (branchService, error) {
	if service, ok := command.FindProviderFeature[branchService](t.Databases[target.Database].Provider); ok {
		return service, nil
	}
	return nil, &ops.Error{
		Message: "dbbot cannot see branches of " + answer.ShortName(target.Database) + ".",
		Hint: "Only databases at Neon have branches. " +
			t.Advisor.Advise(hostvar.NeonKey, "dbbot's operator sets provider: neon://project."),
	}
}

// BranchesCommand lists the unused branches of a Neon project, because Neon charges for them.
func BranchesCommand(t Tools) command.Command {
	return command.DatabasesQuestion(command.BranchesInfo, func(ctx context.Context, _ command.Asker, targets []ops.Target) (answer.View, error) {
		service, err := t.findBranchService(targets[0])
		if err != nil {
			return answer.View{}, err
		}
		usage, err := service.ReadBranchUsage(ctx)
		if err != nil {
			return answer.View{}, err
		}
		return unusedBranchesView(targets[0], usage), nil
	})
}

func unusedBranchesView(target ops.Target, b neon.BranchUsage) answer.View {
	stale := b.StaleBranches()
	view := answer.View{Title: "Preview branches of " + command.DatabaseTitle(target), Severity: ops.OK, Buttons: answer.RefreshAndShareButtons()}
	count := fmt.Sprintf("%d %s", b.BranchCount, ops.Plural(b.BranchCount, "branch", "branches"))
	view.Lead = answer.Textf("%d of %s %s unused for a week.", len(stale), count, ops.Plural(len(stale), "is", "are"))
	if len(stale) == 0 {
		view.Lead = answer.Textf("No unused branch to delete. The project has %s.", count)
	}
	extra := b.ExtraBranchCount()
	switch {
	case extra > 0:
		view.Severity = ops.Warning
		cost := fmt.Sprintf(" The project has %d more than the %d of its plan. They cost about $%.2f a month.", extra, b.IncludedCount, b.MonthlyCost())
		view.Lead = append(view.Lead, answer.Span{Text: cost})
	case b.IncludedCount > 0:
		view.Lead = append(view.Lead, answer.Span{Text: fmt.Sprintf(" The plan includes %d, so you pay only for storage.", b.IncludedCount)})
	}
	view.AddTable(unusedBranchesTable(stale))
	if len(stale) > 0 {
		view.Buttons = append([]answer.Button{deleteBranchesButton(target, len(stale))}, view.Buttons...)
	}
	for _, branch := range b.Retained {
		release := command.RestoreReleaseInfo.Call(target.Database, branch.Name)
		view.AddSection(answer.Section{
			ID: "branch", Title: answer.ShortName(branch.Name),
			Summary: answer.Textf("the data from before a restore, kept since %v, %v", answer.MomentSpan(branch.LastUsedAt), answer.SizeText(branch.Size)),
			Lines:   []answer.Text{answer.Textf("To delete it for good: %v", answer.LiteralSpan("/db "+command.FormatCall(release)))},
		})
	}
	view.Notes = append(view.Notes, answer.PlainText("Sizes show all data of a branch. Neon charges only for the difference from its parent."))
	view.Short = unusedBranchesShort(target, b)
	return view
}

// unusedBranchesShort says how many branches are unused, and what they cost.
func unusedBranchesShort(target ops.Target, b neon.BranchUsage) *answer.View {
	const maxShownBranches = 5
	stale := b.StaleBranches()
	short := answer.NewShort(ops.OK, "No preview branch is unused")
	short.Lead = answer.Textf("The project has %d %s.", b.BranchCount, ops.Plural(b.BranchCount, "branch", "branches"))
	short.Notes = answer.NonEmptyLines(command.DatabaseTitle(target))

	if extra := b.ExtraBranchCount(); extra > 0 {
		cost := answer.Textf("Its plan includes %d. The others cost about $%.2f a month.", b.IncludedCount, b.MonthlyCost())
		short.AddWithSeverity(answer.Paragraph(ops.Warning, cost))
	}
	if len(stale) > 0 {
		short.Title = fmt.Sprintf("%d preview %s been unused for a week", len(stale), ops.Plural(len(stale), "branch has", "branches have"))
		short.AddTable(unusedBranchesTable(stale[:min(len(stale), maxShownBranches)]))
		short.Buttons = []answer.Button{deleteBranchesButton(target, len(stale))}
	}
	return short
}

func deleteBranchesButton(target ops.Target, count int) answer.Button {
	return answer.Button{Name: "Delete " + theseBranchesText(count), Call: command.BranchesDeleteInfo.Call(target.Database), Confirm: &answer.Confirm{
		Title: "Delete these branches?", Text: "Deployments that use them stop working. If the policy requires approval, approvers are asked first.",
		Yes: "Request", No: answer.GoBack,
	}}
}

func theseBranchesText(n int) string {
	return ops.Plural(n, "this branch", fmt.Sprintf("%d branches", n))
}

func unusedBranchesTable(branches []neon.OtherBranch) answer.Table {
	return answer.Table{
		ID: "unused_branches", Title: "Longest unused first",
		Columns: []answer.Column{
			{ID: "branch", Name: "branch"},
			{ID: "last_used", Name: "last used"},
			{ID: "size", Name: "size", AlignRight: true},
		},
		Rows: ops.Map(branches, func(branch neon.OtherBranch) []answer.Text {
			return []answer.Text{{answer.LiteralName(branch.Name)}, {answer.MomentSpan(branch.LastUsedAt)}, answer.SizeText(branch.Size)}
		}),
	}
}

// BranchesDeleteCommand deletes the unused branches of a Neon project.
func BranchesDeleteCommand(t Tools) command.Command {
	return command.ChangeCommand(command.Change[wantedNeonBranches, neonBranchDeletionPlan]{
		CommandInfo: command.BranchesDeleteInfo,
		Parse: func(v command.Values) (wantedNeonBranches, ops.Target, error) {
			return wantedNeonBranches{v.Databases()[0], v.Word("branch")}, v.Databases()[0], nil
		},
		Plan: t.planUnusedBranchDeletion, DescribeDifference: func(_, _ neonBranchDeletionPlan) string {
			return "The unused branches have changed since the approval."
		},
		Run: t.runBranchDeletion, InspectOrphaned: t.inspectOrphanedBranchDeletion,
	})
}

type wantedNeonBranches struct {
	target     ops.Target
	branchName string // empty for all unused branches
}

// neonBranchDeletionPlan is what people approve: the ids of the branches at Neon.
type neonBranchDeletionPlan struct {
	Alias     string   `json:"alias"`
	BranchIDs []string `json:"branches"`
}

func (t Tools) planUnusedBranchDeletion(ctx context.Context, w wantedNeonBranches) (command.PlannedChange[neonBranchDeletionPlan], error) {
	service, err := t.findBranchService(w.target)
	if err != nil {
		return command.PlannedChange[neonBranchDeletionPlan]{}, err
	}
	usage, err := service.ReadBranchUsage(ctx)
	if err != nil {
		return command.PlannedChange[neonBranchDeletionPlan]{}, err
	}
	stale := slices.DeleteFunc(usage.StaleBranches(), func(b neon.OtherBranch) bool {
		return w.branchName != "" && b.Name != w.branchName
	})
	if len(stale) == 0 {
		message := "No branch is unused for a week."
		if w.branchName != "" {
			message = "“" + ops.Printable(w.branchName, answer.MaxEchoedRunes) + "” is not a branch that is unused for a week."
		}
		return command.PlannedChange[neonBranchDeletionPlan]{}, &ops.Error{
			Message: message,
			Hint: "dbbot does not delete branches that are protected, have children or have a database that dbbot uses. " +
				"/db branches " + command.QuoteArg(w.target.Database) + " lists unused branches.",
		}
	}
	plan := neonBranchDeletionPlan{w.target.Database, ops.Map(stale, func(b neon.OtherBranch) string { return b.ID })}
	view := answer.View{
		Title: "Delete preview branches of " + answer.ShortName(w.target.Database), Severity: ops.Warning,
		Lead: answer.Textf("Neon deletes %s, unused for a week. Deployments that use %s stop working.",
			theseBranchesText(len(stale)), ops.Plural(len(stale), "it", "them")),
		Notes: []answer.Text{answer.PlainText("If the project has Neon's branch recovery, you can recover a deleted branch in Neon's console for seven days.")},
	}
	view.AddTable(unusedBranchesTable(stale))

	view.Short = answer.NewShort(ops.Warning, "Delete "+formatBranchCount(len(stale)))
	view.Short.AddParagraph(ops.Warning, view.Lead)
	view.Short.AddTable(unusedBranchesTable(stale))
	view.Short.Notes = view.Notes

	identity := approval.DatabaseIdentity{System: "neon", Database: "branches beside " + w.target.Database}
	return command.PlannedChange[neonBranchDeletionPlan]{Plan: plan, View: view, DatabaseIdentity: identity}, nil
}

func (t Tools) runBranchDeletion(ctx context.Context, _ approval.Request, p neonBranchDeletionPlan, progress ops.Progress) (answer.View, error) {
	service, err := t.findBranchService(ops.Target{Database: p.Alias})
	if err != nil {
		return answer.View{}, err
	}
	left, err := service.DeleteStaleBranches(ctx, p.BranchIDs, func(done int) {
		progress("deleting branches", int64(done), int64(len(p.BranchIDs)))
	})
	if err != nil {
		return answer.View{}, err
	}
	return deletedBranchesView(p, len(left)), nil
}

func deletedBranchesView(p neonBranchDeletionPlan, remainingCount int) answer.View {
	deleted := len(p.BranchIDs) - remainingCount
	view := answer.View{Title: "Deleted", Severity: ops.OK, Lead: answer.Textf("%d %s deleted.", deleted, ops.Plural(deleted, "branch is", "branches are"))}
	if remainingCount > 0 {
		view.Notes = []answer.Text{answer.Textf("%d %s there: in use again, or not deleted by Neon. To delete %s, request it again.",
			remainingCount, ops.Plural(remainingCount, "is still", "are still"), ops.Plural(remainingCount, "it", "them"))}
	}

	view.Short = answer.NewShort(ops.OK, "Deleted "+formatBranchCount(deleted))
	if remainingCount > 0 {
		view.Short.Severity = ops.Warning
		view.Short.AddParagraph(ops.Warning, view.Notes...)
	}
	return view
}

func formatBranchCount(n int) string {
	return fmt.Sprintf("%d unused preview %s", n, ops.Plural(n, "branch", "branches"))
}

// inspectOrphanedBranchDeletion counts how many of the branches still exist.
func (t Tools) inspectOrphanedBranchDeletion(ctx context.Context, _ approval.Request, p neonBranchDeletionPlan) (command.ChangeOutcome, answer.View, error) {
	service, err := t.findBranchService(ops.Target{Database: p.Alias})
	if err != nil {
		return command.ChangeUnclear, answer.View{}, err
	}
	usage, err := service.ReadBranchUsage(ctx)
	if err != nil {
		return command.ChangeUnclear, answer.View{}, fmt.Errorf("%w: %w", ops.ErrUnavailable, err)
	}
	left := 0
	for _, branch := range usage.Others {
		if slices.Contains(p.BranchIDs, branch.ID) {
			left++
		}
	}
	switch left {
	case 0:
		return command.ChangeDone, deletedBranchesView(p, left), nil
	case len(p.BranchIDs):
		return command.ChangeNotDone, answer.View{Title: "Nothing changed", Lead: answer.PlainText("All the branches still exist.")}, nil
	}
	return command.ChangeUnclear, deletedBranchesView(p, left), nil
}
