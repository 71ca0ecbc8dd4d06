package procedure_test

import (
	"context"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup"
	"github.com/dbbot/dbbot/ops/backup/restore"
	"github.com/dbbot/dbbot/ops/backup/restore/dbserver"
	"github.com/dbbot/dbbot/ops/backup/restore/procedure"
	"github.com/dbbot/dbbot/ops/backup/restore/verify"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
	. "github.com/dbbot/dbbot/ops/testkit/restoretest"
)

func TestIntactBackupPassesEveryVerifyMethod(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	url := NewExclusiveDatabase(t)
	clustertest.Exec(t, url, ShopSQL)
	for name, format := range map[string]BackupFormat{
		"plain": {}, "zstd": {HasZstd: true}, "age": {IsEncrypted: true},
		"both, hashed": {HasZstd: true, IsEncrypted: true},
		"directory":    {IsDirectory: true, HasZstd: true, IsEncrypted: true},
	} {
		if !clustertest.WantsAllTests() && (format == BackupFormat{HasZstd: true} ||
			format == BackupFormat{IsEncrypted: true}) {
			continue
		}
		t.Run(name, func(t *testing.T) {
			s := TakeBackup(t, url, format)
			if found, err := verify.ByChecksum(t.Context(), s, IgnoreProgress); err != nil || len(found) > 0 {
				t.Errorf("VerifyByChecksum = %q, %v; want no problems", found, err)
			}
			if found, err := verify.ByReading(t.Context(), s, IgnoreProgress); err != nil || len(found) > 0 {
				t.Errorf("VerifyByReading = %q, %v; want no problems", found, err)
			}
			v, err := verify.Backup(t.Context(), s, restore.Target{URL: ops.Secret(url)}, backup.VerifyByRestoring,
				IgnoreProgress)
			if err != nil || len(v.Problems) > 0 || v.Method != backup.VerifyByRestoring || len(v.Notes) > 0 ||
				v.Server == "" || v.Took <= 0 {
				t.Errorf("verification = %+v, %v; want a restore without problems and notes", v, err)
			}
			if got := FindLeftovers(t, url); got != "" {
				t.Errorf("leftovers = %s, want none", got)
			}
		})
	}
}

func TestVerificationWithoutKeyClaimsOnlyChecksum(t *testing.T) {
	t.Parallel()
	s := restore.Source{
		Store: MemoryStore{}, Backup: backup.Backup{Manifest: backup.Manifest{ID: "orders-20261123-030000-7f3a"}},
	}
	StoreArchive(t, &s, []byte("PGDMP"), BackupFormat{IsEncrypted: true})
	s.Identity = ""
	for _, method := range []backup.VerifyMethod{backup.VerifyByReading, backup.VerifyByRestoring} {
		v, err := verify.Backup(t.Context(), s, restore.Target{}, method, IgnoreProgress)
		if err != nil || v.Method != backup.VerifyByChecksum || len(v.Notes) != 1 || len(v.Problems) > 0 {
			t.Errorf("%s: verification = %+v, %v; want a checksum with a note", method, v, err)
		}
	}
}

func TestVerificationOnlyReadsWithoutRoom(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	url := NewExclusiveDatabase(t)
	clustertest.Exec(t, url, "CREATE TABLE orders AS SELECT 1 AS id")
	s := TakeBackup(t, url, BackupFormat{HasZstd: true})
	withRoom := func(free int64) dbserver.SpaceReader {
		return func(context.Context) (usedBytes, limitBytes int64) { return 1 << 30, 1<<30 + free }
	}

	for name, tt := range map[string]struct {
		neonLimit string
		provider  dbserver.SpaceReader
		want      backup.VerifyMethod
	}{
		"Neon is full":           {neonLimit: "1MB", want: backup.VerifyByReading},
		"Neon has room":          {neonLimit: "1TB", want: backup.VerifyByRestoring},
		"Neon without a limit":   {neonLimit: "-1", want: backup.VerifyByRestoring},
		"the provider is full":   {provider: withRoom(s.Backup.Server.Bytes), want: backup.VerifyByReading},
		"the provider has room":  {provider: withRoom(2 * s.Backup.Server.Bytes), want: backup.VerifyByRestoring},
		"the provider is beyond": {provider: withRoom(-1), want: backup.VerifyByReading},
	} {
		clustertest.Exec(t, url, "ALTER DATABASE postgres SET neon.max_cluster_size = '"+tt.neonLimit+"'")
		v, err := verify.Backup(t.Context(), s, restore.Target{URL: ops.Secret(url), ReadLiveSpace: tt.provider},
			backup.VerifyByRestoring, IgnoreProgress)
		hasReason := strings.HasPrefix(v.NotRestoredReason, "A test restore needs about ")
		if err != nil || len(v.Problems) > 0 || v.Method != tt.want ||
			hasReason != (tt.want == backup.VerifyByReading) {
			t.Errorf("%s: verification = %+v, %v; want the method %s", name, v, err, tt.want)
		}
	}
	clustertest.Exec(t, url, "ALTER DATABASE postgres RESET neon.max_cluster_size")
}

