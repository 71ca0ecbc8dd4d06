package alarm

import (
	"slices"

	"github.com/dbbot/dbbot/ops/problem"
)

// notifyOfFurtherLoss tells people that another table has lost rows. The alarm about a loss can stay open for weeks,
// and Slack tells nobody that its message has changed.
func (e *evaluator) notifyOfFurtherLoss(open *openAlarm, observation problem.Problem) {
	isNew := func(table string) bool { return !slices.Contains(open.LostTables, table) }
	areTablesKnown := len(open.LostTables) > 0 // an older instance drops them
	if !areTablesKnown || !slices.ContainsFunc(observation.LostTables, isNew) {
		return
	}

	open.incident.restartNotifications(e.now)
	e.updateKinds[open.incident.ID] = IncidentWorsened
}
