package incidents

import (
	"slices"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/commands/problems"
	"github.com/dbbot/dbbot/commands/releases"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/review/lint/breaking"
)

// maxShortEvents is how many of the latest events a short timeline has.
const maxShortEvents = 6

// buildShortAnswer shows the likely cause of errors with its button, and then the latest events in the order of time.
func (t timelineData) buildShortAnswer(asker command.Asker, severity ops.Severity) *answer.View {
	events := t.collectEventsAndReleases()
	short := answer.NewShort(severity, t.shortTitle(len(events)))
	if title, removals := t.listRemovals(); t.BeginsWithRemovals && len(removals) > 0 {
		short.Title = title
		events = removals
	}
	for _, cause := range t.causeSections(asker) {
		lines := append([]answer.Text{answer.Textf("Likely cause: %v", cause.Summary)}, cause.Lines...)
		short.AddParagraph(ops.NoSeverity, lines...).Buttons = cause.Buttons
	}

	latest := events[max(0, len(events)-maxShortEvents):]
	short.AddParagraph(ops.NoSeverity, ops.Map(latest, func(event releases.TimelineEvent) answer.Text {
		return answer.Textf("%v · %v", answer.MomentSpan(event.At), event.Text)
	})...)
	for _, p := range t.OpenProblems {
		if !t.isAmongEvents(p, latest) {
			short.AddParagraph(p.Severity(), answer.Textf("Still open: %v", problems.Describe(p).FullText()))
		}
	}
	short.AddParagraph(ops.Unknown, answer.NonEmptyLines(t.unreadNotes...)...)

	earlier := ""
	if count := len(events) - len(latest); count > 0 {
		earlier = ops.FormatCount(count, "earlier event") + " in the details"
	}
	note := answer.JoinNonEmpty(" · ", answer.ShortName(t.App.Name), answer.ShortName(t.Target.Database),
		answer.ShortName(t.Target.Environment), earlier)
	short.Notes = []answer.Text{answer.PlainText(note)}
	return short
}

func (t timelineData) shortTitle(eventCount int) string {
	period := "in the last " + answer.PeriodText(t.Now.Sub(t.Since))
	causes := t.findErrorCauses()
	switch {
	case len(causes) > 0 && causes[0].Release.ID != "":
		return "Errors began after release " + causes[0].Release.ShortName()
	case len(causes) > 0 && causes[0].IsKnown():
		return "Errors began after a migration"
	case len(causes) > 0:
		return "Errors began, but no change explains them"
	case eventCount > 0:
		return ops.FormatCount(eventCount, "event") + " " + period
	case len(t.OpenProblems) > 0:
		return "No new events " + period
	}
	return "No known changes or errors " + period
}

// listRemovals returns the migrations of the period that have dropped or renamed something, oldest first. The title
// names the latest removal.
func (t timelineData) listRemovals() (title string, events []releases.TimelineEvent) {
	for _, r := range t.Releases.Schema.Applied {
		removals := ops.Filter(r.BreakingChanges(), func(c breaking.Change) bool {
			return c.Kind == breaking.Dropped || c.Kind == breaking.Renamed
		})
		if len(removals) > 0 && r.EndedAt.After(t.Since) {
			title = "A migration " + answer.ShortName(removals[0].Summary())
			events = append(events, t.describeMigration(r.Name, r.EndedAt, removals))
		}
	}
	return title, events
}

func (t timelineData) collectEventsAndReleases() []releases.TimelineEvent {
	events := t.collectEvents()
	for _, period := range t.Releases.LivePeriods() {
		if period.StartedAt.After(t.Since) {
			text := answer.Textf("release %v went live", releases.DeploymentName(period.Deployment))
			events = append(events, releases.TimelineEvent{At: period.StartedAt, Text: text})
		}
	}

	slices.SortStableFunc(events, func(a, b releases.TimelineEvent) int { return a.At.Compare(b.At) })
	return events
}

// causeSections explain the errors with the changes that fit them. The first section has the buttons that help.
func (t timelineData) causeSections(asker command.Asker) (sections []answer.Section) {
	shownReleases := map[string]bool{}
	for _, cause := range t.findErrorCauses() {
		isFirst := len(sections) == 0
		if len(sections) == maxShownCauses || !isFirst && !cause.IsKnown() {
			break
		}
		if shownReleases[cause.Release.ID] && !cause.IsCertain() {
			continue // the section about this release already names a better cause
		}
		section := answer.Section{
			ID: "likely_cause", Title: "Likely cause", Severity: ops.Critical, Summary: cause.DescribeCause(),
			Lines: []answer.Text{cause.DescribeOccurrences()},
		}
		if ended := t.Releases.DescribeNoLongerLive(cause.Release); ended != nil {
			section.Severity, section.Lines = ops.Warning, append(section.Lines, ended)
		}
		if isFirst {
			section.Buttons = t.Releases.RemedyButtons(cause, asker)
		}
		shownReleases[cause.Release.ID] = true
		sections = append(sections, section)
	}
	return sections
}

// maxShownCauses allows for two problems at the same time.
const maxShownCauses = 2
