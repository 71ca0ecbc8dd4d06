package load

import (
	"slices"
	"testing"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/status/postgres"
)

const (
	listQuery = "SELECT * FROM posts LIMIT $1"
	itemQuery = "SELECT * FROM users WHERE id = $1"
	millis    = ops.Duration(time.Millisecond)
)

// newWindow returns a window of one second with the same sessions in each sample. calls are by the id of the statement, from
// 1 on, and each takes 0.1 ms. Without calls, the server has no pg_stat_statements.
func newWindow(sessions []postgres.RecentSession, calls ...int64) window {
	busy := ops.Filter(sessions, func(s postgres.RecentSession) bool { return s.IsBusy })
	w := window{samples: slices.Repeat([]postgres.SessionSample{{RecentSessions: sessions, BusyCount: len(busy)}}, maxSampleCount)}
	if calls == nil {
		return w
	}

	after := postgres.StatementStats{SinceReset: 1000 * millis}
	for i, count := range calls {
		after.ID, after.Calls = append(after.ID, int64(i+1)), append(after.Calls, count)
		after.TotalTimes = append(after.TotalTimes, postgres.MillisecondDuration(ops.Duration(count)*millis/10))
	}
	w.counters = []postgres.StatementStats{{}, after}
	return w
}

func TestOnlyDominantFastSelectIsLoop(t *testing.T) {
	item := postgres.RecentSession{StatementID: 1, Query: itemQuery, QueryAge: millis}
	list := postgres.RecentSession{StatementID: 2, Query: listQuery, QueryAge: 2 * millis}
	earlierList := postgres.RecentSession{StatementID: 2, Query: listQuery, QueryAge: 40 * millis}
	commit := postgres.RecentSession{StatementID: 2, Query: "COMMIT", QueryAge: millis}
	insert := postgres.RecentSession{StatementID: 1, Query: "INSERT INTO users VALUES ($1)", QueryAge: millis}
	type sessions = []postgres.RecentSession

	for name, test := range map[string]struct {
		window window
		want   bool
	}{
		"fifty items for each list":         {newWindow(sessions{item, list}, 1000, 20), true},
		"each item in a transaction":        {newWindow(sessions{item, commit}, 1000, 1000), true},
		"busy application":                  {newWindow(sessions{item, list}, 1000, 400), false},
		"few calls":                         {newWindow(sessions{item}, 60), false},
		"import row by row":                 {newWindow(sessions{insert}, 5000), false},
		"loop without counters":             {newWindow(sessions{item, earlierList}), true},
		"busy application without counters": {newWindow(sessions{item, list}), false},
		"few calls without counters":        {newWindow(sessions{earlierList}), false},
	} {
		if top := test.window.summarize().TopStatement(); top.IsLooped != test.want {
			t.Errorf("%s: top statement = %+v, want a loop: %t", name, top, test.want)
		}
	}
}

func TestOnlyPossibleProblemGetsMoreThanThreeSamples(t *testing.T) {
	item := postgres.RecentSession{StatementID: 1, Query: itemQuery, QueryAge: millis}
	list := postgres.RecentSession{StatementID: 2, Query: listQuery, QueryAge: 2 * millis}
	earlierList := postgres.RecentSession{StatementID: 2, Query: listQuery, QueryAge: 40 * millis}
	scan := postgres.RecentSession{StatementID: 2, Query: listQuery, QueryAge: 400 * millis, IsBusy: true}
	type sessions = []postgres.RecentSession

	for name, test := range map[string]struct {
		all  window
		want int
	}{
		"few calls":                         {newWindow(sessions{earlierList}), 2},
		"busy application":                  {newWindow(sessions{item, list}, 1000, 400), 3},
		"busy application without counters": {newWindow(sessions{item, list}), 3},
		"one batch":                         {newWindow(sessions{scan}, 0, 2), 3},
		"several scans":                     {newWindow(sessions{scan, scan}, 0, 4), 5},
		"loop":                              {newWindow(sessions{item, list}, 1000, 20), 5},
		"loop without counters":             {newWindow(sessions{item, earlierList}), 5},
	} {
		w := window{samples: test.all.samples[:1], counters: test.all.counters}
		for !w.hasEnoughSamples(postgres.DefaultThresholds()) {
			w.samples = test.all.samples[:len(w.samples)+1]
		}
		if len(w.samples) != test.want {
			t.Errorf("%s: got %d samples, want %d", name, len(w.samples), test.want)
		}
	}
}

func TestBusiestStatementComesBeforeLoop(t *testing.T) {
	scan := postgres.RecentSession{StatementID: 2, Query: listQuery, QueryAge: 400 * millis, IsBusy: true}
	item := postgres.RecentSession{StatementID: 1, Query: itemQuery, QueryAge: millis, IsBusy: true}

	load := newWindow([]postgres.RecentSession{item, scan, scan, scan}, 1000, 7).summarize()
	top := load.TopStatement()
	if load.BusySessions != 4 || top.Query != listQuery || top.TimePercent != 75 || top.CallsPerSecond != 0 {
		t.Errorf("load = %+v, want 4 sessions, 75%% of them in the list with an unknown rate", load)
	}
}
