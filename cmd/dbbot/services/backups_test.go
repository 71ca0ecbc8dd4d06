package services

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/dbbot/dbbot/cmd/dbbot/config"
	"github.com/dbbot/dbbot/cmd/dbbot/programtest"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup"
	"github.com/dbbot/dbbot/ops/backup/service"
	"github.com/dbbot/dbbot/ops/rules/approval"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"

	"filippo.io/age"
	"github.com/dbbot/dbbot/ops/testkit"
)

// ignoreProgress ignores the progress.
func ignoreProgress(string, int64, int64) {}

// newShopBackups returns the backup adapter for a database with a file store. change may alter the configuration.
func newShopBackups(t *testing.T, shop programtest.Shop, change func(*config.Database)) *service.Service {
	t.Helper()
	d := config.Database{
		Name: "shop", Environment: "production", URL: ops.Secret(shop.URL), BackupURL: ops.Secret(shop.BackupURL), RestoreURL: ops.Secret(shop.BackupURL),
		DiskSize: 1 << 40,
		Backup:   &config.Backup{Store: "file://" + shop.Store, Keep: backup.RetentionRules{Last: 1}, Verify: "each"},
	}
	if change != nil {
		change(&d)
	}
	cfg := config.Config{Databases: []config.Database{d}}
	cfg.State.URL = ops.Secret(strings.Replace(shop.URL, "/"+shop.Database, "/postgres", 1)) // dbbot's own tables must not be in the database that a restore replaces
	b := NewBackups(cfg)
	t.Cleanup(func() {
		if err := b.Close(); err != nil {
			t.Error(err)
		}
	})
	return b
}

// takeBackup takes a backup as the job of request n.
func takeBackup(t *testing.T, b *service.Service, n approval.RequestID) (backup.Manifest, service.Origin) {
	t.Helper()
	r := approval.Request{ID: n, RequestedAt: time.Now().UTC().Truncate(time.Microsecond), Requester: ops.PersonID{User: "U0ANA"}, Reason: "to try"}
	manifest, err := b.TakeBackup(t.Context(), "shop", service.OriginOf(r), ignoreProgress)
	if err != nil {
		t.Fatal(err)
	}
	return manifest, service.OriginOf(r)
}

func TestConfiguredBackupServiceTakesVerifiesPrunesAndRestores(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	databases := programtest.TakeDatabases(t)
	t.Run("cancelled", func(t *testing.T) { testCancelledBackupLeavesNothing(t, programtest.NewShop(t, databases), databases) }) // not parallel, because it looks for leftovers
	for name, test := range map[string]func(*testing.T, programtest.Shop){
		"encrypted": testEncryptedBackupNeedsKey, "damaged": testDamagedBackupFailsVerification, "retention": testPruneSparesKeptAndNewestBackups, "other server": testOtherServerCannotReplaceLiveDatabase,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(t, programtest.NewShop(t, databases))
		})
	}
}

// Without the key, only the checksum of an encrypted backup can be verified.
func testEncryptedBackupNeedsKey(t *testing.T, shop programtest.Shop) {
	key, err := age.GenerateX25519Identity()
	if err != nil {
		t.Fatal(err)
	}
	encrypt := func(d *config.Database) { d.Backup.EncryptTo = []string{key.Recipient().String()} }
	with := newShopBackups(t, shop, func(d *config.Database) { encrypt(d); d.Backup.Identity = ops.Secret(key.String()) })
	manifest, r := takeBackup(t, with, 1)
	if manifest.By != "U0ANA" || manifest.Request != 1 || manifest.Why != "to try" || !manifest.Archive.IsEncrypted || len(manifest.Recipients) != 1 {
		t.Errorf("manifest = %+v, want an encrypted backup of request 1 by U0ANA", manifest)
	}
	for _, how := range []backup.VerifyMethod{backup.VerifyByChecksum, backup.VerifyByReading, backup.VerifyByRestoring} {
		v, err := with.VerifyAndRecord(t.Context(), "shop", manifest.ID, how, r, ignoreProgress)
		if err != nil || v.Method != how || len(v.Problems) > 0 || v.By != "U0ANA" {
			t.Errorf("verification %s = %+v, %v, want a good one by U0ANA", how, v, err)
		}
	}
	newest, configured, err := with.NewestVerified(t.Context(), "shop")
	if err != nil || !configured || newest == nil || newest.ID != manifest.ID || newest.LastVerification.Method != backup.VerifyByRestoring {
		t.Errorf("NewestVerified = %+v, %v, %v, want the restored backup", newest, configured, err)
	}
	without := newShopBackups(t, shop, func(d *config.Database) {
		encrypt(d)
		if BackupRules(*d).HasKey {
			t.Error("HasKey = true without an identity, want false")
		}
	})
	if v, err := without.VerifyAndRecord(t.Context(), "shop", manifest.ID, backup.VerifyByChecksum, r, ignoreProgress); err != nil || len(v.Problems) > 0 {
		t.Errorf("checksum verification without the key = %+v, %v, want no problems", v, err)
	}
	if ready, err := without.PreviewRestore(t.Context(), "shop", manifest.ID, service.Destination{Name: "shop_copy"}); err != nil || !strings.Contains(ready.FaultsError().Error(), "encrypted") {
		t.Errorf("preview without the key = %v, want a fault about the encryption", err)
	}
}

