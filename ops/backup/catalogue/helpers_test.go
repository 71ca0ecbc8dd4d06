package catalogue

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/dbbot/dbbot/ops/backup"
	"github.com/dbbot/dbbot/ops/backup/store"
)

// firstBackupTime is the time of the tests' first backup. One backup follows each day.
var firstBackupTime = time.Date(2026, 11, 1, 3, 0, 0, 0, time.UTC)

func openStore(t testing.TB) backup.Store {
	t.Helper()
	s, err := store.Open(t.Context(), "file://"+t.TempDir(), nil)
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func putFile(t testing.TB, s backup.Store, name, content string) {
	t.Helper()
	if _, err := s.Put(t.Context(), name, strings.NewReader(content), 0); err != nil {
		t.Fatal(err)
	}
}

// addBackup writes the same files as a backup: an archive, the globals, and the manifest last.
func addBackup(t testing.TB, s backup.Store, database string, n int) backup.ID {
	t.Helper()
	at := firstBackupTime.AddDate(0, 0, n)
	id := backup.ID(fmt.Sprintf("%s-%s-%04x", database, at.Format("20060102-150405"), n))
	m := backup.Manifest{
		Format: backup.ManifestFormat, ID: id, Database: database, Started: at, Finished: at.Add(time.Minute),
		Archive: backup.File{Name: "archive.dump.zst", Size: 7}, Globals: &backup.File{Name: "globals.sql.zst", Size: 5},
		Contents: backup.Inventory{Tables: []backup.Table{{Schema: "public", Name: "orders", Rows: 1000}}},
	}
	putFile(t, s, id.FilePath("archive.dump.zst"), "archive")
	putFile(t, s, id.FilePath("globals.sql.zst"), "roles")
	text, err := json.Marshal(m)
	if err != nil {
		t.Fatal(err)
	}
	putFile(t, s, id.FilePath(backup.ManifestFile), string(text))
	return id
}

func recordVerification(t testing.TB, c *Catalogue, id backup.ID, problems ...string) {
	t.Helper()
	if err := c.RecordVerificationUnlessWeaker(t.Context(), id, backup.Verification{At: firstBackupTime, Method: backup.VerifyByRestoring, Problems: problems}); err != nil {
		t.Fatal(err)
	}
}

func listBackupIDs(t *testing.T, c *Catalogue, database string) (out []backup.ID) {
	t.Helper()
	all, faults, err := c.List(t.Context(), database)
	if err != nil || len(faults) > 0 {
		t.Fatalf("List = faults %q, error %v; want neither", faults, err)
	}
	for _, b := range all {
		out = append(out, b.ID)
	}
	return out
}

func listFileNames(t *testing.T, s backup.Store) (out []string) {
	t.Helper()
	all, err := s.List(t.Context(), "")
	if err != nil {
		t.Fatal(err)
	}
	for _, o := range all {
		out = append(out, o.Name)
	}
	return out
}

var errCrashed = errors.New("the process is dead")

// crashingStore is a store whose process dies after a given number of changes. It also counts the reads.
type crashingStore struct {
	backup.Store
	remainingWrites atomic.Int64 // remaining changes
	reads           atomic.Int64
}

func newCrashingStore(s backup.Store, writes int64) *crashingStore {
	m := &crashingStore{Store: s}
	m.remainingWrites.Store(writes)
	return m
}

func (c *crashingStore) Put(ctx context.Context, name string, r io.Reader, estimate int64) (int64, error) {
	if c.remainingWrites.Add(-1) < 0 {
		return 0, errCrashed
	}
	return c.Store.Put(ctx, name, r, estimate)
}

func (c *crashingStore) Delete(ctx context.Context, name string) error {
	if c.remainingWrites.Add(-1) < 0 {
		return errCrashed
	}
	return c.Store.Delete(ctx, name)
}

func (c *crashingStore) Get(ctx context.Context, name string) (io.ReadCloser, error) {
	c.reads.Add(1)
	return c.Store.Get(ctx, name)
}

func readFile(t *testing.T, s backup.Store, name string) string {
	t.Helper()
	r, err := s.Get(t.Context(), name)
	if err != nil {
		t.Fatal(err)
	}
	defer r.Close()
	content, err := io.ReadAll(r)
	if err != nil {
		t.Fatal(err)
	}
	return string(content)
}
