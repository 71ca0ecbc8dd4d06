package catalogue

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/dbbot/dbbot/ops/backup"
)

// countingStore keeps its files in memory. It counts its calls and the objects that they list.
type countingStore struct {
	backup.Store
	mu      sync.Mutex
	files   map[string]string
	work    int
	onWrite func(name string) // may be nil
}

func newCountingStore() *countingStore { return &countingStore{files: map[string]string{}} }

func (c *countingStore) Location() string { return "memory" }

func (c *countingStore) Put(_ context.Context, name string, r io.Reader, _ int64) (int64, error) {
	if c.onWrite != nil {
		c.onWrite(name)
	}
	data, err := io.ReadAll(r)
	c.mu.Lock()
	defer c.mu.Unlock()
	c.work++
	c.files[name] = string(data)
	return int64(len(data)), err
}

func (c *countingStore) Get(_ context.Context, name string) (io.ReadCloser, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.work++
	data, exists := c.files[name]
	if !exists {
		return nil, backup.ErrMissing
	}
	return io.NopCloser(strings.NewReader(data)), nil
}

func (c *countingStore) Delete(_ context.Context, name string) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.work++
	delete(c.files, name)
	return nil
}

func (c *countingStore) List(_ context.Context, prefix string) (objects []backup.Object, _ error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for name, data := range c.files {
		if strings.HasPrefix(name, prefix) {
			objects = append(objects, backup.Object{Name: name, Size: int64(len(data)), ETag: data})
		}
	}
	slices.SortFunc(objects, func(a, b backup.Object) int { return strings.Compare(a.Name, b.Name) })
	c.work += 1 + len(objects)
	return objects, nil
}

// addExpiredBackups stores backups and returns the decisions to delete them, oldest first.
func addExpiredBackups(t *testing.T, s backup.Store, count int) (expired []backup.RetentionDecision) {
	t.Helper()
	for n := range count {
		expired = append(expired, backup.RetentionDecision{ID: addBackup(t, s, "orders", n)})
	}
	return expired
}

func TestStoreCallsOfBackupPruningGrowLinearly(t *testing.T) {
	for name, tt := range map[string]struct {
		areVerified, haveFailed bool
		losesNewest             bool // another process deletes the newest backup during the second deletion
		wantSpared              int
	}{
		"none is verified":                     {},
		"all are verified":                     {areVerified: true, wantSpared: 1},
		"all have failed their verification":   {haveFailed: true},
		"the newest verified backup goes away": {areVerified: true, losesNewest: true, wantSpared: 1},
	} {
		t.Run(name, func(t *testing.T) {
			countWork := func(backups int) int {
				s := newCountingStore()
				expired := addExpiredBackups(t, s, backups)
				for _, decision := range expired {
					if tt.areVerified {
						recordVerification(t, New(s), decision.ID)
					}
					if tt.haveFailed {
						recordVerification(t, New(s), decision.ID, "The archive ends too early.")
					}
				}
				s.onWrite = func(name string) {
					if tt.losesNewest && strings.HasPrefix(name, expired[1].ID.Folder()) {
						_ = s.Delete(t.Context(), expired[backups-1].ID.FilePath(backup.ManifestFile))
					}
				}

				s.work = 0
				deleted, spared, err := New(s).Prune(t.Context(), expired)
				if err != nil || len(spared) != tt.wantSpared || len(deleted) < backups-2 {
					t.Fatalf("Prune deleted %d of %d, spared %q, error %v; want %d spared and the rest deleted",
						len(deleted), backups, spared, err, tt.wantSpared)
				}
				return s.work
			}
			if few, many := countWork(25), countWork(100); 2*many > 9*few {
				t.Errorf("calls and listed objects = %d for 25 backups and %d for 100, want about 4 times as many", few, many)
			}
		})
	}
}

