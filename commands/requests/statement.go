package requests

import (
	"slices"
	"strings"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/rules/approval"
)

// An ended request of /db run keeps its statement and its reason visible, so that people can repeat it. The statement
// comes from the stored plan, so it is only where the plan can be: on the card, and in answers to people who may read
// the database. Notices, which go to other places, have only the title and the lead of a card.

// maxListedStatementRunes keeps a list of requests short.
const maxListedStatementRunes = 200

func isEndedStatement(r approval.Request) bool {
	return r.Command == command.RunInfo.Path && !r.State.IsOpen()
}

func describeReason(r approval.Request) answer.Text {
	if r.Reason == "" {
		return nil
	}
	return answer.PlainText("Reason: " + answer.InCurlyQuotes(r.Reason))
}

// listStatementParts returns the SQL as the card showed it before the decision.
func (s storedViews) listStatementParts() []answer.Part {
	plan, _ := answer.TruncateForMessage(s.shortPlan())
	return ops.Filter(plan.Parts, isCode)
}

// addStatementAndReason leaves out the statement if the outcome has SQL of its own, such as an index for a migration.
func (s storedViews) addStatementAndReason(card *answer.View) {
	if !isEndedStatement(s.request) {
		return
	}

	card.AddParagraph(ops.NoSeverity, describeReason(s.request))
	if !slices.ContainsFunc(card.Parts, isCode) {
		card.Parts = append(card.Parts, s.listStatementParts()...)
	}
}

func isCode(p answer.Part) bool { return p.Code != nil }

// listStatementLines returns the lines for a list of requests. A statement that does not fit one line refers to its
// request, because a part of it would do something else.
func listStatementLines(r approval.Request) (lines []answer.Text) {
	if !isEndedStatement(r) {
		return nil
	}

	if reason := describeReason(r); reason != nil {
		lines = append(lines, reason)
	}
	for _, part := range parseStoredViews(r).listStatementParts() {
		sql := strings.TrimSpace(part.Code.Text)
		firstLine, _, hasMoreLines := strings.Cut(sql, "\n")
		beginning := []rune(strings.TrimSpace(firstLine))
		if !hasMoreLines && len(beginning) <= maxListedStatementRunes {
			lines = append(lines, answer.Text{answer.LiteralSpan(sql)})
			continue
		}

		excerpt := string(beginning[:min(len(beginning), maxListedStatementRunes)]) + " …"
		request := "/db request " + strings.TrimPrefix(r.ID.String(), "#")
		lines = append(lines, answer.Textf("%v More: %v", answer.LiteralSpan(excerpt), answer.LiteralSpan(request)))
	}
	return lines
}
