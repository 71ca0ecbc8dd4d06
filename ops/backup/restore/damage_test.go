package restore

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
	"github.com/dbbot/dbbot/ops/pgtools"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

// clone returns the same backup in a new store.
func (s Source) clone() Source {
	s.Store = maps.Clone(s.Store.(memoryStore))
	return s
}

// withArchiveBytes returns the same backup with other bytes in the store, but the same manifest.
func (s Source) withArchiveBytes(raw []byte) Source {
	s = s.clone()
	s.Store.(memoryStore)[s.Backup.ID.FilePath(s.Backup.Archive.Name)] = raw
	return s
}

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
func damageInStore(tb testing.TB, s, other Source) map[string]Source {
	raw := s.archiveBytes()
	all := map[string]Source{"emptied": s.withArchiveBytes(nil), "swapped": s.withArchiveBytes(other.archiveBytes()), "longer": s.withArchiveBytes(append(bytes.Clone(raw), 0))}
	for _, size := range []int{1, len(raw) / 4, len(raw) / 2, len(raw) - 1} {
		all[fmt.Sprintf("cut at %d", size)] = s.withArchiveBytes(raw[:size])
	}
	for _, at := range spreadOffsets(len(raw), flippedByteCount()) {
		flipped := bytes.Clone(raw)
		flipped[at] ^= 0x10
		all[fmt.Sprintf("flipped at %d", at)] = s.withArchiveBytes(flipped)
	}
	hole := bytes.Clone(raw)
	clear(hole[len(hole)/2 : len(hole)/2+4096])
	all["a hole"] = s.withArchiveBytes(hole)
	missing := s.clone()
	clear(missing.Store.(memoryStore))
	all["missing"] = missing
	if s.Backup.Archive.IsEncrypted {
		key, err := age.GenerateX25519Identity()
		must(tb, err)
		stranger := s.clone()
		stranger.Identity = ops.Secret(key.String())
		all["wrong key"] = stranger
	}
	return all
}

// Every method of verification finds all damage that a store can cause.
func TestEveryVerifyMethodDetectsDamagedBackupInStore(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	url, elsewhere := newExclusiveDatabase(t), newExclusiveDatabase(t)
	clustertest.Exec(t, url, shopSQL)
	clustertest.Exec(t, elsewhere, "CREATE TABLE notes (a text); INSERT INTO notes SELECT md5(n::text) FROM generate_series(1, 5000) n")
	n := 0
	forms := []backupFormat{{}, {zstd: true, age: true}}
	if clustertest.WantsAllTests() {
		forms = append(forms, backupFormat{zstd: true}, backupFormat{age: true}, backupFormat{zstd: true, directory: true}, backupFormat{age: true, directory: true})
	}
	for _, format := range forms {
		s := takeBackup(t, url, format)
		all := damageInStore(t, s, takeBackup(t, elsewhere, format))
		for i, what := range slices.Sorted(maps.Keys(all)) {
			damaged := all[what]
			n++
			if found, err := VerifyByChecksum(t.Context(), damaged, ignoreProgress); err != nil || (len(found) == 0) != (what == "wrong key") {
				t.Errorf("%+v, %s: VerifyByChecksum = %q, %v; want problems unless only the key is wrong",
					format, what, found, err)
			}
			if found, err := VerifyByReading(t.Context(), damaged, ignoreProgress); err != nil || len(found) == 0 {
				t.Errorf("%+v, %s: VerifyByReading = %q, %v; want problems", format, what, found, err)
			}
			if i%3 > 0 && !clustertest.WantsAllTests() { // reads the store in the same way as VerifyByReading
				continue
			}
			if v, err := Verify(t.Context(), damaged, Target{URL: ops.Secret(url)}, backup.VerifyByRestoring, ignoreProgress); err != nil || len(v.Problems) == 0 {
				t.Errorf("%+v, %s: verification by restoring = %q, %v; want problems", format, what, v.Problems, err)
			}
		}
	}
	if got := findLeftovers(t, url); got != "" {
		t.Errorf("leftovers = %s, want none", got)
	}
	t.Logf("%d damaged archives", n)
}

