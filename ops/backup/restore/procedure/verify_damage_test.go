package procedure_test

import (
	"bytes"
	"fmt"
	"io"
	"maps"
	"os/exec"
	"slices"
	"testing"

	"filippo.io/age"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup"
	"github.com/dbbot/dbbot/ops/backup/restore"
	"github.com/dbbot/dbbot/ops/backup/restore/verify"
	"github.com/dbbot/dbbot/ops/pg/clients"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
	. "github.com/dbbot/dbbot/ops/testkit/restoretest"
)

// spreadOffsets returns offsets in a file: both ends, and some evenly distributed ones between them.
func spreadOffsets(size, n int) (at []int) {
	for i := range n {
		at = append(at, i*(size-1)/(n-1))
	}
	return append(at, 5, 11, size-2) // the version, the format, and the last byte but one
}

// flippedByteCount is the number of damaged bytes in a file.
func flippedByteCount() int { return map[bool]int{false: 5, true: 25}[clustertest.WantsAllTests()] }

// damageInStore returns copies of a backup with every kind of damage that a store can cause.
func damageInStore(tb testing.TB, s, other restore.Source) map[string]restore.Source {
	raw := ArchiveBytes(s)
	all := map[string]restore.Source{
		"emptied": WithArchiveBytes(s, nil), "swapped": WithArchiveBytes(s, ArchiveBytes(other)),
		"longer": WithArchiveBytes(s, append(bytes.Clone(raw), 0)),
	}
	for _, size := range []int{1, len(raw) / 4, len(raw) / 2, len(raw) - 1} {
		all[fmt.Sprintf("cut at %d", size)] = WithArchiveBytes(s, raw[:size])
	}
	for _, at := range spreadOffsets(len(raw), flippedByteCount()) {
		flipped := bytes.Clone(raw)
		flipped[at] ^= 0x10
		all[fmt.Sprintf("flipped at %d", at)] = WithArchiveBytes(s, flipped)
	}
	hole := bytes.Clone(raw)
	clear(hole[len(hole)/2 : len(hole)/2+4096])
	all["a hole"] = WithArchiveBytes(s, hole)
	missing := CloneSource(s)
	clear(missing.Store.(MemoryStore))
	all["missing"] = missing
	if s.Backup.Archive.IsEncrypted {
		key, err := age.GenerateX25519Identity()
		Must(tb, err)
		stranger := CloneSource(s)
		stranger.Identity = ops.Secret(key.String())
		all["wrong key"] = stranger
	}
	return all
}

// Every method of verification finds all damage that a store can cause.
func TestEveryVerifyMethodDetectsDamagedBackupInStore(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	url, elsewhere := NewExclusiveDatabase(t), NewExclusiveDatabase(t)
	clustertest.Exec(t, url, ShopSQL)
	clustertest.Exec(t, elsewhere, "CREATE TABLE notes (a text); INSERT INTO notes SELECT md5(n::text) FROM generate_series(1, 5000) n")
	n := 0
	forms := []BackupFormat{{}, {HasZstd: true, IsEncrypted: true}}
	if clustertest.WantsAllTests() {
		forms = append(forms, BackupFormat{HasZstd: true}, BackupFormat{IsEncrypted: true},
			BackupFormat{HasZstd: true, IsDirectory: true}, BackupFormat{IsEncrypted: true, IsDirectory: true})
	}
	for _, format := range forms {
		s := TakeBackup(t, url, format)
		all := damageInStore(t, s, TakeBackup(t, elsewhere, format))
		for i, what := range slices.Sorted(maps.Keys(all)) {
			damaged := all[what]
			n++
			found, err := verify.ByChecksum(t.Context(), damaged, IgnoreProgress)
			if err != nil || (len(found) == 0) != (what == "wrong key") {
				t.Errorf("%+v, %s: VerifyByChecksum = %q, %v; want problems unless only the key is wrong",
					format, what, found, err)
			}
			if found, err := verify.ByReading(t.Context(), damaged, IgnoreProgress); err != nil || len(found) == 0 {
				t.Errorf("%+v, %s: VerifyByReading = %q, %v; want problems", format, what, found, err)
			}
			if i%3 > 0 && !clustertest.WantsAllTests() { // reads the store in the same way as ByReading
				continue
			}
			v, err := verify.Backup(t.Context(), damaged, restore.Target{URL: ops.Secret(url)},
				backup.VerifyByRestoring, IgnoreProgress)
			if err != nil || len(v.Problems) == 0 {
				t.Errorf("%+v, %s: verification by restoring = %q, %v; want problems", format, what, v.Problems, err)
			}
		}
	}
	if got := FindLeftovers(t, url); got != "" {
		t.Errorf("leftovers = %s, want none", got)
	}
	t.Logf("%d damaged archives", n)
}

