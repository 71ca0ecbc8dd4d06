package incidents

import (
	"github.com/dbbot/dbbot/commands/parse"
)

// The tests in package incidents_test use these private names.

type TimelineData = timelineData

func (t Tools) CommandSet() parse.CommandSet {
	return parse.NewCommandSet(t.Targets, t.Apps, Commands(t))
}
