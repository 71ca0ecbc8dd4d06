// Package service takes, verifies, keeps, deletes and restores backups for Slack and the terminal alike. Its callers
// describe the databases with their stores, keys and connections, and put the results into words. Read service.go
// first, then take.go and restore.go.
package service

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/singleflight"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup"
	"github.com/dbbot/dbbot/ops/backup/catalogue"
	"github.com/dbbot/dbbot/ops/backup/restore/dbserver"
	"github.com/dbbot/dbbot/ops/backup/store"
	"github.com/dbbot/dbbot/ops/migrations/history"
	"github.com/dbbot/dbbot/ops/pg/scratchserver"
	"github.com/dbbot/dbbot/ops/rules/approval"
)

// Database describes a database and its backups. The description comes from dbbot.yml or from the flags of a terminal
// command.
type Database struct {
	Name        string // the backups are stored under this name; empty: all backups in the store, which can then only be read
	Environment string
	StoreURL    string

	StoreVariables ops.Variables // the credentials for the store

	LocalFolder LocalFolder // nil unless StoreURL is that folder, because no store is configured

	LiveURL    ops.Secret // reads the live database
	BackupURL  ops.Secret // takes backups
	OwnerURL   ops.Secret // takes backups if row security hides rows from BackupURL; may be empty
	QueryURL   ops.Secret // reads copies for /db query; may be empty
	RestoreURL ops.Secret // creates databases, to restore and to verify
	// HasOtherRestoreAddress means that RestoreURL has another host or port than the live database.
	HasOtherRestoreAddress bool
	// IsRestoreServerNamed means that a user has named RestoreURL for this command, so no other server is chosen.
	IsRestoreServerNamed bool
	// ReplaceURL replaces the live database if RestoreURL leads to another server. It may be empty.
	ReplaceURL ops.Secret
	// RehearsalURL is another server on which migrations are rehearsed with rows of the backups. It may be empty.
	RehearsalURL ops.Secret

	Recipients      []string       // age public keys to encrypt to; empty: not encrypted
	Identity        ops.Secret     // age identities to decrypt with; may be empty
	DumpSessions    int            // number of parallel sessions
	RestoreSessions int            // number of parallel sessions; 0: one for a small database, otherwise one per processor, up to 4
	History         history.Source // its Tool is empty if none is configured
	WithoutRows     []string       // tables whose rows are left out, except before a migration
	VerifyPolicy    string         // each, daily, weekly or never
	Retention       backup.RetentionRules
	TimeZone        *time.Location // defines the days of the retention rules; nil: UTC

	ReadLiveSpace    dbserver.SpaceReader // nil without a provider
	DiskBytes        int64                // of the live server, as the team has stated it; 0: unknown
	PgBackRestStanza string               // of the program that backs up the whole cluster; may be empty
}

// LocalFolder is dbbot's own folder for the backups before changes.
type LocalFolder interface {
	CheckLocalCopyFolder() error
	CreateLocalCopyFolder() error
}

type Origin struct {
	By, Why     string
	Request     int64     // 0 from a terminal
	RequestedAt time.Time // when the request was made

	ApprovedDatabase *approval.DatabaseIdentity // the database that a new backup must come from; nil: any
}

func OriginOf(r approval.Request) Origin {
	origin := Origin{By: r.Requester.User, Why: r.Reason, Request: int64(r.ID), RequestedAt: r.RequestedAt}
	if r.Requester.IsDbbot() {
		origin.By = "schedule"
	}
	return origin
}

// Service performs all operations on backups. It opens each store on first use and keeps it open, because its catalogue
// has a cache. It is safe for concurrent use.
type Service struct {
	// Machine runs temporary servers for verifications. It may be nil. Set it before any use.
	Machine *scratchserver.Machine
	// Log may be nil. Set it before any use.
	Log *slog.Logger

	databases map[string]Database
	stateURL  func() ops.Secret // returns the URL of the database with dbbot's own tables; nil at a terminal

	mu      sync.Mutex
	stores  map[string]storeCatalogue // by URL
	opening singleflight.Group

	storeReads     singleflight.Group
	clusterBackups *clusterInfoCache
}

type storeCatalogue struct {
	store backup.Store
	*catalogue.Catalogue
}

// New returns a service for the databases without opening a store. stateURL returns the URL of the database with
// dbbot's own tables, which no restore may replace while dbbot runs. stateURL may be nil.
func New(stateURL func() ops.Secret, databases ...Database) *Service {
	s := &Service{
		databases: map[string]Database{}, stateURL: stateURL, stores: map[string]storeCatalogue{}, clusterBackups: newClusterInfoCache(),
	}
	for _, d := range databases {
		if d.TimeZone == nil {
			d.TimeZone = time.UTC
		}
		s.databases[d.Name] = d
	}
	return s
}

func (s *Service) Store(ctx context.Context, database string) (backup.Store, error) {
	_, o, err := s.openStore(ctx, database)
	return o.store, err
}

