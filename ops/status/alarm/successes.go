package alarm

import (
	"maps"
	"time"

	"github.com/dbbot/dbbot/ops/status/problem"
)

// successesTTL is when the state forgets the successes of a database that nobody checks any more.
const successesTTL = 24 * time.Hour

// recordSuccesses keeps the latest successes of each database for other processes. They never raise an alarm.
func (e *evaluator) recordSuccesses() {
	successes := map[string]problem.Successes{}
	maps.Copy(successes, e.Successes)
	maps.DeleteFunc(successes, func(_ string, s problem.Successes) bool { return e.now.Sub(s.At) > successesTTL })

	for _, observation := range e.Observations {
		if !observation.Successes.At.IsZero() {
			successes[observation.Database] = observation.Successes.Continue(successes[observation.Database])
		}
	}

	e.Successes = nil
	if len(successes) > 0 {
		e.Successes = successes
	}
}