// newTargetWithRoom is for a role that cannot see the disk of the live server.
func newTargetWithRoom(url string) restore.Target {
	return restore.Target{URL: ops.Secret(url), LiveDiskBytes: 1 << 40}
}

// If the free disk space is unknown, no database is restored beside the live one.
func TestBackupIsVerifiedByReadingIfFreeDiskSpaceIsUnknown(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	super, own := NewDatabaseWithOwner(t, "blind")
	clustertest.Exec(t, own, ShopSQL)
	s := TakeBackup(t, super, BackupFormat{HasZstd: true})
	for _, tt := range []struct {
		bytes  int64
		system string
		rights string
		method backup.VerifyMethod
	}{
		{dbserver.EmptyDatabaseBytes, s.Backup.Server.SystemID, "", backup.VerifyByReading},
		{dbserver.MaxUnseenDiskBytes + 1, s.Backup.Server.SystemID, "", backup.VerifyByReading},
		{dbserver.MaxUnseenDiskBytes + 1, "elsewhere", "", backup.VerifyByRestoring},
		{
			dbserver.MaxUnseenDiskBytes + 1, s.Backup.Server.SystemID, "GRANT pg_read_all_settings TO blind",
			backup.VerifyByRestoring,
		},
	} {
		s.Backup.Server.Bytes, s.Backup.Server.SystemID = tt.bytes, tt.system
		clustertest.Exec(t, super, tt.rights)
		v, err := verify.Backup(t.Context(), s, restore.Target{URL: ops.Secret(own)}, backup.VerifyByRestoring,
			IgnoreProgress)
		if err != nil || v.Method != tt.method || len(v.Problems) > 0 ||
			(v.Method == backup.VerifyByReading) != strings.Contains(strings.Join(v.Notes, " "),
				"whose free space dbbot cannot see") {
			t.Errorf("%+v: verification = %+v, %v; want this method, and a note if the backup is only read", tt, v, err)
		}
	}
}

// If the server lacks an extension that data may need, the backup is only read.
func TestBackupIsVerifiedByReadingIfServerLacksExtension(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	url := NewExclusiveDatabase(t)
	clustertest.Exec(t, url, ShopSQL)
	s := TakeBackup(t, url, BackupFormat{})
	s.Backup.Contents.Extensions = append(s.Backup.Contents.Extensions, backup.Extension{Name: "postgis"})
	v, err := verify.Backup(t.Context(), s, restore.Target{URL: ops.Secret(url)}, backup.VerifyByRestoring,
		IgnoreProgress)
	if err != nil || v.Method != backup.VerifyByReading || len(v.Problems) > 0 ||
		!strings.Contains(strings.Join(v.Notes, " "), "no extension postgis") {
		t.Errorf("verification = %+v, %v; want it only read, with a note about postgis", v, err)
	}
	preview, err := procedure.PreviewRestore(t.Context(), s, NewTarget(url, "new"))
	if err != nil || len(preview.Faults) > 0 ||
		!strings.Contains(strings.Join(preview.Notes, " "), "not installed on that server: postgis") {
		t.Errorf("preview = %+v, %v; want no faults and a note about postgis", preview, err)
	}
}

// If no disk has room for the archive, the restore uses a stream and one session, with the same result.
func TestVerificationStreamsArchiveIfTempSpaceIsShort(t *testing.T) {
	url := NewExclusiveDatabase(t)
	clustertest.Exec(t, url, ShopSQL)
	format := BackupFormat{HasZstd: true, IsEncrypted: true}
	s := TakeBackup(t, url, format)
	s.ExtraTempBytes = 1 << 60
	v, err := verify.Backup(t.Context(), s, restore.Target{URL: ops.Secret(url)}, backup.VerifyByRestoring,
		IgnoreProgress)
	if err != nil || len(v.Problems) > 0 || len(v.Notes) != 1 || !strings.Contains(v.Notes[0], "only one session") {
		t.Errorf("verification = %+v, %v; want no problems and a note about one session", v, err)
	}
	all := damageInStore(t, s, TakeBackup(t, url, format))
	for i, what := range slices.Sorted(maps.Keys(all)) {
		if i%3 > 0 && !clustertest.WantsAllTests() {
			continue
		}
		damaged := all[what]
		v, err := verify.Backup(t.Context(), damaged, restore.Target{URL: ops.Secret(url)}, backup.VerifyByRestoring,
			IgnoreProgress)
		if err != nil || len(v.Problems) == 0 {
			t.Errorf("%s: verification = %+v, %v; want problems", what, v, err)
		}
	}
	s.Backup.Archive.Format = backup.DirectoryFormat
	_, err = verify.Backup(t.Context(), s, restore.Target{URL: ops.Secret(url)}, backup.VerifyByRestoring,
		IgnoreProgress)
	if err == nil || !strings.Contains(FormatErrorChain(err), "cannot be restored as a stream") {
		t.Errorf("error for the directory format = %v, want that it cannot be streamed", err)
	}
	if got := FindLeftovers(t, url); got != "" {
		t.Errorf("leftovers = %s, want none", got)
	}
}
