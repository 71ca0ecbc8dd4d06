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
	"github.com/dbbot/dbbot/ops/approval"
	"github.com/dbbot/dbbot/ops/backup"
	"github.com/dbbot/dbbot/ops/backup/service"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"

	"filippo.io/age"
)

// silent ignores the progress.
func silent(string, int64, int64) {}

// storesOf returns the backup adapter for a database with a file store. change may alter the configuration.
func storesOf(t *testing.T, shop programtest.Shop, change func(*config.Database)) *service.Service {
	t.Helper()
	d := config.Database{
		Name: "shop", Environment: "production", URL: ops.Secret(shop.URL), BackupURL: ops.Secret(shop.BackupURL), RestoreURL: ops.Secret(shop.BackupURL),
		Backup: &config.Backup{Store: "file://" + shop.Store, Keep: config.RetentionRules{Last: 1}, Verify: "each"},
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

// taken takes a backup as the job of request n.
func taken(t *testing.T, b *service.Service, n approval.RequestID) (backup.Manifest, service.Origin) {
	t.Helper()
	r := approval.Request{ID: n, RequestedAt: time.Now().UTC().Truncate(time.Microsecond), Requester: ops.PersonID{User: "U0ANA"}, Reason: "to try"}
	one, err := b.TakeBackup(t.Context(), "shop", service.OriginOf(r), silent)
	if err != nil {
		t.Fatal(err)
	}
	return one, service.OriginOf(r)
}

func TestBackupsOfTheConfiguration(t *testing.T) {
	clustertest.SkipIfShort(t)
	t.Parallel()
	databases := programtest.TakeDatabases(t)
	t.Run("stopped", func(t *testing.T) { stoppedBackups(t, programtest.NewShop(t, databases), databases) }) // not parallel, because it looks for leftovers
	for name, test := range map[string]func(*testing.T, programtest.Shop){
		"encrypted": encryptedBackups, "damaged": damagedBackups, "retention": backupsGo, "elsewhere": restoresElsewhere,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(t, programtest.NewShop(t, databases))
		})
	}
}

// Without the key, only the checksum of an encrypted backup can be verified.
func encryptedBackups(t *testing.T, shop programtest.Shop) {
	key, err := age.GenerateX25519Identity()
	if err != nil {
		t.Fatal(err)
	}
	encrypt := func(d *config.Database) { d.Backup.EncryptTo = []string{key.Recipient().String()} }
	with := storesOf(t, shop, func(d *config.Database) { encrypt(d); d.Backup.Identity = ops.Secret(key.String()) })
	one, r := taken(t, with, 1)
	if one.By != "U0ANA" || one.Request != 1 || one.Why != "to try" || !one.Archive.IsEncrypted || len(one.Recipients) != 1 {
		t.Errorf("the manifest says %+v", one)
	}
	for _, how := range []backup.VerifyMethod{backup.VerifyByChecksum, backup.VerifyByReading, backup.VerifyByRestoring} {
		v, err := with.VerifyAndRecord(t.Context(), "shop", one.ID, how, r, silent)
		if err != nil || v.Method != how || len(v.Problems) > 0 || v.By != "U0ANA" {
			t.Errorf("%s: %+v, %v", how, v, err)
		}
	}
	newest, configured, err := with.NewestVerified(t.Context(), "shop")
	if err != nil || !configured || newest == nil || newest.ID != one.ID || newest.LastVerification.Method != backup.VerifyByRestoring {
		t.Errorf("the newest is %+v, %v, %v", newest, configured, err)
	}
	without := storesOf(t, shop, func(d *config.Database) {
		encrypt(d)
		if BackupRules(*d).HasKey {
			t.Error("a key that nobody has given is there")
		}
	})
	if v, err := without.VerifyAndRecord(t.Context(), "shop", one.ID, backup.VerifyByChecksum, r, silent); err != nil || len(v.Problems) > 0 {
		t.Errorf("without the key: %+v, %v", v, err)
	}
	if ready, err := without.PreviewRestore(t.Context(), "shop", one.ID, service.Destination{Name: "shop_copy"}); err != nil || !strings.Contains(ready.FaultsError().Error(), "encrypted") {
		t.Errorf("restoring without the key: %v", err)
	}
}

