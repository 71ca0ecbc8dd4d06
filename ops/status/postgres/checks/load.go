package checks

import (
	"fmt"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/status/postgres"
)

// The limits of the load besides those in Thresholds. The values are dbbot's own choice.
const (
	// minSuspectSessions is the load from which a missing index, or a load far above the usual one, is a warning.
	minSuspectSessions = 1.5
	// unusualLoadFactor is how many times the usual peak is far above it.
	unusualLoadFactor = 2
	// minCausePercent is the share of the time from which one statement is the cause of the load.
	minCausePercent = 50
)

// LoadFindings returns nothing if nobody has measured the load.
func LoadFindings(s postgres.Status, t postgres.Thresholds) []ops.Finding {
	if !s.Load.IsMeasured {
		return nil
	}

	f := ops.Finding{Topic: LoadTopic, Severity: LoadSeverity(s.Load, t), Summary: DescribeLoad(s.Load)}
	top := s.Load.TopStatement()
	switch {
	case f.Severity == ops.OK:
		judgeVisibility(&f, s.Activity.Value, s.GrantMonitorSQL())
	case top.IsLooped && s.Load.BusySessions < t.LoadWarning:
		f.Summary = "one fast statement is called far too often"
	}
	return []ops.Finding{f}
}

// MayBeLoadProblem reports whether it is worth finding the usual load and the plan of the top statement.
func MayBeLoadProblem(l postgres.Load, t postgres.Thresholds) bool {
	return l.BusySessions >= min(minSuspectSessions, t.LoadWarning)
}

// LoadSeverity is critical from load_bad on. It is critical from load_watch on if a missing index causes the load, or if
// the load is far above the usual one. A load that is usual at this time of day, such as a nightly batch, is no warning.
func LoadSeverity(l postgres.Load, t postgres.Thresholds) ops.Severity {
	top := l.TopStatement()
	lacksIndex := top.MissingIndex.SQL != "" && top.TimePercent >= minCausePercent
	isUsual := l.UsualSessions != nil && l.BusySessions <= float64(*l.UsualSessions)
	isSuspect := isLoadFarAboveUsual(l) || lacksIndex && !isUsual
	isHigh := l.BusySessions >= t.LoadWarning

	switch {
	case l.BusySessions >= t.LoadCritical, isHigh && isSuspect:
		return ops.Critical
	case isHigh && !isUsual, isSuspect && l.BusySessions >= minSuspectSessions, top.IsLooped:
		return ops.Warning
	}
	return ops.OK
}

func isLoadFarAboveUsual(l postgres.Load) bool {
	return l.UsualSessions != nil && l.BusySessions >= unusualLoadFactor*float64(max(*l.UsualSessions, 1))
}

// DescribeLoad returns half a sentence, such as "12 sessions are busy on average, usually at most 2".
func DescribeLoad(l postgres.Load) string {
	const minNotableSessions = 0.5
	if l.BusySessions < minNotableSessions {
		return "the database is almost idle"
	}

	count := ops.FormatRounded(l.BusySessions)
	text := count + " sessions are busy on average"
	if count == "1" {
		text = "1 session is busy on average"
	}
	if isLoadFarAboveUsual(l) {
		text += fmt.Sprintf(", usually at most %d", max(*l.UsualSessions, 1))
	}
	return text
}
