package dump

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup"
	"github.com/dbbot/dbbot/ops/backup/catalogue"
	"github.com/dbbot/dbbot/ops/backup/workdir"
	"github.com/dbbot/dbbot/ops/pg/connect"
)

const removeOrphanedTimeout = 2 * time.Minute

// RemoveOrphanedBackupParts removes the remains of backups whose process died: sessions in the database, files in the store
// without a manifest, and temporary folders. It does nothing while another process takes a backup of the database or
// migrates it. It returns a short description of everything that it removed.
func RemoveOrphanedBackupParts(ctx context.Context, o Options) (removed []string, err error) {
	ctx, cancel := context.WithTimeout(ctx, removeOrphanedTimeout)
	defer cancel()
	conn, _, err := openSession(ctx, o, applicationPrefix+preflightSuffix, serverLocation{})
	if err != nil {
		return nil, err
	}
	defer connect.Close(conn)
	// A dead process does not hold the lock for long, because the server ends its sessions (see keepaliveSettings).
	var isLocked bool
	err = conn.QueryRow(ctx, "SELECT pg_try_advisory_lock($1)", ops.DatabaseLockKey).Scan(&isLocked)
	if err != nil || !isLocked {
		return nil, err
	}
	sessions, err := endOrphanedSessions(ctx, conn)
	files, filesErr := removeOrphanedStoredFiles(ctx, conn, o)
	removed = append(sessions, files...)
	for _, dir := range workdir.RemoveOrphanedFolders() {
		removed = append(removed, "the temporary folder "+dir)
	}
	return removed, errors.Join(err, filesErr)
}

// endOrphanedSessions ends all sessions of backups. The caller holds the lock, so none of them belongs to a running
// backup.
func endOrphanedSessions(ctx context.Context, conn *pgx.Conn) (descriptions []string, err error) {
	const condition = "starts_with(application_name, $1::text) AND application_name <> $1::text || $2::text"
	ended, err := connect.EndOrphanedSessions(ctx, conn, condition, applicationPrefix, preflightSuffix)
	for _, session := range ended {
		since := ""
		if session.SessionStart != nil {
			since = ", connected since " + session.SessionStart.UTC().Format("2006-01-02 15:04 UTC")
		}
		descriptions = append(descriptions, fmt.Sprintf("session %d (%s)%s", session.PID, ops.PrintableName(session.Application), since))
	}
	return descriptions, err
}

// minOrphanedFileAge returns how old a file without a manifest must be before it may be deleted. The lock proves that nobody
// takes a backup of this database. But if other servers store their backups in the same place, their locks are
// elsewhere, and one of their backups may be in progress.
func minOrphanedFileAge(ctx context.Context, conn *pgx.Conn, o Options) (time.Duration, error) {
	own := backup.Manifest{Environment: o.Environment}
	if err := conn.QueryRow(ctx, "SELECT system_identifier::text FROM pg_control_system()").Scan(&own.Server.SystemID); err != nil {
		return 0, err
	}
	backups, _, err := cmp.Or(o.Catalogue, catalogue.New(o.Store)).List(ctx, o.Database)
	if slices.ContainsFunc(backups, func(b backup.Backup) bool { return own.IsFromOtherInstallation(b.Manifest, time.Now()) }) {
		return defaultTimeouts.total, err
	}
	return 0, err
}

// removeOrphanedStoredFiles deletes the files of incomplete backups, and old probe files.
func removeOrphanedStoredFiles(ctx context.Context, conn *pgx.Conn, o Options) (removed []string, err error) {
	age, err := minOrphanedFileAge(ctx, conn, o)
	if err != nil {
		return nil, err
	}
	removed, err = cmp.Or(o.Catalogue, catalogue.New(o.Store)).RemoveIncompleteBackups(ctx, o.Database, age)
	if err != nil {
		return removed, err
	}
	probes, err := o.Store.List(ctx, o.Database+"/"+probePrefix)
	for _, probe := range probes {
		if err == nil && time.Since(probe.Modified) > 2*storeTestTimeout {
			removed = append(removed, probe.Name)
			err = o.Store.Delete(ctx, probe.Name)
		}
	}
	return removed, err
}

// probePrefix begins the names of the small files with which testStore tests a store.
const probePrefix = "probe-"

// awaitOrEndBackupSessions waits until the server has ended all sessions of this backup. A session of pg_dump can outlive
// the program, because the server notices its end only later. awaitOrEndBackupSessions ends the sessions that remain.
func (p *preflightCheck) awaitOrEndBackupSessions() {
	if p.lockSession == nil || p.lockSession.IsClosed() {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), sessionEndTimeout)
	defer cancel()
	const condition = "application_name = $1::text"
	for range maxSessionChecks {
		var remaining int
		const countSQL = "SELECT count(*) FROM pg_stat_activity WHERE datname = current_database() AND pid <> pg_backend_pid() AND " + condition
		err := p.lockSession.QueryRow(ctx, countSQL, p.applicationName).Scan(&remaining)
		if err != nil || remaining == 0 || !ops.Sleep(ctx, minLockRetryDelay) {
			return
		}
	}
	_, _ = connect.EndOrphanedSessions(ctx, p.lockSession, condition, p.applicationName) // the next RemoveOrphanedBackupParts ends the others
}

const (
	sessionEndTimeout = 5 * time.Second
	// maxSessionChecks limits the checks before the remaining sessions are ended. Sessions usually end within 30 ms.
	maxSessionChecks = 10
)
