package bot

import (
	"context"
	"strings"
	"time"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/incidents"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup/loss"
	"github.com/dbbot/dbbot/ops/rules/approval"
	"github.com/dbbot/dbbot/ops/rules/audit"
	"github.com/dbbot/dbbot/ops/rules/policy"
	"github.com/dbbot/dbbot/ops/state/storage"
	"github.com/dbbot/dbbot/ops/status/alarm"
)

// closeIntendedAlarm closes the worst loss of an incident. Each further one needs its own press.
func (i *incidentPress) closeIntendedAlarm(
	state alarm.State, incident alarm.Incident, now time.Time,
) (update storage.AlarmUpdate, _ error) {
	intended, isOpen := incidents.FindAnsweredAlarm(incident, i.press.Button)
	if !isOpen {
		return update, i.newRefusal("late", "It is resolved.", "See current alarms with /db watch.")
	}
	if err := i.checkMayAcceptLoss(incident, intended.Database); err != nil {
		return update, err
	}

	i.answer = loss.Answer{
		By:         i.who.User,
		IsRegular:  strings.EqualFold(i.press.Button, incidents.ShrinksRegularly),
		MayRelease: i.mayReleaseBackupAlone(intended.Database),
	}
	if err := i.people.checkRostersFetched(); err != nil {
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
	if i.answer.IsRegular {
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

// mayReleaseBackupAlone follows checkMayAcceptLoss. The answer counts as one approval of /db backup release.
func (i *incidentPress) mayReleaseBackupAlone(database string) bool {
	target, _ := i.bot.findTarget(database)
	if required := i.bot.people.policy.Rule(ops.RiskDestroy, target).Approve; required != nil {
		return required.Count <= 1
	}
	return i.people.checkPermission(i.who, ops.RiskDestroy, target).Allowed
}

// answerTimeout is for the record and the few small files that store an answer.
const answerTimeout = 30 * time.Second

// storeAnswer runs after the ack, because a store can be slow. If it fails, the alarm opens again.
func (i *incidentPress) storeAnswer(ctx context.Context) {
	storeCtx, cancel := context.WithTimeout(ctx, answerTimeout)
	defer cancel()

	if err := i.bot.AcceptIntended(storeCtx, i.intended, i.answer); err != nil {
		i.log.Error("the answer to an alarm was not stored", "error", errorForLog(err))

		view := errorView(err, i.reference)
		view.Lead = answer.Textf("dbbot could not store your answer, so the alarm will return. %v", view.Lead)
		i.sendView(i.bot.Responder.ReplyPrivately, view)
		return
	}
	i.confirmPressOutsideMessage(ctx)
}
