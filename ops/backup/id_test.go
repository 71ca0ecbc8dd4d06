package backup

import (
	"strings"
	"testing"
	"time"
)

func TestBackupIDContainsDatabaseAndUTCStartTime(t *testing.T) {
	at := time.Date(2026, 11, 23, 4, 0, 0, 0, time.FixedZone("", 3600))
	for _, database := range []string{"orders", "orders-eu", "a", "shop_2.x", "orders-20250101-000000-0000"} {
		one := NewID(database, at)
		if one.Database() != database || !strings.HasPrefix(string(one), database+"-20261123-030000-") || len(one) != len(database)+21 {
			t.Errorf("database %s: ID = %s of %q, want the database, the time in UTC and a suffix",
				database, one, one.Database())
		}
		if want := database + "/" + string(one) + "/manifest.json"; one.FilePath(ManifestFile) != want {
			t.Errorf("path of the manifest = %s, want %s", one.FilePath(ManifestFile), want)
		}
	}
	for _, bad := range []ID{"", "orders", "orders-20261123-030000", "orders-20261123-030000-xyz1", "Orders-20261123-030000-7f3a", "../x-20261123-030000-7f3a", "-20261123-030000-7f3a", "a/b-20261123-030000-7f3a"} {
		if database := bad.Database(); database != "" {
			t.Errorf("database of the invalid ID %s = %q, want none", bad, database)
		}
	}
}
