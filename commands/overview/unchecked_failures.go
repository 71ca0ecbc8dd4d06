package overview

import (
	"errors"
	"time"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/commands/incidents"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/status/postgres"
)

// failureGap is the reason why dbbot cannot say whether the application's statements succeed.
type failureGap int

const (
	noGap failureGap = iota
	lacksServe
	hasJustStarted
	lacksExtension
	isUnwatched
	sleepsWithoutExtension
)

// maxStartAge is when a new instance, or the one that runs the checks, has compared the statements.
const maxStartAge = 2 * time.Minute

// findFailureGap asks whether this process or another one has been reading the database, because a failure shows only
// in a comparison with earlier readings.
func (t Tools) findFailureGap(s DatabaseStatus) failureGap {
	database := t.Databases[s.Target.Database]
	hasStoredSuccesses := t.readRecords().FindSuccesses(s.Target.Database).IsCurrent(s.Status.At)
	isWatched := hasStoredSuccesses || (s.isWatched && incidents.QueriesDatabase(database))
	lacksHistory := s.Status.Failures.LacksHistory
	hasNoCounts := lacksCounts(s.Status.Statements)

	switch {
	case s.Status.Down != nil:
		return noGap
	case lacksHistory && s.Asker.AtTerminal && !s.isWatched:
		return lacksServe
	case database.SuspendsWhenIdle && hasNoCounts:
		return sleepsWithoutExtension
	case database.SuspendsWhenIdle && !isWatched:
		return isUnwatched
	case lacksHistory && t.Self != nil && time.Since(t.Self.ReadProcessState().StartedAt) < maxStartAge:
		return hasJustStarted
	case lacksHistory && !isWatched:
		return isUnwatched
	case hasNoCounts:
		return lacksExtension
	}
	return noGap
}

// lacksCounts reports whether pg_stat_statements is missing, or turned off.
func lacksCounts(statements postgres.Reading[postgres.Statements]) bool {
	if statements.Fault != nil {
		return errors.Is(statements.Fault, postgres.ErrNoStatStatements)
	}
	return !statements.Value.IsTracked
}

// describe returns nil if the gap has no note.
func (fg failureGap) describe() answer.Text {
	switch fg {
	case lacksServe:
		return answer.PlainText("Failing statements were not checked. That needs a running dbbot serve.")
	case hasJustStarted:
		return answer.PlainText("Failing statements were not checked yet, because dbbot has just started.")
	case lacksExtension, sleepsWithoutExtension:
		return answer.PlainText("Failing statements were not checked. That needs the counts of pg_stat_statements.")
	case isUnwatched:
		return answer.PlainText("Failing statements were not checked, because dbbot has no recent reading to compare.")
	}
	return nil
}

// findCaveat returns what keeps a status without problems from being green.
func (d DatabaseStatus) findCaveat() command.Caveat {
	knowsNothing := d.failureGap == isUnwatched || d.failureGap == sleepsWithoutExtension
	if fall := d.DescribeFallenSuccesses(); fall.Title != "" {
		return fall
	}
	if unproven := d.describeUnprovenPrediction(); unproven.Title != "" || !knowsNothing {
		return unproven
	}
	return command.Caveat{
		Title:  "dbbot does not know whether statements succeed on " + answer.ShortName(d.Target.Database),
		Advice: answer.PlainText("It found no other problem. If the application fails, paste its error after /db."),
	}
}

func (d DatabaseStatus) describeUnprovenPrediction() command.Caveat {
	return d.prediction.BuildCaveat(d.Target, d.Status.Failures.Successes, d.Status.At)
}

// noteUnreadPrediction says why a status without problems is not called healthy.
func noteUnreadPrediction(v answer.View, statuses ...DatabaseStatus) answer.View {
	unread, isUnread := ops.Find(statuses, func(s DatabaseStatus) bool { return s.predictionErr != nil })
	if !isUnread {
		return v
	}

	cause := ops.ErrorMessage(unread.predictionErr, "dbbot could not read their requests.")
	return v.WithNotes(answer.Textf("The last migrations were not checked for predicted failures. %s", cause))
}

// noteUncheckedFailures names the first gap, and its databases unless it concerns all.
func noteUncheckedFailures(v answer.View, statuses ...DatabaseStatus) answer.View {
	var gap failureGap
	var names []string
	for _, s := range statuses {
		if gap == noGap {
			gap = s.failureGap
		}
		if gap != noGap && s.failureGap == gap {
			names = append(names, s.Target.Database)
		}
	}

	switch {
	case gap == noGap, gap == lacksExtension && v.Verdict() == ops.Critical: // the advice can wait
		return v
	case len(names) < len(statuses):
		return v.WithNotes(answer.Textf("%s: %v", command.NameDatabases(names), gap.describe()))
	}
	return v.WithNotes(gap.describe())
}

func (d DatabaseStatus) lacksEvidenceOfHealth() bool {
	return d.failureGap != noGap || len(d.logGaps) > 0 || d.findCaveat().Title != ""
}
