package alarm

import "github.com/dbbot/dbbot/ops/status/problem"

// showNewSeverity changes the message at once. People who have silenced a warning are told if it becomes critical.
func (e *evaluator) showNewSeverity(open *openAlarm, observation problem.Problem) {
	if observation.Severity() == open.Severity() {
		return
	}
	e.markIncidentChanged(open.incident.ID)

	isSilenced := open.incident.AcknowledgedBy != nil || open.incident.isSnoozed(e.now)
	if isSilenced && observation.Severity() > open.Severity() {
		open.incident.restartNotifications(e.now)
		e.updateKinds[open.incident.ID] = IncidentWorsened
	}
}
