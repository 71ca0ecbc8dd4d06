package alarm

import "github.com/dbbot/dbbot/ops/problem"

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
