package incidents

import (
	"cmp"
	"context"
	"strings"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/status/endpoint"
	"github.com/dbbot/dbbot/ops/text/hostvar"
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
				Lead: answer.PlainText("No health endpoint is configured. " + t.Advisor.Advise(hostvar.Health,
					"dbbot's operator adds its address under health, next to the database's url.")),
			}, nil
		}

		question := command.ReportQuestion{Path: command.HealthInfo.Path, OKTitle: ops.FormatCount(len(reports), "health endpoint") + " are OK"}
		view := question.ViewOfSeveral("Health", reports)
		if len(unmonitored) > 0 {
			view.Notes = append(view.Notes, answer.PlainText("Without an endpoint: "+answer.JoinFewNames(unmonitored)+"."))
		}
		return view, nil
	})
}

// endpointReport has the problems of an endpoint. Its details name each component that has a problem, and the others on one line.
func endpointReport(target ops.Target, a endpoint.CheckResult) command.Report {
	_, address, _ := strings.Cut(a.Address, "://")
	title := answer.ShortName(target.Database) + ", " + ops.Printable(address, 2*answer.MaxNameRunes)
	r := command.Report{ID: "endpoint", Title: title, Footnote: title}
	r.At, r.Took, r.Short.Title = a.CheckedAt, a.Took, "The health endpoint is OK"

	a.Health.Title = "Health endpoint"
	problem := r.AddFinding(a.Health, command.FindingFacts{})
	if a.StatusCode != 0 {
		problem.Headline = command.Sentence("The health endpoint answers " + a.Health.Summary)
	}
	if a.Health.Severity == ops.Critical {
		problem.Title, problem.TitleIsNeeded = "The health endpoint of "+answer.ShortName(target.Database)+" fails", true
	}
	if a.Health.Severity == ops.OK {
		r.Fact = "it answers " + a.Health.Summary
	}

	encryption := a.Encryption.Title + ": " + a.Encryption.Summary
	r.AddFinding(a.Encryption, command.FindingFacts{}).Headline = command.Sentence(encryption)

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
	if a.Encryption.Summary != "" && a.Encryption.Severity <= ops.OK {
		r.OverviewLines = append(r.OverviewLines, answer.PlainText(encryption))
	}

	return r
}
