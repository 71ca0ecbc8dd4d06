package incidents

import (
	"github.com/dbbot/dbbot/commands/parse"
	"github.com/dbbot/dbbot/ops/status/endpoint"
)

// The tests in package incidents_test use these private names.

type TimelineData = timelineData

func NewAppFailure(answers []endpoint.CheckResult, timeline TimelineData) AppFailure {
	return AppFailure{EndpointAnswers: answers, timeline: new(timeline.withPresentErrors())}
}

func (t Tools) CommandSet() parse.CommandSet {
	return parse.NewCommandSet(t.Targets, t.Apps, Commands(t))
}
