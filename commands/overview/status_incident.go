package overview

import (
	"slices"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/status/postgres/checks"
	"github.com/dbbot/dbbot/ops/status/problem"
)

// keepSeverityOfAlarm shows failing statements as their open alarm does, if the present reading has weaker evidence.
func keepSeverityOfAlarm(findings []ops.Finding, open []problem.Problem) {
	alarm, isOpen := ops.Find(open, func(p problem.Problem) bool { return p.Topic == checks.FailingStatementsTopic.ID })
	i := slices.IndexFunc(findings, func(f ops.Finding) bool { return f.Topic == checks.FailingStatementsTopic })
	if !isOpen || i < 0 || findings[i].Severity >= alarm.Severity() {
		return
	}

	findings[i].Severity = alarm.Severity()
	findings[i].Summary = alarm.Summary
	findings[i].Why = alarm.Consequence
}

// orderCausesFirst moves the known causes before the failing statements and the rollbacks that follow from them.
func orderCausesFirst(items []command.Item) []command.Item {
	symptom := slices.IndexFunc(items, func(item command.Item) bool {
		isFailure := item.Topic == checks.FailingStatementsTopic || item.Kind == problem.StatementsFailing
		return isFailure || isAboutRollbacks(item)
	})
	if symptom < 0 {
		return items
	}

	causes := ops.Filter(items[symptom:], isKnownCause)
	others := slices.DeleteFunc(slices.Clone(items[symptom:]), isKnownCause)
	return slices.Concat(items[:symptom], causes, others)
}

func isKnownCause(item command.Item) bool {
	return item.Kind == problem.PrivilegeLost || (item.Kind == problem.MigrationMissing && !isAboutUnreleasedCode(item))
}

func isAboutRollbacks(item command.Item) bool {
	return item.Topic == checks.ThroughputTopic || item.Kind == problem.RollbacksUnusual
}

func isAboutUnreleasedCode(item command.Item) bool {
	return item.Kind == problem.MigrationMissing && item.Severity < ops.Critical
}

// mayFailRequests reports whether a problem of the report can explain why fewer statements succeed.
func (d DatabaseStatus) mayFailRequests(r command.Report) bool {
	return d.appFailure.IsFailing() || slices.ContainsFunc(r.ListProblems(), d.canFailRequests)
}

// isIncident reports whether customers may be affected. A lasting risk, such as an old backup, keeps all figures.
func (d DatabaseStatus) isIncident(r command.Report) bool {
	hasRollbacks := slices.ContainsFunc(r.ListProblems(), isAboutRollbacks)
	hasStopped := r.Caveat.MayBeOutage && d.Target.IsProduction()
	return d.isDown() || d.mayFailRequests(r) || hasRollbacks || hasStopped
}

// summarizeFigures has the figures that help in an incident, in one line of a phone.
func (d DatabaseStatus) summarizeFigures() string {
	var longestQuery string
	if checks.RunsSlowQuery(d.Status.Activity.Value) {
		longestQuery = d.describeSlowQueries()
	}
	return answer.JoinNonEmpty(" · ", d.ConnectionsFigure(), longestQuery)
}
