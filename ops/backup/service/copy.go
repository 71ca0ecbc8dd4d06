package service

import (
	"context"
	"slices"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup"
	"github.com/dbbot/dbbot/ops/backup/restore"
	"github.com/dbbot/dbbot/ops/backup/restore/load"
	"github.com/dbbot/dbbot/ops/pg/scratchdb"
	"github.com/dbbot/dbbot/ops/pg/scratchserver"
)

// awaitVerification is how long CopyTables waits if the first backup of a database is not verified yet.
const awaitVerification, verificationCheckInterval = 2 * time.Minute, 2 * time.Second

func (s *Service) awaitVerifiedBackup(ctx context.Context, database string) (*backup.Backup, error) {
	for deadline := time.Now().Add(awaitVerification); ; {
		contents, err := s.TryReadBackupStore(ctx, database)
		if newest := contents.NewestVerified(); err != nil || newest != nil {
			return newest, err
		}
		isUnverified := func(b backup.Backup) bool { return b.LastVerification == nil }
		canWait := slices.ContainsFunc(contents.Backups, isUnverified) && time.Now().Before(deadline)
		if !canWait || !ops.Sleep(ctx, verificationCheckInterval) {
			return nil, &ops.Error{Message: ops.PrintableName(database) + " has no verified backup.", Hint: "Take one: /db backup now."}
		}
	}
}

// AwaitBackup waits briefly for a verified backup. It returns the bytes that the next one needs on dbbot's machine.
func (s *Service) AwaitBackup(ctx context.Context, database string) (reservedBytes int64, _ error) {
	newest, err := s.awaitVerifiedBackup(ctx, database)
	if err != nil {
		return 0, err
	}
	return s.newScratchNeed(ctx, database, newest.Manifest).ReservedBytes, nil
}

// CopyTables restores the newest verified backup into a scratch database, with the rows of as many tables as fit. selectTables gets
// the state of the database at the time of the backup.
func (s *Service) CopyTables(
	ctx context.Context, database string, findServer func(context.Context) (ops.Secret, error),
	selectTables func(scratchdb.RowOrigin) (scratchdb.TableSelection, error),
) (c scratchdb.Copy, err error) {
	server, err := findServer(ctx)
	if err != nil {
		return c, err
	}

	target := s.restoreTarget(database, Origin{})
	target.URL = server
	return s.copyTablesTo(ctx, database, target, selectTables)
}

// CopyTablesToTemporaryServer is CopyTables within the limits of such a server. Call AwaitBackup before it starts.
func (s *Service) CopyTablesToTemporaryServer(
	ctx context.Context, database string, server ops.Secret,
	selectTables func(scratchdb.RowOrigin) (scratchdb.TableSelection, error),
) (scratchdb.Copy, error) {
	target := s.newVerifyTarget(database, Origin{}, scratchserver.Choice{Kind: scratchserver.Temporary, URL: server})
	return s.copyTablesTo(ctx, database, target, selectTables)
}

func (s *Service) copyTablesTo(
	ctx context.Context, database string, target restore.Target,
	selectTables func(scratchdb.RowOrigin) (scratchdb.TableSelection, error),
) (c scratchdb.Copy, _ error) {
	newest, err := s.awaitVerifiedBackup(ctx, database)
	if err != nil {
		return c, err
	}
	origin := scratchdb.RowOrigin{At: newest.Started, CompareHistories: newest.CompareHistories}
	selection, err := selectTables(origin)
	if err != nil {
		return c, err
	}
	leased, err := s.leaseBackup(ctx, database, newest.ID, "a rehearsal")
	if err != nil {
		return c, err
	}
	defer leased.release()
	c, err = load.CopyTables(ctx, leased.Source, target, selection)
	c.Origin = origin
	c.OmittedTables = newest.WithoutRows.String()
	c.OmittedParts = newest.WithoutRows.ListAffectedTables()
	return c, err
}
