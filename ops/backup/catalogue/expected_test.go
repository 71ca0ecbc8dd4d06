package catalogue

import (
	"testing"

	"github.com/dbbot/dbbot/ops/backup"
	"github.com/dbbot/dbbot/ops/backup/loss"
	"github.com/dbbot/dbbot/ops/testkit"
)

func TestExpectedChangesApplyOnlyIfTheirFileIsUnderstood(t *testing.T) {
	const events = `"Shrinking": [{"Name": "public.events", "At": "2026-12-31T09:00:00Z", "By": "U0LEE"}]}`

	for name, tt := range map[string]struct {
		content              string
		applies, isRewritten bool
		faultCount           int
	}{
		"version 1":       {content: `{"Format": 1, ` + events, applies: true, isRewritten: true},
		"damaged":         {content: `{"Format": 1, "Shr`, isRewritten: true, faultCount: 1},
		"a later version": {content: `{"Format": 2, ` + events},
	} {
		t.Run(name, func(t *testing.T) {
			s := openStore(t)
			c := New(s)
			addBackup(t, s, "orders", 1)
			putFile(t, s, "orders/"+backup.ExpectedChangesFile, tt.content)

			all, faults, err := c.List(t.Context(), "orders")
			testkit.FailOnError(t, err)
			got := all[0].Expected.Covers(loss.LostTable{Name: "public.events"})
			if got != tt.applies || len(faults) != tt.faultCount {
				t.Errorf("applies = %t, faults = %q, want %t and %d", got, faults, tt.applies, tt.faultCount)
			}

			err = c.UpdateExpectedChanges(t.Context(), "orders", func(*backup.ExpectedChanges) {})
			if (err == nil) != tt.isRewritten {
				t.Errorf("the update returned %v, want success: %t", err, tt.isRewritten)
			}
		})
	}
}
