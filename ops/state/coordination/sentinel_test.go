package coordination

import (
	"fmt"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

func TestCoordinatorFollowsSentinelFailover(t *testing.T) {
	testkit.SkipIfShort(t)
	master := startServer(t, 0)
	host, port, _ := strings.Cut(master.address(), ":")
	replica := startServer(t, 0, "--replicaof", host, port)
	sentinel := startSentinel(t, master)
	url := fmt.Sprintf("%s?master_name=shop&addr=127.0.0.1:%d", sentinel.url, clustertest.FreePort(t)) // nobody answers at the second address
	first, second := openCoordinator(t, url), openCoordinator(t, url)
	waitFor(t, "the Sentinel names the master", func() bool { return first.Ping(t.Context()) == nil && second.Ping(t.Context()) == nil })
	checkAllFeatures(t, first, second)
	waitFor(t, "the Sentinel knows the replica", func() bool {
		client := clientOf(openCoordinator(t, sentinel.url))
		replicas, err := client.Do(t.Context(), "SENTINEL", "REPLICAS", "shop").Slice()
		return err == nil && len(replicas) == 1
	})

	master.kill()
	if !first.TryClaimKey(t.Context(), "while nobody is master") || first.TryClaimKey(t.Context(), "while nobody is master") {
		t.Error("without a master a key was claimed never or repeatedly, want once")
	}
	waitFor(t, "the replica is the master", func() bool {
		info, err := clientOf(first).Info(t.Context()).Result()
		return err == nil && strings.Contains(info, "role:master")
	})
	if info, err := clientOf(openCoordinator(t, replica.url)).Info(t.Context()).Result(); err != nil ||
		!strings.Contains(info, "role:master") {
		t.Errorf("INFO of the replica = %s, %v; want role:master", info, err)
	}
	waitFor(t, "both share again", func() bool {
		key := ops.NewReference()
		return first.TryClaimKey(t.Context(), key) && !second.TryClaimKey(t.Context(), key)
	})
}

func TestBrokenSentinelIsExplainedAndClaimsStillWork(t *testing.T) {
	testkit.SkipIfShort(t)
	for name, tt := range map[string]struct{ url, wantText string }{
		"nobody there": {"redis://" + clustertest.UnusedAddress(t) + "?master_name=shop&addr=" + clustertest.UnusedAddress(t), "No Sentinel knows"},
		"another name": {startSentinel(t, startServer(t, 0)).url + "?master_name=other", "No Sentinel knows"},
		"no Sentinel":  {startServer(t, 0).url + "?master_name=shop", "No Sentinel knows"},
		"silent":       {startSilentServer(t) + "?master_name=shop", ""},
		"no password":  {startSentinel(t, startServer(t, 0, "--requirepass", "right")).url + "?master_name=shop", "did not accept"},
		"a wrong one":  {startSentinel(t, startServer(t, 0, "--requirepass", "right")).url + "?master_name=shop&password=wr0ng", "did not accept"},
	} {
		c := openCoordinator(t, tt.url)
		if err := c.Ping(t.Context()); err == nil || !strings.Contains(err.Error(), tt.wantText) {
			t.Errorf("%s: error = %v, want %q", name, err, tt.wantText)
		}
		if !c.TryClaimKey(t.Context(), "Ev1") || c.TryClaimKey(t.Context(), "Ev1") {
			t.Errorf("%s: a key was claimed never or repeatedly, want once", name)
		}
	}
}
