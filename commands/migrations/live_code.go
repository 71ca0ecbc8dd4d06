package migrations

import (
	"slices"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrate"
	"github.com/dbbot/dbbot/ops/migrate/apply"
	"github.com/dbbot/dbbot/ops/review/lint/breaking"
)

// liveCodeWarningSection warns if live code may use something that the steps drop or rename. It returns nil if dbbot
// has seen that all live code knows these migrations.
func (m migrationPreview) liveCodeWarningSection() *answer.Section {
	breaks := ops.Filter(m.FindBreakingChanges(), func(b breaking.Change) bool {
		report := m.Rehearsal.Comparison
		return b.BreaksOlderCode() && (report == nil || !report.StillWorks(b.Table, b.Name))
	})
	migrations := ops.Map(breaks, func(b breaking.Change) string { return b.Migration })

	apps := listAppsThatLackMigrations(m.releases.apps, migrations)
	if len(apps) == 0 {
		return m.deploymentQuestionSection()
	}

	section := &answer.Section{
		ID: "live_code", Title: "Live code", Severity: ops.Warning,
		Summary: answer.PlainText(answer.JoinNames(apps) + " " + describeBreaks(breaks)),
	}
	drops := ops.Filter(breaks, func(b breaking.Change) bool { return b.Kind == breaking.Dropped })

	switch {
	case m.hasRenames(): // see renameSection
	case slices.ContainsFunc(breaks, func(b breaking.Change) bool { return b.Kind == breaking.Renamed }):
		section.Lines = answer.NonEmptyLines("A new name breaks the live code once the migration has run. " +
			"Until then, it breaks the new code. Keep both names until the release is live.")
	case len(drops) > 0 && m.Unchecked.FactsErr == nil:
		m.offerDeferral(section, drops)
	}
	return section
}

func describeBreaks(breaks []breaking.Change) string {
	var usedObjects, omittedColumns, risks []string
	for _, b := range breaks {
		if b.Kind == breaking.Required {
			omittedColumns = append(omittedColumns, b.Object)
		} else {
			usedObjects = append(usedObjects, b.Object)
		}
	}

	if len(usedObjects) > 0 {
		risks = append(risks, "may use "+answer.JoinNames(usedObjects))
	}
	if len(omittedColumns) > 0 {
		risks = append(risks, "may leave out "+answer.JoinNames(omittedColumns))
	}
	return answer.JoinNonEmpty(" and ", risks...)
}

// offerDeferral adds the button if all drops can run after the release, and otherwise says what to change.
func (m migrationPreview) offerDeferral(section *answer.Section, drops []breaking.Change) {
	deferrable, refusal := listDeferrable(slices.Concat(m.waitingSteps, m.steps), m.Facts, m.usedColumns)
	mustRunFirst := func(b breaking.Change) bool { return !slices.Contains(migrate.Names(deferrable), b.Migration) }
	if slices.ContainsFunc(drops, mustRunFirst) && m.Set.Change == nil {
		deferrable = findDeferrableOfOlderCommit(m.steps, m.Facts, m.usedColumns, m.commitEnds)
	}
	if slices.ContainsFunc(drops, mustRunFirst) {
		section.Lines = answer.NonEmptyLines(ops.ErrorMessageWithHint(refusal, ""))
		return
	}

	section.Summary = answer.Textf("%v: run it after the release", section.Summary)
	if plansAllMergedFiles := m.Set.Change == nil && len(m.steps) == len(m.Status.Pending); plansAllMergedFiles {
		call := command.MigrateDeferInfo.Call(deferrable[len(deferrable)-1].Name, m.Target.Database)
		section.Buttons = []answer.Button{{Name: "Run after release", Call: call}}
	}
}

// deploymentQuestionSection is for deferred migrations whose release dbbot cannot see. A successful status only lets a
// deployment start. The result may be nil.
func (m migrationPreview) deploymentQuestionSection() *answer.Section {
	apps := m.releases.apps
	seesReleases := len(apps) > 0 && !slices.ContainsFunc(apps, func(app liveApp) bool { return app.isAssumed })
	if seesReleases || !slices.ContainsFunc(m.steps, m.wasDeferred) {
		return nil
	}

	return &answer.Section{
		ID: "live_code", Title: "Live code", Severity: ops.Warning,
		Summary: answer.Textf("%v dbbot cannot see that. Run this only when the old code has stopped everywhere.",
			answer.StrongSpan("Has your deployment ended?")),
	}
}

func (m migrationPreview) wasDeferred(s apply.PreparedStep) bool {
	return !s.Step.Down && m.Status.WasDeferred(s.Step.Migration)
}