// A changed byte is found and recorded. The newest good backup is then the one before.
func damagedBackups(t *testing.T, shop programtest.Shop) {
	b := storesOf(t, shop, nil)
	id, err := b.TakeBackupBeforeMigration(t.Context(), "shop", approval.Request{ID: 7, RequestedAt: time.Now()}, silent)
	if err != nil {
		t.Fatal(err)
	}
	second, r := taken(t, b, 8)
	path := filepath.Join(shop.Store, filepath.FromSlash(second.ID.FilePath(second.Archive.Name)))
	bytes, err := os.ReadFile(path)
	if err == nil {
		bytes[len(bytes)/2] ^= 1
		err = os.WriteFile(path, bytes, 0o600)
	}
	if err != nil {
		t.Fatal(err)
	}
	v, err := b.VerifyAndRecord(t.Context(), "shop", second.ID, backup.VerifyByRestoring, r, silent)
	if err != nil || len(v.Problems) == 0 {
		t.Errorf("a flipped byte: %+v, %v", v, err)
	}
	store, err := b.ReadBackupStore(t.Context(), "shop")
	if err != nil || len(store.Backups) != 2 || !store.Backups[0].FailedVerification() || !store.Backups[1].PassedVerification() || store.Backups[1].By != backup.ByMigration || store.Backups[1].Why != "before #7" {
		t.Errorf("the store holds %+v, %v", store, err)
	}
	if newest, _, err := b.NewestVerified(t.Context(), "shop"); err != nil || newest == nil || newest.ID != id {
		t.Errorf("the newest good one is %+v, %v", newest, err)
	}
}

// The retention rules delete the older backup, but never the newest verified one, nor one that somebody keeps.
func backupsGo(t *testing.T, shop programtest.Shop) {
	b := storesOf(t, shop, nil)
	var ids []backup.ID
	for n := range approval.RequestID(3) {
		one, r := taken(t, b, n+1)
		if _, err := b.VerifyAndRecord(t.Context(), "shop", one.ID, backup.VerifyByReading, r, silent); err != nil {
			t.Fatal(err)
		}
		ids = append(ids, one.ID)
		if n == 0 {
			if err := b.Keep(t.Context(), "shop", one.ID, backup.KeepReason{At: time.Now(), By: "U0ANA"}); err != nil {
				t.Fatal(err)
			}
		}
	}
	if err := b.Delete(t.Context(), "shop", ids[2]); err == nil {
		t.Error("the newest verified one was deleted")
	}
	deleted, spared, err := b.Prune(t.Context(), "shop", nil)
	if err != nil || len(deleted) != 1 || len(spared) != 0 {
		t.Errorf("deleted %v, spared %v, %v", deleted, spared, err)
	}
	if err := b.StopKeeping(t.Context(), "shop", ids[0]); err != nil {
		t.Error(err)
	}
	if err := b.Delete(t.Context(), "shop", ids[0]); err != nil {
		t.Error(err)
	}
	if store, err := b.ReadBackupStore(t.Context(), "shop"); err != nil || len(store.Backups) != 1 {
		t.Errorf("the store holds %+v, %v", store, err)
	}
}

