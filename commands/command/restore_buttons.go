package command

import (
	"time"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup"
)

// The names of the buttons that belong to a restore point.
const (
	ViewPastDataButtonName = "Restore to a copy"
	RestoreDataButtonName  = "Replace data"
)

func DataLossWarning(since time.Time) string {
	return "The live database loses all changes since " + since.UTC().Format("2 January 15:04 UTC") + "."
}

func RestoreDataButton(call ops.CommandCall, warning string) answer.Button {
	return answer.Button{Name: RestoreDataButtonName, Style: answer.Danger, Call: call, Confirm: &answer.Confirm{
		Title: "Replace the live data?", Text: warning + " dbbot keeps a copy.", Yes: "Request", No: answer.GoBack,
	}}
}

// SuggestReplacingData is for a refusal to restore rows, when the whole backup would bring them back.
func SuggestReplacingData(b backup.Backup, database string) ops.Suggestion {
	return ops.Suggestion{
		Name:    RestoreDataButtonName,
		Call:    RestoreOverInfo.Call(string(b.ID), database),
		Warning: DataLossWarning(b.Started),
	}
}

const CopyRowsBackText = "Restore missing rows"
