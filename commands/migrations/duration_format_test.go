package migrations

import (
	"testing"
	"time"

	"github.com/dbbot/dbbot/commands/migrations/wording"
)

func TestApproximateDurationRoundsToReadableUnit(t *testing.T) {
	for d, want := range map[time.Duration]string{
		time.Millisecond: "less than a second", 1200 * time.Millisecond: "about 1 second", 89 * time.Second: "about 89 seconds",
		100 * time.Second: "about 2 minutes", 3 * time.Hour: "about 3 hours",
	} {
		if got := wording.FormatApproximateDuration(d); got != want {
			t.Errorf("%s: %s, want %s", d, got, want)
		}
	}
}
