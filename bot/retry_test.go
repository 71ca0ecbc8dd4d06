package bot

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/ops/statedb"
)

func TestAlarmThatNoChannelAcceptsArrivesWhenDbbotIsInvited(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p, invitedAt := newDeliveryFixture(t), time.Now().Add(time.Hour)
		p.workspace.errorFor = func(string, string) error {
			if time.Now().Before(invitedAt) {
				return ErrDestinationGone
			}
			return nil
		}

		body := MessageBody{View: answer.View{Lead: answer.PlainText("It is down.")}}
		p.outbox.addMessage(statedb.Message{Key: "incident 1", Kind: statedb.NoticeMessage, Recipient: "C0ORDERS", Body: body.Encode()})
		p.deliverAll(t)

		got := p.workspace.formatChannel(p.outbox.messages[0].Recipient)
		if strings.Count(got, "It is down.") != 1 || len(p.outbox.abandoned) > 0 {
			t.Errorf("channel = %q, abandoned = %q, want the alarm once", got, p.outbox.abandoned)
		}
	})
}
