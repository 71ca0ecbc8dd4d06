package migrations

import (
	"slices"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/commands/migrations/proposal"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/apply"
	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/migrations/review"
	"github.com/dbbot/dbbot/ops/migrations/review/gap"
	"github.com/dbbot/dbbot/ops/migrations/review/harm"
	"github.com/dbbot/dbbot/ops/migrations/review/lint"
	"github.com/dbbot/dbbot/ops/migrations/review/lint/breaking"
)

// adviseOnHarms returns the one advice about the live code, and the way out of a failure.
func (m migrationPreview) adviseOnHarms() []proposal.Note {
	notes := []proposal.Note{{Topic: proposal.RehearsalFailedTopic, Advice: answer.NonEmptyLines(m.suggestResolve())}}
	if section := m.renameSection(); section != nil {
		topic := ops.Topic{ID: section.ID, Title: section.Title}
		advice := append([]answer.Text{section.Summary}, section.Lines...)
		return append(notes, proposal.Note{Topic: topic, Advice: advice})
	}

	advice, buttons := m.adviseOnOrder()
	failsLiveCode := len(m.Harms.OfKind(harm.BreaksOlderCode).OfDetector(harm.Statements).ListWarnings()) > 0
	switch {
	case advice != "", slices.ContainsFunc(m.steps, isGenerated): // see rollbackFirstSection
	case len(m.Harms.OfDetector(harm.Catalogue).ListWarnings()) > 0:
		advice = "Drop the unique key only after a release that does not need it."
	case failsLiveCode && proposal.MayHaveOutdatedCalls(m.Result):
		advice = "These calls may come from earlier releases, so check the live one."
	}
	note := proposal.Note{Topic: proposal.LiveCodeTopic, Advice: answer.NonEmptyLines(advice), Buttons: buttons}
	return append(notes, note)
}

// adviseOnOrder says whether the files can run after the release, if live code is older. A rename has its own advice.
func (m migrationPreview) adviseOnOrder() (advice string, _ []answer.Button) {
	files := ops.Map(m.Harms.OfDetector(harm.Names), func(h harm.Harm) string { return h.File })
	apps := m.LiveCode.ListAppsOlderThan(files...)
	drops := ops.Filter(m.BreakingChanges, func(b breaking.Change) bool { return b.Kind == breaking.Dropped })

	switch {
	case len(apps) == 0:
	case slices.ContainsFunc(m.BreakingChanges, func(b breaking.Change) bool { return b.Kind == breaking.Renamed }):
		return "Keep both names until the release is live.", nil
	case len(drops) > 0 && !m.Gaps.Has(gap.Facts):
		return m.offerDeferral(apps, drops)
	}
	return "", nil
}

// offerDeferral has a button if all drops can run after the release, and otherwise says what to change.
func (m migrationPreview) offerDeferral(apps []string, drops []breaking.Change) (_ string, buttons []answer.Button) {
	deferrable, refusal := listDeferrable(slices.Concat(m.waitingSteps, m.steps), m.Facts, m.usedColumns)
	mustRunFirst := func(b breaking.Change) bool { return !slices.Contains(planner.Names(deferrable), b.Migration) }
	if slices.ContainsFunc(drops, mustRunFirst) && m.Set.Change == nil {
		deferrable = findDeferrableOfOlderCommit(m.steps, m.Facts, m.usedColumns, m.commitEnds)
	}
	if slices.ContainsFunc(drops, mustRunFirst) {
		return ops.ErrorMessageWithHint(refusal, ""), nil
	}

	if plansAllMergedFiles := m.Set.Change == nil && len(m.steps) == len(m.Status.Pending); plansAllMergedFiles {
		call := command.MigrateDeferInfo.Call(deferrable[len(deferrable)-1].Name, m.Target.Database)
		buttons = []answer.Button{{Name: "Run after release", Call: call}}
	}
	return "Run it after the release of " + answer.JoinNames(apps) + ".", buttons
}

// describeUnseenDeployment asks about deferred migrations whose release dbbot cannot see, because a successful status
// only lets a deployment start. It returns nothing if dbbot knows the answer.
func (m migrationPreview) describeUnseenDeployment() []proposal.Note {
	apps := m.LiveCode.Apps
	seesReleases := len(apps) > 0 && !slices.ContainsFunc(apps, func(app review.LiveApp) bool { return app.IsAssumed })
	isOlderCodeLive := len(m.Harms.OfDetector(harm.Names).ListWarnings()) > 0
	if seesReleases || isOlderCodeLive || !slices.ContainsFunc(m.steps, m.wasDeferred) {
		return nil
	}

	advice := answer.PlainText("dbbot cannot see that. Run this only when the old code has stopped everywhere.")
	question := answer.Figure("Has your deployment ended?", advice)
	return proposal.NewNotes(proposal.LiveCodeTopic, ops.Warning, question)
}

func (m migrationPreview) wasDeferred(s apply.PreparedStep) bool {
	return !s.Step.Down && m.Status.WasDeferred(s.Step.Migration)
}

// maxAdvisedRenames keeps the advice short. The details of each file have all.
const maxAdvisedRenames = 10

func isRename(f lint.Finding) bool { return f.Rename != nil && f.AllowReason == "" }

// newRenameSection returns nil if the findings have no renames.
func newRenameSection(findings []lint.Finding, tool planner.Tool) *answer.Section {
	renames := ops.Map(ops.Filter(findings, isRename), func(f lint.Finding) lint.Rename { return *f.Rename })
	if len(renames) == 0 {
		return nil
	}

	sentences := lint.AdviseOnRenames(renames[:min(len(renames), maxAdvisedRenames)], tool)
	section := newSection("rename", "What to do", ops.Warning, answer.JoinTexts(" ", sentences...))
	if more := len(renames) - maxAdvisedRenames; more > 0 {
		section.Lines = answer.NonEmptyLines("Do the same for " + ops.FormatCount(more, "other name") + ".")
	}
	return section
}

// renameSection also names the databases on which a revert of the file is not enough.
func (m migrationPreview) renameSection() *answer.Section {
	section := newRenameSection(m.Findings, m.Set.Tool)
	for _, other := range m.otherDatabases {
		applied := planner.Names(other.status.Applied)
		hasRun := func(f lint.Finding) bool {
			return isRename(f) && slices.Contains(applied, m.steps[f.Step].Step.Migration.Name)
		}
		if slices.ContainsFunc(m.Findings, hasRun) {
			name := answer.ShortName(other.target.Database)
			section.Lines = append(section.Lines, answer.Textf("It has already run on %s: undo it there first.", name))
		}
	}
	return section
}
