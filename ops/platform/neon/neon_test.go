package neon

import (
	"context"
	"fmt"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/platform/restorepoint"
	"github.com/dbbot/dbbot/ops/testkit/emulator"
)

var requestedAt = time.Date(2026, 12, 19, 14, 0, 0, 0, time.UTC)

func ignoreProgress(string) {}

func newEmulator() *emulator.Neon {
	return &emulator.Neon{
		Token: "only-for-tests", Project: "shop", Plan: "launch_v3", HistoryRetention: 7 * 24 * time.Hour, MaxManualSnapshots: 10,
		Databases: []string{"orders", "carts"},
	}
}

// newTestBranch returns a branch at an emulator, with short waits.
func newTestBranch(t *testing.T, n *emulator.Neon, token, branch string) *Branch {
	t.Helper()
	server := httptest.NewServer(n)
	t.Cleanup(server.Close)
	b := New(Config{APIURL: server.URL, Token: ops.Secret(token), ProjectID: "shop", BranchName: branch})
	b.waitTimes = restorepoint.WaitTimes{
		CheckInterval: time.Millisecond, AppearTimeout: 20 * time.Millisecond, BusyTimeout: time.Second, FinishTimeout: time.Minute,
	}
	b.service.Pause = func(context.Context, time.Duration) bool { return true }
	return b
}

func TestNeonRestoreHistoryReturnsSnapshotsAndRetention(t *testing.T) {
	t.Parallel()
	n := newEmulator()
	n.AddAutomaticSnapshot("daily", time.Now().Add(-30*time.Hour))
	p, err := newTestBranch(t, n, "only-for-tests", "").ReadHistory(t.Context())
	if err != nil || p.Scope != "the branch main of shop" || p.Plan != "launch_v3" || p.NewPointKind != restorepoint.SnapshotPoint {
		t.Errorf("history = %+v, %v, want main of shop on launch_v3, with snapshots", p, err)
	}
	if len(p.Points) != 1 || !p.Points[0].IsAutomatic {
		t.Errorf("points = %+v, want one automatic point", p.Points)
	}
	if !slices.Equal(p.Databases, []string{"carts", "orders"}) || time.Since(p.EarliestMoment).Round(time.Hour) != 7*24*time.Hour {
		t.Errorf("history = %+v, want both databases and 7 days", p)
	}
	if strings.Contains(fmt.Sprintf("%+v", p), emulator.UnrequestedSecret) {
		t.Error("the history has a secret, want none")
	}
}

// If the plan allows no more snapshots, the restore point is a moment in the history. Without a history, there is no restore point.
func TestNeonRestorePointFallsBackToTimeAtSnapshotLimit(t *testing.T) {
	t.Parallel()
	n := newEmulator()
	n.MaxManualSnapshots = 0
	now := time.Now().UTC()
	point, err := newTestBranch(t, n, "only-for-tests", "").EnsureCanRestoreNow(t.Context(), restorepoint.PointName(1, requestedAt), now, ignoreProgress)
	if err != nil || point.Name != "" || !point.At.Equal(now) || !point.ExpiresAt.Equal(now.Add(n.HistoryRetention)) {
		t.Errorf("point = %+v, %v, want the current moment, expiring with the history", point, err)
	}
	n = newEmulator()
	n.MaxManualSnapshots, n.HistoryRetention = 0, 0
	point, err = newTestBranch(t, n, "only-for-tests", "").EnsureCanRestoreNow(t.Context(), restorepoint.PointName(1, requestedAt), now, ignoreProgress)
	if err == nil || !strings.Contains(ops.ErrorMessageWithHint(err, err.Error()), "limit exceeded") {
		t.Errorf("without history: point = %+v, %v, want a limit error", point, err)
	}
}

