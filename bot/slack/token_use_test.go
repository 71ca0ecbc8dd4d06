package slack

import (
	"context"
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dbbot/dbbot/commands/answer"
)

// dbbot reports a second program once. It does not report instances, nor the connections of an instance that has just stopped.
func TestForeignUseOfSlackTokenIsReportedOnceButInstancesAreNot(t *testing.T) {
	t.Parallel()
	type minute struct{ instances, strangers int } // state during one minute; 0 instances means that the state database is down
	const uncounted = -1
	for name, tt := range map[string]struct {
		minutes     []minute
		wantReports int
	}{
		"alone":                                   {[]minute{{1, 0}, {1, 0}, {1, 0}}, 0},
		"another one":                             {[]minute{{1, 0}, {1, 0}, {1, 2}, {1, 2}, {1, 2}}, 1},
		"one with a single socket":                {[]minute{{1, 0}, {1, 0}, {1, 1}}, 1},
		"our own, before a restart":               {[]minute{{1, 2}, {1, 0}, {1, 0}}, 0},
		"an instance":                             {[]minute{{1, 0}, {1, 0}, {2, 2}, {2, 2}, {2, 3}, {2, 2}}, 0},
		"an instance that was ended":              {[]minute{{2, 2}, {2, 2}, {1, 2}, {1, 0}}, 0},
		"beside an instance":                      {[]minute{{2, 2}, {2, 2}, {2, 4}, {2, 4}}, 1},
		"an instance, and an outage":              {[]minute{{1, 2}, {0, 2}, {0, 2}, {1, 2}, {2, 2}}, 0}, // instances may be missing in the count before and after the outage
		"instances whom an outage left uncounted": {[]minute{{2, 2}, {0, 2}, {uncounted, 2}, {1, 2}, {2, 2}}, 0},
		"gone, and there again later":             {[]minute{{1, 0}, {1, 0}, {1, 2}, {1, 0}, {1, 2}}, 2},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var now minute
				reports := 0
				w := &TokenUseMonitor{
					ConnectionState: func() ConnectionState {
						return ConnectionState{WantedSockets: 2, Connections: 2 + now.strangers, ForeignConnections: now.strangers, LastHelloAt: time.Now()}
					},
					CountInstances: func(context.Context) (int, error) {
						if now.instances == 0 {
							return 0, errors.New("the state database is away")
						}
						return max(0, now.instances), nil
					},
					PostOnce: func(_ context.Context, _ string, v answer.View) error {
						if reports++; !strings.Contains(v.FormatText(), "stop the other program") {
							t.Errorf("notice = %s, want advice to stop the other program", v.FormatText())
						}
						return nil
					},
				}
				for _, now = range tt.minutes {
					if err := w.ReportForeignConnections(t.Context()); (err != nil) != (now.instances == 0) {
						t.Errorf("error = %v, want one only while the state database is down", err)
					}
					time.Sleep(time.Minute) // in the time of synctest
				}
				if reports != tt.wantReports {
					t.Errorf("reported %d times, want %d", reports, tt.wantReports)
				}
			})
		})
	}
}

func TestCountOfSocketsIsOutdatedByEndOfInstance(t *testing.T) {
	hello := time.Now()
	for name, tt := range map[string]struct {
		endedAt time.Time
		want    bool
	}{
		"none has ended":        {time.Time{}, false},
		"long before the count": {hello.Add(-time.Hour), false},
		"just before the count": {hello.Add(-time.Second), true},
		"after the count":       {hello.Add(time.Hour), true},
	} {
		state := ConnectionState{LastHelloAt: hello}
		if got := state.MayCountEndedInstance(tt.endedAt); got != tt.want {
			t.Errorf("%s: got %t, want %t", name, got, tt.want)
		}
	}
}

func TestSecondInstanceWithOwnStateIsReportedAfterOneRecount(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		state := ConnectionState{WantedSockets: 2, Connections: 4, ForeignConnections: 2, LastHelloAt: time.Now()}
		var recounts int
		var notices []string
		monitor := &TokenUseMonitor{
			ConnectionState: func() ConnectionState { return state },
			CountInstances:  func(context.Context) (int, error) { return 1, nil },
			Recount: func() {
				recounts++
				state.LastHelloAt = time.Now()
			},
			PostOnce: func(_ context.Context, _ string, v answer.View) error {
				notices = append(notices, v.FormatText())
				return nil
			},
		}

		ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute+time.Second)
		defer cancel()
		monitor.Run(ctx)

		if recounts != 1 || len(notices) != 1 || !strings.Contains(notices[0], "state.url") {
			t.Errorf("got %d recounts and the notices %q, want one of each, with state.url", recounts, notices)
		}
	})
}
