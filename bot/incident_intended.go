package bot

import (
	"context"
	"strings"
	"time"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/incidents"
	"github.com/dbbot/dbbot/commands/losses"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/alarm"
	"github.com/dbbot/dbbot/ops/approval"
	"github.com/dbbot/dbbot/ops/audit"
	"github.com/dbbot/dbbot/ops/backup"
	"github.com/dbbot/dbbot/ops/backup/service"
	"github.com/dbbot/dbbot/ops/policy"
	"github.com/dbbot/dbbot/ops/problem"
	"github.com/dbbot/dbbot/ops/statedb"
)

// closeIntendedAlarm closes the worst loss of an incident. Each further one needs its own press.
func (i *incidentPress) closeIntendedAlarm(
	state alarm.State, incident alarm.Incident, now time.Time,
) (update statedb.AlarmUpdate, _ error) {
	intended, isOpen := incidents.FindAnsweredAlarm(incident, i.press.Button)
	if !isOpen {
		return update, i.newRefusal("late", "It is resolved.", "See current alarms with /db watch.")
	}
	if err := i.checkMayAcceptLoss(incident, intended.Database); err != nil {
		return update, err
	}

	if intended.Kind == problem.BackupUnusual || intended.Kind == problem.BackupKeyLost {
		i.backupChange = i.newBackupChange(intended.Problem)
		if err := i.people.checkRostersFetched(); err != nil {
			return update, err
		}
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
	if i.backupChange != nil && i.backupChange.IsRegular {
		update.AuditEntry.Detail = "These tables shrink regularly. " + intended.Summary
	}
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
		record.Accept(i.intended)
	})
}

func (i *incidentPress) newBackupChange(p problem.Problem) *service.IntendedChange {
	return &service.IntendedChange{
		Database: p.Database, Newest: backup.ID(p.NewestBackup), By: i.who.User,
		IsKeyOffline: p.Kind == problem.BackupKeyLost,
		IsRegular:    strings.EqualFold(i.press.Button, incidents.ShrinksRegularly),
		MayRelease:   i.mayReleaseBackupAlone(p.Database),
	}
}

// mayReleaseBackupAlone follows checkMayAcceptLoss. The answer counts as one approval of /db backup release.
func (i *incidentPress) mayReleaseBackupAlone(database string) bool {
	target, _ := i.bot.findTarget(database)
	if required := i.bot.people.policy.Rule(ops.RiskDestroy, target).Approve; required != nil {
		return required.Count <= 1
	}
	return i.people.checkPermission(i.who, ops.RiskDestroy, target).Allowed
}

// backupStoreTimeout is for the few small files that record an answer.
const backupStoreTimeout = 30 * time.Second

// acceptBackupChange runs after the ack, because a store can be slow. If it fails, the alarm opens again.
func (i *incidentPress) acceptBackupChange(ctx context.Context) {
	storeCtx, cancel := context.WithTimeout(ctx, backupStoreTimeout)
	defer cancel()

	if err := i.bot.AcceptBackupChange(storeCtx, *i.backupChange); err != nil {
		i.log.Error("the answer to an alarm about backups was not stored", "error", errorForLog(err))

		view := errorView(err, i.reference)
		view.Lead = answer.Textf("dbbot could not store your answer, so the alarm will return. %v", view.Lead)
		i.sendView(i.bot.Responder.ReplyPrivately, view)
		return
	}
	i.confirmPressOutsideMessage(ctx)
}
