package workspace

import (
	"context"
	"encoding/json"
	"sync"
	"testing"
	"time"

	"github.com/coder/websocket"
)

// startRecyclingClient is a correct client. After a warning it opens the next socket, and it reads and acks on the old one until the
// server closes it.
func (tw *testWorkspace) startRecyclingClient(ctx context.Context, clients *sync.WaitGroup) {
	clients.Add(1)
	b := tw.dial()
	go func() {
		defer clients.Done()
		for {
			_, frame, err := b.conn.Read(ctx)
			if err != nil {
				return
			}
			var e struct {
				ID     string `json:"envelope_id"`
				Reason string
			}
			if json.Unmarshal(frame, &e) != nil {
				tw.Errorf("a frame that is not JSON: %s", frame)
			}
			if e.Reason == "warning" {
				tw.startRecyclingClient(ctx, clients)
			}
			if e.ID != "" {
				ack, _ := json.Marshal(fields{"envelope_id": e.ID})
				_ = b.conn.Write(ctx, websocket.MessageText, ack) // the test notices a lost ack later
			}
		}
	}()
}

// Sockets are opened and closed all the time. A client that reads each socket to its end loses no command.
func TestSocketRecyclingLosesNoCommand(t *testing.T) {
	t.Parallel()
	w := startWorkspace(t, func(cfg *Config) { withoutRateLimits(cfg); cfg.Periods.Warning = 20 * time.Millisecond })
	ctx, cancel := context.WithCancel(context.Background())
	var clients sync.WaitGroup
	w.startRecyclingClient(ctx, &clients)
	w.startRecyclingClient(ctx, &clients)
	w.waitUntil("two sockets", func() bool { return len(w.Sockets()) == 2 })

	const people, each = 8, 250
	stop, recycled := make(chan struct{}), make(chan int)
	go func() {
		n := 0
		defer func() { recycled <- n }()
		for {
			select {
			case <-stop:
				return
			case <-time.After(10 * time.Millisecond):
				fresh := 0
				for _, k := range w.Sockets() {
					if !k.Warned {
						fresh++
					}
				}
				if fresh >= 2 && w.Warn("") == nil { // like Slack, leave time to open the next socket
					n++
				}
			}
		}
	}()
	var typing sync.WaitGroup
	for range people {
		typing.Go(func() {
			for range each {
				if a, err := w.Slash(ctx, "U0ANA", "C0GENERAL", "/db ping"); err != nil || a.Outcome != Acked {
					t.Errorf("answer = %+v, %v; want an ack", a, err)
					return
				}
			}
		})
	}
	typing.Wait()
	close(stop)
	if n := <-recycled; n == 0 {
		t.Error("no socket was recycled, want at least one")
	}
	cancel()
	clients.Wait()
}
