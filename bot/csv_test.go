package bot

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/ops"
)

// answerWithLongTable answers with a table of 40 indexes.
func answerWithLongTable(context.Context, command.Asker, []ops.Target) (answer.View, error) {
	table := answer.Table{Title: "unused", Columns: []answer.Column{{Name: "index"}, {Name: "size", AlignRight: true}}}
	for i := range 40 {
		table.Rows = append(table.Rows, []answer.Text{answer.PlainText(fmt.Sprint("index ", i)), answer.SizeText(2 << 30)})
	}
	return answer.View{Title: "Indexes", Parts: []answer.Part{{Table: &table}}, Buttons: []answer.Button{{Name: answer.Share}}}, nil
}

// A message shows the first rows of a long table. The complete table is a file: in direct messages for a private answer, in the thread of a
// shared one.
func TestLongTableIsTruncatedAndAvailableAsCSV(t *testing.T) {
	w := newChangeFixture(t)
	w.answer = answerWithLongTable
	w.askQuestion("U0ANA", "status orders")
	shown := w.responder.lastPost.View
	if rows := len(shown.Parts[0].Table.Rows); rows != 15 || shown.Parts[0].Table.Title != "unused (15 of 40 rows)" {
		t.Errorf("got %d rows under %q, want 15 of 40", rows, shown.Parts[0].Table.Title)
	}
	privateToken := w.responder.lastToken
	expectEqual(t, "ana wants all", w.botFixture.pressAnswerButton("U0ANA", "csv", privateToken), "only U0ANA: The file is in your direct messages with dbbot.")
	expectEqual(t, "she has it", strings.Join(w.messenger.posted, "\n"),
		"U0ANA: Indexes / The complete list is in the thread as a CSV file.\nU0ANA under 1.9: indexes-unused.csv, 41 lines, index,size")
	expectEqual(t, "ben presses what only ana can see", w.botFixture.pressAnswerButton("U0BEN", "csv", privateToken),
		"only U0BEN: This answer belongs to someone else. Run the command yourself.")

	w.botFixture.pressAnswerButton("U0ANA", "share", privateToken)
	shared := w.responder.lastToken
	w.messenger.posted = nil
	expectEqual(t, "ben wants all of what she shared", w.botFixture.pressAnswerButton("U0BEN", "csv", shared), "only U0BEN: The file is in the thread.")
	expectEqual(t, "everybody has it", strings.Join(w.messenger.posted, "\n"), "C0ORDERS under 1.1: indexes-unused.csv, 41 lines, index,size")
	w.directory.externalChannels = map[string]bool{"C0ORDERS": true}
	if got := w.botFixture.pressAnswerButton("U0BEN", "csv", shared); !strings.Contains(got, "another organisation") || len(w.messenger.posted) != 1 {
		t.Errorf("reply in an externally shared channel = %s, files = %q, want a refusal and no second file", got, w.messenger.posted)
	}
	w.directory.externalChannels, w.messenger.err = nil, errors.New("not today")
	expectEqual(t, "slack refuses", w.botFixture.pressAnswerButton("U0ANA", "csv", privateToken),
		"only U0ANA: Slack did not accept the file. Press the button again. "+
			"In a terminal, you can run dbbot ask --json with the same words.")
}

func TestCSVButtonIsRefusedWithoutLongTable(t *testing.T) {
	w := newChangeFixture(t)
	w.askQuestion("U0ANA", "status orders")
	if got := w.botFixture.pressLastButton("U0ANA", "csv"); !strings.Contains(got, "from another version") {
		t.Errorf("reply = %s, want that the button is from another version", got)
	}
}

func TestCSVButtonAsksSlackAboutPersonAgain(t *testing.T) {
	for want, change := range map[string]func(*fakeDirectory){
		"guest":                       func(d *fakeDirectory) { d.persons["U0ANA"] = ops.MultiChannelGuest },
		"Only engineers":              func(d *fakeDirectory) { d.rosters["S0ENGINEER"] = nil },
		"could not read your account": func(d *fakeDirectory) { d.err = errSlackDown },
	} {
		w := newChangeFixture(t, func(o *Options) { o.Policy = readPolicy })
		w.answer = answerWithLongTable
		w.askQuestion("U0ANA", "status orders")
		change(w.directory)

		got := w.botFixture.pressLastButton("U0ANA", "csv")
		if !strings.Contains(got, want) || len(w.messenger.posted) > 0 {
			t.Errorf("reply = %s, files = %q; want %q and no file", got, w.messenger.posted, want)
		}
	}
}

func TestCSVButtonCountsApostrophesOfAllTables(t *testing.T) {
	w := newChangeFixture(t)
	w.answer = func(ctx context.Context, asker command.Asker, targets []ops.Target) (answer.View, error) {
		view, err := answerWithLongTable(ctx, asker, targets)
		view.Parts[0].Table.Rows[20][0] = answer.PlainText("=1+1")
		view.Parts = append(view.Parts, view.Parts[0])
		return view, err
	}
	w.askQuestion("U0ANA", "status orders")

	if got := w.botFixture.pressLastButton("U0ANA", "csv"); !strings.Contains(got, "2 values got an apostrophe") {
		t.Errorf("reply = %s, want the number of changed values", got)
	}
}
