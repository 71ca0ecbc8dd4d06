package databases_test

import (
	"context"
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	. "github.com/dbbot/dbbot/commands/commandtest"
	"github.com/dbbot/dbbot/commands/databases"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/status/postgres"
)

// hangingPinger does not answer until its context ends.
type hangingPinger struct{}

// ownTimeout is the time after which the client of a service gives up.
const ownTimeout = 10 * time.Second

func (hangingPinger) Ping(ctx context.Context) error {
	ops.Sleep(ctx, ownTimeout)
	return context.DeadlineExceeded
}

type fakePostgres map[string]error

func (f fakePostgres) Ping(ctx context.Context, database string) (postgres.PingResult, error) {
	if errors.Is(f[database], context.DeadlineExceeded) {
		ops.Sleep(ctx, ownTimeout)
	}
	return postgres.PingResult{Version: "17.6", Replica: database == "reporting", RoundTrip: 4321 * time.Microsecond}, f[database]
}

func TestPingShowsHealthyAndFailingServices(t *testing.T) {
	down := &ops.Error{Message: "The server refused the connection.", Hint: "Is it running?", Cause: errors.New("secret")}
	full := newPingTools(fakePostgres{}.Ping)
	full.Version = "1.2.3"
	full.Chat = ConnectedChat
	full.StateDatabase = FakePinger{}
	full.RedisPinger = FakePinger{}
	ExpectGolden(t, "ping.golden", WithoutMachineDetails(AskAsText(t, AllCommands(full), "ping")))

	broken := full
	broken.PingDatabase = fakePostgres{"orders": down, "reporting": context.DeadlineExceeded}.Ping
	broken.StateDatabase, broken.RedisPinger = hangingPinger{}, FakePinger{Err: errors.New("dial redis://:pw@host")}
	broken.Chat = FakeChat{
		OpenSockets: 1, WantedSockets: 2, Connections: 3, ForeignConnections: 1, Since: Noon, Fault: "Slack closed a socket: link_disabled.",
		GrantedScopes: []string{"commands"}, NeededScopes: ConnectedChat.NeededScopes,
	}
	synctest.Test(t, func(t *testing.T) {
		begun := time.Now()
		ExpectGolden(t, "ping_broken.golden", WithoutMachineDetails(AskAsText(t, AllCommands(broken), "ping")))
		if took := time.Since(begun); took > ownTimeout {
			t.Errorf("took %s of simulated time, want at most one timeout", took)
		}
	})
	ExpectGolden(t, "ping_alone.golden", WithoutMachineDetails(AskAsText(t, AllCommands(Tools{Version: "1.2.3"}), "ping")))
}

func TestPingSeverityRisesWithMissingScopesAndMissingOrForeignSockets(t *testing.T) {
	tests := []struct {
		name  string
		state func(*FakeChat)
		want  ops.Severity
	}{
		{"no problem", func(*FakeChat) {}, ops.OK},
		{"one socket of two", func(s *FakeChat) { s.OpenSockets = 1 }, ops.Warning},
		{"no socket", func(s *FakeChat) { s.OpenSockets = 0 }, ops.Critical},
		{"a fault", func(s *FakeChat) { s.Fault = "rate limited" }, ops.Warning},
		{"a recycled socket that Slack still counts", func(s *FakeChat) { s.Connections = 3 }, ops.OK},
		{"somebody else's socket", func(s *FakeChat) { s.Connections, s.ForeignConnections = 3, 1 }, ops.Warning},
		{"scopes not known yet", func(s *FakeChat) { s.GrantedScopes = nil }, ops.Unknown},
		{"a scope is missing", func(s *FakeChat) { s.NeededScopes = append(s.NeededScopes[:2:2], "users:read") }, ops.Critical},
	}
	for _, tt := range tests {
		state := ConnectedChat
		tt.state(&state)
		got := max(databases.SlackSocketsSection(state.State()).Severity, databases.SlackScopesSection(state.State()).Severity)
		if got != tt.want {
			t.Errorf("%s: got %s, want %s", tt.name, got, tt.want)
		}
	}
}

func TestPingShowsOnlyReadableDatabases(t *testing.T) {
	call, err := AllCommands(newPingTools(fakePostgres{}.Ping)).ParseLine("ping")
	if err != nil {
		t.Fatal(err)
	}
	view, err := call.Answer(t.Context(), Ana, []ops.Target{Reporting})
	if err != nil || len(view.Parts) != 1 || view.Parts[0].Section.Title != "reporting" {
		t.Errorf("got %s, %v, want only reporting", view.FormatText(), err)
	}
}

type distantPostgres time.Duration

func (d distantPostgres) Ping(context.Context, string) (postgres.PingResult, error) {
	return postgres.PingResult{Version: "17.6", RoundTrip: time.Duration(d)}, nil
}

func TestPingAdvisesANearerRegionOnceAndStaysOK(t *testing.T) {
	for roundTrip, wantCount := range map[time.Duration]int{30 * time.Millisecond: 0, 31 * time.Millisecond: 1, time.Second: 1} {
		view := Ask(t, newPingTools(distantPostgres(roundTrip).Ping), Ana, "ping").FirstAnswer()
		text := view.FormatText()
		hasRoundTrip := strings.Contains(text, "round trip "+ops.FormatMilliseconds(roundTrip))
		if view.Severity != ops.OK || !hasRoundTrip || strings.Count(text, postgres.DistanceAdvice) != wantCount {
			t.Errorf("%s: got\n%s\nwant OK, the round trip, and the advice %d times", roundTrip, text, wantCount)
		}
	}
}
