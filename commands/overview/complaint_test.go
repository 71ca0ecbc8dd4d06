package overview_test

import (
	"strings"
	"testing"

	. "github.com/dbbot/dbbot/commands/commandtest"
	. "github.com/dbbot/dbbot/commands/wiredtest"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/status/postgres"
)

func TestComplaintsAreNeverGreenButQuestionsAre(t *testing.T) {
	tools := NewStatusTools(FakeStatus{Orders.Database: HealthyStatus(Orders)}, Orders)
	for _, line := range []string{
		"new users cannot sign up", "checkout is broken", "the site is down", "down", "nothing works", "customers get errors",
		"why is orders down?", "the app hangs", "sales dropped to zero", `{ message: "The upstream server is timing out" }`,
		"socket hang up", "502 Bad Gateway", "503 Service Unavailable", "Something went wrong", "white screen", "ORDERS IS NOT RESPONDING!!",
	} {
		if got := Ask(t, tools, Ana, line).FirstAnswer(); got.Severity <= ops.OK || !strings.Contains(got.FormatText(), "rolled back") {
			t.Errorf("%s: got %s, want no OK, and the share of rollbacks", line, got.FormatText())
		}
	}

	for _, line := range []string{"status", "status orders", "orders", "is orders down?", "is everything ok", "all good?", "what's up", "any problems?"} {
		if got := Ask(t, tools, Ana, line).FirstAnswer(); got.Severity != ops.OK {
			t.Errorf("%s: got %s, want OK", line, got.FormatText())
		}
	}
}

func TestComplaintNamesAHighShareOfRollbacksUnlessTheStatusHasAProblem(t *testing.T) {
	failing := HealthyStatus(Orders)
	failing.Counters.Value.Recent = &postgres.CounterValues{Commits: 100, Rollbacks: 200}
	for want, status := range map[string]postgres.Status{
		"67% of the transactions on orders are rolled back": failing, "orders is down": DownStatus(Orders),
	} {
		tools := NewStatusTools(FakeStatus{Orders.Database: status}, Orders)
		if got := Ask(t, tools, Ana, "new users cannot sign up").FirstAnswer().Title; got != want {
			t.Errorf("title = %q, want %q", got, want)
		}
	}
}

func TestStoredCallOfComplaintIsNeverGreen(t *testing.T) {
	all := AllCommands(NewStatusTools(FakeStatus{Orders.Database: HealthyStatus(Orders)}, Orders))
	for line, want := range map[string]ops.Severity{"checkout is broken": ops.Unknown, "502 Bad Gateway": ops.Unknown, "status": ops.OK} {
		call, err := all.ParseLine(line)
		for range 2 { // as Refresh does
			if err == nil {
				call, err = all.Bind(ops.ParseCommandCall(call.Call.String()))
			}
		}
		if err != nil {
			t.Fatal(err)
		}

		if view, err := call.Answer(t.Context(), Ana, call.Targets); err != nil || view.Verdict() != want {
			t.Errorf("%s: got %s, %v; want %s", line, view.FormatShortAndDetails(), err, want)
		}
	}
}
