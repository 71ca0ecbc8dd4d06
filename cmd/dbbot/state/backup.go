package state

import (
	"context"
	"time"

	"github.com/dbbot/dbbot/cmd/dbbot/config"
	"github.com/dbbot/dbbot/cmd/dbbot/services"
	"github.com/dbbot/dbbot/ops/backup"
	"github.com/dbbot/dbbot/ops/backup/service"
	"github.com/dbbot/dbbot/ops/pg/privateserver"
)

const (
	// BackupName is the name of dbbot's own database in a backup store.
	BackupName = "dbbot"
	// backupMaker takes these backups, and keeps the last one before a loss.
	backupMaker = "schedule"
	// stateBackupInterval limits how much of the record is lost together with a machine.
	stateBackupInterval = time.Hour
	stateBackupTimeout  = 50 * time.Second // less than a minute, because the scheduler tries again every minute
)

// BackupSettings returns the backup settings of dbbot's private server. Its backups go to the store of the first
// database that has one. isConfigured is false if there is no store, or if dbbot's own tables are on another server.
func BackupSettings(cfg config.Config) (d service.Database, isConfigured bool) {
	if cfg.State.URL != "" {
		return d, false
	}
	for _, database := range cfg.Databases {
		if database.Backup != nil && database.Backup.Store != "" {
			d = services.BackupDatabase(config.Database{
				Name: BackupName, Environment: database.Environment, URL: cfg.StateURL(), Backup: database.Backup,
			})
			d.Retention = backup.RetentionRules{Last: 24, Daily: 7}
			d.WithoutRows = nil      // these names mean tables of the application
			d.VerifyPolicy = "never" // reading is enough for the retention rules, and needs no second database
			return d, true
		}
	}
	return d, false
}

// BackUpIfDue takes an hourly backup of dbbot's own tables if they are on its private server, and if something was recorded
// since the last backup.
func (s *Service) BackUpIfDue(ctx context.Context) error {
	d, isConfigured := BackupSettings(s.config)
	isDue := time.Since(s.lastBackup.at) >= stateBackupInterval
	if !isConfigured || !isDue || !privateserver.HasServerData(s.config.PrivateServerDir()) {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, stateBackupTimeout)
	defer cancel()
	state, err := s.CurrentStore()
	if err != nil {
		return err
	}
	var lastSeq int64
	var firstEntryAt time.Time
	const sql = "SELECT seq, coalesce((SELECT at FROM dbbot.audit ORDER BY seq LIMIT 1), now()) FROM dbbot.audit_head"
	err = state.BackgroundPool().QueryRow(ctx, sql).Scan(&lastSeq, &firstEntryAt)
	if err != nil || lastSeq == s.lastBackup.seq {
		return err
	}
	store := service.New(nil, d)
	defer store.Close()
	if err := s.reportLostTables(ctx, store, firstEntryAt); err != nil {
		return err
	}

	origin := service.Origin{By: backupMaker, Why: "dbbot's own tables", RequestedAt: time.Now().UTC()}
	if _, err = store.TakeAndVerify(ctx, d.Name, origin, func(string, int64, int64) {}); err != nil {
		return err
	}
	s.lastBackup.at, s.lastBackup.seq = time.Now(), lastSeq
	_, _, err = store.Prune(ctx, d.Name, nil)
	return err
}
