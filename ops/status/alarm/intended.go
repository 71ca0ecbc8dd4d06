package alarm

import (
	"slices"
	"time"

	"github.com/dbbot/dbbot/ops/status/problem"
)

// CloseAsIntended ends the alarm of a problem at once. Its check must stop reporting it.
func (state State) CloseAsIntended(p problem.Problem, response Response) Evaluation {
	e := &evaluator{State: state.clone(), now: response.At, updateKinds: map[int64]UpdateKind{}}
	if open := e.findOpenAlarm(p); open != nil {
		open.GoodSince = &response.At
		open.IntendedBy = response.Who
		e.endAlarm(open)
	}

	return e.buildEvaluation()
}

// wasJustAnswered keeps a check from reporting a loss again while its answer is being stored.
func (e *evaluator) wasJustAnswered(a Alarm) bool {
	isAnswered := func(b Alarm) bool {
		return a.isSameProblem(b) && b.IntendedBy.User != "" && e.now.Sub(*b.GoodSince) < time.Minute
	}
	hasAnswer := func(i Incident) bool { return slices.ContainsFunc(i.Alarms, isAnswered) }
	return !a.LossFoundAt.IsZero() && slices.ContainsFunc(slices.Concat(e.Open, e.RecentlyEnded), hasAnswer)
}
