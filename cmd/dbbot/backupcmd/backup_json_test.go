package backupcmd

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/ops/backup"
)

func TestPrintedBackupJSONHasLegacyHashKeyButStoredManifestDoesNot(t *testing.T) {
	t.Parallel()
	tables := []backup.Table{{Name: "carts", Hash: "3:ab"}}
	var b backup.Backup
	b.Contents = backup.Inventory{Tables: tables, ExtensionTables: tables, MaterializedViews: tables}

	printed, err := json.Marshal(newBackupJSON(b))
	if err != nil || strings.Count(string(printed), `"ValueHash":"3:ab","Hash":"3:ab"`) != 3 {
		t.Errorf("printed %s, %v; want both keys in all three lists", printed, err)
	}

	stored, err := json.Marshal(b.Manifest)
	if err != nil || strings.Contains(string(stored), `"Hash"`) {
		t.Errorf("stored %s, %v; want no key Hash, which older versions would compare with their own hash", stored, err)
	}
}
