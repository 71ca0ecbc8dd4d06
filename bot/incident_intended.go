package bot

import (
	"time"

	"github.com/dbbot/dbbot/commands/losses"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/alarm"
	"github.com/dbbot/dbbot/ops/approval"
	"github.com/dbbot/dbbot/ops/audit"
	"github.com/dbbot/dbbot/ops/policy"
	"github.com/dbbot/dbbot/ops/statedb"
)

// closeIntendedAlarm closes the worst loss of an incident. Each further one needs its own press.
func (i *incidentPress) closeIntendedAlarm(
	state alarm.State, incident alarm.Incident, now time.Time,
) (update statedb.AlarmUpdate, _ error) {
	intended, isOpen := incident.FindPossiblyIntended()
	if !isOpen {
		return update, i.newRefusal("late", "It is resolved.", "See current alarms with /db watch.")
	}
	if err := i.checkMayAcceptLoss(incident, intended.Database); err != nil {
		return update, err
	}

	i.incident = incident
	i.intended = intended.Problem
	i.confirmation = "dbbot no longer reports this."

	evaluation := state.CloseAsIntended(intended.Problem, alarm.Response{Who: i.who, At: now})
	update.State = evaluation.State
	for _, changed := range evaluation.Updates {
		update.Messages = append(update.Messages, i.bot.IncidentMessages(changed, now)...)
	}

	update.AuditEntry = i.auditEntry(audit.AlarmIntended)
	update.AuditEntry.Database = intended.Database
	update.AuditEntry.Detail = intended.Summary
	return update, nil
}

// checkMayAcceptLoss admits those who could have approved the loss. Without approvers, it admits those who may operate.
func (i *incidentPress) checkMayAcceptLoss(incident alarm.Incident, database string) error {
	target, isKnown := i.bot.findTarget(database)
	required := i.bot.people.policy.Rule(ops.RiskDestroy, target).Approve
	if required == nil {
		required = i.bot.people.policy.Rule(ops.RiskChange, target).Approve
	}
	if required == nil || !isKnown {
		return i.checkPermission(incident)
	}

	if admission := policy.AdmitPerson(i.people.persons[i.who], i.bot.Team()); !admission.Allowed {
		return i.newRefusal(string(i.people.persons[i.who].AccountKind), admission.Why, "")
	}
	if i.people.describeVoterForGroups(i.who, required.By).IsEntitled {
		return nil
	}
	if err := i.people.checkRostersFetched(); err != nil {
		return err
	}

	i.helpers = required.By
	message := "Only " + policy.JoinWithOr(required.By) + " can say that this was intended."
	return i.newRefusal(approval.NotEntitled, message, "See your permissions with /db whoami.")
}

// acceptIntendedLoss follows the audit entry. If it fails, the next check opens the alarm again.
func (i *incidentPress) acceptIntendedLoss() error {
	if !i.intended.IsOpen() {
		return nil
	}

	return losses.Records.Update(i.ctx, i.stateDB, i.intended.Database, func(record *losses.Record, _ time.Time) {
		record.Accept(i.intended.Kind)
	})
}
