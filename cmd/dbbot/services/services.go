// Package services creates the services for backups, migrations and providers from the configuration.
// Read services.go first.
package services

import (
	"cmp"
	"context"
	"net/url"
	"strings"
	"time"

	"github.com/dbbot/dbbot/cmd/dbbot/config"
	"github.com/dbbot/dbbot/cmd/dbbot/terminal"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup/restore/dbserver"
	"github.com/dbbot/dbbot/ops/backup/service"
	"github.com/dbbot/dbbot/ops/migrations/history"
	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/migrations/review/rehearse"
	"github.com/dbbot/dbbot/ops/migrations/runner"
	"github.com/dbbot/dbbot/ops/pg/connect"
	"github.com/dbbot/dbbot/ops/platform/neon"
	"github.com/dbbot/dbbot/ops/platform/quota"
)

// NewBackups creates the service for all databases with backups. It opens no store.
func NewBackups(cfg config.Config) *service.Service {
	return service.New(cfg.StateURL, listBackupDatabases(cfg)...)
}

// NewBackupsWithoutState is for an installation that has no tables of its own, because it cannot change anything.
func NewBackupsWithoutState(cfg config.Config) *service.Service {
	return service.New(nil, listBackupDatabases(cfg)...)
}

func listBackupDatabases(cfg config.Config) (all []service.Database) {
	for _, d := range cfg.Databases {
		if d.Backup != nil || cfg.UsesLocalCopies(d) {
			all = append(all, BackupDatabaseAtProvider(cfg, d))
		}
	}
	return all
}

// BackupDatabase returns the backup settings of a database. Backups use backup_url, else migrate_url, else url. Restores
// use restore_url, else migrate_url, else backup_url, else url.
func BackupDatabase(d config.Database) service.Database {
	b := d.BackupSettings()
	s := service.Database{
		Name:        d.Name,
		Environment: d.Environment,

		LiveURL:    d.URL,
		BackupURL:  cmp.Or(d.BackupURL, d.MigrateURL, d.URL),
		OwnerURL:   d.MigrateURL,
		QueryURL:   d.QueryURL,
		RestoreURL: cmp.Or(d.RestoreURL, d.MigrateURL, d.BackupURL, d.URL),
		DiskBytes:  d.DiskSize,

		StoreURL:       b.Store,
		StoreVariables: b.StoreVariables,

		Recipients:   b.EncryptTo,
		Identity:     b.Identity,
		DumpSessions: b.Parallel,
		WithoutRows:  b.WithoutRows,
		VerifyPolicy: cmp.Or(b.Verify, "each"),
		Retention:    b.Keep,
		TimeZone:     b.TimeZone(),
	}
	if d.MigrateURL != "" && !isSameServer(s.RestoreURL, d.MigrateURL) {
		s.ReplaceURL = d.MigrateURL
	}
	isLiveAddress := isSameServer(d.RestoreURL, d.URL) || isSameServer(d.RestoreURL, d.MigrateURL)
	s.HasOtherRestoreAddress = d.RestoreURL != "" && !isLiveAddress
	if b.PgBackRest != nil {
		s.PgBackRestStanza = b.PgBackRest.Stanza
	}
	if d.Migrations != nil {
		if d.Migrations.Rehearse == config.RehearseRows {
			s.RehearsalURL = d.Migrations.RehearsalURL
		}
		url := cmp.Or(d.MigrateURL, d.URL)
		table, err := planner.ConfiguredHistoryTable(d.Migrations.Tool, url, d.Migrations.Table)
		if err == nil { // migrate status reports the error
			s.History = history.NewSource(d.Migrations.Tool, table, d.Name, url)
		}
	}
	return s
}

func isSameServer(a, b ops.Secret) bool {
	first, firstFault := connect.ParseAddress(a)
	second, secondFault := connect.ParseAddress(b)
	return firstFault == nil && secondFault == nil && config.ServerKey(first) == config.ServerKey(second)
}

// BackupDatabaseAtProvider is BackupDatabase with the storage limit that /db status shows, so that no restore exceeds it.
// It also knows the local copies.
func BackupDatabaseAtProvider(cfg config.Config, d config.Database) service.Database {
	s := BackupDatabase(cfg.WithLocalCopies(d))
	if cfg.UsesLocalCopies(d) {
		s.LocalFolder = cfg
	}
	s.ReadLiveSpace = newSpaceReader(cfg, d)
	return s
}

func newLiveSpace(cfg config.Config, d config.Database) dbserver.LiveSpace {
	return dbserver.LiveSpace{Read: newSpaceReader(cfg, d), DiskBytes: d.DiskSize}
}

// newSpaceReader returns nil if no provider reports the storage of the database.
func newSpaceReader(cfg config.Config, d config.Database) dbserver.SpaceReader {
	provider, hasQuotas := command.FindProviderFeature[quota.Reader](NewProvider(cfg, d))
	if !hasQuotas {
		return nil
	}

	return func(ctx context.Context) (usedBytes, limitBytes int64) {
		quotas, _ := provider.ReadQuotas(ctx) // after an error, the space is unknown
		for _, q := range quotas {
			if q.Resource.IsSize() {
				return q.Used, q.Limit
			}
		}
		return 0, 0
	}
}

