package inventory

import (
	"reflect"
	"testing"

	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

func TestInventoryIsEqualAfterDumpAndRestore(t *testing.T) {
	testkit.SkipIfShort(t)
	from := clustertest.NewDatabase(t)
	clustertest.Exec(t, from, richSchemaSQL)
	before := readInventory(t, from)
	for name, args := range map[string][]string{"whole": nil, "as for a scratch database": {"--no-owner", "--no-privileges"}} {
		after := readInventory(t, dumpAndRestore(t, from, args...))
		if differences := Compare(before, after); len(differences) > 0 {
			t.Errorf("%s: differences = %q, want none\n%+v\n%+v", name, differences, before, after)
		}
		for kind, sum := range before.ObjectDigests {
			if after.ObjectDigests[kind] != sum {
				t.Errorf("%s: digest of %s = %s, want %s", name, kind, after.ObjectDigests[kind], sum)
			}
		}
		if !reflect.DeepEqual(before.ObjectCounts, after.ObjectCounts) {
			t.Errorf("object counts = %v, want %v", after.ObjectCounts, before.ObjectCounts)
		}
	}
	t.Log(before.ObjectCounts)
}
