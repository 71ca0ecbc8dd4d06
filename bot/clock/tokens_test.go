package clock

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/platform/token"
	"github.com/dbbot/dbbot/ops/testkit"
)

func (s *schedulerFixture) runTokenTaskAfter(t *testing.T, later time.Duration) string {
	t.Helper()
	s.now = s.now.Add(later)
	current := &tick{Scheduler: s.Scheduler, state: s.fakeStateDB}
	testkit.FailOnError(t, runTasksNamed(t.Context(), current, tokensTask.Name))
	return s.takeMessages()
}

func TestEachExpiryOfTokenIsAnnouncedOnceAWeekBefore(t *testing.T) {
	const day = 24 * time.Hour
	s := newSchedulerFixture(t)
	source := ops.TokenSource{Variable: "GIT_TOKEN", IsAskedByInit: true}
	state := token.State{Service: "GitHub", TokenSource: source, Loss: token.LosesReleases}
	s.ReadTokens = func(context.Context) []token.State {
		return []token.State{{Service: "Vercel", Err: ops.ErrUnavailable}, state}
	}

	for _, step := range []struct {
		later, lifetime time.Duration
		want            string
	}{
		{0, 8 * day, ""},
		{day, 8 * day, "GIT_TOKEN expires at GitHub on 2026-12-01 00:30 UTC, and then releases stop"},
		{time.Hour, 8 * day, ""},
		{5 * day, 8 * day, ""},
		{time.Hour, 38 * day, ""},
		{25 * day, 38 * day, "GIT_TOKEN expires at GitHub on 2026-12-31"},
		{day, 38 * day, ""},
	} {
		s.restart()
		state.ExpiresAt = testStart.Add(step.lifetime)
		got := s.runTokenTaskAfter(t, step.later)
		if (got == "") != (step.want == "") || !strings.Contains(got, step.want) {
			t.Errorf("%v: messages = %q, want %q", s.now, got, step.want)
		}
	}
}

func TestExpiryGoesToChannelOfDatabaseWithoutDefaultChannel(t *testing.T) {
	s := newSchedulerFixture(t)
	s.ChannelOf = func(database string) string { return map[string]string{"orders": "C0ORDERS"}[database] }
	s.ReadTokens = func(context.Context) []token.State {
		return []token.State{{Database: "orders", ExpiresAt: testStart.Add(time.Hour)}}
	}

	if got := s.runTokenTaskAfter(t, 0); !strings.HasPrefix(got, "C0ORDERS: ") {
		t.Errorf("messages = %q, want one in C0ORDERS", got)
	}
}
