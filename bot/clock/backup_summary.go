package clock

import (
	"cmp"
	"slices"
	"time"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/alarm"
	"github.com/dbbot/dbbot/ops/approval"
	"github.com/dbbot/dbbot/ops/backup"
)

// backupWeek is what happened to the backups of one database in the last seven days.
type backupWeek struct {
	target        ops.Target
	takenCount    int
	verifiedCount int
	stored        []backup.Backup // newest first, also older ones
	failed        []approval.Request
	alarms        []alarm.Alarm // about backups
	nextBackupAt  time.Time     // zero without a schedule
}

// view begins with what somebody must look at. The figures follow.
func (b backupWeek) view() answer.View {
	name := ops.PrintableName(b.target.Database)
	view := answer.NewShort(ops.OK, name+" was backed up "+ops.FormatCount(b.takenCount, "time")+" last week")
	if b.takenCount == 0 {
		view.Severity, view.Title = ops.Warning, name+" was not backed up last week"
	}

	for _, a := range b.alarms {
		view.AddWithSeverity(answer.Paragraph(ops.Critical, answer.Textf("%v Detected %v.", answer.StoredText(a.Problem), answer.MomentSpan(a.FirstSeenAt))))
	}
	if len(b.failed) > 0 {
		lines := []answer.Text{answer.Textf("%s failed:", ops.FormatCount(len(b.failed), "request"))}
		for _, r := range b.failed[:min(len(b.failed), maxListedFailures)] {
			lines = append(lines, answer.Textf("%s, %v: %v",
				r.ID, answer.MomentSpan(r.EndedAt), answer.StoredText(cmp.Or(r.StateReason, string(r.State)))))
		}
		view.AddWithSeverity(answer.Paragraph(ops.Warning, lines...))
	}

	latest := answer.PlainText("none")
	if i := slices.IndexFunc(b.stored, backup.Backup.PassedVerification); i >= 0 {
		latest = answer.Text{answer.MomentSpan(b.stored[i].Started)}
	} else {
		view.Severity, view.Title = ops.Critical, name+" has no verified backup"
	}

	var size int64
	for _, stored := range b.stored {
		size += stored.Archive.Size
	}
	view.AddParagraph(ops.NoSeverity,
		answer.Figure("Verified", answer.Textf("%d of %d", b.verifiedCount, b.takenCount)),
		answer.Figure("Latest verified", latest),
		answer.Figure("Stored", answer.Textf("%s, %s", ops.FormatCount(len(b.stored), "backup"), ops.Bytes(size))))

	view.Notes = answer.NonEmptyLines(command.DatabaseTitle(b.target))
	if !b.nextBackupAt.IsZero() {
		view.Notes[0] = answer.Textf("%v · next backup %v", view.Notes[0], answer.MomentSpan(b.nextBackupAt))
	}
	view.Buttons = []answer.Button{{Name: "List backups", Call: command.DatabaseCall("backup list", b.target.Database)}}
	return *view
}

// maxListedFailures limits how many unsuccessful requests the summary lists.
const maxListedFailures = 5
