package load

import (
	"context"

	"github.com/jackc/pgx/v5"

	"github.com/dbbot/dbbot/ops/archive"
	"github.com/dbbot/dbbot/ops/backup/restore/fetch"
)

// The tests in package load_test use these private names.
var (
	ChooseEmptyIndexes = chooseEmptyIndexes
	WantedSessions     = wantedSessions
)

// RetryRowsOfAllTables treats all tables of an archive as if PostgreSQL had refused their rows.
func RetryRowsOfAllTables(ctx context.Context, a *fetch.Archive, conn *pgx.Conn) (incompleteTables []string, _ error) {
	run := &restoreRun{archive: a, mainSession: conn, progress: func(string, int64, int64) {}}
	for _, e := range a.Entries {
		if e.Kind != archive.KindTableData {
			continue
		}
		if _, err := run.retryRowsDroppingObstacles(ctx, e); err != nil {
			return nil, err
		}
	}
	return run.outcome.IncompleteTables, nil
}
