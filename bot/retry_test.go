package bot

import (
	"context"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dbbot/dbbot/bot/chat"
	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/rules/approval"
	"github.com/dbbot/dbbot/ops/state/storage"
	"github.com/dbbot/dbbot/ops/status/alarm"
)

// noticeOutbox knows only the messages that were added to it.
type noticeOutbox struct{ *fakeOutbox }

func (n noticeOutbox) FindMessage(ctx context.Context, key string) (storage.Message, error) {
	m, err := n.fakeOutbox.FindMessage(ctx, key)
	if m.ID == 0 {
		err = approval.ErrNotFound
	}
	return m, err
}

func (n noticeOutbox) UpdateAlarms(_ context.Context, update func(alarm.State, time.Time) storage.AlarmUpdate) error {
	for _, m := range update(n.alarms, n.Now()).Messages {
		n.addMessage(m)
	}
	return nil
}

func TestOperatorHearsOnceThatDbbotCannotPostInItsChannel(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newDeliveryFixture(t)
		p.Operator, p.StateDB = "U0MIA", func() (StateDB, error) { return noticeOutbox{p.outbox}, nil }
		p.workspace.errorFor = func(_, channel string) error {
			if strings.HasPrefix(channel, "C") {
				return chat.ErrDestinationGone
			}
			return nil
		}

		p.newRequest(t) // in C0GENERAL, which is not configured
		p.outbox.addMessage(storage.Message{Key: "result", RequestID: 1, Kind: storage.NoticeMessage, Recipient: "C0ORDERS", Body: []byte("{}")})
		p.Databases = []ops.Target{{Database: "orders"}}
		p.deliverAll(t)
		p.deliverAll(t)

		got := p.workspace.formatChannel("U0MIA")
		if strings.Count(got, "/invite @dbbot") != 1 || !strings.Contains(got, "do not reach #C0ORDERS") {
			t.Errorf("direct messages = %q, want one about C0ORDERS", got)
		}
	})
}

func TestAlarmThatNoChannelAcceptsArrivesWhenDbbotIsInvited(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p, invitedAt := newDeliveryFixture(t), time.Now().Add(time.Hour)
		p.workspace.errorFor = func(string, string) error {
			if time.Now().Before(invitedAt) {
				return chat.ErrDestinationGone
			}
			return nil
		}

		body := MessageBody{View: answer.View{Lead: answer.PlainText("It is down.")}}
		p.outbox.addMessage(storage.Message{Key: "incident 1", Kind: storage.NoticeMessage, Recipient: "C0ORDERS", Body: body.Encode()})
		p.deliverAll(t)

		got := p.workspace.formatChannel(p.outbox.messages[0].Recipient)
		if strings.Count(got, "It is down.") != 1 || len(p.outbox.abandoned) > 0 {
			t.Errorf("channel = %q, abandoned = %q, want the alarm once", got, p.outbox.abandoned)
		}
	})
}
