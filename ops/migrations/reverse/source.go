package reverse

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/connect"
	"github.com/dbbot/dbbot/ops/rows/saved"
)

// Tables that are too large for a copy under their lock get another source of saved rows. This file chooses it, and
// checks that the saved values fit into the database.

// largeSource is stored, so keep the numbers.
type largeSource int

const (
	noSource        largeSource = iota
	fromEarlyCopy               // early_copy.go
	fromOwnTriggers             // write_triggers.go
)

const (
	// maxSavedBytesWithRoom replaces saved.MaxUndoBytes where the server is known to have ample room.
	maxSavedBytesWithRoom = 5 << 30

	// These bytes surround each saved row, and each of its values.
	bytesPerSavedRow   = 80
	bytesPerSavedValue = 8

	sampledBytes = 4 << 20
	timedPages   = 4096
)

// Room knows the free space of the real database.
type Room interface {
	// CheckRoomForCopy returns an *ops.Error if the server may lack the room.
	CheckRoomForCopy(ctx context.Context, conn *pgx.Conn, isLiveServer bool, bytes int64) error
	HasAmpleRoom(ctx context.Context, conn *pgx.Conn, bytes int64) (bool, error)
}

// Limits say how much a file may save.
type Limits struct {
	Room        Room  // may be nil
	CopiedBytes int64 // replaces MaxCopiedBytes, unless it is zero
}

// Space is what the large tables of a file need in the real database.
type Space struct {
	Bytes     int64 // an estimate
	MaxBytes  int64 // above that, the file has no undo
	IsUnknown bool  // only the run shows how many rows it changes
}

func (s SavedTable) isCopiedEarly() bool { return s.Source == fromEarlyCopy }

func (s SavedTable) hasOwnTriggers() bool { return s.Source == fromOwnTriggers }

// HasLargeSource reports whether the table has one of the sources for large tables.
func (s SavedTable) HasLargeSource() bool { return s.Source != noSource }

// ListTablesWithOwnTriggers returns the tables that dbbot locks briefly before and after the file.
func (r *Reverse) ListTablesWithOwnTriggers() []SavedTable {
	return ops.Filter(r.Tables, SavedTable.hasOwnTriggers)
}

// HasLargeTables reports whether the saving needs work before the file's transaction.
func (r *Reverse) HasLargeTables() bool {
	return slices.ContainsFunc(r.Tables, SavedTable.HasLargeSource)
}

func (r *Reverse) getMaxCopiedBytes() int64 { return cmp.Or(r.CopiedBytes, MaxCopiedBytes) }

// chooseSources needs the sizes of the tables. If their copies do not fit, no table keeps its copy, because its lock
// would last during the work on the large ones.
func (r *Reverse) chooseSources() {
	needsCopy := func(t SavedTable) bool { return t.Method == byCopy }
	fits := sumBytes(ops.Filter(r.Tables, needsCopy)) <= r.getMaxCopiedBytes()
	for i, t := range r.Tables {
		switch {
		case fits || !needsCopy(t):
			r.Tables[i].Source = noSource
		case t.AllowsOwnTriggers:
			r.Tables[i].Source = fromOwnTriggers
		default:
			r.Tables[i].Source = fromEarlyCopy
		}
	}
}

// tableSample describes the rows of a table.
type tableSample struct {
	rows       int64
	valueBytes []float64 // by column
	searchTime time.Duration
}

// estimateLargeTables sets Space, and adds to SavingTime. It returns an *ops.Error if the values do not fit.
func (r *Reverse) estimateLargeTables(ctx context.Context, database connect.Reader, room Room) error {
	r.Space = Space{}
	var upperBytes int64
	for i, t := range r.Tables {
		if !t.HasLargeSource() {
			continue
		}
		sample, err := t.readSample(ctx, database)
		if err != nil {
			return err
		}

		const pageBytes = 8192
		r.Tables[i].PagesPerPart = min(rowsPerPart*t.Bytes/pageBytes/max(sample.rows, 1), maxPagesPerPart)
		bytes := t.estimateBytes(sample)
		upperBytes += bytes
		r.SavingTime += t.estimateSavingTime(sample)
		if t.hasOwnTriggers() {
			bytes = int64(float64(bytes) * min(1, float64(t.expectedRows)/float64(max(sample.rows, 1))))
			r.Space.IsUnknown = r.Space.IsUnknown || t.expectedRows == 0
		}
		r.Space.Bytes += bytes
	}

	if !r.HasLargeTables() {
		return nil
	}
	return r.chooseMaxBytes(ctx, database.Conn, room, upperBytes)
}

