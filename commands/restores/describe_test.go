package restores

import (
	"strings"
	"testing"

	"github.com/dbbot/dbbot/ops/backup"
	"github.com/dbbot/dbbot/ops/backup/restore"
)

// Missing rows come first, and an incomplete restore is never called good.
func TestIncompleteRestoreIsReportedWithMissingRowsFirst(t *testing.T) {
	left := backup.IncompleteObject{Object: "foreign key has_parent of public.child", State: "not validated", Why: "it is violated", SQLState: "23503", RepairSQL: "ALTER TABLE public.child VALIDATE CONSTRAINT has_parent;"}
	for title, is := range map[string]restore.Report{
		"Restored, 1 object differs: warning\n":      {Name: "shop", IncompleteObjects: []backup.IncompleteObject{left}},
		"Restored, but rows are missing: critical\n": {Name: "shop", IncompleteObjects: []backup.IncompleteObject{left}, IncompleteTables: []string{"Table public.sale is missing."}},
		"Restored: OK\n": {Name: "shop"},
	} {
		output := restoredView("orders", is).FormatText()
		if !strings.HasPrefix(output, title) || strings.Contains(output, left.RepairSQL) != (len(is.IncompleteObjects) > 0) || strings.Contains(output, "(23503)") != (len(is.IncompleteObjects) > 0) {
			t.Errorf("got %s\nwant title %q, and the repair of incomplete objects", output, title)
		}
		if at := strings.Index(output, "public.sale"); len(is.IncompleteTables) > 0 && (at < 0 || at > strings.Index(output, "has_parent")) {
			t.Errorf("got %s\nwant missing tables first", output)
		}
	}
}

func TestPreviewShowsMissingRowsOfExtensionUnlessItsTableStays(t *testing.T) {
	b := backup.Backup{LastVerification: &backup.Verification{IncompleteOtherTables: []string{"The rows of table spatial_ref_sys are missing."}}}
	for isInPlace, want := range map[bool]int{false: 1, true: 0} {
		preview := restore.Preview{ReplacedDatabase: &restore.LiveDatabase{IsInPlace: isInPlace}}
		if got := len(incompleteBackupSections(b, preview)); got != want {
			t.Errorf("restores in place = %t: got %d sections, want %d", isInPlace, got, want)
		}
	}
}
