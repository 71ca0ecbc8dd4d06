package platform_test

import (
	"strings"
	"testing"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/platform/restorepoint"
	"github.com/dbbot/dbbot/ops/text/hostvar"
)

func TestShortProviderRetentionWarnsAndNoRetentionIsCritical(t *testing.T) {
	t.Parallel()
	now := time.Now()
	pastOf := func(hours int) restorepoint.History {
		return restorepoint.History{
			Service: "Neon", Scope: "the branch main", Plan: "free",
			EarliestMoment: now.Add(-time.Duration(hours) * time.Hour), LatestMoment: now,
		}
	}
	daily := restorepoint.History{
		Service: "Supabase", Points: []restorepoint.Point{{Name: "1", At: now.Add(-5 * time.Hour)}},
	}
	locked := daily
	locked.NoCopyReason, locked.NoRestoreReason = "Copies are made in the dashboard.", "It takes the add-on."
	for name, tt := range map[string]struct {
		past     restorepoint.History
		want     ops.Severity
		wantText string
	}{
		"a week":    {pastOf(168), ops.OK, "any moment of the last 7 days"},
		"six hours": {pastOf(6), ops.Warning, "less than a weekend"},
		"nothing": {restorepoint.History{
			Service: "Neon", Scope: "the branch main", Plan: "free",
		}, ops.Critical, "keeps no backups of the branch main on the plan free"},
		"daily ones":   {daily, ops.OK, "keeps 1 backup, the newest from 5 h ago"},
		"out of reach": {locked, ops.Warning, "dbbot cannot restore them"},
	} {
		f := tt.past.Finding(hostvar.Advisor{})
		if f.Severity != tt.want || !strings.Contains(f.Summary, tt.wantText) ||
			(f.Fix.Verbatim() == "") != (tt.want == ops.OK) {
			t.Errorf("%s: finding = %+v, want %s with %q", name, f, tt.want, tt.wantText)
		}
	}
}
