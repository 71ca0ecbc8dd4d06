package commands

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"runtime"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dbbot/dbbot/commands/databases"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/postgres"
)

type fakePinger struct{ err error }

func (f fakePinger) Ping(context.Context) error { return f.err }

// hangingPinger does not answer until its context ends.
type hangingPinger struct{}

func (hangingPinger) Ping(ctx context.Context) error { <-ctx.Done(); return ctx.Err() }

type fakePostgres map[string]error

func (f fakePostgres) Ping(ctx context.Context, database string) (postgres.PingResult, error) {
	if errors.Is(f[database], context.DeadlineExceeded) {
		<-ctx.Done()
	}
	return postgres.PingResult{Version: "17.6", Replica: database == "reporting", Took: 4321 * time.Microsecond}, f[database]
}

type fakeChat databases.ChatState

func (f fakeChat) State() databases.ChatState { return databases.ChatState(f) }

var connectedChat = fakeChat{OpenSockets: 2, WantedSockets: 2, Connections: 2, Since: noon, GrantedScopes: []string{"chat:write", "commands"}, NeededScopes: []string{"chat:write", "commands"}}

// withoutMachineDetails removes what differs between machines.
func withoutMachineDetails(text string) string {
	text = regexp.MustCompile(`(Redis|state database): OK, [0-9.]+ ms`).ReplaceAllString(text, "$1: OK, TIME")
	version := fmt.Sprintf("%s, %s/%s", runtime.Version(), runtime.GOOS, runtime.GOARCH)
	return regexp.MustCompile(regexp.QuoteMeta(version)).ReplaceAllString(text, "GO, OS/ARCH")
}

func TestPingShowsHealthyAndFailingServices(t *testing.T) {
	down := &ops.Error{Message: "The server refused the connection.", Hint: "Is it running?", Cause: errors.New("secret")}
	full := Tools{Targets: shopTargets, Version: "1.2.3", Reader: fakeReader(fakePostgres{}), Chat: connectedChat, StateDatabase: fakePinger{}, RedisPinger: fakePinger{}}
	expectGolden(t, "ping.golden", withoutMachineDetails(askAsText(t, All(full), "ping")))

	broken := full
	broken.Reader = fakeReader(fakePostgres{"orders": down, "reporting": context.DeadlineExceeded})
	broken.StateDatabase, broken.RedisPinger = hangingPinger{}, fakePinger{errors.New("dial redis://:pw@host")}
	broken.Chat = fakeChat{
		OpenSockets: 1, WantedSockets: 2, Connections: 3, ForeignConnections: 1, Since: noon, Fault: "Slack closed a socket: link_disabled.",
		GrantedScopes: []string{"commands"}, NeededScopes: connectedChat.NeededScopes,
	}
	synctest.Test(t, func(t *testing.T) {
		begun := time.Now()
		expectGolden(t, "ping_broken.golden", withoutMachineDetails(askAsText(t, All(broken), "ping")))
		if took := time.Since(begun); took > databases.PingTimeout {
			t.Errorf("took %s of simulated time, want at most one PingTimeout", took)
		}
	})
	expectGolden(t, "ping_alone.golden", withoutMachineDetails(askAsText(t, All(Tools{Version: "1.2.3"}), "ping")))
}

func TestPingRatesSlackSocketsAndScopes(t *testing.T) {
	tests := []struct {
		name  string
		state func(*fakeChat)
		want  ops.Severity
	}{
		{"no problem", func(*fakeChat) {}, ops.OK},
		{"one socket of two", func(s *fakeChat) { s.OpenSockets = 1 }, ops.Warning},
		{"no socket", func(s *fakeChat) { s.OpenSockets = 0 }, ops.Critical},
		{"a fault", func(s *fakeChat) { s.Fault = "rate limited" }, ops.Warning},
		{"a recycled socket that Slack still counts", func(s *fakeChat) { s.Connections = 3 }, ops.OK},
		{"somebody else's socket", func(s *fakeChat) { s.Connections, s.ForeignConnections = 3, 1 }, ops.Warning},
		{"scopes not known yet", func(s *fakeChat) { s.GrantedScopes = nil }, ops.Unknown},
		{"a scope is missing", func(s *fakeChat) { s.NeededScopes = append(s.NeededScopes[:2:2], "users:read") }, ops.Critical},
	}
	for _, tt := range tests {
		state := connectedChat
		tt.state(&state)
		got := max(databases.SlackSocketsSection(state.State()).Severity, databases.SlackScopesSection(state.State()).Severity)
		if got != tt.want {
			t.Errorf("%s: got %s, want %s", tt.name, got, tt.want)
		}
	}
}

func TestPingShowsOnlyReadableDatabases(t *testing.T) {
	call, err := All(Tools{Targets: shopTargets, Reader: fakeReader(fakePostgres{})}).ParseLine("ping")
	if err != nil {
		t.Fatal(err)
	}
	view, err := call.Answer(t.Context(), ana, []ops.Target{reporting})
	if err != nil || len(view.Parts) != 1 || view.Parts[0].Section.Title != "reporting" {
		t.Errorf("got %s, %v, want only reporting", view.FormatText(), err)
	}
}
