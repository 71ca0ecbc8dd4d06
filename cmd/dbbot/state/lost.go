package state

import (
	"context"
	"slices"
	"time"

	"github.com/dbbot/dbbot/cmd/dbbot/config"
	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup"
	"github.com/dbbot/dbbot/ops/backup/service"
)

// recentLossTTL is how long the tables from before a loss are worth more than the new ones, however short their audit log is.
const recentLossTTL = 7 * 24 * time.Hour

// IsFromBeforeRecentLoss reports whether dbbot has recently found that the tables of this backup were lost.
func IsFromBeforeRecentLoss(b backup.Backup) bool {
	return b.KeepReason != nil && b.KeepReason.By == backupMaker && time.Since(b.KeepReason.At) < recentLossTTL
}

// ChooseBackupToRestore does not simply take the newest backup, because dbbot also takes backups of the tables that it begins after a
// loss. It prefers one from before a recent loss, and then the longest audit log. The result has no ID if there is no backup.
func ChooseBackupToRestore(ctx context.Context, store *service.Service) (chosen backup.Backup, _ error) {
	stored, _, err := store.List(ctx, BackupName)
	if err != nil {
		return chosen, err
	}
	stored = slices.DeleteFunc(stored, backup.Backup.FailedVerification)
	if lost := ops.Filter(stored, IsFromBeforeRecentLoss); len(lost) > 0 {
		stored = lost
	}

	seenServers := map[string]bool{} // an audit log only grows, so only the newest backup of each server matters
	for _, listed := range stored {
		if seenServers[listed.Server.SystemID] {
			continue
		}
		seenServers[listed.Server.SystemID] = true

		b, err := store.Get(ctx, BackupName, listed.ID)
		if err != nil {
			return chosen, err
		}
		if chosen.ID == "" || CountAuditEntries(b) > CountAuditEntries(chosen) {
			chosen = b
		}
	}
	return chosen, nil
}

// CountAuditEntries needs a backup with its contents.
func CountAuditEntries(b backup.Backup) int64 {
	table, _ := ops.Find(b.Contents.Tables, func(t backup.Table) bool { return t.Schema == "dbbot" && t.Name == "audit" })
	return table.Rows
}

const (
	lostTablesTitle = "dbbot's own tables were lost"
	lostTablesHint  = "dbbot works without them. To get them back, you need their DBBOT_AUDIT_KEY. " +
		"Stop dbbot, and type: dbbot state restore"
)

// reportLostTables tells the channel if the newest backup is older than the tables, and keeps that backup. dbbot goes on with the new
// tables, because the backups of the team's databases need them.
func (s *Service) reportLostTables(ctx context.Context, store *service.Service, firstEntryAt time.Time) error {
	stored, _, err := store.List(ctx, BackupName)
	if err != nil || len(stored) == 0 {
		return err
	}
	last, _ := backup.LatestRestorable(stored)
	if !last.Finished.Before(firstEntryAt) {
		return nil
	}

	s.log.Warn(lostTablesTitle+". "+lostTablesHint, "folder", s.config.PrivateServerDir(), "backup", string(last.ID))
	reason := backup.KeepReason{At: time.Now(), By: backupMaker, Why: "the last backup before dbbot's own tables were lost"}
	if err := store.Keep(ctx, BackupName, last.ID, reason); err != nil {
		return err
	}

	view := answer.NewShort(ops.Warning, lostTablesTitle)
	view.Lead = answer.Textf("Earlier requests, Undo buttons and the audit log are missing. A backup from %v has them.",
		answer.MomentSpan(last.Started))
	view.AddParagraph(ops.NoSeverity,
		answer.Textf("dbbot works without them. To get them back, "+
			"its operator needs their %v, stops dbbot and types %v.",
			answer.LiteralSpan("DBBOT_AUDIT_KEY"), answer.LiteralSpan("dbbot state restore")),
		answer.PlainText("To avoid another loss, keep dbbot's folder on a permanent disk."))
	return s.PostOnce(ctx, "lost tables "+string(last.ID), *view)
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
	chosen, _ := ChooseBackupToRestore(ctx, store)
	if chosen.ID == "" {
		return nil
	}
	return []ops.Finding{{
		Topic: ops.Topic{ID: "state", Title: "state"}, Severity: ops.Warning,
		Summary: lostTablesTitle + ". The backup " + string(chosen.ID) + " has them.", Fix: ops.Words(lostTablesHint),
	}}
}
