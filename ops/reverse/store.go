package reverse

import (
	"context"
	"fmt"
	"time"

	"github.com/dbbot/dbbot/ops/tablerows"
	"github.com/dbbot/dbbot/ops/task"
	"github.com/dbbot/dbbot/ops/toolhistory"
)

// The reverses are in the state database, because they may contain secrets, and each role can read the record of the
// steps in the migrated database.
var storedRuns = task.Kind[Run]{Name: "reverses", Version: 1, TTL: tablerows.UndoTTL}

// Run has the reverses that a request has kept.
type Run struct {
	Request     int64
	RequestedAt time.Time
	History     toolhistory.TableName
	Files       []StoredFile

	IrreversibleFile, Reason string // the last file without a reverse, and a sentence about it; may be empty
}

// StoredFile also says what the history needs of the file, because a revert removes that from the folder.
type StoredFile struct {
	Name, Path, Sum string
	Version         uint64
	Reverse         *Reverse
}

func buildRunKey(database string, request int64) string { return fmt.Sprint(database, " ", request) }

// SaveRun stores a run for a week.
func SaveRun(ctx context.Context, store task.Store, database string, run Run) error {
	return storedRuns.Write(ctx, store, buildRunKey(database, run.Request), run)
}

// ReadRun returns the zero value if the request has kept nothing, or if its saved rows have expired.
func ReadRun(ctx context.Context, store task.Store, database string, request int64) (Run, error) {
	record, err := storedRuns.Read(ctx, store, buildRunKey(database, request))
	if err != nil || record.ReadAt.Sub(record.Value.RequestedAt) >= tablerows.UndoTTL {
		return Run{}, err
	}
	return record.Value, nil
}
