package endtoend

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/dbbot/dbbot/cmd/dbbot/endtoend/worldtest"
	"github.com/dbbot/dbbot/cmd/dbbot/programtest"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

// BenchmarkApprovalClickToCardUpdate measures a lead's press of Approve over the local workspace and a real PostgreSQL: the time until the
// card changes for other people, and until the card says that the change has succeeded. One operation is one request, from
// the command to the result.
func BenchmarkApprovalClickToCardUpdate(b *testing.B) {
	w := worldtest.NewWorld(b, programtest.TakeDatabases(b), 1)
	ana, lee := w.OpenListener(b, "U0ANA"), w.OpenListener(b, "U0LEE")
	var changed, done []time.Duration
	for n := 0; b.Loop(); n++ {
		b.StopTimer()
		if n > 0 && n%5 == 0 { // people type more slowly, and dbbot limits their commands
			ops.Sleep(b.Context(), 6*time.Second)
		}
		victim := clustertest.Connect(b, w.Databases.OwnerURL("reporting"))
		var pid int
		if err := victim.QueryRow(b.Context(), "SELECT pg_backend_pid()").Scan(&pid); err != nil {
			b.Fatal(err)
		}
		w.CallPage(b, "say", map[string]any{
			"as": []string{"U0ANA", "U0BEN"}[n%2], "channel": "C0ORDERS",
			"text": fmt.Sprintf("/db terminate %d reporting", pid),
		}, nil)
		channel, pending := worldtest.LaneChannel.InChannel("C0ORDERS"), fmt.Sprintf("…session %d …pending…", pid)
		lee.WaitForText(b, channel, "the card", pending)
		ana.WaitForText(b, channel, "the card", pending)
		press := lee.FindButton("Approve")
		press["as"], press["state"] = "U0LEE", map[string]any{}
		b.StartTimer()
		pressed := time.Now()
		w.CallPage(b, "action", press, nil)
		lee.WaitForNext(b, channel, true, "the card, decided")
		changed = append(changed, time.Since(pressed))
		ana.WaitForText(b, channel, "the card, at the end", "…succeeded…")
		done = append(done, time.Since(pressed))
		b.StopTimer()
		lee.WaitForText(b, channel, "the card, at the end", "…succeeded…")
		b.StartTimer()
	}
	for name, all := range map[string][]time.Duration{"card": changed, "done": done} {
		slices.Sort(all)
		b.ReportMetric(float64(all[len(all)/2].Milliseconds()), name+"-p50-ms")
		b.ReportMetric(float64(all[len(all)*99/100].Milliseconds()), name+"-p99-ms")
	}
}
