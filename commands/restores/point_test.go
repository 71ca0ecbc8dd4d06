package restores_test

import (
	"strings"
	"testing"
	"time"

	"github.com/dbbot/dbbot/commands/command"
	. "github.com/dbbot/dbbot/commands/commandtest"
	"github.com/dbbot/dbbot/ops/platform/vercel"
)

// "2h" becomes a fixed time, so that the approvers approve the same moment. If no provider can return to this moment,
// dbbot takes the backup from before it.
func TestRelativeTimeSelectsBackupFromBeforeIt(t *testing.T) {
	t.Parallel()
	_, tools := restoreTools(NightlyBackups())
	call, err := AllCommands(tools).ParseLine("restore copy orders 2h ago")
	if err != nil || !strings.HasPrefix(FormatBoundCall(call), "restore copy 20") {
		t.Errorf("got %q, %v, want restore copy with a fixed time", FormatBoundCall(call), err)
	}
	for word, want := range map[string]string{
		"2026-11-22T12:00Z": "orders-20261122-030000-7f3a",
		"2020-01-01T00:00Z": "orders-20261114-030000-7f3a",
		"2026-12-19T14:05Z": "orders-20261123-030000-7f3a",
	} {
		_, b, err := tools.FindBackupBeforeOrOldest(t.Context(), Orders, word)
		if err != nil || string(b.ID) != want {
			t.Errorf("%s: backup = %s, %v, want %s", word, b.ID, err, want)
		}
	}
	live := time.Date(2026, 11, 22, 12, 0, 0, 0, time.UTC)
	builtAt := live.AddDate(0, 0, -2)
	bad := vercel.Deployment{ID: "bad", State: vercel.Ready, WasLive: true, ReadyAt: builtAt, ChecksCompletedAt: live}
	good := vercel.Deployment{ID: "good", ReadyAt: live.AddDate(0, 0, -5)}
	for name, now := range map[string]vercel.Production{
		"live": {LiveDeployment: "bad"},
		"rolled back": {
			LiveDeployment: "good",
			LastChange:     vercel.LastChange{Kind: vercel.Rollback, From: "bad", To: "good"},
		},
	} {
		deployments := &FakeDeployments{Production: now, Builds: []vercel.Deployment{bad, good}}
		tools.Apps = []command.App{{Name: "web", Target: Orders, Deployments: deployments}}
		_, b, err := tools.FindBackupBeforeOrOldest(t.Context(), Orders, command.LastReleaseWord)
		if err != nil || string(b.ID) != "orders-20261122-030000-7f3a" {
			t.Errorf("before the release, %s: backup = %s, %v, want that of November 22", name, b.ID, err)
		}
	}
	_, err = ParseChange(t, tools, "restore 2020-01-01T00:00Z over orders").Plan(t.Context())
	if err == nil || !strings.HasPrefix(err.Error(), "No backup of orders is from before 2020-01-01 00:00 UTC.") {
		t.Errorf("before the oldest backup: error = %v, want that there is none", err)
	}
}