// damageBeforeChecksum returns backups whose archive was damaged before its checksum was computed.
func damageBeforeChecksum(tb testing.TB, s Source, url, elsewhere string, format backupFormat) map[string]Source {
	major := s.Backup.Server.Major
	raw := runPgDump(tb, url, major, format)
	all := map[string]Source{}
	addDamaged := func(what string, bytes []byte) {
		other := s.clone()
		other.storeArchive(tb, bytes, format)
		all[what] = other
	}
	addDamaged("nothing", nil)
	addDamaged("of another database", runPgDump(tb, elsewhere, major, format))
	for _, size := range []int{len(raw) / 2, len(raw) - 1, 100, len(raw) / 3}[:map[bool]int{false: 2, true: 4}[clustertest.WantsAllTests()]] {
		addDamaged(fmt.Sprintf("cut at %d", size), raw[:size])
		addDamaged(fmt.Sprintf("pg_dump killed after %d", size), readKilledDump(tb, url, major, size))
	}
	clustertest.Exec(tb, url, "DELETE FROM orders WHERE id = 4000")
	addDamaged("a row less", runPgDump(tb, url, major, format))
	clustertest.Exec(tb, url, "DROP TABLE orders CASCADE")
	addDamaged("a table less", runPgDump(tb, url, major, format))
	return all
}

// readKilledDump returns the output of a pg_dump that was killed with SIGKILL.
func readKilledDump(tb testing.TB, url string, major, after int) []byte {
	tb.Helper()
	programs, err := pgtools.FindProgramsOrNewer(major)
	must(tb, err)
	cmd := exec.Command(programs.DumpPath, "-Fc", "-Z0", "-d", url)
	out, err := cmd.StdoutPipe()
	must(tb, err)
	must(tb, cmd.Start())
	part := make([]byte, after)
	_, err = io.ReadFull(out, part)
	must(tb, err)
	_ = cmd.Process.Kill() // it may have ended already
	_ = cmd.Wait()
	return part
}

// An archive that was damaged before it was stored has the right checksum, but is found all the same.
func TestVerificationDetectsDamagedDumpWithValidChecksum(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	elsewhere := newExclusiveDatabase(t)
	clustertest.Exec(t, elsewhere, shopSQL, "ALTER TABLE customers RENAME TO clients")
	for _, format := range []backupFormat{{}, {zstd: true, age: true}}[:map[bool]int{false: 1, true: 2}[clustertest.WantsAllTests()]] {
		url := newExclusiveDatabase(t)
		clustertest.Exec(t, url, shopSQL)
		s := takeBackup(t, url, format)
		all := damageBeforeChecksum(t, s, url, elsewhere, format)
		for _, what := range slices.Sorted(maps.Keys(all)) {
			damaged := all[what]
			if found, err := VerifyByChecksum(t.Context(), damaged, ignoreProgress); err != nil || len(found) > 0 {
				t.Errorf("%s: VerifyByChecksum = %q, %v; want no problems", what, found, err)
			}
			if found, err := VerifyByReading(t.Context(), damaged, ignoreProgress); err != nil || len(found) == 0 {
				t.Errorf("%s: VerifyByReading = %q, %v; want problems", what, found, err)
			}
			if v, err := Verify(t.Context(), damaged, Target{URL: ops.Secret(elsewhere)}, backup.VerifyByRestoring, ignoreProgress); err != nil || len(v.Problems) == 0 || v.Method != backup.VerifyByRestoring {
				t.Errorf("%s: verification by restoring = %q, %v; want problems", what, v.Problems, err)
			} else {
				t.Logf("%s: %q", what, v.Problems)
			}
		}
	}
	if got := findLeftovers(t, elsewhere); got != "" {
		t.Errorf("leftovers = %s, want none", got)
	}
}

// If the manifest has hashes, a verification finds changed values even if all row counts are right.
func TestVerificationDetectsChangedValueWithSameRowCount(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	url := newExclusiveDatabase(t)
	clustertest.Exec(t, url, shopSQL)
	format := backupFormat{zstd: true}
	s := takeBackup(t, url, format)
	clustertest.Exec(t, url, "UPDATE orders SET note = 'x' WHERE id = 77")
	s.storeArchive(t, runPgDump(t, url, s.Backup.Server.Major, format), format)
	v, err := Verify(t.Context(), s, Target{URL: ops.Secret(url)}, backup.VerifyByRestoring, ignoreProgress)
	if err != nil || !slices.Equal(v.Problems, []string{"Table public.orders has the right number of rows, but not the same ones."}) {
		t.Errorf("problems = %q, %v; want that orders has other rows", v.Problems, err)
	}
}