// chooseMaxBytes allows for twice the estimate, because the application goes on writing.
func (r *Reverse) chooseMaxBytes(ctx context.Context, conn *pgx.Conn, room Room, upperBytes int64) error {
	r.Space.MaxBytes = saved.MaxUndoBytes
	if wanted := min(2*upperBytes, maxSavedBytesWithRoom); room != nil && wanted > saved.MaxUndoBytes {
		hasRoom, err := room.HasAmpleRoom(ctx, conn, wanted)
		if err != nil {
			return err
		}
		if hasRoom {
			r.Space.MaxBytes = wanted
			return r.checkSavedBytes(r.Space.Bytes)
		}
	}

	if err := r.checkSavedBytes(r.Space.Bytes); err != nil || room == nil {
		return err
	}
	return room.CheckRoomForCopy(ctx, conn, true, r.Space.Bytes)
}

func (r *Reverse) checkSavedBytes(bytes int64) error {
	if bytes <= r.Space.MaxBytes {
		return nil
	}

	tables := DescribeTables(ops.Filter(r.Tables, SavedTable.HasLargeSource))
	reason := newReason("The old values of %s need about %v, and dbbot saves up to %v.",
		tables, ops.Bytes(bytes), ops.Bytes(r.Space.MaxBytes))
	if r.Space.MaxBytes == saved.MaxUndoBytes && bytes <= maxSavedBytesWithRoom {
		reason.Message += " It saves more if disk_size or the provider shows ample room."
	}
	return reason
}

// sampleSQL takes the sizes of the values, the table, and a percentage. A large value counts as it is stored.
const (
	sampleSQL = `SELECT /* dbbot */ (count(*) * 100 / %[3]f)::bigint, ARRAY[%[1]s]::float8[]
		FROM ONLY %[2]s t TABLESAMPLE SYSTEM (%[3]f) REPEATABLE (0)`
	valueBytesSQL = `coalesce(avg(coalesce(CASE WHEN pg_column_size(t.%[1]s) > 1000 THEN pg_column_size(t.%[1]s)
		ELSE octet_length(t.%[1]s::text) END, 0)), 0)`
)

// readSample also times the search for late rows, on the first pages.
func (s SavedTable) readSample(ctx context.Context, database connect.Reader) (sample tableSample, _ error) {
	const minPercent = 0.001
	percent := min(100, max(minPercent, 100*sampledBytes/float64(max(s.Bytes, 1))))
	sizesSQL := joinMapped(s.Columns, ", ", func(c saved.Column) string { return fmt.Sprintf(valueBytesSQL, c.Name) })

	var readPages, allPages int64
	var batch pgx.Batch
	batch.Queue(fmt.Sprintf(sampleSQL, sizesSQL, s.Name, percent)).
		QueryRow(connect.ScanInto(&sample.rows, &sample.valueBytes))
	batch.Queue(s.buildTimedSearchSQL()).QueryRow(connect.ScanInto(&sample.searchTime, &readPages, &allPages))
	err := database.SendBatch(ctx, &batch).Close()
	sample.searchTime = sample.searchTime / time.Duration(max(readPages, 1)) * time.Duration(allPages)

	if connect.SQLState(err) == "" {
		return sample, err
	}

	// An earlier file of the run may give the table its columns. The real run checks the size again.
	const assumedRowBytes = 1000
	sample = tableSample{rows: s.Bytes / assumedRowBytes}
	for range s.Columns {
		sample.valueBytes = append(sample.valueBytes, assumedRowBytes/float64(len(s.Columns)))
	}
	return sample, nil
}

// estimateBytes assumes that all rows are saved. A changed value is saved with what it became.
func (s SavedTable) estimateBytes(sample tableSample) int64 {
	rowBytes := float64(bytesPerSavedRow + len(s.Name))
	for i, c := range s.Columns {
		if !s.copiesColumn(c) {
			continue
		}

		bytes := bytesPerSavedValue + float64(len(c.Name)) + sample.valueBytes[i]
		if s.IsWritten && !c.IsKey && !c.IsUnassigned && c.NameAfter != "" && s.SkipsColumns {
			bytes *= 2
		}
		rowBytes += bytes
	}
	return int64(rowBytes * float64(sample.rows))
}

// timePerComparedRow is from the benchmarks of this package.
const timePerComparedRow = 8 * time.Microsecond

// estimateSavingTime is the time that the saving adds to the file's transaction.
func (s SavedTable) estimateSavingTime(sample tableSample) time.Duration {
	comparedRows := min(s.expectedRows, sample.rows)
	if s.IsRewritten {
		comparedRows = sample.rows
	}

	took := time.Duration(comparedRows) * timePerComparedRow
	switch {
	case s.hasOwnTriggers():
		return took
	case s.isComparedWithEarlyCopy():
		return took + 2*sample.searchTime
	}
	return sample.searchTime
}
