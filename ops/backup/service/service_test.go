package service

import (
	"context"
	"errors"
	"os"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"

	"filippo.io/age"
)

func TestMain(m *testing.M) { os.Exit(clustertest.Run(m)) }

// newShopDatabase returns a database with its own store.
func newShopDatabase(t *testing.T) Database {
	t.Helper()
	clustertest.RequirePostgres(t)
	url := ops.Secret(clustertest.NewDatabase(t))
	clustertest.Exec(t, url.Reveal(), "CREATE TABLE orders (id int PRIMARY KEY)", "INSERT INTO orders SELECT generate_series(1, 20)")
	return Database{Name: "orders", Environment: "production", StoreURL: "file://" + t.TempDir(), LiveURL: url, BackupURL: url, RestoreURL: url, VerifyPolicy: "each", Retention: backup.RetentionRules{Last: 1}}
}

func ignoreProgress(string, int64, int64) {}

// This test runs the usual operations in their order: take, verify, restore, undo, and delete by the rules.
func TestBackupCanBeTakenRestoredUndoneAndKept(t *testing.T) {
	t.Parallel()
	d := newShopDatabase(t)
	s := New(nil, d)
	defer s.Close()
	ctx, job := t.Context(), Origin{By: "U0ANA", Why: "a test", Request: 7}
	first, err := takeVerifiedID(ctx, s, d.Name, job)
	if err != nil {
		t.Fatal(err)
	}
	one, err := s.Get(ctx, d.Name, first)
	if err != nil || !one.PassedVerification() || one.LastVerification.Method != backup.VerifyByRestoring || one.By != "U0ANA" || one.Request != 7 || len(one.Leases) > 0 {
		t.Errorf("backup = %+v, %v; want a restored backup of U0ANA for request 7, without leases", one, err)
	}
	clustertest.Exec(t, d.LiveURL.Reveal(), "DELETE FROM orders")
	r, err := s.Restore(ctx, d.Name, first, Destination{ReplacesLive: true}, job, ignoreProgress)
	if err != nil || r.RetainedName == "" {
		t.Fatalf("Restore = %+v, %v; want a retained database", r, err)
	}
	if n := countOrders(t, d); n != 20 {
		t.Errorf("restored rows = %d, want 20", n)
	}
	kept, _, err := s.ListReplacedDatabases(ctx, d.Name)
	if err != nil || len(kept) != 1 || kept[0].Name != r.RetainedName {
		t.Fatalf("replaced databases = %+v, %v; want %s", kept, err, r.RetainedName)
	}
	if r, err = s.UndoRestore(ctx, d.Name, r.RetainedName, Origin{By: "U0ANA", Request: 8}, ignoreProgress); err != nil || countOrders(t, d) != 0 {
		t.Errorf("UndoRestore = %+v, %v, with %d rows; want 0 rows", r, err, countOrders(t, d))
	}
	if err := s.DropRetainedDatabase(ctx, d.Name, r.RetainedName); err != nil {
		t.Error(err)
	}
	if _, err := s.TakeAndVerify(ctx, d.Name, job, ignoreProgress); err != nil {
		t.Fatal(err)
	}
	if err := s.Keep(ctx, d.Name, first, backup.KeepReason{By: "U0ANA", Why: "the audit"}); err != nil {
		t.Error(err)
	}
	if deleted, _, err := s.Prune(ctx, d.Name, nil); err != nil || len(deleted) > 0 {
		t.Errorf("Prune = %v, %v; want no deletion of a kept backup", deleted, err)
	}
	if err := s.StopKeeping(ctx, d.Name, first); err != nil {
		t.Error(err)
	}
	if all, faults, err := s.List(ctx, d.Name); err != nil || len(faults) > 0 || len(all) == 0 {
		t.Errorf("List = %d backups, faults %q, error %v; want backups without faults", len(all), faults, err)
	}
}

func countOrders(t *testing.T, d Database) (n int) {
	t.Helper()
	conn := clustertest.Connect(t, d.LiveURL.Reveal())
	defer conn.Close(t.Context())
	if err := conn.QueryRow(t.Context(), "SELECT count(*) FROM orders").Scan(&n); err != nil {
		t.Fatal(err)
	}
	return n
}

// If the service refuses an operation, it explains why and changes nothing.
func TestServiceRefusesUnknownDatabaseAndRestoreOverStateDatabase(t *testing.T) {
	t.Parallel()
	d := newShopDatabase(t)
	s := New(func() ops.Secret { return d.LiveURL }, d) // dbbot's own tables are in this database
	defer s.Close()
	for what, do := range map[string]func() error{
		"No backups are configured for elsewhere.": func() error { _, err := s.Preflight(t.Context(), "elsewhere"); return err },
		"orders contains dbbot's own tables":       func() error { return s.CheckLiveReplaceable(t.Context(), d.Name) },
	} {
		if refusal, ok := errors.AsType[*ops.Error](do()); !ok || !strings.Contains(refusal.Message, what) {
			t.Errorf("error = %v, want %q", refusal, what)
		}
	}
	if _, err := s.Get(t.Context(), d.Name, "orders-20261123-030000-7f3a"); !errors.Is(err, backup.ErrMissing) {
		t.Errorf("Get of an unknown backup = %v, want ErrMissing", err)
	}
}

// A verification with a key proves once that its identity exists. Later backups that nobody decrypts inherit this
// proof.
func TestEncryptionKeyStaysProvenAfterItsVerifiedBackupIsDeleted(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	d := newShopDatabase(t)
	key, err := age.GenerateX25519Identity()
	if err != nil {
		t.Fatal(err)
	}
	d.Recipients = []string{key.Recipient().String()}
	withoutKey := New(nil, d)
	d.Identity = ops.Secret(key.String())
	withKey := New(nil, d)
	defer withoutKey.Close()
	defer withKey.Close()
	id, err := takeVerifiedID(t.Context(), withoutKey, d.Name, Origin{By: "schedule"})
	if err != nil {
		t.Fatal(err)
	}
	if keys, err := withoutKey.UnprovenKeys(t.Context(), d.Name); err != nil || len(keys) != 1 {
		t.Errorf("unproven keys before a verification = %q, %v; want 1", keys, err)
	}
	if _, err := withKey.VerifyAndRecord(t.Context(), d.Name, id, backup.VerifyByReading, Origin{By: "terminal"}, ignoreProgress); err != nil {
		t.Fatal(err)
	}
	later, err := takeVerifiedID(t.Context(), withoutKey, d.Name, Origin{By: "schedule"})
	if err != nil {
		t.Fatal(err)
	}
	if err := withoutKey.Delete(t.Context(), d.Name, id); err == nil {
		t.Fatal("Delete of the only decrypted backup succeeded, want a refusal")
	}
	files, err := withoutKey.Store(t.Context(), d.Name)
	if err != nil || files.Delete(t.Context(), id.FilePath(backup.ManifestFile)) != nil {
		t.Fatal(err)
	}
	if keys, err := withoutKey.UnprovenKeys(t.Context(), d.Name); err != nil || len(keys) != 0 {
		t.Errorf("unproven keys after %s = %q, %v; want none", later, keys, err)
	}
}

func takeVerifiedID(ctx context.Context, s *Service, database string, origin Origin) (backup.ID, error) {
	taken, err := s.TakeAndVerify(ctx, database, origin, ignoreProgress)
	return taken.ID, err
}
