package workspace

import (
	"context"
	"testing"

	"github.com/coder/websocket"
)

// BenchmarkCommands measures the workspace's part of a command: the envelope, the ack and the log. The client only
// acks. The result shows that the workspace does not limit the speed of a bot.
func BenchmarkCommands(b *testing.B) {
	w := startWorkspace(b, withoutRateLimits)
	for range 2 {
		app := w.connect()
		go app.ackAll()
	}
	b.SetParallelism(16)
	b.RunParallel(func(pb *testing.PB) {
		for pb.Next() {
			if a, err := w.Slash(context.Background(), "U0ANA", "C0GENERAL", "/db ping"); err != nil || a.Outcome != Acked {
				b.Errorf("answer = %+v, %v; want an ack", a, err)
			}
		}
	})
	b.ReportMetric(float64(b.N)/b.Elapsed().Seconds(), "commands/s")
}

// ackAll acks every envelope until the socket ends.
func (as *appSocket) ackAll() {
	for {
		_, frame, err := as.conn.Read(context.Background())
		if err != nil {
			return
		}
		const head = len(`{"envelope_id":"`)
		if len(frame) < head+36 || string(frame[:head]) != `{"envelope_id":"` {
			continue // hello
		}
		ack := append([]byte(`{"envelope_id":"`), frame[head:head+36]...)
		if as.conn.Write(context.Background(), websocket.MessageText, append(ack, `"}`...)) != nil {
			return
		}
	}
}

// BenchmarkPosts measures one chat.postMessage with blocks over HTTP.
func BenchmarkPosts(b *testing.B) {
	w := startWorkspace(b, withoutRateLimits)
	blocks := asJSON(b, append(buttonBlocks("Refresh", "Share"), fields{"type": "section", "text": fields{"type": "mrkdwn", "text": "*orders* is well"}}))
	for b.Loop() {
		w.postAsBot("C0GENERAL", "text", "orders is well", "blocks", blocks)
	}
}
