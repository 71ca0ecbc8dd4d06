package endtoend

import (
	"strings"
	"testing"

	"github.com/dbbot/dbbot/bot/workspace"
	"github.com/dbbot/dbbot/cmd/dbbot/endtoend/worldtest"
	"github.com/dbbot/dbbot/cmd/dbbot/programtest"
	"github.com/dbbot/dbbot/ops/testkit"
)

func TestAskPrintsCompleteCSVOrNothing(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	databases := programtest.TakeDatabases(t)
	w := worldtest.NewWorld(t, databases, 1, func(w *worldtest.World) { w.AddQueryShop(t, databases) })

	for _, tt := range []struct {
		words                  []string
		wantOutput, wantStderr string
	}{
		{[]string{"query", `SELECT -5 AS "=n", '@a' AS t`, "shop"}, "'=n,t\n-5,'@a\n", "1 row"},
		{[]string{"query", "SELECT '+49' AS t", "shop"}, "t\n'+49\n", "1 value got an apostrophe"},
		{[]string{"--exact", "query", `SELECT '+49' AS "=t"`, "shop"}, "=t\n+49\n", "1 row"},
		{[]string{"--exact", "query", "SELECT 1", "trial"}, "", "CSV files are off for trial."},
		{[]string{"--csv=false", "--exact", "query", "SELECT 1", "shop"}, "", "--exact is only for --csv."},
		{[]string{"query", "SELECT generate_series(0, 100000)", "shop"}, "", "more than 100,000 rows"},
		{[]string{"query", "SELECT 1", "trial"}, "", "CSV files are off for trial."},
		{[]string{"status", "shop"}, "", "only for the rows of a query"},
		{[]string{"--json", "query", "SELECT 1", "shop"}, "", "cannot be combined"},
	} {
		var output, stderr programtest.LockedBuffer
		args := append([]string{"ask", "--config", w.File, "--csv"}, tt.words...)
		code := programtest.Program.Run(t.Context(), args, w.LookupEnv, &output, &stderr)

		wantCode := 0
		if tt.wantOutput == "" {
			wantCode = 2
		}
		if code != wantCode || output.String() != tt.wantOutput || !strings.Contains(stderr.String(), tt.wantStderr) {
			t.Errorf("%q: exit %d, output %q, errors %q; want %d, %q and %q",
				tt.words, code, output.String(), stderr.String(), wantCode, tt.wantOutput, tt.wantStderr)
		}
	}
}

// exportConversation is with Ana, who may export rows of the shop.
type exportConversation struct {
	*worldtest.Conversation
	slack *workspace.Server
}

func startExportConversation(t *testing.T) exportConversation {
	t.Helper()
	databases := programtest.TakeDatabases(t)
	w, slack := worldtest.NewEmptyWorld(t, databases)
	w.AddQueryShop(t, databases)
	w.Serve(t, w.OpenListener(t, "U0ANA"), 2)
	return exportConversation{worldtest.NewConversation(t, w), slack}
}

func (e exportConversation) showRows() {
	e.ResetRateLimits()
	e.PlaySteps("ana> /db query SELECT '+4915112345678' AS phone shop", "bot to ana: 1 row…")
}

func TestExportAsksSlackAboutPersonAgain(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	c := startExportConversation(t)
	c.showRows()
	expectRefusal := func(text string) {
		t.Helper()
		c.ResetRateLimits()
		c.PlaySteps("ana clicks Send as CSV", "bot to ana, finally: "+text)
	}

	c.slack.FailCalls(workspace.CallFault{Method: "users.info", Error: "service_unavailable", Times: -1})
	expectRefusal("dbbot could not read your account from Slack. …")
	c.slack.ClearFaults()

	c.slack.FailCalls(workspace.CallFault{Method: "usergroups.users.list", Error: "service_unavailable", Times: -1})
	expectRefusal("…dbbot could not read from Slack whether you are a member. …")
	c.slack.ClearFaults()

	testkit.FailOnError(t, c.slack.SetUsergroup("S0ENGINEER", []string{"U0BEN"}))
	expectRefusal("Only engineers or leads can read shop (production). Ask one of them.…")

	testkit.FailOnError(t, c.slack.SetKind("U0ANA", workspace.Guest))
	expectRefusal("You are a guest in this workspace…")
	c.ExpectNoMoreMessages()
}

func TestExportCountsApostrophesOrShowsReasonOfSlack(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	c := startExportConversation(t)
	c.showRows()
	c.PlaySteps("ana clicks Send as CSV", "bot to ana directly: …[shop-….csv]",
		"bot to ana, finally: 1 row…1 value got an apostrophe…dbbot ask --csv --exact…")

	const firstStep, lastStep = "files.getUploadURLExternal", "files.completeUploadExternal"
	const askAdministrators = " Ask the workspace's administrators."
	expectReason := func(reason string) {
		t.Helper()
		c.ResetRateLimits()
		c.PlaySteps("ana clicks Send as CSV", "bot to ana, finally: Slack did not accept the file. "+reason+
			" In a terminal, you can run dbbot ask --csv with the same query.")
	}
	for _, tt := range []struct{ method, code, want string }{
		{firstStep, "file_uploads_disabled", "… no file uploads (file_uploads_disabled)." + askAdministrators},
		{firstStep, "storage_limit_reached", "… no space left … (storage_limit_reached)." + askAdministrators},
		{lastStep, "blocked_file_type", "… this type of file (blocked_file_type)." + askAdministrators},
		{lastStep, "a_new_code", "Slack refused files.completeUploadExternal: a_new_code."},
		{firstStep, "internal_error", "Slack refused …: internal_error. Press the button again."},
	} {
		c.slack.FailCalls(workspace.CallFault{Method: tt.method, Error: tt.code})
		expectReason(tt.want)
	}

	testkit.FailOnError(t, c.slack.SetScope("", "files:write", false))
	expectReason("The token lacks the scope files:write. Add all scopes … then reinstall it.")
	c.ExpectNoMoreMessages()
}

func TestAuditLogArrivesAsFilesAndRecordsItsExport(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	c := startExportConversation(t)
	c.PlaySteps(
		"ana> /db export audit log",
		"bot to ana directly: …[audit-….csv]",
		"bot to ana directly: …[audit-….jsonl]",
		"bot to ana, finally: The audit log is in your direct messages with dbbot…",
		"ana> /db audit log",
		"bot to ana, finally: Latest event: audit exported…to Slack, all of it…",
	)
}
