package migrations

import (
	"slices"
	"strings"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/commands/requests"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrate"
	"github.com/dbbot/dbbot/ops/migrate/apply"
	"github.com/dbbot/dbbot/ops/review/compare"
	"github.com/dbbot/dbbot/ops/review/lint/breaking"
	"github.com/dbbot/dbbot/ops/review/lint/schema"
)

// liveCodeRisk says that live code may use something that the steps drop or rename.
type liveCodeRisk struct {
	apps   []string
	breaks []breaking.Change // without any, dbbot cannot see whether the deployment has ended

	advice          string // may be empty
	canRunAfterward bool   // all drops can run after the release
	buttons         []answer.Button
}

// findLiveCodeRisk returns nil if dbbot has seen that all live code knows these migrations.
func (m migrationPreview) findLiveCodeRisk() *liveCodeRisk {
	breaks := ops.Filter(m.FindBreakingChanges(), func(b breaking.Change) bool {
		report := m.Rehearsal.Comparison
		return b.BreaksOlderCode() && (report == nil || !report.StillWorks(b.Table, b.Name))
	})
	migrations := ops.Map(breaks, func(b breaking.Change) string { return b.Migration })

	apps := listAppsThatLackMigrations(m.releases.apps, migrations)
	switch {
	case len(apps) == 0 && m.awaitsUnseenDeployment():
		return &liveCodeRisk{}
	case len(apps) == 0:
		return nil
	}

	risk := &liveCodeRisk{apps: apps, breaks: breaks}
	drops := ops.Filter(breaks, func(b breaking.Change) bool { return b.Kind == breaking.Dropped })

	switch {
	case m.hasRenames(): // see renameSection
	case slices.ContainsFunc(breaks, func(b breaking.Change) bool { return b.Kind == breaking.Renamed }):
		risk.advice = "A new name breaks the live code once the migration has run. " +
			"Until then, it breaks the new code. Keep both names until the release is live."
	case len(drops) > 0 && m.Unchecked.FactsErr == nil:
		m.offerDeferral(risk, drops)
	}
	return risk
}

// toSection returns nil for nil.
func (risk *liveCodeRisk) toSection() *answer.Section {
	if risk == nil {
		return nil
	}

	section := &answer.Section{
		ID: "live_code", Title: "Live code", Severity: ops.Warning,
		Summary: answer.PlainText(answer.JoinNames(risk.apps) + " " + describeBreaks(risk.breaks)),
		Lines:   answer.NonEmptyLines(risk.advice), Buttons: risk.buttons,
	}
	switch {
	case len(risk.breaks) == 0:
		section.Summary = answer.Textf(
			"%v dbbot cannot see that. Run this only when the old code has stopped everywhere.",
			answer.StrongSpan("Has your deployment ended?"))
	case risk.canRunAfterward:
		section.Summary = answer.Textf("%v: run it after the release", section.Summary)
	}
	return section
}

// splitLiveCodeSection is for the card, which does not guess what a failing statement proves. Both results may be nil.
func (m migrationPreview) splitLiveCodeSection() (warning []*answer.Section, advice *answer.Section) {
	if m.liveCode == nil {
		return nil, nil
	}

	risk, errorGroups := *m.liveCode, groupByError(m.listBrokenLiveStatements())
	failing := slices.Concat(errorGroups[:min(len(errorGroups), maxEffectsOnCard)]...)
	unproven := liveCodeRisk{apps: risk.apps}
	unproven.breaks = ops.Filter(risk.breaks, func(b breaking.Change) bool { return !isProvenBy(failing, b) })
	if len(unproven.breaks) > 0 || len(risk.breaks) == 0 {
		warning = append(warning, requests.AsParagraph(*unproven.toSection()))
	}

	if risk.canRunAfterward {
		risk.advice = "Run it after the release of " + answer.JoinNames(risk.apps) + "."
	}
	if risk.advice != "" {
		advice = &answer.Section{
			ID: "what_to_do", Title: "What to do", Severity: ops.Warning,
			Summary: answer.PlainText(risk.advice), Buttons: risk.buttons,
		}
	}
	return warning, advice
}

// isProvenBy also wants the table in the statement, because PostgreSQL's error may name only the column.
func isProvenBy(failing []compare.LiveStatement, b breaking.Change) bool {
	_, table := schema.SplitKey(b.Table)
	return slices.ContainsFunc(failing, func(s compare.LiveStatement) bool {
		return b.ExplainsError(s.Error.Message) && strings.Contains(strings.ToLower(s.Text), strings.ToLower(table))
	})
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
func (m migrationPreview) offerDeferral(risk *liveCodeRisk, drops []breaking.Change) {
	deferrable, refusal := listDeferrable(slices.Concat(m.waitingSteps, m.steps), m.Facts, m.usedColumns)
	mustRunFirst := func(b breaking.Change) bool { return !slices.Contains(migrate.Names(deferrable), b.Migration) }
	if slices.ContainsFunc(drops, mustRunFirst) && m.Set.Change == nil {
		deferrable = findDeferrableOfOlderCommit(m.steps, m.Facts, m.usedColumns, m.commitEnds)
	}
	if slices.ContainsFunc(drops, mustRunFirst) {
		risk.advice = ops.ErrorMessageWithHint(refusal, "")
		return
	}

	risk.canRunAfterward = true
	if plansAllMergedFiles := m.Set.Change == nil && len(m.steps) == len(m.Status.Pending); plansAllMergedFiles {
		call := command.MigrateDeferInfo.Call(deferrable[len(deferrable)-1].Name, m.Target.Database)
		risk.buttons = []answer.Button{{Name: "Run after release", Call: call}}
	}
}

// awaitsUnseenDeployment is true for deferred migrations whose release dbbot cannot see. A successful status only lets
// a deployment start.
func (m migrationPreview) awaitsUnseenDeployment() bool {
	apps := m.releases.apps
	seesReleases := len(apps) > 0 && !slices.ContainsFunc(apps, func(app liveApp) bool { return app.isAssumed })
	return !seesReleases && slices.ContainsFunc(m.steps, m.wasDeferred)
}

func (m migrationPreview) wasDeferred(s apply.PreparedStep) bool {
	return !s.Step.Down && m.Status.WasDeferred(s.Step.Migration)
}
