package coordination

import (
	"strings"
	"testing"

	"github.com/dbbot/dbbot/ops/testkit"
)

func TestAllCoordinatorFeaturesWorkOnRedisCluster(t *testing.T) {
	testkit.SkipIfShort(t)
	nodes := startCluster(t, "--maxmemory", "64mb", "--maxmemory-policy", "noeviction")
	for name, url := range map[string]string{
		"one node named": nodes[1].url + "?cluster=true",
		"two named":      nodes[0].url + "?addr=" + nodes[2].address(),
	} {
		t.Run(name, func(t *testing.T) {
			runCommand(t, openCoordinator(t, nodes[0].url), "FLUSHALL")
			runCommand(t, openCoordinator(t, nodes[1].url), "FLUSHALL")
			runCommand(t, openCoordinator(t, nodes[2].url), "FLUSHALL")
			first, second := openCoordinator(t, url), openCoordinator(t, url)
			checkAllFeatures(t, first, second)
			if err := first.Ping(t.Context()); err != nil {
				t.Error(err)
			}
		})
	}
}

// The keys of a dead node are gone. Calls about them end in time with this process's own answer, and all other keys still work.
func TestKeysAreClaimedOnceWithDeadRedisClusterNode(t *testing.T) {
	testkit.SkipIfShort(t)
	nodes := startCluster(t)
	first := openCoordinator(t, nodes[0].url+"?addr="+nodes[1].address()+"&addr="+nodes[2].address())
	if err := first.Ping(t.Context()); err != nil {
		t.Fatal(err)
	}
	nodes[2].kill()
	for i := range 40 {
		key := strings.Repeat("x", i)
		if !first.TryClaimKey(t.Context(), key) || first.TryClaimKey(t.Context(), key) {
			t.Errorf("key %d was claimed never or repeatedly, want once", i)
		}
	}
}
