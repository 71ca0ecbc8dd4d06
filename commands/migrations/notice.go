package migrations

import (
	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/ops"
)

func newNotice(severity ops.Severity, title string, lead answer.Text) answer.View {
	notice := answer.NewShort(severity, title)
	notice.Lead = lead
	return *notice
}