// A checksum does not prove that anybody can decrypt a backup, so such a backup does not replace a restored one.
func TestPruneSparesBackupThatWasVerifiedDuringPrune(t *testing.T) {
	s := newCountingStore()
	expired := addExpiredBackups(t, s, 3)
	for _, decision := range expired {
		checksum := backup.Verification{Method: backup.VerifyByChecksum}
		if err := New(s).RecordVerificationUnlessWeaker(t.Context(), decision.ID, checksum); err != nil {
			t.Fatal(err)
		}
	}
	s.onWrite = func(name string) {
		if strings.HasPrefix(name, expired[1].ID.Folder()) {
			s.onWrite = nil
			recordVerification(t, New(s), expired[1].ID)
		}
	}

	deleted, spared, err := New(s).Prune(t.Context(), expired[:2])
	if err != nil || !slices.Equal(deleted, []backup.ID{expired[0].ID}) || len(spared) != 1 {
		t.Errorf("Prune = %q, %q, %v; want the first backup deleted and the second spared", deleted, spared, err)
	}
}

// addBackupsWithTables stores backups with manifests as package dump writes them.
func addBackupsWithTables(tb testing.TB, s backup.Store, backups, tables int) {
	tb.Helper()
	contents := backup.Inventory{Tables: make([]backup.Table, tables)}
	for i := range contents.Tables {
		contents.Tables[i] = backup.Table{Schema: "public", Name: fmt.Sprint("part_", i), Rows: 1000, Hash: "3:123456789012"}
	}
	for n := range backups {
		id := addBackup(tb, s, "orders", n)
		archive := backup.File{Name: "archive.dump.zst", Size: 7}
		text, err := json.MarshalIndent(backup.Manifest{Format: 1, ID: id, Archive: archive, Contents: contents}, "", "\t")
		if err != nil {
			tb.Fatal(err)
		}
		putFile(tb, s, id.FilePath(backup.ManifestFile), string(text))
	}
}

func TestListDoesNotDecodeTablesOfOldBackups(t *testing.T) {
	const oldBackups, tables = 20, 200
	countAllocations := func(backups int) float64 {
		s := newCountingStore()
		addBackupsWithTables(t, s, backups, tables)
		return testing.AllocsPerRun(1, func() { listBackupIDs(t, New(s), "orders") })
	}
	perBackup := (countAllocations(maxFullManifests+oldBackups) - countAllocations(maxFullManifests)) / oldBackups
	if perBackup >= tables {
		t.Errorf("allocations for each old backup = %.0f, want fewer than its %d tables", perBackup, tables)
	}
}

func TestListReportsDamagedManifestsOfOldBackups(t *testing.T) {
	for manifest, wantFault := range map[string]string{
		`{"Format": 1, "Contents": {"Tables": [{"Name": "a"`:      "it is damaged",
		`{"Format": 1, "Contents": {"Tables": [{"Name": a"}, ]}}`: "it is damaged",
		`{"Format": 1, "Contents": 7}`:                            "it is damaged",
		`{"Contents": [], "Format": 7}`:                           "a newer version of dbbot wrote it",
	} {
		s := newCountingStore()
		oldest := addExpiredBackups(t, s, maxFullManifests+1)[0].ID
		putFile(t, s, oldest.FilePath(backup.ManifestFile), manifest)

		_, faults, err := New(s).List(t.Context(), "orders")
		if err != nil || len(faults) != 1 || !strings.Contains(faults[0], wantFault) {
			t.Errorf("%s: faults = %q, %v; want %q", manifest, faults, err, wantFault)
		}
	}
}

// BenchmarkList lists 1,000 backups of 200 tables with an empty cache, as a command in a terminal does.
func BenchmarkList(b *testing.B) {
	s := newCountingStore()
	addBackupsWithTables(b, s, 1000, 200)
	for b.Loop() {
		if backups, _, err := New(s).List(b.Context(), "orders"); err != nil || len(backups) != 1000 {
			b.Fatalf("List = %d backups, %v; want 1000", len(backups), err)
		}
	}
}