// damageBeforeChecksum returns backups whose archive was damaged before its checksum was computed.
func damageBeforeChecksum(
	tb testing.TB, s restore.Source, url, elsewhere string, format BackupFormat,
) map[string]restore.Source {
	major := s.Backup.Server.Major
	raw := RunPgDump(tb, url, major, format)
	all := map[string]restore.Source{}
	addDamaged := func(what string, bytes []byte) {
		other := CloneSource(s)
		StoreArchive(tb, &other, bytes, format)
		all[what] = other
	}
	addDamaged("nothing", nil)
	addDamaged("of another database", RunPgDump(tb, elsewhere, major, format))
	for _, size := range []int{len(raw) / 2, len(raw) - 1, 100, len(raw) / 3}[:map[bool]int{false: 2, true: 4}[clustertest.WantsAllTests()]] {
		addDamaged(fmt.Sprintf("cut at %d", size), raw[:size])
		addDamaged(fmt.Sprintf("pg_dump killed after %d", size), readKilledDump(tb, url, major, size))
	}
	clustertest.Exec(tb, url, "DELETE FROM orders WHERE id = 4000")
	addDamaged("a row less", RunPgDump(tb, url, major, format))
	clustertest.Exec(tb, url, "DROP TABLE orders CASCADE")
	addDamaged("a table less", RunPgDump(tb, url, major, format))
	return all
}

// readKilledDump returns the output of a pg_dump that was killed with SIGKILL.
func readKilledDump(tb testing.TB, url string, major, after int) []byte {
	tb.Helper()
	programs, err := clients.FindProgramsOrNewer(major)
	Must(tb, err)
	cmd := exec.Command(programs.DumpPath, "-Fc", "-Z0", "-d", url)
	out, err := cmd.StdoutPipe()
	Must(tb, err)
	Must(tb, cmd.Start())
	part := make([]byte, after)
	_, err = io.ReadFull(out, part)
	Must(tb, err)
	_ = cmd.Process.Kill() // it may have ended already
	_ = cmd.Wait()
	return part
}

// An archive that was damaged before it was stored has the right checksum, but is found all the same.
func TestVerificationDetectsDamagedDumpWithValidChecksum(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	elsewhere := NewExclusiveDatabase(t)
	clustertest.Exec(t, elsewhere, ShopSQL, "ALTER TABLE customers RENAME TO clients")
	for _, format := range []BackupFormat{
		{}, {HasZstd: true, IsEncrypted: true},
	}[:map[bool]int{false: 1, true: 2}[clustertest.WantsAllTests()]] {
		url := NewExclusiveDatabase(t)
		clustertest.Exec(t, url, ShopSQL)
		s := TakeBackup(t, url, format)
		all := damageBeforeChecksum(t, s, url, elsewhere, format)
		for _, what := range slices.Sorted(maps.Keys(all)) {
			damaged := all[what]
			if found, err := verify.ByChecksum(t.Context(), damaged, IgnoreProgress); err != nil || len(found) > 0 {
				t.Errorf("%s: VerifyByChecksum = %q, %v; want no problems", what, found, err)
			}
			if found, err := verify.ByReading(t.Context(), damaged, IgnoreProgress); err != nil || len(found) == 0 {
				t.Errorf("%s: VerifyByReading = %q, %v; want problems", what, found, err)
			}
			v, err := verify.Backup(t.Context(), damaged, restore.Target{URL: ops.Secret(elsewhere)},
				backup.VerifyByRestoring, IgnoreProgress)
			if err != nil || len(v.Problems) == 0 || v.Method != backup.VerifyByRestoring {
				t.Errorf("%s: verification by restoring = %q, %v; want problems", what, v.Problems, err)
			} else {
				t.Logf("%s: %q", what, v.Problems)
			}
		}
	}
	if got := FindLeftovers(t, elsewhere); got != "" {
		t.Errorf("leftovers = %s, want none", got)
	}
}

// If the manifest has hashes, a verification finds changed values even if all row counts are right.
func TestVerificationDetectsChangedValueWithSameRowCount(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	url := NewExclusiveDatabase(t)
	clustertest.Exec(t, url, ShopSQL)
	format := BackupFormat{HasZstd: true}
	s := TakeBackup(t, url, format)
	clustertest.Exec(t, url, "UPDATE orders SET note = 'x' WHERE id = 77")
	StoreArchive(t, &s, RunPgDump(t, url, s.Backup.Server.Major, format), format)
	v, err := verify.Backup(t.Context(), s, restore.Target{URL: ops.Secret(url)}, backup.VerifyByRestoring,
		IgnoreProgress)
	if err != nil || !slices.Equal(v.Problems, []string{"Table public.orders has the right number of rows, but not the same ones."}) {
		t.Errorf("problems = %q, %v; want that orders has other rows", v.Problems, err)
	}
}
