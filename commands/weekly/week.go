package weekly

import (
	"time"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/backups"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/rules/approval"
	"github.com/dbbot/dbbot/ops/status/alarm"
	"github.com/dbbot/dbbot/ops/status/trend"
)

// Week is what dbbot has stored about the last seven days of a database.
type Week struct {
	backups.DatabaseBackups
	EndsAt            time.Time
	NextBackupAt      time.Time          // zero without a schedule
	Succeeded, Failed []approval.Request // that ended in the week, the newest first
	Alarms            alarm.State
	StatementReadings []trend.StatementReading // of two weeks, the oldest first
}

func (w Week) beginsAt() time.Time { return w.EndsAt.Add(-trend.Week) }

// subject is one part of the message. It may be empty.
type subject struct {
	tasks  []*answer.Section
	figure answer.Text
}

func newSubject(name, figure string) subject {
	return subject{figure: answer.Figure(name, answer.PlainText(figure))}
}

func (s *subject) addTask(severity ops.Severity, lines ...answer.Text) *answer.Section {
	task := answer.Paragraph(severity, lines...)
	s.tasks = append(s.tasks, task)
	return task
}

const dayLayout = "January 2"

func (w Week) buildView(subjects ...subject) answer.View {
	var tasks []*answer.Section
	var figures []answer.Text
	for _, s := range subjects {
		tasks, figures = append(tasks, s.tasks...), append(figures, s.figure)
	}
	answer.SortWorstFirst(tasks, func(task *answer.Section) ops.Severity { return task.Severity })

	view := answer.NewShort(ops.OK, "Last week: nothing to do")
	view.Notification = answer.PlainText(command.DatabaseTitle(w.Target))
	if len(tasks) > 0 {
		view.Severity, view.Title = tasks[0].Severity, "Last week: "+ops.FormatCount(len(tasks), "thing")+" to do"
		view.Notification = answer.JoinTexts(": ", view.Notification, tasks[0].Summary)
	}
	for _, task := range tasks {
		view.Parts = append(view.Parts, answer.Part{Section: task})
	}

	view.AddParagraph(ops.NoSeverity, figures...)
	view.Notes = []answer.Text{
		answer.Textf("%s · %s to %s", command.DatabaseTitle(w.Target), w.beginsAt().Format(dayLayout), w.EndsAt.Format(dayLayout)),
		w.describeStore(),
	}
	return *view
}

func (w Week) describeStore() answer.Text {
	var size int64
	for _, stored := range w.Backups {
		size += stored.Archive.Size
	}

	text := answer.Textf("%s stored, %s", ops.FormatCount(len(w.Backups), "backup"), ops.Bytes(size))
	if w.NextBackupAt.IsZero() {
		return text
	}
	return answer.Textf("%v · next backup %v", text, answer.MomentSpan(w.NextBackupAt))
}
