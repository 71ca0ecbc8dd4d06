package causes

import (
	"testing"

	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/status/postgres/checks"
)

func TestPossibleCauseIsShownBeforeTheFailingApplication(t *testing.T) {
	t.Parallel()
	failure := locatedItem{Item: command.Item{Severity: ops.Critical, Question: command.HealthInfo.Path}}
	for _, test := range []struct {
		topic    ops.Topic
		severity ops.Severity
		isShown  bool
	}{
		{checks.ConnectionsTopic, ops.Critical, true},
		{checks.BlockedTopic, ops.Critical, true},
		{checks.ConnectionsTopic, ops.Warning, false},
		{checks.AutovacuumTopic, ops.Critical, false},
	} {
		other := locatedItem{Item: command.Item{Topic: test.topic, Severity: test.severity}}
		if got := chooseShownProblem([]locatedItem{failure, other}); (got.Topic == test.topic) != test.isShown {
			t.Errorf("%+v: the shown topic is %q", test, got.Topic.ID)
		}
	}
}
