package databases

import (
	"context"
	"slices"
	"strings"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/platform/statuspage"
)

// AddProviderIncidents adds the providers' current incidents to a view, so that people see whether the provider causes the
// problem. It reads the status pages while buildView runs.
func AddProviderIncidents(ctx context.Context, pages StatusPageReader, buildView func() (answer.View, error)) (view answer.View, err error) {
	if pages == nil {
		return buildView()
	}
	var reports []statuspage.ProviderStatus
	readStatuses := func() { reports = pages.ReadStatusesWithShortTimeout(ctx) }
	ops.RunParallel(
		func() { view, err = buildView() },
		func() { _ = ops.CapturePanic(readStatuses) }) // the view is more important than the status pages
	if err != nil {
		return view, err
	}
	unreadable := ops.Map(ops.Filter(reports, func(r statuspage.ProviderStatus) bool { return r.IsUnreadable }),
		func(r statuspage.ProviderStatus) string { return r.Provider })
	var incidents []answer.Part
	for _, r := range reports {
		for _, i := range r.Incidents {
			var since answer.Text
			if !i.Since.IsZero() {
				since = answer.Textf(", since %v", answer.MomentSpan(i.Since))
			}

			incidents = append(incidents, answer.Part{Section: &answer.Section{
				ID:    "provider_incident",
				Title: r.Provider, Severity: ops.Warning,
				Summary: answer.Textf("reports an incident: %s%v", answer.InCurlyQuotes(i.Title), since),
			}})
			if view.Short != nil {
				view.Short.AddUnrelatedProblem(ops.Warning, answer.Textf("%s reports an incident. %s%v.", r.Provider, answer.InCurlyQuotes(i.Title), since))
				view.Lead = answer.JoinTexts(" ", view.Lead, answer.Textf("%s reports an incident.", r.Provider))
			}
		}
	}
	position := 0 // behind the team's own problems, which the team can fix itself
	for i, part := range view.Parts {
		if part.Section != nil && part.Section.Severity >= ops.Warning {
			position = i + 1
		}
	}
	view.Parts = slices.Insert(view.Parts, position, incidents...)
	if len(unreadable) > 0 {
		view.Notes = append(view.Notes, answer.PlainText(
			"It is not known whether there is an incident at "+strings.Join(unreadable, ", ")+": no answer from the status page."))
	}
	return view, nil
}
