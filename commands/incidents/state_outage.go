package incidents

import (
	"time"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/status/alarm"
	"github.com/dbbot/dbbot/ops/status/problem"
)

// StateDatabaseDownView is the message while dbbot's own database is unusable, so that no alarm can be stored. It names the
// databases that do not answer, the reason, and the consequences for dbbot.
func StateDatabaseDownView(down []problem.Problem, began time.Time, reason *ops.Error) answer.View {
	consequences := answer.PlainText(reason.MessageWithHint() +
		" Until it recovers, approvals, changes and backups do not work. Questions still work.")
	if len(down) == 0 {
		view := answer.NewShort(ops.Critical, "dbbot cannot use its own database")
		view.Lead = answer.Textf("%v Detected %v.", consequences, answer.MomentSpan(began))
		return *view
	}

	worst := groupObservations(down, began)
	view := newAlarmView(worst)
	view.AddParagraph(ops.Critical, consequences)
	view.Buttons = worst.questionButtons()
	return *view
}

func groupObservations(down []problem.Problem, since time.Time) alarmGroup {
	return ops.Map(down, func(o problem.Problem) alarm.Alarm { return alarm.Alarm{Problem: o, FirstSeenAt: since} })
}

// MoreDatabasesDownView is a new message about further databases that do not answer, because Slack notifies nobody when
// dbbot updates a message.
func MoreDatabasesDownView(down []problem.Problem) answer.View {
	group := groupObservations(down, time.Time{})
	view := answer.NewShort(ops.Critical, group.headline()+" either")
	view.Lead = answer.Textf("%s", group.describe())
	return *view
}

// OwnDatabaseBackView replaces StateDatabaseDownView once dbbot's own database answers again.
func OwnDatabaseBackView(began, now time.Time) answer.View {
	view := answer.NewShort(ops.OK, "dbbot's own database answers again")
	view.Lead = answer.Textf("The outage lasted %s. dbbot reports remaining problems again.", answer.FormatElapsed(now, began))
	return *view
}
