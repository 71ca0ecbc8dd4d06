package incidents

import (
	"cmp"
	"context"
	"fmt"
	"strings"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/endpoint"
)

func HealthCommand(t Tools) command.Command {
	return command.DatabasesQuestion(command.HealthInfo, func(ctx context.Context, _ command.Asker, targets []ops.Target) (answer.View, error) {
		var reports []command.Report
		var unmonitored []string
		results := ops.MapParallel(targets, func(target ops.Target) []endpoint.CheckResult {
			return t.Endpoints.CheckAll(ctx, t.Databases[target.Database].Endpoints)
		})
		for i, answers := range results {
			if len(answers) == 0 {
				unmonitored = append(unmonitored, answer.ShortName(targets[i].Database))
			}
			reports = append(reports, ops.Map(answers, func(a endpoint.CheckResult) command.Report { return endpointReport(targets[i], a) })...)
		}
		if len(reports) == 0 {
			return answer.View{
				Title: "Health",
				Lead:  answer.PlainText("No health endpoint is configured. dbbot's operator adds its address under health, next to the database's url."),
			}, nil
		}
		view := command.BuildOverview("Health", "", reports)
		if len(unmonitored) > 0 {
			view.Notes = append(view.Notes, answer.PlainText("Without an endpoint: "+answer.JoinFewNames(unmonitored)+"."))
		}
		view.Short = buildHealthShortAnswer(targets, results)
		return view, nil
	})
}

// buildHealthShortAnswer has a paragraph for each endpoint, the worst first. results has the endpoints of each target.
func buildHealthShortAnswer(targets []ops.Target, results [][]endpoint.CheckResult) *answer.View {
	var paragraphs []*answer.Section
	for i, target := range targets {
		for _, result := range results[i] {
			paragraphs = append(paragraphs, endpointParagraph(target, result))
		}
	}
	answer.SortWorstFirst(paragraphs, func(s *answer.Section) ops.Severity { return s.Severity })

	worst := paragraphs[0].Severity
	count := len(ops.Filter(paragraphs, func(s *answer.Section) bool { return s.Severity == worst }))
	subject := ops.Plural(count, "The health endpoint", ops.FormatCount(count, "health endpoint"))
	if count < len(paragraphs) {
		subject = fmt.Sprintf("%d of %d health endpoints", count, len(paragraphs))
	}
	predicate := map[ops.Severity]string{
		ops.OK:       ops.Plural(count, "is OK", "are OK"),
		ops.Unknown:  "could not be checked",
		ops.Warning:  ops.Plural(count, "has a warning", "have a warning"),
		ops.Critical: ops.Plural(count, "fails", "fail"),
	}[worst]

	short := answer.NewShort(worst, subject+" "+predicate)
	short.AddSections(paragraphs...)
	return short
}

func endpointParagraph(target ops.Target, result endpoint.CheckResult) *answer.Section {
	_, address, _ := strings.Cut(result.Address, "://")
	lines := []answer.Text{
		answer.Figure(answer.ShortName(target.Database), answer.PlainText(ops.Printable(address, 2*answer.MaxNameRunes))),
		answer.PlainText("It answers " + result.Health.Summary + "."),
	}
	if result.StatusCode == 0 {
		lines[1] = answer.PlainText(answer.Capitalize(strings.TrimSuffix(result.Health.Summary, ".")) + ".")
	}

	if result.Health.Severity != ops.OK {
		lines = append(lines, answer.ReasonAndFixLines(result.Health)...)
	}
	if result.Encryption.Severity > ops.OK {
		lines = append(lines, answer.Textf("HTTPS: %s. %v", result.Encryption.Summary, result.Encryption.Fix))
	}
	return answer.Paragraph(max(result.Health.Severity, result.Encryption.Severity), lines...)
}

// endpointReport shows the problem and its fix first, then each component that has a problem, and the other components on one line.
func endpointReport(target ops.Target, a endpoint.CheckResult) command.Report {
	_, address, _ := strings.Cut(a.Address, "://")
	title := answer.ShortName(target.Database) + ", " + ops.Printable(address, 2*answer.MaxNameRunes)
	r := command.Report{ID: "endpoint", Title: title, OKSummary: a.Health.Summary}
	r.At, r.Took = a.CheckedAt, a.Took
	r.Sections = []answer.Section{{
		ID: "endpoint", Severity: max(a.Health.Severity, a.Encryption.Severity),
		Summary: answer.PlainText(a.Health.Summary),
	}}
	isEncryptionWorse := a.Health.Severity != r.Severity()
	if isEncryptionWorse {
		encryption, _, _ := strings.Cut(a.Encryption.Summary, "; ")
		r.Sections[0].Summary = answer.PlainText(encryption + ", it answers " + a.Health.Summary)
	}

	r.OverviewLines = append(answer.ReasonAndFixLines(a.Health), answer.ReasonAndFixLines(a.Encryption)...)
	var healthy []string
	for _, component := range a.Components {
		duration := ""
		if component.Took != 0 {
			duration = " (" + ops.FormatMilliseconds(component.Took) + ")"
		}

		if component.Severity == ops.OK {
			healthy = append(healthy, answer.ShortName(component.Name)+duration)
			continue
		}
		status := cmp.Or(component.StatusWord, "an unknown status")
		r.OverviewLines = append(r.OverviewLines, answer.Textf("%v: %s%s", answer.StrongSpan(answer.ShortName(component.Name)), status, duration))
	}

	if len(healthy) > 0 {
		r.OverviewLines = append(r.OverviewLines, answer.PlainText("OK: "+strings.Join(healthy, ", ")))
	}
	if a.Encryption.Summary != "" && !isEncryptionWorse {
		r.OverviewLines = append(r.OverviewLines, answer.PlainText(a.Encryption.Title+": "+a.Encryption.Summary))
	}

	return r
}