// A changed byte is found and recorded. The newest good backup is then the one before.
func testDamagedBackupFailsVerification(t *testing.T, shop programtest.Shop) {
	b := newShopBackups(t, shop, nil)
	request := approval.Request{ID: 7, RequestedAt: time.Now()}
	first, err := b.TakeBackupBeforeMigration(t.Context(), "shop", request, ignoreProgress)
	if err != nil {
		t.Fatal(err)
	}
	second, r := takeBackup(t, b, 8)
	path := filepath.Join(shop.Store, filepath.FromSlash(second.ID.FilePath(second.Archive.Name)))
	bytes, err := os.ReadFile(path)
	if err == nil {
		bytes[len(bytes)/2] ^= 1
		err = os.WriteFile(path, bytes, 0o600)
	}
	if err != nil {
		t.Fatal(err)
	}
	v, err := b.VerifyAndRecord(t.Context(), "shop", second.ID, backup.VerifyByRestoring, r, ignoreProgress)
	if err != nil || len(v.Problems) == 0 {
		t.Errorf("verification of a changed byte = %+v, %v, want problems", v, err)
	}
	store, err := b.ReadBackupStore(t.Context(), "shop")
	if err != nil || len(store.Backups) != 2 || !store.Backups[0].FailedVerification() || !store.Backups[1].PassedVerification() || store.Backups[1].By != backup.ByMigration || store.Backups[1].Why != "before #7" {
		t.Errorf("store = %+v, %v, want a failed backup, and a good one before #7", store, err)
	}
	if newest, _, err := b.NewestVerified(t.Context(), "shop"); err != nil || newest == nil || newest.ID != first.ID {
		t.Errorf("NewestVerified = %+v, %v, want the first backup", newest, err)
	}
}

// The retention rules delete the older backup, but never the newest verified one, nor one that somebody keeps.
func testPruneSparesKeptAndNewestBackups(t *testing.T, shop programtest.Shop) {
	b := newShopBackups(t, shop, nil)
	var ids []backup.ID
	for n := range approval.RequestID(3) {
		manifest, r := takeBackup(t, b, n+1)
		if _, err := b.VerifyAndRecord(t.Context(), "shop", manifest.ID, backup.VerifyByReading, r, ignoreProgress); err != nil {
			t.Fatal(err)
		}
		ids = append(ids, manifest.ID)
		if n == 0 {
			if err := b.Keep(t.Context(), "shop", manifest.ID, backup.KeepReason{At: time.Now(), By: "U0ANA"}); err != nil {
				t.Fatal(err)
			}
		}
	}
	if err := b.Delete(t.Context(), "shop", ids[2]); err == nil {
		t.Error("the newest verified backup was deleted, want a refusal")
	}
	deleted, spared, err := b.Prune(t.Context(), "shop", nil)
	if err != nil || len(deleted) != 1 || len(spared) != 0 {
		t.Errorf("deleted %v, spared %v, %v, want one deleted and none spared", deleted, spared, err)
	}
	if err := b.StopKeeping(t.Context(), "shop", ids[0]); err != nil {
		t.Error(err)
	}
	if err := b.Delete(t.Context(), "shop", ids[0]); err != nil {
		t.Error(err)
	}
	if store, err := b.ReadBackupStore(t.Context(), "shop"); err != nil || len(store.Backups) != 1 {
		t.Errorf("store = %+v, %v, want one backup", store, err)
	}
}

