package migrations

import (
	"context"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrate"
	"github.com/dbbot/dbbot/ops/postgres"
)

// misplacedHistoryTimeout limits the second reading of a history, since a status must not wait long.
const misplacedHistoryTimeout = 2 * time.Second

// CompareStatusWithFolder compares the migration history of a status with the files. If the history may not be where the
// tool looks, it reads the history as the migration commands do, so that all answers agree.
func (t Tools) CompareStatusWithFolder(ctx context.Context, target ops.Target, s postgres.Status, f FolderReading) MigrationState {
	if f.Err != nil || !s.MigrationHistory.Value.MayBeMisplaced {
		return CompareMigrationsWithFolder(s, f)
	}

	ctx, cancel := context.WithTimeout(ctx, misplacedHistoryTimeout)
	defer cancel()
	_, history, err := t.Migrator.ReadHistory(ctx, target.Database)
	if err != nil {
		return NewMigrationState(f.Set, migrate.Status{}, err)
	}
	return NewMigrationState(f.Set, f.Set.CompareWith(history), nil)
}
