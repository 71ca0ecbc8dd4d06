package state

import (
	"context"
	"time"

	"github.com/dbbot/dbbot/cmd/dbbot/config"
	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup"
	"github.com/dbbot/dbbot/ops/backup/service"
)

// FindFullestBackup returns the backup of dbbot's own tables with the longest audit log. After a loss, that is not the newest one,
// because dbbot also takes backups of its new tables. The result has no ID if there is no backup.
func FindFullestBackup(ctx context.Context, store *service.Service) (fullest backup.Backup, _ error) {
	stored, _, err := store.List(ctx, BackupName)
	if err != nil {
		return fullest, err
	}

	seenServers := map[string]bool{} // an audit log only grows, so only the newest backup of each server matters
	for _, listed := range stored {
		if seenServers[listed.Server.SystemID] || listed.FailedVerification() {
			continue
		}
		seenServers[listed.Server.SystemID] = true

		b, err := store.Get(ctx, BackupName, listed.ID)
		if err != nil {
			return fullest, err
		}
		if fullest.ID == "" || CountAuditEntries(b) > CountAuditEntries(fullest) {
			fullest = b
		}
	}
	return fullest, nil
}

// CountAuditEntries needs a backup with its contents.
func CountAuditEntries(b backup.Backup) int64 {
	table, _ := ops.Find(b.Contents.Tables, func(t backup.Table) bool { return t.Schema == "dbbot" && t.Name == "audit" })
	return table.Rows
}

const (
	lostTablesTitle = "dbbot's own tables were lost"
	lostTablesHint  = "To get them back, stop dbbot, and type: dbbot state restore"
)

// reportLostTables tells the channel once if a backup has a longer audit log than the tables, and keeps that backup. dbbot goes on
// with the new tables, because the backups of the team's databases need them.
func (s *Service) reportLostTables(ctx context.Context, store *service.Service, entryCount int64) error {
	fullest, err := FindFullestBackup(ctx, store)
	if err != nil || CountAuditEntries(fullest) <= entryCount {
		return err
	}

	s.log.Warn(lostTablesTitle+". "+lostTablesHint, "folder", s.config.PrivateServerDir(), "backup", string(fullest.ID))
	if fullest.KeepReason == nil {
		reason := backup.KeepReason{At: time.Now(), By: "schedule", Why: "the last backup before dbbot's own tables were lost"}
		if err := store.Keep(ctx, BackupName, fullest.ID, reason); err != nil {
			return err
		}
	}

	view := answer.NewShort(ops.Warning, lostTablesTitle)
	view.Lead = answer.Textf("Earlier requests, Undo buttons and the audit log are missing. A backup from %v has them.",
		answer.MomentSpan(fullest.Started))
	view.AddParagraph(ops.NoSeverity,
		answer.Textf("To get them back, dbbot's operator stops dbbot and types %v.", answer.LiteralSpan("dbbot state restore")),
		answer.PlainText("To avoid another loss, keep dbbot's folder on a permanent disk."))
	return s.PostOnce(ctx, "lost tables "+string(fullest.ID), *view)
}

// CheckForLostTables returns a warning if dbbot would begin with empty tables, although a store has a backup of earlier ones. It
// ignores errors, which other checks report.
func CheckForLostTables(ctx context.Context, cfg config.Config) []ops.Finding {
	settings, isConfigured := BackupSettings(cfg)
	if !isConfigured {
		return nil
	}
	if isNew, _ := NeedsNewPrivateServer(ctx, cfg); !isNew {
		return nil
	}

	ctx, cancel := context.WithTimeout(ctx, stateBackupTimeout)
	defer cancel()
	store := service.New(nil, settings)
	defer store.Close()
	fullest, _ := FindFullestBackup(ctx, store)
	if fullest.ID == "" {
		return nil
	}
	return []ops.Finding{{
		Topic: ops.Topic{ID: "state", Title: "state"}, Severity: ops.Warning,
		Summary: lostTablesTitle + ". The backup " + string(fullest.ID) + " has them.", Fix: ops.Words(lostTablesHint),
	}}
}
