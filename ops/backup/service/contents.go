package service

import (
	"context"
	"errors"
	"log/slog"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup"
	"github.com/dbbot/dbbot/ops/rules/approval"
)

// StoreContents lists what a store holds of one database at the time ReadAt.
type StoreContents struct {
	Backups       []backup.Backup // the newest first
	Faults        []string        // incomplete or foreign files in the store, a sentence for each
	ClusterBackup *ClusterBackup  // what pgBackRest reports; nil if pgBackRest is not configured
	SpaceWarning  string          // a sentence if the store will soon be full, else empty
	ReadAt        time.Time
}

// ClusterBackup is a backup of the whole cluster by another program, which can restore any point in time.
type ClusterBackup struct {
	Name           string // for example "pgBackRest, stanza main"
	NewestBackupAt time.Time
	Details        []string // further sentences from the program's report
	Fault          string   // why the program gave no report
}

// Newest returns the last backup, verified or not. It returns nil if there is none.
func (s StoreContents) Newest() *backup.Backup {
	if len(s.Backups) == 0 {
		return nil
	}
	return &s.Backups[0]
}

// NewestVerified returns the last backup that passed its verification, or nil.
func (s StoreContents) NewestVerified() *backup.Backup {
	return backup.FindNewestVerified(s.Backups)
}

// ReadBackupStore lists the backups of a database in its store, and the backups of its whole cluster.
func (s *Service) ReadBackupStore(ctx context.Context, database string) (StoreContents, error) {
	cluster := make(chan *ClusterBackup, 1)
	go func() { cluster <- s.clusterBackups.readClusterBackup(ctx, s.databases[database].PgBackRestStanza) }()
	all, faults, err := s.List(ctx, database)
	if err != nil {
		return StoreContents{}, err
	}
	return StoreContents{
		Backups: all, Faults: faults, ClusterBackup: <-cluster,
		SpaceWarning: s.DescribeLowSpace(ctx, database, all), ReadAt: time.Now(),
	}, nil
}

// storeReadTimeout is the timeout of TryReadBackupStore, whose callers also show other things.
const storeReadTimeout = 20 * time.Second

// TryReadBackupStore is ReadBackupStore for callers that cannot wait for a slow store. It returns when ctx ends. Concurrent
// callers share one read, which goes on for the others.
func (s *Service) TryReadBackupStore(ctx context.Context, database string) (StoreContents, error) {
	ctx, cancel := context.WithTimeout(ctx, storeReadTimeout)
	defer cancel()

	results := s.storeReads.DoChan(database, func() (any, error) {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), storeReadTimeout)
		defer cancel()
		return s.ReadBackupStore(ctx, database)
	})
	select {
	case result := <-results:
		contents, _ := result.Val.(StoreContents)
		return contents, result.Err
	case <-ctx.Done():
		return StoreContents{}, &ops.Error{
			Message: "The store of the backups did not answer in time.", Cause: errors.Join(ops.ErrUnavailable, ctx.Err()),
		}
	}
}

// NewestVerified returns the newest backup that passed its last verification, or nil if there is none.
func (s *Service) NewestVerified(ctx context.Context, database string) (newest *backup.Backup, isConfigured bool, err error) {
	if d, isKnown := s.databases[database]; !isKnown || d.LocalFolder != nil {
		return nil, false, nil
	}
	contents, err := s.TryReadBackupStore(ctx, database)
	return contents.NewestVerified(), true, err
}

// TakeBackupBeforeMigration takes a backup before a migration, and verifies it as configured.
func (s *Service) TakeBackupBeforeMigration(
	ctx context.Context, database string, r approval.Request, progress ops.Progress,
) (backup.Backup, error) {
	origin := OriginOf(r)
	origin.By = backup.ByMigration
	origin.Why = "before " + r.ID.String()

	if folder := s.databases[database].LocalFolder; folder != nil {
		if err := folder.CreateLocalCopyFolder(); err != nil {
			return backup.Backup{}, &ops.Error{Message: "dbbot could not create its folder for copies.", Cause: err}
		}
		if err := s.makeRoomForLocalCopy(ctx, database); err != nil {
			return backup.Backup{}, err
		}
	}

	taken, err := s.TakeAndVerify(ctx, database, origin, progress)
	if err != nil {
		return backup.Backup{}, err
	}
	return taken, nil
}

// cleanupTimeout applies to each database.
const cleanupTimeout = 2 * time.Minute

// RemoveOrphaned removes what killed processes have left of backups and restores of a database: sessions, unfinished files
// and scratch databases. It keeps everything that another process still uses.
func (s *Service) RemoveOrphaned(ctx context.Context, database string, log *slog.Logger) error {
	ctx, cancel := context.WithTimeout(ctx, cleanupTimeout)
	defer cancel()

	parts, partsErr := s.RemoveOrphanedBackupParts(ctx, database)
	scratchDatabases, err := s.CleanUpOrphanedRestores(ctx, database)
	for _, name := range append(parts, scratchDatabases...) {
		log.Info("backups: removed what was left behind", "database", database, "what", name)
	}
	return errors.Join(partsErr, err)
}
