package app

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/cmd/dbbot/config/configtest"
	"github.com/dbbot/dbbot/cmd/dbbot/programtest"
	"github.com/dbbot/dbbot/cmd/dbbot/terminal"
	"github.com/dbbot/dbbot/commands"
	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/commandtest"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

func TestAskAnswersQuestionsFromRealServer(t *testing.T) {
	t.Parallel()
	vars := map[string]string{"DATABASE_URL": programtest.TakeDatabases(t).ReaderURL("orders")}
	code, out, errs := programtest.Run(t, vars, "ask", "ping")
	if code != 0 || !strings.Contains(out, "PostgreSQL 1") || errs != "" {
		t.Errorf("exit %d, want 0, the server's version and no errors:\n%s%s", code, out, errs)
	}
	for _, words := range [][]string{{"ask", "status"}, {"ask", "whoami"}, {"ask", "help status"}} {
		code, out, errs := programtest.Run(t, vars, words...)
		if code > 1 || out == "" || errs != "" || hasFailedCheck(out) {
			t.Errorf("%v: exit %d, want 0 or 1, a complete answer and no errors:\n%s%s", words, code, out, errs)
		}
	}
}

// hasFailedCheck reports whether an answer names a check that was not possible. On a busy machine, one may be too slow.
func hasFailedCheck(text string) bool {
	for line := range strings.Lines(text) {
		if strings.Contains(line, "Not checked") && !strings.Contains(line, "took longer than") {
			return true
		}
	}
	return false
}

// Every question works at a terminal, as text and as JSON, or says what is missing there.
func TestEveryQuestionWorksAtTerminalAsTextAndJSON(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	vars := map[string]string{"DATABASE_URL": programtest.TakeDatabases(t).ReaderURL("orders")}
	for _, about := range commands.All(commands.Tools{}).Commands() {
		if about.Risk != ops.RiskRead {
			continue
		}
		_, text, lacks := programtest.Run(t, vars, "ask", commandtest.AdaptExample(about))
		_, out, errs := programtest.Run(t, vars, "ask", "--json", commandtest.AdaptExample(about))
		var document answer.Document
		if lacks == "" && (text == "" || errs != "" || json.Unmarshal([]byte(out), &document) != nil) || lacks != errs {
			t.Errorf("%s: want an answer as text and as JSON, or the same error twice; got:\n%s%s\n%s%s",
				about.Example, text, lacks, out, errs)
		}
	}
}

func TestAskUnreachableDatabaseExitsWithOneAndHidesPassword(t *testing.T) {
	t.Parallel()
	vars := map[string]string{"DATABASE_URL": "postgres://reader:swordfish@" + clustertest.UnusedAddress(t) + "/orders"}
	code, out, errs := programtest.Run(t, vars, "ask", "status orders")
	if code != 1 || !strings.Contains(out, "orders") || strings.Contains(out, "swordfish") || errs != "" { // cron would mail everything on standard error
		t.Errorf("exit %d, want 1 and an answer about orders without password or errors:\n%s%s", code, out, errs)
	}
}

func TestAskLogsWarningsIfLogLevelIsDebug(t *testing.T) {
	t.Parallel()
	path := configtest.WriteFile(t, configtest.SmallFile+"log: {level: debug}\n")
	code, _, errs := programtest.Run(t, map[string]string{"DATABASE_URL": "postgres://reader:swordfish@" + clustertest.UnusedAddress(t) + "/orders"}, "ask", "-c", path, "status")
	if code != 1 || !strings.Contains(errs, "level=WARN") || strings.Contains(errs, "swordfish") {
		t.Errorf("exit %d, want 1 and a warning without the password:\n%s", code, errs)
	}
}

func TestEachSeverityMapsToItsExitCode(t *testing.T) {
	t.Parallel()
	for severity, want := range map[ops.Severity]terminal.ExitCode{
		ops.NoSeverity: terminal.ExitSuccess, ops.OK: terminal.ExitSuccess, ops.Unknown: terminal.ExitUnknown, ops.Warning: terminal.ExitFailure, ops.Critical: terminal.ExitFailure,
	} {
		if got := terminal.ExitCodeOf(severityExitCode(severity)); got != want {
			t.Errorf("%q ends with %d, want %d", severity, got, want)
		}
	}
}