// A cancelled backup leaves no file, no session and no scratch database.
func testCancelledBackupLeavesNothing(t *testing.T, shop programtest.Shop, databases programtest.Databases) {
	b := newShopBackups(t, shop, nil)
	stop := errors.New("somebody stopped it")
	ctx, cancel := context.WithCancelCause(t.Context())
	_, err := b.TakeBackup(ctx, "shop", service.Origin{Request: 9, RequestedAt: time.Now().UTC()}, func(string, int64, int64) { cancel(stop) })
	if !errors.Is(err, stop) {
		t.Errorf("cancelled backup = %v, want the cause of the cancellation", err)
	}
	if left, err := filepath.Glob(filepath.Join(shop.Store, "*", "*", "*")); err != nil || len(left) > 0 {
		t.Errorf("remaining files = %v, %v, want none", left, err)
	}
	manifest, r := takeBackup(t, b, 10)
	ctx, cancel = context.WithCancelCause(t.Context())
	if _, err := b.Restore(ctx, "shop", manifest.ID, service.Destination{Name: shop.Database + "_x"}, r, func(string, int64, int64) { cancel(stop) }); !errors.Is(err, stop) {
		t.Errorf("cancelled restore = %v, want the cause of the cancellation", err)
	}
	var left int
	err = clustertest.Connect(t, databases.Server.URL("postgres")).QueryRow(t.Context(),
		"SELECT count(*) FROM pg_database WHERE datname LIKE 'dbbot_scratch%' OR datname = $1", shop.Database+"_x").Scan(&left)
	if err != nil || left > 0 {
		t.Errorf("remaining databases = %d, %v, want 0", left, err)
	}
	if outcome, err := b.CleanUpAndFindRestoreOutcome(t.Context(), "shop", r); err != nil || outcome.IsFinished {
		t.Errorf("outcome = %+v, %v, want an unfinished restore", outcome, err)
	}
	if removed, err := b.CleanUpOrphanedJob(t.Context(), "shop", r); err != nil || len(removed) > 0 {
		t.Errorf("orphaned parts = %v, %v, want none", removed, err)
	}
}

// A backup can only replace a live database on that database's own server.
func testOtherServerCannotReplaceLiveDatabase(t *testing.T, shop programtest.Shop) {
	other := clustertest.Start(t, nil)
	b := newShopBackups(t, shop, func(d *config.Database) { d.RestoreURL = ops.Secret(other.URL("postgres")) })
	manifest, _ := takeBackup(t, b, 11)
	if _, err := b.PreviewRestore(t.Context(), "shop", manifest.ID, service.Destination{ReplacesLive: true}); err == nil || !strings.Contains(err.Error(), "another server") {
		t.Errorf("preview over the live database = %v, want an error about another server", err)
	}
	if _, _, err := b.ListReplacedDatabases(t.Context(), "shop"); err == nil {
		t.Error("ListReplacedDatabases on another server succeeded, want an error")
	}
	preview, err := b.PreviewRestore(t.Context(), "shop", manifest.ID, service.Destination{Name: "shop_copy"})
	if err != nil || len(preview.MissingRoles) == 0 || preview.ReplacedDatabase != nil {
		t.Errorf("preview into a new database = %+v, %v, want missing roles and nothing replaced", preview, err)
	}
	if same, err := newShopBackups(t, shop, nil).PreviewRestore(t.Context(), "shop", manifest.ID, service.Destination{ReplacesLive: true}); err != nil || same.Name != shop.Database || len(same.MissingRoles) > 0 || same.ReplacedDatabase == nil {
		t.Errorf("preview on the same server = %+v, %v, want the live database replaced", same, err)
	}
	away := newShopBackups(t, shop, func(d *config.Database) {
		d.BackupURL = ops.Secret("postgres://keeper@" + clustertest.UnusedAddress(t) + "/x")
	})
	if _, err := away.Preflight(t.Context(), "shop"); !errors.Is(err, ops.ErrUnavailable) {
		t.Errorf("Preflight of an unreachable server = %v, want ErrUnavailable", err)
	}
}

// By default, dbbot's own tables are in the first database. A restore must not replace that database.
func TestRestoreRefusesToReplaceDatabaseWithStateTables(t *testing.T) {
	shop, stock := ops.Secret(clustertest.NewDatabase(t)), ops.Secret(clustertest.NewDatabase(t))
	settings := &config.Backup{Store: "file://" + t.TempDir()}
	cfg := config.Config{Databases: []config.Database{{Name: "shop", URL: shop, Backup: settings}, {Name: "stock", URL: stock, Backup: settings}}}
	k := NewBackups(cfg)
	live := service.Destination{ReplacesLive: true}
	_, previewError := k.PreviewRestore(t.Context(), "shop", "", live)
	_, over := k.Restore(t.Context(), "shop", "shop-20261123", live, service.Origin{}, nil)
	_, undone := k.UndoRestore(t.Context(), "shop", "shop_before", service.Origin{}, nil)
	for what, err := range map[string]error{"planned": previewError, "over": over, "undone": undone, "asked": k.CheckLiveReplaceable(t.Context(), "shop")} {
		if err == nil || !strings.Contains(err.Error(), "shop contains dbbot's own tables") {
			t.Errorf("%s: error = %v, want a refusal because of dbbot's own tables", what, err)
		}
	}
	if _, _, err := k.ListReplacedDatabases(t.Context(), "shop"); err != nil { // people may list and drop replaced databases
		t.Error(err)
	}
	if err := k.CheckLiveReplaceable(t.Context(), "stock"); err != nil {
		t.Error(err)
	}
	cfg.State.URL = stock
	if err := NewBackups(cfg).CheckLiveReplaceable(t.Context(), "shop"); err != nil {
		t.Error(err)
	}
}
