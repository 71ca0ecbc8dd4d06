package alarm

import "github.com/dbbot/dbbot/ops/status/problem"

// recordRecovery reports whether an observation is evidence that an alarm's problem is over. If the counters show that
// a failure has returned, the alarm is active again.
func (e *evaluator) recordRecovery(open *openAlarm, observation problem.Problem) (hasRecovered bool) {
	earlier := open.Failure
	open.Problem, hasRecovered = observation.JudgeRecovery(open.Problem)

	hasReturned := earlier != nil && open.Failure.At.After(earlier.At)
	if hasReturned && open.GoodSince != nil {
		open.GoodSince = nil
		e.markIncidentChanged(open.incident.ID)
	}
	return hasRecovered
}