// BackupRules returns nil if no store is configured for the database.
func BackupRules(d config.Database) *command.BackupRules {
	if d.Backup == nil {
		return nil
	}
	s := BackupDatabase(d)
	return &command.BackupRules{
		StoreLocation: s.StoreURL, Schedule: d.Backup.Schedule, TimeZone: s.TimeZone, Retention: s.Retention, Recipients: s.Recipients,
		HasKey: s.Identity != "", VerifyPolicy: s.VerifyPolicy, DumpSessions: s.DumpSessions, MaxAge: d.Backup.MaxAgeOfNewest(),
		WithoutRows: s.WithoutRows,
	}
}

// DescribeLocalCopies returns nil if the database uses none.
func DescribeLocalCopies(cfg config.Config, d config.Database) *command.LocalCopies {
	if !cfg.UsesLocalCopies(d) {
		return nil
	}
	rules := BackupRules(cfg.WithLocalCopies(d))
	rules.IsLocalFolder = true
	return &command.LocalCopies{Rules: *rules, Exist: func() bool { return cfg.HasLocalCopies(d) }}
}

// copyPasswordReader is a provider that can give copies other passwords than those of the live database.
type copyPasswordReader interface {
	ReadCopyPassword(ctx context.Context, copyName, database, role string) (ops.Secret, error)
}

// NewMigrations creates the service that runs migrations and other changes. backups have the rows for rehearsals.
// requests may be nil if the service runs no request.
func NewMigrations(
	cfg config.Config, rehearser *rehearse.Rehearser, backups rehearse.BackupSource,
	requests runner.RunningRequests,
) runner.Service {
	databasesByName := map[string]runner.Database{}
	for _, d := range cfg.Databases {
		database := runner.Database{
			URL: d.MigrateURL, URLSetting: "migrate_url", RestoreURL: cmp.Or(d.RestoreURL, d.MigrateURL, d.BackupURL, d.URL),
		}
		database.MonitorURL = d.URL
		database.Room = newLiveSpace(cfg, d)
		if d.MigrateURL == "" {
			database.URL, database.URLSetting = d.URL, "url"
			database.CreatesRecordOnlyInRuns = cfg.State.URL == "" // the file names no login with which dbbot writes
		}
		if provider, canRead := command.FindProviderFeature[copyPasswordReader](NewProvider(cfg, d)); canRead {
			database.ReadCopyPassword = provider.ReadCopyPassword
		}
		if m := d.Migrations; m != nil {
			database.Tool, database.Table = m.Tool, m.Table
			database.Rehearsal = newRehearsalOptions(cfg, d, database, backups)
		}
		databasesByName[d.Name] = database
	}
	return runner.New(databasesByName, rehearser, requests)
}

// newRehearsalOptions returns nil if rehearsals are turned off.
func newRehearsalOptions(
	cfg config.Config, d config.Database, live runner.Database, backups rehearse.BackupSource,
) *rehearse.Options {
	m := d.Migrations
	if m.Rehearse == config.RehearseNever {
		return nil
	}

	options := &rehearse.Options{
		Alias:       d.Name,
		Environment: d.Environment,
		URL:         live.URL,
		Setting:     live.URLSetting,
		MonitorURL:  d.URL,
		Tool:        m.Tool,
		Table:       m.Table,
		Room:        newLiveSpace(cfg, d),
	}
	if m.UsesOnlyTemporaryServer() {
		options.AvoidsLiveServer = true
		return options
	}

	options.ScratchServerURL = m.RehearsalURL
	options.SameServerURL = d.RestoreURL
	options.IsSameServerCertain = isSameServer(d.RestoreURL, live.URL)
	if m.Rehearse == config.RehearseRows {
		options.Rows = chooseRowSource(cfg, d, backups)
		options.CopiesSmallTables = options.Rows == nil
	}
	if options.CopiesSmallTables && d.Backup != nil && cfg.UsesTemporaryServer() {
		options.Backups = backups
	}
	return options
}

// chooseRowSource returns nil if all rows cannot be copied to another server than the live one.
func chooseRowSource(cfg config.Config, d config.Database, backups rehearse.RowSource) rehearse.RowSource {
	if branches, isNeon := FindBranchSource(cfg, d); isNeon {
		return branches
	}

	server := cmp.Or(d.Migrations.RehearsalURL, d.RestoreURL, d.URL)
	if d.Backup == nil || isSameServer(server, d.URL) || isSameServer(server, d.MigrateURL) {
		return nil
	}
	return backups
}

// FindBranchSource returns false if the database is not at Neon, or if its migrations are not rehearsed on rows.
func FindBranchSource(cfg config.Config, d config.Database) (source neon.RowSource, isNeon bool) {
	if d.Migrations == nil || d.Migrations.Rehearse != config.RehearseRows {
		return source, false
	}
	source.LiveURL = cmp.Or(d.MigrateURL, d.URL)
	source.Branch, isNeon = command.FindProviderFeature[*neon.Branch](NewProvider(cfg, d))
	return source, isNeon
}

// TerminalRequester is recorded as the requester of a backup or restore that was not requested in Slack.
const TerminalRequester = "terminal"

func NewTerminalOrigin(why string) service.Origin {
	return service.Origin{By: TerminalRequester, Why: why, RequestedAt: time.Now().UTC()}
}

// StoreURL returns the URL of a store, which may be given as the path of a folder.
func StoreURL(store string) string {
	if store == "" || strings.Contains(store, ":") {
		return store
	}
	return (&url.URL{Scheme: "file", Path: terminal.AbsolutePath(store)}).String()
}
