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
	hasFailed := t.Failure != nil && !t.Failure.DependsOnRows
	if hasFailed || t.Gaps.HasKind(gap.LongLocks) || t.Copy.Place != TemporaryServer {
		t.largeTableBytes = 0
	}
	r.largeTableBytes.store(buildLargeTablesKey(o, steps), t.largeTableBytes)
}

// NeedsBackup reports whether merged steps use tables whose rows only RehearseOnRows can try. It first rehearses them
// if this process has not done that.
func (r *Rehearser) NeedsBackup(ctx context.Context, o Options, steps []lint.ParsedStep) (bool, error) {
	if bytes, isKnown := r.largeTableBytes.find(buildLargeTablesKey(o, steps)); isKnown {
		return bytes > 0, nil
	}

	live, err := apply.Open(ctx, o.readerOptions(o.URL, o.Setting))
	if err != nil {
		return false, err
	}
	defer live.Close()

	r.Rehearse(ctx, o, live, steps)
	bytes, _ := r.largeTableBytes.find(buildLargeTablesKey(o, steps))
	return bytes > 0, nil
}

// backupSite restores the latest backup on a temporary server.
type backupSite struct {
	job     *rehearsal
	current planner.Status
}

// use begins again if a shorter rehearsal needs the temporary server.
func (b backupSite) use(ctx context.Context, work copyUser) error {
	o := b.job.options
	need, err := b.job.readNeedOnce(ctx)
	if err == nil {
		need.ReservedBytes, err = o.Backups.AwaitBackup(ctx, o.Alias)
	}
	if err != nil {
		return err
	}

	tableBytes, _ := b.job.rehearser.largeTableBytes.find(buildLargeTablesKey(o, b.job.steps))
	need.Bytes, need.IsInBackground = largeCopyGrowth*tableBytes, true
	need.AcceptsOtherLocale = true // backups never go to the live server
	need.Settings = map[string]string{}
	maps.Copy(need.Settings, b.job.real.need.Settings)
	need.Settings["temp_file_limit"] = strconv.Itoa(maxCopiedTableBytes >> 10)

	return b.job.useChosenServer(ctx, need, func(ctx context.Context, choice scratchserver.Choice) error {
		if choice.Kind != scratchserver.Temporary {
			return explainMissingServer(choice)
		}

		restored := rowsSite{job: b.job, current: b.current, place: TemporaryServer}
		restored.maxBytes = min(maxCopiedTableBytes, choice.FreeBytes/largeCopyGrowth)
		restored.copyTables = func(ctx context.Context, selectTables tableSelector) (scratchdb.Copy, error) {
			return o.Backups.CopyTablesToTemporaryServer(ctx, o.Alias, choice.URL, selectTables)
		}
		return restored.use(ctx, work)
	})
}

func explainMissingServer(choice scratchserver.Choice) error {
	if choice.Obstacle == nil {
		return &ops.Error{Message: "dbbot copies backups only to a temporary server, or to that of rehearsal_url."}
	}
	return &ops.Error{Message: choice.Obstacle.Message, Hint: choice.Obstacle.Hint, Cause: choice.Obstacle.Cause}
}
