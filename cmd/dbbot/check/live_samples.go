package check

import (
	"encoding/json"
	"strings"
	"time"

	"github.com/dbbot/dbbot/bot/chat"
	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/commands/requests"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/rules/approval"
)

// The samples have invented content. They are drawn by the same code as all of dbbot's messages, and together they
// have every kind of block that dbbot sends.

// newSampleCard returns the card of a request that waits for approval.
func newSampleCard(person ops.PersonID) chat.Post {
	return newCardWithSQL(person, "ALTER TABLE customers DROP COLUMN phone;")
}

const (
	longCardLineCount = 40
	longCardLastLine  = "-- the last line"
)

// newLongCard has no buttons, because people see it.
func newLongCard(person ops.PersonID) chat.Post {
	sql := strings.Repeat("-- This is a sample. Nothing runs.\n", longCardLineCount-1) + longCardLastLine
	view := newCardWithSQL(person, sql).View
	view.Title, view.Buttons = "A sample card of dbbot check --live", nil
	if view.Short != nil {
		view.Short.Title, view.Short.Buttons = view.Title, nil
	}
	return chat.Post{View: view}
}

func newCardWithSQL(person ops.PersonID, sql string) chat.Post {
	plan := answer.NewShort(ops.Warning, "Drop column customers.phone")
	plan.AddParagraph(ops.Warning, answer.PlainText("The values in this column are lost."))
	plan.AddCode("", sql)
	planView, _ := json.Marshal(answer.View{Title: plan.Title, Short: plan}) // cannot fail without times

	card := requests.CardView(approval.Request{
		ID: 1, State: approval.Pending, Command: command.MigrateUpInfo.Path, Risk: ops.RiskDestroy,
		Requester: person, PlanView: planView,
		Target:            ops.Target{Database: "sample", Environment: "production"},
		RequiredApprovals: approval.RequiredApprovals{Groups: []string{"leads"}, Count: 1},
		RequestedAt:       time.Now(), ExpiresAt: time.Now().Add(time.Hour),
	}, requests.CardFacts{Approvers: []string{person.User}})
	card.Buttons = []answer.Button{{Name: answer.Approve, Style: answer.Danger}, {Name: answer.Reject}}
	return chat.Post{View: card, ButtonToken: "sample"}
}

func newSampleTable() chat.Post {
	view := answer.NewShort(ops.OK, "Your click has arrived")
	view.Lead = answer.PlainText("Only you see this sample table.")
	view.AddTable(answer.Table{
		Title:   "Statements by time",
		Columns: []answer.Column{{Name: "Statement"}, {Name: "Calls", AlignRight: true}},
		Rows: [][]answer.Text{
			{{{Kind: answer.Literal, Text: "SELECT * FROM orders WHERE id = $1"}}, answer.PlainText("1,200")},
			{{{Kind: answer.Literal, Text: "UPDATE stock SET amount = $1"}}, answer.PlainText("85")},
		},
	})
	return chat.Post{View: *view}
}

func newSampleChart() chat.Post {
	const pointCount = 24
	points := make([]*float64, pointCount)
	for i := range points {
		points[i] = new(float64(10 + i))
	}

	view := answer.NewShort(ops.OK, "Connections are at 33 of 100")
	view.Parts = []answer.Part{{Chart: &answer.Chart{
		Title: "Connections", Unit: answer.InNumbers, Start: time.Now().Add(-pointCount * time.Hour), Step: time.Hour,
		Lines: []answer.ChartLine{{Name: "in use", Points: points}}, Latest: points[pointCount-1],
		Limit: &answer.ChartLimit{Name: "100 usable", Value: 100},
	}}}
	view.Buttons = answer.RefreshAndShareButtons()
	return chat.Post{View: *view, ButtonToken: "sample"}
}

// newSampleForm returns the form in which an approver reads a plan and types the database's name.
func newSampleForm() chat.Form {
	return chat.Form{
		Name: "sample", Title: "Approve", Lead: "This change can lose data.", ViewToRead: new(newSampleTable().View),
		FieldLabel: "The database's name", FieldHint: "Type sample.",
	}
}
