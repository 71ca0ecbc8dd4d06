package slack

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/dbbot/dbbot/bot"
	"github.com/dbbot/dbbot/bot/chat"
	"github.com/dbbot/dbbot/bot/workspace"
)

// BenchmarkCommand types commands into the local workspace, by one person and by sixteen at a time. It reports the time of the acks as
// Slack sees it (from writing the envelope to reading the ack) and the commands per second. Both ends share the machine.
func BenchmarkCommand(b *testing.B) {
	for _, people := range []int{1, 16} {
		b.Run(fmt.Sprintf("people=%d", people), func(b *testing.B) { benchmarkCommand(b, people) })
	}
}

// BenchmarkDecision does the same with a button that dbbot accepts before the ack. The time to store a decision is not included.
func BenchmarkDecision(b *testing.B) {
	for _, people := range []int{1, 16} {
		b.Run(fmt.Sprintf("people=%d", people), func(b *testing.B) {
			var at chat.MessageLocation
			benchmarkAction(b, people, func(w *fakeSlack) {
				w.handler.accepted = make(chan bot.UserAction, b.N+1)
				w.acceptWith(func(context.Context, bot.UserAction) bot.Acceptance { return bot.Acceptance{} })
				at = w.postCard(ordersChannel, "1:card")
			}, func(w *fakeSlack) (workspace.Answer, error) {
				return w.Click(b.Context(), "U0LEE", at.Channel, at.Timestamp, "approve")
			})
		})
	}
}

func benchmarkCommand(b *testing.B, people int) {
	benchmarkAction(b, people, func(w *fakeSlack) { w.handler.invocations = make(chan bot.Invocation, b.N+1) }, func(w *fakeSlack) (workspace.Answer, error) {
		return w.Slash(b.Context(), "U0ANA", "C0ORDERS", "/db status")
	})
}

func benchmarkAction(b *testing.B, people int, prepare func(*fakeSlack), act func(*fakeSlack) (workspace.Answer, error)) {
	w := newFakeSlack(b, func(slack *workspace.Config, c *Config, _ *limits) {
		slack.Limits.History = 1000
		c.QueueLength = 10_000
	})
	prepare(w)
	latencies := make(chan time.Duration, b.N)
	var left atomic.Int64
	left.Store(int64(b.N))
	var all sync.WaitGroup
	b.ResetTimer()
	for range people {
		all.Go(func() {
			for left.Add(-1) >= 0 {
				a, err := act(w)
				if err != nil || a.Outcome != workspace.Acked {
					b.Errorf("outcome = %s, %v; want an ack", a.Outcome, err)
					return
				}
				latencies <- a.Latency
			}
		})
	}
	all.Wait()
	b.StopTimer()
	close(latencies)
	var sorted []time.Duration
	for l := range latencies {
		sorted = append(sorted, l)
	}
	slices.Sort(sorted)
	b.ReportMetric(float64(len(sorted))/b.Elapsed().Seconds(), "commands/s")
	b.ReportMetric(float64(sorted[len(sorted)/2].Microseconds()), "p50-µs")
	b.ReportMetric(float64(sorted[len(sorted)*99/100].Microseconds()), "p99-µs")
}
