package bot

import (
	"context"
	"encoding/json"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dbbot/dbbot/bot/chat"
	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/ops"
)

func TestLongPlanIsAnnouncedAndContinuesUntilItsLimit(t *testing.T) {
	const stillPlanning = "only U0ANA: " + planningReply
	for duration, want := range map[time.Duration]struct{ isAnnounced, isRequested bool }{
		time.Second:       {false, true},
		100 * time.Second: {true, true},
		time.Hour:         {true, false},
	} {
		synctest.Test(t, func(t *testing.T) {
			w := newChangeFixture(t)
			w.plan = func(ctx context.Context) (command.PlannedChange[json.RawMessage], error) {
				ops.Sleep(ctx, duration)
				return newPlan("to version 7"), ctx.Err()
			}

			reply := w.requestChangeAs("U0ANA", "up orders")
			hasTimedOut := strings.Contains(reply, "could not be planned in time")
			_, err := w.state.FindRequest(t.Context(), 1)
			isRequested := err == nil
			if strings.HasPrefix(reply, stillPlanning) != want.isAnnounced || isRequested != want.isRequested || hasTimedOut == isRequested {
				t.Errorf("a plan of %s: reply = %q, requested: %t; want %+v", duration, reply, isRequested, want)
			}
		})
	}
}

func TestWaitingMessageIsNotTheLastOneAfterClick(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newChangeFixture(t)
		w.plan = func(ctx context.Context) (command.PlannedChange[json.RawMessage], error) {
			ops.Sleep(ctx, time.Minute)
			return newPlan("to version 7"), ctx.Err()
		}

		click := chat.Location{Team: testTeam, Channel: "C0ORDERS", MessageTimestamp: "1.1"}
		expectLines(t, w.requestChangeIn("U0ANA", "up orders", click), planningReply, "Your request #1 is posted.")
	})
}

func TestPreviewIsShownAfterTwoSecondsOrWhenItArrives(t *testing.T) {
	const preview = "Not checked yet"
	const posted = "Your request #1 is posted."
	for name, tt := range map[string]struct {
		beforePreview, afterPreview time.Duration
		want                        []string
	}{
		"quick plan":    {0, time.Second, []string{""}},
		"early preview": {time.Second, time.Minute, []string{preview, posted}},
		"late preview":  {3 * time.Second, time.Second, []string{planningReply, preview, posted}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newChangeFixture(t)
				w.plan = func(ctx context.Context) (command.PlannedChange[json.RawMessage], error) {
					ops.Sleep(ctx, tt.beforePreview)
					command.SetPreview(ctx, func() answer.View { return answer.View{Title: preview} })
					ops.Sleep(ctx, tt.afterPreview)
					return newPlan("to version 7"), ctx.Err()
				}

				click := chat.Location{Team: testTeam, Channel: "C0ORDERS", MessageTimestamp: "1.1"}
				expectLines(t, w.requestChangeIn("U0ANA", "up orders", click), tt.want...)
			})
		})
	}
}
