package slack

import (
	"encoding/json"
	"flag"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/dbbot/dbbot/bot/workspace"
)

// recycleCount is how many sockets the test replaces: a few by default, hundreds on request.
var recycleCount = flag.Int("slack.recycles", 15, "sockets that are recycled under load")

// The test sends fifty commands for each recycled socket. Slack warns a socket and then still sends on it until it closes, so most commands
// arrive on sockets that are about to close. No command is lost or handled twice, and nobody sees an error.
func TestSocketRecyclingLosesAndRepeatsNoCommand(t *testing.T) {
	t.Parallel()
	recycles, each := *recycleCount, 50
	w := newFakeSlack(t, func(slack *workspace.Config, c *Config, b *limits) {
		slack.Periods.Warning = 300 * time.Millisecond // Slack's own is ten seconds
		slack.Limits.History = recycles * each * 2
		slack.Limits.TierBurst = 1000 // this test is not about the rate limit of apps.connections.open
		c.QueueLength = 1000
		b.maxConnectAttempts = 10_000
	})
	warned := map[string]int{} // socket → number of the first command after its warning
	for n := range recycles {
		id := w.waitForFreshSocket()
		warned[id] = n * each
		if err := w.Warn(id); err != nil {
			t.Fatal(err)
		}
		w.DeliverOn(id) // if the socket has closed, the workspace uses any other
		w.typeManyCommands(n*each, each)
	}
	late := 0 // commands that arrived on a socket after its warning
	for _, d := range w.Deliveries() {
		if d.Outcome != workspace.Acked {
			t.Errorf("%s on %s: %s, want an ack", d.ID, d.Socket, d.Outcome)
		}
		if first, ok := warned[d.Socket]; ok && commandNumber(t, d.Payload) >= first {
			late++
		}
	}
	t.Logf("%d commands, %d of them commands that arrived on a socket after its warning", recycles*each, late)
	if late < recycles*each/4 {
		t.Errorf("%d commands arrived on a warned socket, want at least %d", late, recycles*each/4)
	}
	if opened := w.Counts().Opened; opened < recycles {
		t.Errorf("%d sockets were opened, want at least %d", opened, recycles)
	}
	w.expectEachCommandOnce(recycles * each)
	w.stop()
	if strings.Contains(w.log.String(), "another instance or program uses") {
		t.Errorf("log = %s, want our own sockets not reported as foreign", w.log)
	}
}

// waitForFreshSocket returns a socket without a warning, as soon as there are two sockets, because Slack does not recycle all of them at once.
func (f *fakeSlack) waitForFreshSocket() (id string) {
	f.Helper()
	waitUntil(f, "there are two fresh sockets", func() bool {
		fresh := slices.DeleteFunc(f.Sockets(), func(s workspace.SocketInfo) bool { return s.Warned || s.Ending })
		if len(fresh) < 2 {
			return false
		}
		id = fresh[0].ID
		return true
	})
	return id
}

// typeManyCommands types numbered commands, several at a time.
func (f *fakeSlack) typeManyCommands(first, count int) {
	f.Helper()
	const typists = 5
	var all sync.WaitGroup
	for typist := range typists {
		all.Go(func() {
			for n := first + typist; n < first+count; n += typists {
				a, err := f.Slash(f.Context(), "U0ANA", "C0ORDERS", fmt.Sprintf("/db status %d", n))
				if err != nil || a.Outcome != workspace.Acked {
					f.Errorf("command %d: %s, %v; want an ack", n, a.Outcome, err)
				}
			}
		})
	}
	all.Wait()
}

// commandNumber returns the number of the command in an envelope.
func commandNumber(t testing.TB, payload []byte) (n int) {
	t.Helper()
	var p struct{ Text string }
	if err := json.Unmarshal(payload, &p); err != nil {
		t.Fatal(err)
	}
	if _, err := fmt.Sscanf(p.Text, "status %d", &n); err != nil {
		t.Fatal(err)
	}
	return n
}

// expectEachCommandOnce checks that the handler got each command exactly once, by its text and by its key.
func (f *fakeSlack) expectEachCommandOnce(count int) {
	f.Helper()
	words, keys := map[string]int{}, map[string]int{}
	for range count {
		i := receiveOrFail(f, f.handler.invocations, "a command that was acked")
		words[i.Text]++
		keys[i.IdempotencyKey]++
	}
	if len(words) != count || len(keys) != count || len(f.handler.invocations) != 0 {
		f.Errorf("%d commands came as %d texts and %d keys, %d too many; want each once",
			count, len(words), len(keys), len(f.handler.invocations))
	}
}