// openStore returns the description of a database and its store. It opens each store only once.
func (s *Service) openStore(ctx context.Context, database string) (Database, storeCatalogue, error) {
	d, isConfigured := s.databases[database]
	if !isConfigured {
		return d, storeCatalogue{}, &ops.Error{Message: "No backups are configured for " + ops.PrintableName(database) + "."}
	}
	result, err, _ := s.opening.Do(d.StoreURL, func() (any, error) { // a store that does not answer must not block the others
		s.mu.Lock()
		existing, isOpen := s.stores[d.StoreURL]
		s.mu.Unlock()
		if isOpen {
			return existing, nil
		}
		opened, err := store.Open(context.WithoutCancel(ctx), d.StoreURL, d.StoreVariables)
		if err != nil {
			return storeCatalogue{}, err
		}
		s.mu.Lock()
		defer s.mu.Unlock()
		s.stores[d.StoreURL] = storeCatalogue{opened, catalogue.New(opened)}
		return s.stores[d.StoreURL], nil
	})
	return d, result.(storeCatalogue), err
}

// List returns the backups of a database, newest first. faults describes the incomplete and unreadable ones, one
// sentence each.
func (s *Service) List(ctx context.Context, database string) (backups []backup.Backup, faults []string, err error) {
	_, o, err := s.openStore(ctx, database)
	if err != nil {
		return nil, nil, err
	}
	return o.List(ctx, database)
}

// Get returns one backup. If the backup exists but cannot be used, the error says why.
func (s *Service) Get(ctx context.Context, database string, id backup.ID) (backup.Backup, error) {
	_, o, err := s.openStore(ctx, database)
	if err != nil {
		return backup.Backup{}, err
	}
	return o.Get(ctx, id)
}

func (s *Service) withStore(ctx context.Context, database string, do func(storeCatalogue) error) error {
	_, o, err := s.openStore(ctx, database)
	if err != nil {
		return err
	}
	return do(o)
}

// Keep protects a backup from the retention rules until StopKeeping.
func (s *Service) Keep(ctx context.Context, database string, id backup.ID, reason backup.KeepReason) error {
	return s.withStore(ctx, database, func(o storeCatalogue) error { return o.Keep(ctx, id, reason) })
}

// Delete deletes a backup. See catalogue.Catalogue.Delete for the backups that it refuses to delete.
func (s *Service) Delete(ctx context.Context, database string, id backup.ID) error {
	return s.withStore(ctx, database, func(o storeCatalogue) error { return o.Delete(ctx, id) })
}

// UnprovenKeys returns the keys that backups are encrypted to and for which nobody has shown the matching identity yet.
func (s *Service) UnprovenKeys(ctx context.Context, database string) ([]string, error) {
	proven, err := s.listProvenPublicKeys(ctx, database)
	return slices.DeleteFunc(slices.Clone(s.databases[database].Recipients), func(key string) bool {
		return slices.Contains(proven, key)
	}), err
}

// listProvenPublicKeys returns the keys whose identity is configured here or was used in a verification. Each verification copies
// the proven keys of earlier ones, so that they survive the deletion of old backups.
func (s *Service) listProvenPublicKeys(ctx context.Context, database string) ([]string, error) {
	keys := backup.PublicKeys(s.databases[database].Identity)
	backups, _, err := s.List(ctx, database)
	for _, b := range backups {
		if b.LastVerification != nil {
			keys = append(keys, b.LastVerification.ProvenKeys...)
		}
	}
	return ops.SortedUnique(keys), err
}

// DescribeLowSpace returns a sentence if the store of a database will soon be full. It is empty if not, or if the free
// space is unknown.
func (s *Service) DescribeLowSpace(ctx context.Context, database string, backups []backup.Backup) string {
	_, o, err := s.openStore(ctx, database)
	if err != nil {
		return ""
	}
	disk, isDisk := o.store.(backup.FreeSpaceReporter)
	if !isDisk {
		return ""
	}
	freeBytes, isKnown := disk.FreeSpace()
	if !isKnown {
		return ""
	}
	return backup.DescribeLowSpace(freeBytes, backups)
}

// Prune deletes the backups that the retention rules do not keep, except those in needed. spared says why others stay
// after all.
func (s *Service) Prune(ctx context.Context, database string, needed []backup.ID) (deleted []backup.ID, spared []string, err error) {
	d, o, err := s.openStore(ctx, database)
	if err == nil {
		err = s.keepBackupsWithLostRows(ctx, database)
	}
	if err != nil {
		return nil, nil, err
	}
	backups, _, err := o.List(ctx, database)
	if err == nil {
		err = o.releaseExpiredBackups(ctx, backups, time.Now())
	}
	if err != nil {
		return nil, nil, err
	}
	decisions := slices.DeleteFunc(d.Retention.DecideRetention(backups, time.Now(), d.TimeZone), func(decision backup.RetentionDecision) bool {
		return slices.Contains(needed, decision.ID)
	})
	return o.Prune(ctx, decisions)
}

func (s *Service) Close() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	var closeErrors []error
	for url, o := range s.stores {
		if err := o.store.Close(); err != nil {
			closeErrors = append(closeErrors, fmt.Errorf("store %s: %w", ops.Redact(url), err))
		}
		delete(s.stores, url)
	}
	return errors.Join(closeErrors...)
}
