package checks

import (
	"errors"
	"fmt"
	"math"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/status/postgres"
)

// CheckReading judges a reading. The severity is Unknown if the reading has a fault.
func CheckReading[T any](topic ops.Topic, r postgres.Reading[T], judge func(T) ops.Finding) ops.Finding {
	if r.Fault != nil {
		return ops.Finding{Topic: topic, Severity: ops.Unknown, Summary: r.Fault.Message, Fix: r.Fault.HintText()}
	}
	f := judge(r.Value)
	f.Topic = topic
	return f
}

// checkCondition returns an OK finding with this summary if a condition holds, otherwise the problem. The problem is a Warning
// unless it has another severity.
func checkCondition(topic ops.Topic, fault *ops.Error, holds bool, summary string, problem ops.Finding) ops.Finding {
	return CheckReading(topic, postgres.Reading[bool]{Value: holds, Fault: fault}, func(bool) ops.Finding {
		if holds {
			return okFinding("%s", summary)
		}
		problem.Severity = max(problem.Severity, ops.Warning)
		return problem
	})
}

func okFinding(summary string, args ...any) ops.Finding {
	return ops.Finding{Severity: ops.OK, Summary: fmt.Sprintf(summary, args...)}
}

// judgeReading returns a finding that begins as OK and that judge can make worse. If the reading has a fault, the severity is
// Unknown.
func judgeReading[T any](topic ops.Topic, r postgres.Reading[T], judge func(*ops.Finding, T)) ops.Finding {
	isNotInstalled := r.Fault != nil && errors.Is(r.Fault, postgres.ErrNoStatStatements)
	if isNotInstalled { // the people who run the server decided so, and nothing has failed
		return ops.Finding{Topic: topic, Summary: r.Fault.Message, Fix: r.Fault.HintText()}
	}
	return CheckReading(topic, r, func(v T) ops.Finding {
		f := ops.Finding{Severity: ops.OK}
		judge(&f, v)
		return f
	})
}

// findingFromJudge turns a judge function of the status into a check of the checklist. okSummary is for an OK finding, and why is
// for all others.
func findingFromJudge(okSummary, why string, judge func(*ops.Finding)) ops.Finding {
	f := ops.Finding{Severity: ops.OK}
	judge(&f)
	if f.Severity == ops.OK {
		return okFinding("%s", okSummary)
	}
	f.Why = why
	return f
}

// addProblem adds a problem to a finding. The most severe problem counts: a less severe one is dropped, and the summaries of
// equally severe ones are joined.
func addProblem(f *ops.Finding, severity ops.Severity, fix ops.Text, summary string, args ...any) {
	summary = fmt.Sprintf(summary, args...)
	switch {
	case severity > f.Severity:
		f.Severity, f.Summary, f.Fix = severity, summary, fix
	case severity == f.Severity && severity != ops.OK:
		f.Summary += "; " + summary
		if f.Fix == nil {
			f.Fix = fix
		}
	}
}

// addProblemIfAbove adds a problem if a value has reached the threshold for a warning or for a critical finding.
func addProblemIfAbove(f *ops.Finding, value, warning, critical float64, fix ops.Text, summary string, args ...any) {
	switch {
	case value >= critical:
		addProblem(f, ops.Critical, fix, summary, args...)
	case value >= warning:
		addProblem(f, ops.Warning, fix, summary, args...)
	}
}

func addProblemIfOlder(f *ops.Finding, age ops.Duration, warning, critical time.Duration, fix ops.Text, summary string, args ...any) {
	addProblemIfAbove(f, time.Duration(age).Seconds(), warning.Seconds(), critical.Seconds(), fix, summary, args...)
}

// never is an age that nothing reaches.
const never time.Duration = math.MaxInt64

// The thresholds for limits that make statements fail when they are reached: the server's lock table, and the storage that
// Neon allows. The values are dbbot's own choice.
const (
	usageWarningPercent  = 75.0
	usageCriticalPercent = 90.0
)

// maxNameLength limits names from outside in a sentence.
const maxNameLength = 40

// wrapName puts text before and after a name. It is empty if the name is.
func wrapName(before, name, after string) string {
	if name == "" {
		return ""
	}
	return before + ops.Printable(name, maxNameLength) + after
}

func joinFixes(f postgres.FixableNames) ops.Text { return ops.SQL(f.Fixes...) }

// formatSQLForEach returns one line for each name: the statement with the name in place of %s.
func formatSQLForEach(n postgres.NameList, statement string) ops.Text {
	return ops.SQL(ops.Map(n.First, func(name string) string { return fmt.Sprintf(statement, name) })...)
}
