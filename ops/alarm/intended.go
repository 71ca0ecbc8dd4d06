package alarm

import (
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/problem"
)

// FindPossiblyIntended returns the worst alarm that a person may close without a repair.
func (i Incident) FindPossiblyIntended() (_ Alarm, isFound bool) {
	return ops.Find(i.ActiveAlarms(), func(a Alarm) bool { return a.Kind.Definition().MayBeIntended })
}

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
