package rehearse

import (
	"context"
	"maps"
	"strconv"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/apply"
	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/migrations/review/gap"
	"github.com/dbbot/dbbot/ops/migrations/review/lint"
	"github.com/dbbot/dbbot/ops/pg/scratchdb"
	"github.com/dbbot/dbbot/ops/pg/scratchserver"
)

// Tables that are too large for a fresh copy get their rows from the latest backup, on a temporary server.

// BackupSource is a RowSource that needs a server for its copies.
type BackupSource interface {
	RowSource
	// AwaitBackup waits briefly for a verified backup. It returns the bytes that must stay free for the next one.
	AwaitBackup(ctx context.Context, database string) (reservedBytes int64, _ error)
	CopyTablesToTemporaryServer(ctx context.Context, database string, server ops.Secret,
		selectTables tableSelector) (scratchdb.Copy, error)
}

const (
	// maxRememberedRehearsals is far above the number of open requests.
	maxRememberedRehearsals = 1000
	// largeCopyGrowth is the space for a copy, in multiples of its size. It may be written twice more.
	largeCopyGrowth = 3
)

func buildLargeTablesKey(o Options, steps []lint.ParsedStep) string {
	return o.Alias + " " + hashSteps(steps)
}

// rememberLargeTables stores the size of the tables whose rows a rehearsal lacked, or 0 if they would add nothing.
func (r *Rehearser) rememberLargeTables(o Options, steps []lint.ParsedStep, t record) {
	r.mu.Lock()
	defer r.mu.Unlock()

	if r.largeTableBytesByKey == nil || len(r.largeTableBytesByKey) >= maxRememberedRehearsals {
		r.largeTableBytesByKey = map[string]int64{}
	}

	hasFailed := t.Failure != nil && !t.Failure.DependsOnRows
	if hasFailed || t.Gaps.HasKind(gap.LongLocks) || t.Copy.Place != TemporaryServer {
		t.largeTableBytes = 0
	}
	r.largeTableBytesByKey[buildLargeTablesKey(o, steps)] = t.largeTableBytes
}

func (r *Rehearser) findLargeTableBytes(o Options, steps []lint.ParsedStep) (bytes int64, isKnown bool) {
	r.mu.Lock()
	defer r.mu.Unlock()

	bytes, isKnown = r.largeTableBytesByKey[buildLargeTablesKey(o, steps)]
	return bytes, isKnown
}

// NeedsBackup reports whether merged steps use tables whose rows only RehearseOnRows can try. It first rehearses them
// if this process has not done that.
func (r *Rehearser) NeedsBackup(ctx context.Context, o Options, steps []lint.ParsedStep) (bool, error) {
	if bytes, isKnown := r.findLargeTableBytes(o, steps); isKnown {
		return bytes > 0, nil
	}

	live, err := apply.Open(ctx, o.readerOptions(o.URL, o.Setting))
	if err != nil {
		return false, err
	}
	defer live.Close()

	r.Rehearse(ctx, o, live, steps)
	bytes, _ := r.findLargeTableBytes(o, steps)
	return bytes > 0, nil
}

// rehearseOnBackup begins again if a shorter rehearsal needs the temporary server.
func (r *rehearsalRun) rehearseOnBackup(ctx context.Context, current planner.Status) error {
	need, err := r.readNeedOnce(ctx)
	if err == nil {
		need.ReservedBytes, err = r.options.Backups.AwaitBackup(ctx, r.options.Alias)
	}
	if err != nil {
		return r.recordRefusal(err)
	}

	tableBytes, _ := r.rehearser.findLargeTableBytes(r.options, r.steps)
	need.Bytes, need.IsInBackground = largeCopyGrowth*tableBytes, true
	need.AcceptsOtherLocale = true // backups never go to the live server
	need.Settings = map[string]string{}
	maps.Copy(need.Settings, r.real.need.Settings)
	need.Settings["temp_file_limit"] = strconv.Itoa(maxCopiedTableBytes >> 10)

	return r.useChosenServer(ctx, need, func(ctx context.Context, choice scratchserver.Choice) error {
		if choice.Kind != scratchserver.Temporary {
			return r.recordRefusal(explainMissingServer(choice))
		}

		attempt := r.newAttempt(r.steps)
		attempt.isOnCopiedRows, attempt.isOnTemporaryServer = true, true
		defer func() { r.trace = attempt.trace }()

		copyTables := func(selectTables tableSelector) (scratchdb.Copy, error) {
			return r.options.Backups.CopyTablesToTemporaryServer(ctx, r.options.Alias, choice.URL, selectTables)
		}
		maxBytes := min(maxCopiedTableBytes, choice.FreeBytes/largeCopyGrowth)
		return attempt.copyRowsAndRun(ctx, current, copyTables, maxBytes)
	})
}

func explainMissingServer(choice scratchserver.Choice) error {
	if choice.Obstacle == nil {
		return &ops.Error{Message: "dbbot copies backups only to a temporary server, or to that of rehearsal_url."}
	}
	return &ops.Error{Message: choice.Obstacle.Message, Hint: choice.Obstacle.Hint, Cause: choice.Obstacle.Cause}
}