// A snapshot can be restored even if it is older than the history. That takes two steps.
func TestNeonSnapshotOlderThanHistoryCanBeRestored(t *testing.T) {
	t.Parallel()
	n := newEmulator()
	n.HistoryRetention = time.Hour
	old := time.Now().Add(-50 * time.Hour).UTC()
	n.AddAutomaticSnapshot("nightly", old)
	b := newTestBranch(t, n, "only-for-tests", "")
	point := restorepoint.Point{Name: "nightly", At: old}
	copyName, retainedName := restorepoint.TemporaryCopyName(1, requestedAt), restorepoint.RetainedCopyName(2, requestedAt)
	if err := b.CreateCopy(t.Context(), point, copyName, ignoreProgress); err != nil || !n.DataMoment(copyName).Equal(old) {
		t.Errorf("got %v, data of %s, want data of %s", err, n.DataMoment(copyName), old)
	}
	err := b.RestoreInPlace(t.Context(), point, retainedName, ignoreProgress)
	if err != nil || !n.DataMoment("main").Equal(old) || !slices.Contains(n.BranchNames(), retainedName) {
		t.Errorf("got %v, data of %s, branches %q, want data of %s and the retained branch",
			err, n.DataMoment("main"), n.BranchNames(), old)
	}
	err = b.RestoreInPlace(t.Context(), restorepoint.Point{At: old}, restorepoint.RetainedCopyName(3, requestedAt), ignoreProgress)
	if err == nil || !strings.Contains(err.Error(), "keeps no history") {
		t.Errorf("error = %v, want that Neon keeps no history", err)
	}
}

func TestWrongNeonTokenProjectOrBranchIsExplained(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct{ name, token, project, branch, wantText string }{
		{"another key", "stolen", "shop", "", "does not accept the token"},
		{"another project", "only-for-tests", "other", "", "cannot find the project “shop”"},
		{"another branch", "only-for-tests", "shop", "staging", "has no branch “staging”"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			n := newEmulator()
			n.Project = tt.project
			_, err := newTestBranch(t, n, tt.token, tt.branch).ReadHistory(t.Context())
			if err == nil || !strings.Contains(ops.ErrorMessageWithHint(err, err.Error()), tt.wantText) {
				t.Errorf("error = %v, want %q", err, tt.wantText)
			}
		})
	}
}

// After a restore, the retained branch has the earlier history, so a later moment of that history can still be restored.
func TestNeonCanRestoreLaterMomentAfterEarlierRestore(t *testing.T) {
	t.Parallel()
	n := newEmulator()
	b := newTestBranch(t, n, "only-for-tests", "")
	now := time.Now().UTC()
	far, nearer := now.Add(-time.Hour), now.Add(-15*time.Minute)
	for i, moment := range []time.Time{far, nearer} {
		err := b.RestoreInPlace(t.Context(), restorepoint.Point{At: moment}, restorepoint.RetainedCopyName(int64(i), requestedAt), ignoreProgress)
		if err != nil || !n.DataMoment("main").Equal(moment) {
			t.Errorf("got %v, data of %s, want data of %s", err, n.DataMoment("main"), moment)
		}
	}
	copyName := restorepoint.TemporaryCopyName(5, requestedAt)
	if err := b.CreateCopy(t.Context(), restorepoint.Point{At: nearer.Add(time.Minute)}, copyName, ignoreProgress); err != nil ||
		!n.DataMoment(copyName).Equal(nearer.Add(time.Minute)) {
		t.Errorf("got %v, a copy of %s, want one minute after %s", err, n.DataMoment(copyName), nearer)
	}
	p, err := b.ReadHistory(t.Context())
	if err != nil || len(p.Copies) != 3 || p.OutageWarning == "" {
		t.Fatalf("history = %+v, %v, want 3 copies and an outage warning", p, err)
	}
	for _, c := range p.Copies {
		if strings.Contains(c.NoDeleteReason, "main") || strings.Contains(c.NoDeleteReason, "Delete") && c.Name == restorepoint.RetainedCopyName(0, requestedAt) {
			t.Errorf("%s cannot be deleted: %s, want no such reason", c.Name, c.NoDeleteReason)
		}
	}
}

// dbbot does not offer moments whose history was in a deleted branch.
func TestHistoryOfDeletedRetainedNeonBranchIsNotOffered(t *testing.T) {
	t.Parallel()
	b := newTestBranch(t, newEmulator(), "only-for-tests", "")
	kept := restorepoint.RetainedCopyName(1, requestedAt)
	if err := b.RestoreInPlace(t.Context(), restorepoint.Point{At: time.Now().Add(-time.Hour)}, kept, ignoreProgress); err != nil {
		t.Fatal(err)
	}
	if err := b.DeleteCopy(t.Context(), kept); err != nil {
		t.Fatal(err)
	}
	if p, err := b.ReadHistory(t.Context()); err != nil || time.Since(p.EarliestMoment) > time.Minute {
		t.Errorf("earliest moment = %s, %v, want the time of the restore", p.EarliestMoment, err)
	}
}

