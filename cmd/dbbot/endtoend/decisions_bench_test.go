package endtoend

import (
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/rules/approval"
	"github.com/dbbot/dbbot/ops/rules/audit"
	"github.com/dbbot/dbbot/ops/state/storage"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

// BenchmarkApprovalsOnTwoInstances measures clicks that approve a request, on two instances that share one PostgreSQL with every commit on
// disk. Each click stores an inbox entry, the vote, the state transition, a message, the card and a signed audit entry, and
// notifies all instances.
func BenchmarkApprovalsOnTwoInstances(b *testing.B) {
	url := clustertest.Start(b, map[string]string{"fsync": "on"}).URL("postgres")
	instances := []*storage.Store{openInstanceStore(b, url), openInstanceStore(b, url)}
	for _, clickers := range []int{1, 16} {
		b.Run(fmt.Sprintf("clickers=%d", clickers), func(b *testing.B) { benchmarkApprovals(b, instances, clickers) })
	}
}

// openInstanceStore opens a store like serve, but without a queue that runs approved requests.
func openInstanceStore(b *testing.B, url string) *storage.Store {
	b.Helper()
	key, err := audit.NewKey(ops.Secret(strings.Repeat("only for tests. ", 4)))
	if err != nil {
		b.Fatal(err)
	}
	s, err := storage.Open(b.Context(), storage.Options{
		URL: ops.Secret(url), AuditKey: key, Version: "bench",
		MessagesFor: func(m approval.Transition) []storage.Message {
			return []storage.Message{{Key: m.After.ID.String() + string(m.Event), Kind: storage.DirectMessage, Recipient: "U0ANA", Body: []byte(`{}`)}}
		},
	})
	if err != nil {
		b.Fatal(err)
	}
	b.Cleanup(s.Close)
	return s
}

var (
	benchSeries atomic.Int64 // makes each draft unique
	leadVoter   = approval.Voter{ID: ops.PersonID{Team: "T0DEMO", User: "U0LEE"}, Name: "Lee", IsEntitled: true}
)

func benchmarkApprovals(b *testing.B, instances []*storage.Store, clickers int) {
	cards := make([]storage.Message, b.N)
	for i := range cards {
		cards[i] = createPostedCard(b, instances[0])
	}
	var next atomic.Int64
	var all sync.WaitGroup
	b.ResetTimer()
	for n := range clickers {
		all.Go(func() {
			for i := next.Add(1); int(i) <= b.N; i = next.Add(1) {
				card := cards[i-1]
				press := approval.ButtonPress{
					IdempotencyKey: card.ButtonToken, Token: card.ButtonToken, Who: leadVoter.ID, PersonName: leadVoter.Name, Button: "Approve", Channel: card.Channel, MessageTimestamp: card.Timestamp,
				}
				r, err := instances[n%len(instances)].HandleRequestButton(b.Context(), press, func(r approval.Request, now time.Time) (approval.Transition, error) {
					return r.Approve(leadVoter, now)
				})
				if err != nil || r.State != approval.Approved {
					b.Errorf("state = %s, %v, want approved", r.State, err)
				}
			}
		})
	}
	all.Wait()
	b.ReportMetric(float64(b.N)/b.Elapsed().Seconds(), "decisions/s")
}

// createPostedCard creates a request and marks its card as posted.
func createPostedCard(b *testing.B, s *storage.Store) storage.Message {
	b.Helper()
	n := benchSeries.Add(1)
	server, plan := approval.DatabaseIdentity{System: "7", Database: fmt.Sprint("d", n)}, []byte(`{}`)
	r, _, err := s.CreateRequest(b.Context(), func(now time.Time) (approval.Transition, error) {
		return approval.NewRequest(approval.Request{
			IdempotencyKey: fmt.Sprint("bench", n), Command: "terminate", EncodedCall: "terminate 1 orders", Risk: ops.RiskDestroy,
			Target: ops.Target{Database: "orders", Environment: "staging"}, DatabaseIdentity: server,
			Requester: ops.PersonID{Team: "T0DEMO", User: "U0ANA"}, Conversation: approval.Conversation{Channel: "C0ORDERS"},
			Plan: plan, PlanView: plan, Digest: approval.Digest("terminate", server, plan),
			RequiredApprovals: approval.RequiredApprovals{Groups: []string{"leads"}, Count: 1, Timeout: time.Hour},
		}, now)
	})
	if err != nil {
		b.Fatal(err)
	}
	card, err := s.FindCard(b.Context(), r.ID)
	if err != nil {
		b.Fatal(err)
	}
	leased, _, _, err := s.LeaseMessage(b.Context(), card.ID, time.Minute)
	if err != nil {
		b.Fatal(err)
	}
	leased.Channel, leased.Timestamp = "C0ORDERS", fmt.Sprintf("%d.1", n)
	if _, err := s.RecordDelivery(b.Context(), leased, leased.WantedVersion); err != nil {
		b.Fatal(err)
	}
	return leased
}
