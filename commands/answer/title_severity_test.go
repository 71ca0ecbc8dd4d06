package answer_test

import (
	"testing"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/ops"
)

func TestTitleIsNeverGreenerThanItsSections(t *testing.T) {
	for _, tt := range []struct{ title, section, want ops.Severity }{
		{ops.OK, ops.Critical, ops.Critical},
		{ops.OK, ops.Unknown, ops.Unknown},
		{ops.Critical, ops.OK, ops.Critical},
		{ops.NoSeverity, ops.Critical, ops.NoSeverity},
	} {
		view := answer.View{Short: answer.NewShort(tt.title, "Title")}
		view.Short.AddParagraph(tt.section, answer.PlainText("A line."))
		if got := view.FirstAnswer().Severity; got != tt.want {
			t.Errorf("title %q above section %q = %q, want %q", tt.title, tt.section, got, tt.want)
		}
	}
}