// Preview branches can fill the free plan, which has ten branches, and a restore needs one more. The error says how to make room.
func TestNeonBranchLimitErrorSuggestsDeletingBranches(t *testing.T) {
	t.Parallel()
	n := newEmulator()
	n.MaxBranches = 1
	b, point := newTestBranch(t, n, "only-for-tests", ""), restorepoint.Point{At: time.Now().Add(-time.Hour)}
	for _, err := range []error{
		b.CreateCopy(t.Context(), point, restorepoint.TemporaryCopyName(1, requestedAt), ignoreProgress),
		b.RestoreInPlace(t.Context(), point, restorepoint.RetainedCopyName(2, requestedAt), ignoreProgress),
	} {
		text := ops.ErrorMessageWithHint(err, "")
		if !strings.Contains(text, "does not allow more branches") || !strings.Contains(text, "/db branches") {
			t.Errorf("error = %q, want the branch limit and /db branches", text)
		}
	}
}

// Other operations run in the same project, for example for preview branches, and Neon repeats failed operations.
func TestCreateCopySucceedsAfterNeonRetriesOperation(t *testing.T) {
	t.Parallel()
	n := newEmulator()
	b := newTestBranch(t, n, "only-for-tests", "")
	n.FailNextChange()
	if err := b.CreateCopy(t.Context(), restorepoint.Point{At: time.Now()}, restorepoint.TemporaryCopyName(1, requestedAt), ignoreProgress); err != nil {
		t.Error(err)
	}
}

// People see the changes to the schema before they approve a restore.
func TestNeonSchemaComparisonReturnsDiffLinesPerDatabase(t *testing.T) {
	t.Parallel()
	n := newEmulator()
	b := newTestBranch(t, n, "only-for-tests", "")
	n.SchemaDiff = "--- a/shop\n+++ b/shop\n@@ -1,3 +1,3 @@\n CREATE TABLE public.orders (\n--- Name: note\n+    total numeric,\n-    note text\n \n"
	diffs, ok, err := b.CompareSchemas(t.Context(), restorepoint.Point{At: time.Now().Add(-time.Hour)})
	want := []string{" CREATE TABLE public.orders (", "+    total numeric,", "-    note text"}
	if !ok || err != nil || len(diffs) != 2 || !slices.Equal(diffs["orders"], want) {
		t.Errorf("got %q, %v, %v, want %q for both databases", diffs, ok, err, want)
	}
	n.AddAutomaticSnapshot("old", time.Now().Add(-30*24*time.Hour))
	if _, ok, err := b.CompareSchemas(t.Context(), restorepoint.Point{
		Name: "old", At: time.Now().Add(-30 * 24 * time.Hour),
	}); ok || err != nil {
		t.Errorf("comparison with a snapshot = %v, %v, want false and no error", ok, err)
	}
}

// Copies of a protected branch have new passwords, so that nobody who has one of them can log in to the live database.
func TestReadCopyPasswordReturnsNewPasswordOfProtectedNeonBranch(t *testing.T) {
	t.Parallel()
	for _, password := range []string{"", "new/pass word"} {
		n := newEmulator()
		n.CopyPassword = password
		b, name := newTestBranch(t, n, "only-for-tests", ""), restorepoint.TemporaryCopyName(1, requestedAt)
		if err := b.CreateCopy(t.Context(), restorepoint.Point{At: time.Now()}, name, ignoreProgress); err != nil {
			t.Fatal(err)
		}
		if got, err := b.ReadCopyPassword(t.Context(), name, "orders", "owner"); err != nil || got.Reveal() != password {
			t.Errorf("password = %q, %v, want %q", got.Reveal(), err, password)
		}
		if _, err := b.ReadCopyPassword(t.Context(), name, "nowhere", "owner"); (err == nil) != (password == "") {
			t.Errorf("another database: error = %v, want one only if copies have new passwords", err)
		}
	}
}
