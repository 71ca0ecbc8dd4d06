package bot

import (
	"context"
	"encoding/json"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/ops"
)

func TestLongPlanIsAnnouncedAndContinuesUntilItsLimit(t *testing.T) {
	const stillCounting = "only U0ANA: dbbot is still counting the rows."
	for duration, want := range map[time.Duration]struct{ isAnnounced, isRequested bool }{
		5 * time.Second:  {false, true},
		20 * time.Second: {true, true},
		time.Minute:      {true, false},
	} {
		synctest.Test(t, func(t *testing.T) {
			w := newChangeFixture(t)
			w.hasLongPlan = true
			w.plan = func(ctx context.Context) (command.PlannedChange[json.RawMessage], error) {
				ops.Sleep(ctx, duration)
				return newPlan("to version 7"), ctx.Err()
			}

			reply := w.requestChangeAs("U0ANA", "up orders")
			hasTimedOut := strings.Contains(reply, "could not be planned in 25 seconds")
			_, err := w.state.FindRequest(t.Context(), 1)
			isRequested := err == nil
			if strings.HasPrefix(reply, stillCounting) != want.isAnnounced || isRequested != want.isRequested || hasTimedOut == isRequested {
				t.Errorf("a plan of %s: reply = %q, requested: %t; want %+v", duration, reply, isRequested, want)
			}
		})
	}
}
