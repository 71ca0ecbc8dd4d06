package storage

import (
	"context"
	"net"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/dbbot/dbbot/ops/rules/approval"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"

	"github.com/jackc/pgx/v5/pgxpool"
)

// BenchmarkDecide measures clicks that approve a request; each is the second of two votes. A click includes the inbox,
// the queue's row, a message, the card and a sealed audit entry. Two stores work as in two instances, and every commit
// is on disk.
//
//	go test -run - -bench Decide ./ops/state/storage
func BenchmarkDecide(b *testing.B) {
	databaseURL := clustertest.Start(b, map[string]string{"fsync": "on"}).URL("postgres")
	clustertest.Exec(b, databaseURL, queueTableSQL)
	busy := func(o *Options) {
		o.QueueWork = queueInPublicTable
		o.MessagesFor = func(m approval.Transition) []Message {
			return []Message{{Key: m.After.ID.String() + string(m.Event), Kind: DirectMessage, Recipient: "U0ANA", Body: []byte(`{"said": "agreed"}`)}}
		}
	}
	stores := []*Store{openStore(b, databaseURL, busy), openStore(b, databaseURL, busy)}
	for name, clickers := range map[string]int{"one clicker": 1, "sixteen clickers": 16} {
		b.Run(name, func(b *testing.B) { benchmarkApprovals(b, stores, clickers) })
	}
}

func benchmarkApprovals(b *testing.B, stores []*Store, clickers int) {
	cards := make([]Message, b.N)
	for i := range cards {
		r, card := createWithCard(b, stores[0], withApprovals(2))
		recordDelivery(b, stores[0], card, r.ID.String(), 1)
		mustUpdate(b, stores[0], r.ID, approveBy(mia))
		cards[i] = card
	}
	var next atomic.Int64
	var clicking sync.WaitGroup
	b.ResetTimer()
	for n := range clickers {
		clicking.Go(func() {
			for i := next.Add(1); int(i) <= b.N; i = next.Add(1) {
				card := cards[i-1]
				press := approval.ButtonPress{IdempotencyKey: card.ButtonToken, Token: card.ButtonToken, Who: lee.ID, PersonName: "Lee", Button: "Approve", Channel: "C0ORDERS", MessageTimestamp: card.RequestID.String()}
				if r, err := stores[n%2].HandleRequestButton(b.Context(), press, approveBy(lee)); err != nil ||
					r.State != approval.Approved {
					b.Errorf("state = %s, %v; want approved", r.State, err)
				}
			}
		})
	}
	clicking.Wait()
	b.ReportMetric(float64(b.N)/b.Elapsed().Seconds(), "decisions/s")
}

// roundTripCounter counts the round trips to the server: a write after a read is another one.
type roundTripCounter struct {
	net.Conn
	roundTrips *atomic.Int64
	isWriting  bool
}

func (r *roundTripCounter) Write(p []byte) (int, error) {
	if !r.isWriting {
		r.roundTrips.Add(1)
	}
	r.isWriting = true
	return r.Conn.Write(p)
}

func (r *roundTripCounter) Read(p []byte) (int, error) {
	n, err := r.Conn.Read(p)
	r.isWriting = false
	return n, err
}

// A network is slow, so the number of round trips of each call matters. (QueueWork adds one, for the test's queue.)
func TestStateStoreCallsTakeFixedNumberOfRoundTrips(t *testing.T) {
	t.Parallel()
	s := openStore(t, newStateDatabase(t))
	var count atomic.Int64
	config := s.pool.Config()
	config.MaxConns = 1
	dial := config.ConnConfig.DialFunc
	config.ConnConfig.DialFunc = func(ctx context.Context, network, address string) (net.Conn, error) {
		conn, err := dial(ctx, network, address)
		return &roundTripCounter{Conn: conn, roundTrips: &count}, err
	}
	s.pool.Close()
	s.pool = must(pgxpool.NewWithConfig(t.Context(), config))
	callAllMethods(t, s) // PostgreSQL prepares each statement when it is first used
	r, card := createWithCard(t, s, withApprovals(2))
	recordDelivery(t, s, card, "17.9", 1)
	for _, test := range []struct {
		call string
		want int64
		do   func()
	}{
		{"Get", 1, func() { mustFind(t, s, r.ID) }},
		{"Decide", 5, func() {
			press := approval.ButtonPress{IdempotencyKey: "trip", Token: card.ButtonToken, Who: lee.ID, Channel: "C0ORDERS", MessageTimestamp: "17.9"}
			if _, err := s.HandleRequestButton(t.Context(), press, approveBy(lee)); err != nil {
				t.Error(err)
			}
		}},
		{"Move", 5, func() { mustUpdate(t, s, r.ID, approveBy(mia)) }},
		{"Lease", 1, func() { card, _, _ = leaseMessage(t, s, card.ID, longLease) }},
		{"Placed", 1, func() { recordDelivery(t, s, card, "17.9", 3) }},
		{"Create", 7, func() { mustCreate(t, s) }},
		{"Receive", 3, func() {
			if err := s.AddInvocation(t.Context(), Invocation{IdempotencyKey: "trip"}); err != nil {
				t.Error(err)
			}
		}},
		{"Orphaned", 1, func() { findOrphaned(t, s) }},
	} {
		before := count.Load()
		test.do()
		if got := count.Load() - before; got != test.want {
			t.Errorf("%s takes %d round trips, want %d", test.call, got, test.want)
		}
	}
}
