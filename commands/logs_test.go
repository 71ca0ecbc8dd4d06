package commands

import (
	"context"
	"encoding/json"
	"strings"
	"testing"
	"time"

	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/platform/logsource"
	"github.com/dbbot/dbbot/ops/platform/restorepoint"
	"github.com/dbbot/dbbot/ops/postgres"
)

// fakeServerLog emulates a server whose log can or cannot be read.
type fakeServerLog struct {
	host  postgres.Provider
	lines []postgres.ServerLogLine
	fault *ops.Error
	down  *ops.Error // the server does not answer
}

func (w fakeServerLog) QueryJSON(_ context.Context, database, _ string) (asked postgres.ReportHeader, answer postgres.Reading[json.RawMessage]) {
	asked.Target, asked.At = ops.Target{Database: database}, noon
	asked.Server.Value.Provider, asked.Server.Value.User = w.host, "reader"
	answer.Value, _ = json.Marshal(w.lines)
	answer.Fault, asked.Down = w.fault, w.down
	return asked, answer
}

func TestAppLogGroupsErrorsAndShowsFailedBuild(t *testing.T) {
	t.Parallel()
	s, f := newAppFixture(t)
	for range 180 {
		f.logLines = append(f.logLines, logsource.Line{Severity: "ERROR", Message: "Error: column orders.note does not exist, request 4711", RequestPath: "/api/checkout"})
	}
	f.logLines = append(f.logLines, logsource.Line{Severity: "ERROR", Message: "Error: column orders.note does not exist, request 12", RequestPath: "/api/orders"}, logsource.Line{Severity: "ERROR", Message: "<!channel> timeout"})
	text := ask(t, s.tools, ana, "logs web 30m").FormatText()
	for _, want := range []string{"Log of web, production: the last 30 min: critical", "182 lines, of 2 kinds.", "181 times, at /api/checkout, /api/orders", "<!channel> timeout: critical, 1 time"} {
		if !strings.Contains(text, want) {
			t.Errorf("want %q, got %s", want, text)
		}
	}
	f.builds = f.builds[1:] // the newest is now the one whose build failed
	f.logErr = &ops.Error{Message: "Vercel does not allow this token to read the application's log.", Hint: "Open the project's page at Vercel, Logs."}
	if text := ask(t, s.tools, ana, "logs web").FormatText(); !strings.Contains(text, "Open the project's page") || !strings.Contains(text, "The newest build failed: eeeeeee “Typo”") || !strings.Contains(text, "Type error: teapotts") {
		t.Errorf("got %s\nwant the hint and the log of the failed build", text)
	}
	if text := ask(t, s.tools, ana, "logs web errors").FormatText(); strings.Contains(text, "teapotts") {
		t.Errorf("errors only: got %s\nwant no build log", text)
	}
}

func TestDatabaseLogGroupsLinesAndHidesValues(t *testing.T) {
	t.Parallel()
	s, _ := newAppFixture(t)
	line := func(minutes int, severity, message string) postgres.ServerLogLine {
		return postgres.ServerLogLine{At: noon.Add(-time.Duration(minutes) * time.Minute), Severity: severity, Message: message}
	}
	s.tools.Reader = fakeReader(fakeServerLog{lines: []postgres.ServerLogLine{
		line(1, "ERROR", "column \"note\" does not exist"), line(2, "ERROR", "column \"note\" does not exist"), line(3, "LOG", "duration: 1200 ms"),
		line(4, "ERROR", "invalid input syntax for type integer: \"hunter2\""), line(70, "FATAL", "too long ago"),
	}})
	text := ask(t, s.tools, ana, "logs orders").FormatText()
	for _, want := range []string{"Log of orders, production: the last 1 h: critical", "4 lines, of 3 kinds.", "ERROR: column \"note\" does not exist: critical, 2 times", "LOG: duration: 1200 ms"} {
		if !strings.Contains(text, want) {
			t.Errorf("want %q, got %s", want, text)
		}
	}
	if strings.Contains(text, "hunter2") || strings.Contains(text, "too long ago") {
		t.Errorf("got %s\nwant neither row values nor old lines", text)
	}
	if text := ask(t, s.tools, ana, "logs errors of orders for 2h").FormatText(); strings.Contains(text, "duration") || !strings.Contains(text, "FATAL: too long ago") {
		t.Errorf("errors only: got %s\nwant the old FATAL line and no LOG line", text)
	}
	for host, want := range map[postgres.Provider]string{"": "GRANT EXECUTE ON FUNCTION dbbot_log.recent() TO \"reader\"", "Neon": "Neon does not provide PostgreSQL's log. dbbot can show this instead:"} {
		s.tools.Reader = fakeReader(fakeServerLog{host: host, fault: &ops.Error{Message: "not there"}})
		if text := ask(t, s.tools, ana, "logs orders").FormatText(); !strings.Contains(text, want) || !strings.Contains(text, "/db slow orders") {
			t.Errorf("at %q: got %s\nwant %q", host, text, want)
		}
	}
}

// fakeProviderLog emulates a provider that stores PostgreSQL's log.
type fakeProviderLog struct {
	restorepoint.Service
	lines []logsource.Line
	fault error
}

func (k fakeProviderLog) FetchLog(context.Context, time.Time) ([]logsource.Line, bool, error) {
	return k.lines, false, k.fault
}

// If the server's files cannot be read, dbbot reads the provider's log, even while the database does not answer.
func TestDatabaseLogFallsBackToProviderLog(t *testing.T) {
	t.Parallel()
	s, _ := newAppFixture(t)
	s.tools.Reader = fakeReader(fakeServerLog{host: "Supabase", fault: &ops.Error{Message: "not there"}})
	keeps := func(k fakeProviderLog) string {
		s.tools.configure("orders", func(d *command.Database) { d.Provider = k })
		return ask(t, s.tools, ana, "logs orders").FormatText()
	}
	missing := logsource.Line{Severity: "ERROR", Message: "column \"note\" does not exist"}
	text := keeps(fakeProviderLog{lines: []logsource.Line{missing, missing, {Severity: "WARNING", Message: "there is no transaction in progress"}}})
	for _, want := range []string{"3 lines, of 2 kinds.", "ERROR: column \"note\" does not exist: critical, 2 times", "WARNING: there is no transaction", "From its provider's log"} {
		if !strings.Contains(text, want) {
			t.Errorf("want %q, got %s", want, text)
		}
	}
	if text := keeps(fakeProviderLog{fault: &ops.Error{Message: "Supabase does not allow this token to read PostgreSQL's log.", Hint: "It needs analytics_logs_read."}}); !strings.Contains(text, "It needs analytics_logs_read. dbbot can show this instead:") {
		t.Errorf("provider refuses: got %s\nwant its hint", text)
	}
	s.tools.Reader = fakeReader(fakeServerLog{down: &ops.Error{Message: "Nobody listens there."}})
	if text := keeps(fakeProviderLog{lines: []logsource.Line{{Severity: "PANIC", Message: "could not write to file: No space left on device"}}}); !strings.Contains(text, "does not answer. Nobody listens there.") || !strings.Contains(text, "No space left") {
		t.Errorf("database is down: got %s\nwant its error and the provider's log", text)
	}
}
