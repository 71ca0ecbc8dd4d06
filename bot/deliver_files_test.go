package bot

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/dbbot/dbbot/bot/chat"
	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/ops/rules/approval"
	"github.com/dbbot/dbbot/ops/state/storage"
)

func (f *fakeOutbox) FindMessage(ctx context.Context, key string) (storage.Message, error) {
	for _, m := range f.messages {
		if m.Key == key {
			return m.Message, nil
		}
	}
	return f.fakeStateDB.FindMessage(ctx, key)
}

func (f *fakeOutbox) SupplementCard(_ context.Context, card storage.Message, body []byte, _ ...storage.Message) error {
	stored := f.findLeased(card)
	stored.Body = body
	stored.WantedVersion++
	return f.injectedError("supplement")
}

func TestLongPlanIsAttachedAsFileInCardThread(t *testing.T) {
	long := func(r *approval.Request) {
		code := strings.Repeat("create index concurrently on orders (customer_id);\n", 100)
		r.PlanView = encodeTestView(answer.View{Title: "Apply 1 migration", Parts: []answer.Part{{Code: &answer.Code{Title: "7.sql", Text: code}}}})
	}
	runDeliveryTest(t, "a long plan is a file in the thread", func(t *testing.T, p *deliveryFixture) {
		p.newRequest(t, long)
		p.deliverAll(t)
		expectEqual(t, "file", strings.Join(p.workspace.files, "\n"), "1.0 plan-1.txt (Plan of #1), 5324 bytes")
		if card := p.workspace.messages[0].text; !strings.Contains(card, "… 61 more lines") {
			t.Errorf("card = %s, want a note about 61 more lines", card)
		}
	})
	runDeliveryTest(t, "Slack refuses the file", func(t *testing.T, p *deliveryFixture) {
		p.workspace.errorFor = func(call, _ string) error {
			if call == "attach" {
				return errors.New("missing_scope")
			}
			return nil
		}
		p.newRequest(t, long)
		p.deliverAll(t)
		if got := p.workspace.messages[1].text; !strings.HasSuffix(got, "Slack did not accept the file. To see everything, run dbbot ask request 1 in a terminal.") {
			t.Errorf("message in the thread = %s, want that Slack did not accept the file", got)
		}
	})
	runDeliveryTest(t, "Slack accepts the file after a delay", func(t *testing.T, p *deliveryFixture) {
		attempts := 0
		p.workspace.errorFor = func(call, _ string) error {
			if call == "attach" {
				if attempts++; attempts < 3 {
					return &chat.RetryLaterError{Delay: time.Second}
				}
			}
			return nil
		}
		p.newRequest(t, long)
		p.deliverAll(t)
		if len(p.workspace.files) != 1 || len(p.workspace.messages) != 2 {
			t.Errorf("got the files %v and %d messages, want 1 file and 2 messages", p.workspace.files, len(p.workspace.messages))
		}
	})
}