// A cancelled backup leaves no file, no session and no scratch database.
func stoppedBackups(t *testing.T, shop programtest.Shop, databases programtest.Databases) {
	b := storesOf(t, shop, nil)
	stop := errors.New("somebody stopped it")
	ctx, cancel := context.WithCancelCause(t.Context())
	_, err := b.TakeBackup(ctx, "shop", service.Origin{Request: 9, RequestedAt: time.Now().UTC()}, func(string, int64, int64) { cancel(stop) })
	if !errors.Is(err, stop) {
		t.Errorf("got %v", err)
	}
	if left, err := filepath.Glob(filepath.Join(shop.Store, "*", "*", "*")); err != nil || len(left) > 0 {
		t.Errorf("left %v, %v", left, err)
	}
	one, r := taken(t, b, 10)
	ctx, cancel = context.WithCancelCause(t.Context())
	if _, err := b.Restore(ctx, "shop", one.ID, service.Destination{Name: shop.Database + "_x"}, r, func(string, int64, int64) { cancel(stop) }); !errors.Is(err, stop) {
		t.Errorf("a stopped restore: %v", err)
	}
	var left int
	err = clustertest.Connect(t, databases.Server.URL("postgres")).QueryRow(t.Context(),
		"SELECT count(*) FROM pg_database WHERE datname LIKE 'dbbot_scratch%' OR datname = $1", shop.Database+"_x").Scan(&left)
	if err != nil || left > 0 {
		t.Errorf("%d databases are left, %v", left, err)
	}
	if came, err := b.CleanUpAndFindRestoreOutcome(t.Context(), "shop", r); err != nil || came.IsFinished {
		t.Errorf("it came to %+v, %v", came, err)
	}
	if swept, err := b.CleanUpOrphanedJob(t.Context(), "shop", r); err != nil || len(swept) > 0 {
		t.Errorf("there was something to sweep: %v, %v", swept, err)
	}
}

// A backup can only replace a live database on that database's own server.
func restoresElsewhere(t *testing.T, shop programtest.Shop) {
	other := clustertest.Start(t, nil)
	b := storesOf(t, shop, func(d *config.Database) { d.RestoreURL = ops.Secret(other.URL("postgres")) })
	one, _ := taken(t, b, 11)
	if _, err := b.PreviewRestore(t.Context(), "shop", one.ID, service.Destination{ReplacesLive: true}); err == nil || !strings.Contains(err.Error(), "another server") {
		t.Errorf("over: %v", err)
	}
	if _, _, err := b.ListReplacedDatabases(t.Context(), "shop"); err == nil {
		t.Error("what is kept on another server is this one's")
	}
	landing, err := b.PreviewRestore(t.Context(), "shop", one.ID, service.Destination{Name: "shop_copy"})
	if err != nil || len(landing.MissingRoles) == 0 || landing.ReplacedDatabase != nil {
		t.Errorf("into: %+v, %v", landing, err)
	}
	if same, err := storesOf(t, shop, nil).PreviewRestore(t.Context(), "shop", one.ID, service.Destination{ReplacesLive: true}); err != nil || same.Name != shop.Database || len(same.MissingRoles) > 0 || same.ReplacedDatabase == nil {
		t.Errorf("over its own: %+v, %v", same, err)
	}
	away := storesOf(t, shop, func(d *config.Database) {
		d.BackupURL = ops.Secret("postgres://keeper@" + clustertest.UnusedAddress(t) + "/x")
	})
	if _, err := away.Preflight(t.Context(), "shop"); !errors.Is(err, ops.ErrUnavailable) {
		t.Errorf("a server that is away: %v", err)
	}
}

// By default, dbbot's own tables are in the first database. A restore must not replace that database.
func TestDbbotsOwnDatabaseIsNotReplaced(t *testing.T) {
	shop, stock := ops.Secret(clustertest.NewDatabase(t)), ops.Secret(clustertest.NewDatabase(t))
	kept := &config.Backup{Store: "file://" + t.TempDir()}
	cfg := config.Config{Databases: []config.Database{{Name: "shop", URL: shop, Backup: kept}, {Name: "stock", URL: stock, Backup: kept}}}
	k := NewBackups(cfg)
	live := service.Destination{ReplacesLive: true}
	_, landed := k.PreviewRestore(t.Context(), "shop", "", live)
	_, over := k.Restore(t.Context(), "shop", "shop-20261123", live, service.Origin{}, nil)
	_, undone := k.UndoRestore(t.Context(), "shop", "shop_before", service.Origin{}, nil)
	for what, err := range map[string]error{"planned": landed, "over": over, "undone": undone, "asked": k.CheckLiveReplaceable(t.Context(), "shop")} {
		if err == nil || !strings.Contains(err.Error(), "shop contains dbbot's own tables") {
			t.Errorf("%s: %v", what, err)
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
