package commandtest

import (
	"context"
	"strings"
	"time"

	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup"
	"github.com/dbbot/dbbot/ops/backup/service"
	"github.com/dbbot/dbbot/ops/rules/approval"
)

// FakeBackupStore has the same backups for every database.
type FakeBackupStore struct {
	Contents service.StoreContents
	Live     []backup.LiveTable // nil if the live database does not answer
	Err      error
}

func (f FakeBackupStore) ReadBackupStore(context.Context, string) (service.StoreContents, error) {
	return f.Contents, f.Err
}

func (f FakeBackupStore) Get(_ context.Context, _ string, id backup.ID) (backup.Backup, error) {
	b, _ := ops.Find(f.Contents.Backups, func(b backup.Backup) bool { return b.ID == id })
	return b, f.Err
}

func (f FakeBackupStore) TryReadBackupStore(context.Context, string) (service.StoreContents, error) {
	return f.Contents, f.Err
}

func (f FakeBackupStore) ReadLiveTables(context.Context, string) ([]backup.LiveTable, error) {
	if f.Live == nil {
		return nil, ops.ErrUnavailable
	}
	return f.Live, nil
}

// BackupsReadAt is the present time of these tests.
var BackupsReadAt = time.Date(2026, 11, 23, 9, 0, 0, 0, time.UTC)

const AgeRecipient = "age1ql3z7hjy54pw3hyww5ayyfg7zqgvc7w3j2elw8zmrj2kg5sfn9aqmcac8p"

func OrdersBackupRules() *command.BackupRules {
	return &command.BackupRules{
		StoreLocation: "s3://backups/orders", Schedule: "0 3 * * *", TimeZone: time.UTC, Retention: backup.RetentionRules{Last: 2},
		Recipients: []string{AgeRecipient}, HasKey: true, VerifyPolicy: "each", MaxAge: 26 * time.Hour,
	}
}

// BackupDaysAgo returns a backup of orders from three in the morning, this many days before BackupsReadAt.
func BackupDaysAgo(days int, verified *backup.Verification) backup.Backup {
	at := time.Date(2026, 11, 23-days, 3, 0, 0, 0, time.UTC)
	b := backup.Backup{LastVerification: verified, Manifest: backup.Manifest{
		Format: backup.ManifestFormat, ID: backup.ID(at.Format("orders-20060102-150405") + "-7f3a"), Database: "orders",
		Environment: "production",
		DumpProgram: "pg_dump (PostgreSQL) 15.18", Started: at, Finished: at.Add(74 * time.Second), By: "schedule",
		Recipients: []string{AgeRecipient},
		Archive: backup.File{
			Name: "archive.dump.zst.age", Size: 348 << 20, UncompressedSize: 1441 << 20,
			SHA256: strings.Repeat("5c", 32), Format: "custom", HasZstdLayer: true, IsEncrypted: true,
		},
		Contents: backup.Inventory{
			Tables: []backup.Table{
				{Schema: "public", Name: "orders", Rows: 2_400_000, Bytes: 240 << 20},
				{Schema: "public", Name: "lines", Rows: 9_100_000, Bytes: 980 << 20},
			},
			Sequences:  []backup.Sequence{{Schema: "public", Name: "orders_id_seq", Last: 2_400_017, Called: true}},
			Extensions: []backup.Extension{{Name: "citext", Version: "1.6", Schema: "public"}},
		},
		Migration: &backup.MigrationState{Tool: "golang-migrate", Version: "6"},
	}}
	b.Server = backup.Server{SystemID: "7291", DatabaseName: "shop", Version: "15.18", Major: 15, Bytes: 1500 << 20}
	b.Roles = []string{"shop_owner", "shop_app"}
	return b
}

// VerificationDaysAgo returns a verification three minutes after the backup of that day.
func VerificationDaysAgo(days int, found ...string) *backup.Verification {
	at := time.Date(2026, 11, 23-days, 3, 4, 0, 0, time.UTC)
	return &backup.Verification{
		At: at, Took: 95 * time.Second, Method: backup.VerifyByRestoring, By: "schedule",
		Server: "PostgreSQL 15.18 at db2:5432", Problems: found,
		Notes: []string{"The extension pg_stat_statements was not compared."},
	}
}

// NightlyBackups is a typical store after some days: with kept, verified, failed and unverified backups.
func NightlyBackups() service.StoreContents {
	kept := BackupDaysAgo(9, VerificationDaysAgo(9))
	kept.KeepReason = &backup.KeepReason{At: BackupsReadAt, By: "U0LEE", Why: "before the move to 16"}
	held := BackupDaysAgo(1, VerificationDaysAgo(1))
	held.Leases = []backup.Lease{{By: "restore of #41", Until: BackupsReadAt.Add(time.Hour)}}
	return service.StoreContents{ReadAt: BackupsReadAt, Backups: []backup.Backup{
		BackupDaysAgo(0, VerificationDaysAgo(0)), held,
		BackupDaysAgo(2, VerificationDaysAgo(2, "public.lines has 9,099,998 rows, and had 9,100,000.")),
		BackupDaysAgo(3, VerificationDaysAgo(3)), BackupDaysAgo(4, nil), kept,
	}}
}

// DatabasesWithBackups returns the configuration of databases that have a store for backups.
func DatabasesWithBackups(names ...string) map[string]command.Database {
	databases := map[string]command.Database{}
	for _, name := range names {
		databases[name] = command.Database{Backups: OrdersBackupRules()}
	}
	return databases
}

// FakeRequiredBackups has one backup or none, or returns an error.
type FakeRequiredBackups struct {
	Newest     *backup.Backup
	HasNoStore bool // no store is configured
	ReadErr    error
	LocalErr   error       // result of CheckLocalCopy
	Displaced  []backup.ID // the same
	TakeErr    error       // result of TakeBackupBeforeMigration
	OnTake     func()
	TakenCount int
}

func (f *FakeRequiredBackups) NewestVerified(context.Context, string) (*backup.Backup, bool, error) {
	return f.Newest, !f.HasNoStore, f.ReadErr
}

func (f *FakeRequiredBackups) CheckLocalCopy(context.Context, string) ([]backup.ID, error) {
	return f.Displaced, f.LocalErr
}

func (f *FakeRequiredBackups) PruneLocalCopies(context.Context, backup.Backup, bool) bool {
	return false
}

func (f *FakeRequiredBackups) TakeBackupBeforeMigration(
	_ context.Context, _ string, _ approval.Request, progress ops.Progress,
) (backup.Backup, error) {
	f.TakenCount++
	progress("dumping", 1, 2)
	if f.OnTake != nil {
		f.OnTake()
	}
	return backup.Backup{
		Manifest:         backup.Manifest{ID: "orders-20261123-030000-7f3a"},
		LastVerification: &backup.Verification{Method: backup.VerifyByRestoring},
	}, f.TakeErr
}
