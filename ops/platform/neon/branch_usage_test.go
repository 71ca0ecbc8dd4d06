package neon

import (
	"net/http/httptest"
	"slices"
	"testing"
	"time"

	"github.com/dbbot/dbbot/ops/testkit/emulator"
)

func TestNeonBranchUsageReturnsStaleBranchesAndCostOfExtraBranches(t *testing.T) {
	t.Parallel()
	n := &emulator.Neon{Token: "only-for-tests", Project: "shop", Plan: "launch_v3", HistoryRetention: time.Hour}
	now := time.Now()
	for i := range 12 {
		n.AddPreviewBranch("preview/old-"+string(rune('a'+i)), now.Add(-time.Duration(40-i)*24*time.Hour), 30<<20)
	}
	n.AddPreviewBranch("preview/new", now.Add(-time.Hour), 30<<20)
	server := httptest.NewServer(n)
	defer server.Close()
	usage, err := New(Config{APIURL: server.URL, Token: "only-for-tests", ProjectID: "shop"}).ReadBranchUsage(t.Context())
	if err != nil || usage.BranchCount != 14 || usage.ExtraBranchCount() != 4 || usage.MonthlyCost() != 6 {
		t.Fatalf("usage = %+v, %v, want 14 branches, 4 of them extra, for 6 a month", usage, err)
	}
	stale := usage.StaleBranches()
	if len(stale) != 12 || stale[0].Name != "preview/old-a" || stale[0].Size != 30<<20 || now.Sub(stale[0].LastUsedAt) < 39*24*time.Hour {
		t.Errorf("stale branches = %+v, want 12, the oldest first", stale)
	}
	n.Plan = "free_v2"
	usage, err = New(Config{APIURL: server.URL, Token: "only-for-tests", ProjectID: "shop"}).ReadBranchUsage(t.Context())
	if err != nil || usage.ExtraBranchCount() != 0 || usage.IncludedCount != 10 {
		t.Errorf("usage on the free plan = %+v, %v, want 10 included and none extra", usage, err)
	}
}

// DeleteStaleBranches deletes only unused branches, whatever ids it gets: never the default branch, one with children, or one with a
// database that dbbot uses.
func TestDeletingStaleNeonBranchesSparesBranchesInUse(t *testing.T) {
	t.Parallel()
	n := newEmulator()
	now := time.Now()
	for i, name := range []string{"preview/old", "staging", "preview/parent"} {
		n.AddPreviewBranch(name, now.Add(-time.Duration(40-i)*24*time.Hour), 0)
	}
	n.AddPreviewBranch("preview/new", now.Add(-time.Hour), 0)
	b := newTestBranch(t, n, "only-for-tests", "")
	before, err := b.ReadBranchUsage(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	ids := []string{"br-main"}
	for _, other := range before.Others {
		ids = append(ids, other.ID)
		if other.Name == "staging" {
			b.usedHosts = []string{"ep-" + other.ID + ".eu-central-1.aws.neon.tech"}
		}
	}
	n.FailNextChange()
	left, err := b.DeleteStaleBranches(t.Context(), ids, func(int) {})
	if want := []string{"main", "staging", "preview/new"}; err != nil || len(left) != 3 || !slices.Equal(n.BranchNames(), want) {
		t.Errorf("skipped %q, branches = %q, %v, want 3 skipped and %q", left, n.BranchNames(), err, want)
	}
}
