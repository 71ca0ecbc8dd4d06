package blockkit_test

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"unicode"

	"github.com/dbbot/dbbot/bot"
	"github.com/dbbot/dbbot/bot/blockkit"
	"github.com/dbbot/dbbot/bot/chat"
	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/migrations/wording"
	"github.com/dbbot/dbbot/commands/requests"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/rules/approval"

	"pgregory.net/rapid"
)

// sqlPieces have the forms in which a statement can hide its end: long lines, many lines, and characters that need room or are invisible.
var sqlPieces = rapid.Custom(func(t *rapid.T) string {
	piece := rapid.SampledFrom([]string{
		"SELECT 1;", "\n", "\r\n", "\t", " ", "-- a comment\n", "/* */", "'", `"Order"`, "`", "```\n", "é", "👩‍👩‍👧‍👦", "\u200b", "\u202e", "\u2028", "\u00a0", "<!channel>", "&lt;", "x",
	}).Draw(t, "piece")
	return strings.Repeat(piece, rapid.SampledFrom([]int{1, 2, 10, 50, 300, 3300}).Draw(t, "times"))
})

// Approvers can read the whole statement in Slack, to the last character: on the card, in the card's thread, or in a file there.
func TestWholeSQLStatementIsShownOnCardInThreadOrAsFile(t *testing.T) {
	t.Parallel()
	b := bot.New(bot.Options{})
	rapid.Check(t, func(t *rapid.T) {
		sql := "UPDATE account SET about = '" + strings.Join(rapid.SliceOfN(sqlPieces, 0, 5).Draw(t, "sql"), "") + "', role = 'administrator'"
		if problem := findUnreadableEnd(b, sql, rapid.IntRange(0, 15).Draw(t, "risks")); problem != "" {
			t.Fatal(problem)
		}
	})
	filler := strings.Repeat("x", wording.MaxShownSQLBytes-80_000)
	longest := strings.Repeat("UPDATE;\n", 10_000) + filler + ", role = 'administrator'"
	if problem := findUnreadableEnd(b, longest, 1); problem != "" {
		t.Error(problem)
	}
}

// findUnreadableEnd requests a statement and returns what is wrong if approvers cannot read all of it.
func findUnreadableEnd(b *bot.Bot, sql string, riskCount int) string {
	plan := answer.View{Title: "UPDATE on shop", Lead: answer.PlainText("It changes 1 row of account.")}
	for range riskCount {
		plan.AddSection(answer.Section{Title: "How it runs", Severity: ops.Warning, Lines: answer.NonEmptyLines(strings.Repeat("It blocks writes. ", 20))})
	}
	plan.AddCode("What runs", sql)
	planView, _ := json.Marshal(plan)
	r := approval.Request{
		ID: 1, Version: 1, State: approval.Pending, Command: "run", Risk: ops.RiskChange, Target: ops.Target{Database: "shop", Environment: "production"},
		Requester: ana, PlanView: planView, Conversation: approval.Conversation{Channel: "C0ORDERS"},
		RequiredApprovals: approval.RequiredApprovals{Groups: []string{"leads"}, Count: 1, Timeout: 1},
	}
	card := requests.CardView(r, requests.CardFacts{})
	shown := drawnText(card)
	file := ""
	for _, m := range b.MessagesFor(approval.Transition{After: r, Event: approval.EventRequested}) {
		var body bot.MessageBody
		if err := json.Unmarshal(m.Body, &body); err != nil {
			return err.Error()
		}
		shown += "|" + drawnText(body.View)
		if body.File != nil {
			file = withoutSpaces(body.File.Text)
		}
	}
	want := withoutSpaces(visibleSQL(sql))
	if needsFile := requests.NeedsPlanFile(r); needsFile != (file != "") {
		return fmt.Sprintf("needs a file: %t, has one: %t", needsFile, file != "")
	}
	if !strings.Contains(shown, want) && !strings.Contains(file, want) {
		return fmt.Sprintf("nobody can read the end of %d characters", len(sql))
	}
	return ""
}

// drawnText returns all text of the blocks of a view, without spaces.
func drawnText(v answer.View) string {
	var texts []string
	var collect func(any)
	collect = func(value any) {
		switch value := value.(type) {
		case map[string]any:
			if text, isText := value["text"].(string); isText {
				texts = append(texts, text)
			}
			for _, child := range value {
				collect(child)
			}
		case []any:
			for _, child := range value {
				collect(child)
			}
		}
	}
	blocks, _ := blockkit.Message(chat.Post{View: v})
	data, _ := json.Marshal(blocks)
	var decoded any
	_ = json.Unmarshal(data, &decoded)
	collect(decoded)
	return withoutSpaces(strings.Join(texts, "|"))
}

// visibleSQL returns the SQL as dbbot shows it, with invisible characters in a visible form.
func visibleSQL(sql string) string {
	lines := strings.Split(sql, "\n")
	for i, line := range lines {
		line = strings.ReplaceAll(strings.TrimSuffix(line, "\r"), "\t", " ")
		lines[i] = ops.Printable(line, len(line))
	}
	return strings.Join(lines, "\n")
}

func withoutSpaces(text string) string {
	return strings.Map(func(r rune) rune {
		if unicode.IsSpace(r) {
			return -1
		}
		return r
	}, text)
}
