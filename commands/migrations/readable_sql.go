package migrations

import (
	"strings"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/requests"
	"github.com/dbbot/dbbot/ops"
)

// These limit the beginning of SQL that is too long for a message.
const maxExcerptLines, maxExcerptRunes = 10, 600

// addReadableSQL adds all of the SQL if a message has room for it, and otherwise its beginning. In that case approvers
// get the rest before they can approve: see requests.PlanIfTruncatedOnCard.
func addReadableSQL(short *answer.View, sql string) {
	if codeFitsMessage(answer.Code{Text: sql}) {
		short.AddCode("", sql)
		return
	}

	lines := strings.SplitN(sql, "\n", maxExcerptLines+1)
	excerpt := []rune(strings.Join(lines[:min(len(lines), maxExcerptLines)], "\n"))
	title := "The beginning of " + ops.FormatCount(strings.Count(sql, "\n")+1, "line")
	short.AddCode(title, string(excerpt[:min(len(excerpt), maxExcerptRunes)])+"\n…")
}

// codeFitsMessage reports whether a message has room for all of the code together.
func codeFitsMessage(pieces ...answer.Code) bool {
	parts := ops.Map(pieces, func(code answer.Code) answer.Part { return answer.Part{Code: &code} })
	return requests.FitsMessage(answer.View{Parts: parts})
}
