package answer

import (
	"testing"
	"time"
)

func TestMarkUTCTimestampsMarksOnlyValidTimes(t *testing.T) {
	at := time.Date(2026, 11, 22, 21, 28, 0, 0, time.UTC)
	timed := markUTCTimestamps(Text{{Text: "The backup of 2026-11-22 21:28 UTC is due; 2026-99-22 21:28 UTC is no time."}, LiteralSpan("2026-11-22 21:28:00 UTC"), {}})
	if len(timed) != 5 || timed[0].Text != "The backup of " || timed[1].Kind != Moment || !timed[1].When.Equal(at) || timed[2].Text != " is due; 2026-99-22 21:28 UTC is no time." || timed[3].Kind != Literal {
		t.Errorf("got %+v, want only the valid time outside the literal as a moment", timed)
	}
	if only := markUTCTimestamps(PlainText("2026-11-22 21:28:00 UTC")); len(only) != 1 || only[0].Kind != Moment {
		t.Errorf("got %+v, want one moment", only)
	}
}
