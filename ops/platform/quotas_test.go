package platform_test

import (
	"fmt"
	"maps"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/platform/quota"
	"github.com/dbbot/dbbot/ops/testkit/emulator"
)

func TestNeonQuotasFollowPlanAndCustomersOwnLimits(t *testing.T) {
	t.Parallel()
	type figures = map[quota.Resource]string
	for name, test := range map[string]struct {
		plan         string
		computeQuota int64
		want         figures
	}{
		"free":              {"free_v3", 0, figures{quota.Storage: "3/9", quota.ComputeTime: "1/360000", quota.Transfer: "2/5000000000"}},
		"free with a quota": {"free_v2", 60, figures{quota.Storage: "3/9", quota.ComputeTime: "1/60", quota.Transfer: "2/5000000000"}},
		"paid":              {"launch_v3", 0, figures{quota.Storage: "3/9"}},
		"paid with a quota": {"scale", 900000, figures{quota.Storage: "3/9", quota.ComputeTime: "1/900000"}},
	} {
		n := newNeonEmulator()
		n.Plan = test.plan
		n.SetUsage(emulator.NeonUsage{
			ComputeSeconds: 1, TransferBytes: 2, BranchSize: 3, BranchSizeLimit: 9, ComputeQuota: test.computeQuota,
		})

		quotas, err := newNeonBranch(t, n).ReadQuotas(t.Context())
		got := figures{}
		for _, q := range quotas {
			got[q.Resource] = fmt.Sprintf("%d/%d", q.Used, q.Limit)
		}
		if err != nil || !maps.Equal(got, test.want) {
			t.Errorf("%s: got %v, %v, want %v", name, got, err, test.want)
		}
	}
}

func TestNeonActivityIgnoresOtherBranches(t *testing.T) {
	t.Parallel()
	n := newNeonEmulator()
	n.AddPreviewBranch("preview/busy", time.Now(), 0)
	branch := newNeonBranch(t, n)
	if got, err := branch.ReadActivity(t.Context()); err != nil || got.IsActive || !got.IsSuspended {
		t.Errorf("without a query: got %+v, %v, want a suspended compute", got, err)
	}

	queryAt := time.Now().Truncate(time.Second)
	n.RecordQuery(queryAt)
	got, err := branch.ReadActivity(t.Context())
	if err != nil || !got.IsActive || !got.LastActiveAt.Equal(queryAt) || got.SuspendTimeout != 5*time.Minute {
		t.Errorf("after a query: got %+v, %v, want an active compute with the time of the query", got, err)
	}
}

func TestSupabaseQuotaIsWhereDiskBecomesReadOnly(t *testing.T) {
	t.Parallel()
	s := &emulator.Supabase{DiskBytes: 1000, UsedDiskBytes: 400}
	project := newSupabaseProject(t, s)
	want := quota.Quota{Provider: "Supabase", Resource: quota.Disk, Used: 400, Limit: 950}
	if got, err := project.ReadQuotas(t.Context()); err != nil || len(got) != 1 || got[0] != want {
		t.Errorf("got %+v, %v, want %+v", got, err, want)
	}

	s.InjectFaults(emulator.InjectedFault{Method: http.MethodGet, Status: http.StatusForbidden})
	_, err := project.ReadQuotas(t.Context())
	if got := ops.ErrorMessageWithHint(err, ""); !strings.Contains(got, "“Disk Config”") {
		t.Errorf("after a refusal: got %q, want the missing permission", got)
	}
}
