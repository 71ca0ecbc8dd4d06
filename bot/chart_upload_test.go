package bot

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/dbbot/dbbot/bot/chat"
	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/ops"
)

// answerWithCharts answers with one chart that gets a picture, and one that is too simple for that.
func answerWithCharts(context.Context, command.Asker, []ops.Target) (answer.View, error) {
	low, high := 12.0, 34.0
	c := answer.Chart{Title: "Connections", Start: time.Date(2026, 11, 23, 8, 0, 0, 0, time.UTC), Step: time.Minute, Latest: &high, Lines: []answer.ChartLine{{Name: "in use", Points: []*float64{&low, nil, &high}}}}
	small := c
	small.TextOnly = true
	return answer.View{
		Title: "orders, the last hour", Lead: answer.PlainText("Busy."), Parts: []answer.Part{{Chart: &c}, {Chart: &small}},
		Buttons: []answer.Button{{Name: answer.Refresh}, {Name: answer.Share}},
	}, nil
}

// takePostedMessages lists the files that were attached since the last call. Of a PNG, it has only the first line.
func takePostedMessages(w *changeFixture) string {
	w.messenger.mu.Lock()
	defer w.messenger.mu.Unlock()
	defer func() { w.messenger.posted = nil }()
	return strings.Join(w.messenger.posted, "\n")
}

func TestChartPicturesAreUploadedToThreadOrDirectMessages(t *testing.T) {
	w := newChangeFixture(t)
	w.answer = answerWithCharts
	reply := w.askQuestion("U0ANA", "status orders")
	if !strings.HasPrefix(reply, "only U0ANA: orders, the last hour / Busy. / Connections: 34 now") || !strings.HasSuffix(reply, "\nonly U0ANA: 1 picture with all data points is in your direct messages with dbbot.") {
		t.Errorf("replies in a channel = %q, want the answer, then where the picture is", reply)
	}
	if got := takePostedMessages(w); !strings.HasPrefix(got, "U0ANA: orders, the last hour / Busy.\nU0ANA under 1.9") || strings.Count(got, "connections.png") != 1 || !strings.Contains(got, "\x89PNG") {
		t.Errorf("direct messages = %q, want the title and one PNG in its thread", got)
	}
	private := w.responder.lastToken

	if w.pressLastButton("U0ANA", "refresh"); takePostedMessages(w) != "" {
		t.Error("got pictures after Refresh, want none")
	}
	reply = w.botFixture.pressAnswerButton("U0ANA", "share", private)
	if got := takePostedMessages(w); reply != "" || !strings.HasPrefix(got, "C0ORDERS: orders, the last hour / ") || !strings.Contains(got, "\nC0ORDERS under 1.9") {
		t.Errorf("reply to Share = %q, messages = %q, want no reply, and the answer with a picture in C0ORDERS", reply, got)
	}

	w.actionCount++
	w.AnswerQuestionPrivately(t.Context(), Invocation{
		IdempotencyKey: "direct",
		Who:            personID("U0ANA"),
		Text:           "status orders",
		Location:       chat.Location{Team: testTeam, Channel: "D0ANA", IsDirectMessage: true},
		ReceivedAt:     time.Now(),
	})
	if got := takePostedMessages(w); w.responder.takeMessages() != "" || !strings.HasPrefix(got, "U0ANA: orders, the last hour / ") || !strings.Contains(got, "\nU0ANA under 1.9") {
		t.Errorf("direct messages = %q, want the answer with a picture in its thread, and no other reply", got)
	}
}

// If the pictures fail, the person still gets the answer, and a sentence about the failure.
func TestFailedChartUploadStillDeliversAnswerWithNotice(t *testing.T) {
	w := newChangeFixture(t)
	w.answer, w.messenger.err = answerWithCharts, errors.New("not today")
	reply := strings.Split(w.askQuestion("U0ANA", "status orders"), "\n")
	if len(reply) != 2 || !strings.Contains(reply[0], "Busy.") || reply[1] != "only U0ANA: dbbot could not upload the charts. The numbers above are complete." {
		t.Errorf("replies = %q, want the answer, then that the upload failed", reply)
	}
	private := w.responder.lastToken
	reply = strings.Split(w.botFixture.pressAnswerButton("U0ANA", "share", private), "\n")
	if len(reply) != 2 || !strings.HasPrefix(reply[0], "C0ORDERS: orders, the last hour") || !strings.Contains(reply[1], "could not upload the charts") {
		t.Errorf("messages = %q, want the shared answer, then that the upload failed", reply)
	}
	w.directory.externalChannels = map[string]bool{"C0ORDERS": true}
	w.messenger.posted = nil
	if reply := w.botFixture.pressAnswerButton("U0ANA", "share", private); !strings.Contains(reply, "another organisation") || takePostedMessages(w) != "" {
		t.Errorf("reply in an externally shared channel = %s, want a refusal and no picture", reply)
	}
}
