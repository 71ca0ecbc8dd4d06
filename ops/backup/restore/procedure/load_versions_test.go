package procedure_test

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup"
	"github.com/dbbot/dbbot/ops/backup/restore"
	"github.com/dbbot/dbbot/ops/backup/restore/procedure"
	"github.com/dbbot/dbbot/ops/backup/restore/verify"
	"github.com/dbbot/dbbot/ops/pg/privateserver"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
	. "github.com/dbbot/dbbot/ops/testkit/restoretest"
)

// A backup can be restored into newer servers, but not into an older one. DBBOT_OTHER_SERVERS lists the folders with
// the programs of such servers, separated like a PATH.
func TestBackupRestoresIntoNewerServerAndIsOnlyReadForOlder(t *testing.T) {
	testkit.SkipIfShort(t)
	folders := filepath.SplitList(os.Getenv("DBBOT_OTHER_SERVERS"))
	if len(folders) == 0 {
		t.Skip("DBBOT_OTHER_SERVERS names no other servers")
	}
	if !clustertest.WantsAllTests() {
		folders = slices.Compact([]string{folders[0], folders[len(folders)-1]}) // only the oldest and the newest
	}
	url := NewExclusiveDatabase(t)
	clustertest.Exec(t, url, ShopSQL)
	SetDatabaseProperties(t, url, "traveller")
	s := TakeBackup(t, url, BackupFormat{HasZstd: true})
	for _, dir := range folders {
		c, err := privateserver.StartTemporary(t.Context(), privateserver.Options{Binaries: privateserver.Binaries{Dir: dir}})
		Must(t, err)
		other := c.URL("postgres")
		v, err := verify.Backup(t.Context(), s, restore.Target{URL: ops.Secret(other)}, backup.VerifyByRestoring,
			IgnoreProgress)
		preview, failed := procedure.PreviewRestore(t.Context(), s, NewTarget(other, "new"))
		Must(t, failed)
		if preview.Major < s.Backup.Server.Major {
			hasNotes := strings.Contains(strings.Join(v.Notes, " "), "older version") && strings.Contains(strings.Join(preview.Notes, " "), "older version")
			if err != nil || v.Method != backup.VerifyByReading || len(preview.Faults) > 0 || !hasNotes {
				t.Errorf("%s: verification = %+v, preview = %+v, error %v; want it only read, with notes about the older version",
					dir, v, preview, err)
			}
		} else {
			r, failed := restoreInto(t.Context(), s, NewTarget(other, "new"), IgnoreProgress)
			if err != nil || failed != nil || len(v.Problems) > 0 || v.Method != backup.VerifyByRestoring || len(r.Problems) > 0 || len(r.Notes) > 0 {
				t.Errorf("%s: verification = %+v, %v; restore = %+v, %v; want both without problems",
					dir, v, err, r, failed)
			}
		}
		Must(t, c.StopAndRemoveIfTemporary())
	}
}
