package rehearse

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/jackc/pgerrcode"
	"github.com/jackc/pgx/v5/pgconn"
	pg "github.com/pganalyze/pg_query_go/v6"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/lazyregexp"
	"github.com/dbbot/dbbot/ops/migrations/review/gap"
	"github.com/dbbot/dbbot/ops/migrations/review/lint/locking"
	"github.com/dbbot/dbbot/ops/pg/scratchserver"
	"github.com/dbbot/dbbot/ops/pg/script"
)

// The files, and the existing code that a rehearsal runs, can generate any number of rows.

const (
	// maxGrowthOnLiveServer limits what a rehearsal adds to a small scratch database beside the live one.
	maxGrowthOnLiveServer = 50 << 20
	// maxGrowthElsewhere is higher, because a rehearsal on a separate or temporary server takes no space on the live
	// one. It also limits the temporary files there.
	maxGrowthElsewhere = 1 << 30
	// maxTempBytesOnSmallTables is enough to sort and join all copied rows.
	maxTempBytesOnSmallTables = 5 * maxSmallTableBytes

	sizeCheckInterval = 250 * time.Millisecond
	// maxFailedSizeChecks is how many checks in a row may fail, for example on a busy server.
	maxFailedSizeChecks = 3
)

// limitSize calls work, and cancels it if the scratch database grows too much. Nested calls share the outer limit.
func (s *scratchCopy) limitSize(ctx context.Context, work func(context.Context) error) error {
	if s.isSizeLimited {
		return work(ctx)
	}
	s.isSizeLimited = true
	defer func() { s.isSizeLimited = false }()

	initialBytes, err := s.server.readSize(ctx)
	if err != nil {
		return serverReadError(err)
	}

	workCtx, cancelWork := context.WithCancelCause(ctx)
	var watching sync.WaitGroup
	defer watching.Wait()
	defer cancelWork(nil)
	watching.Go(func() { cancelWork(s.watchSize(ctx, workCtx, initialBytes)) })

	err = work(workCtx)
	if err == nil {
		return nil
	}
	if limit, isReached := errors.AsType[*gap.Gap](context.Cause(workCtx)); isReached {
		return limit
	}
	return err
}

// watchSize returns nil when workCtx ends. Its queries use ctx, because cancelling one may cost the connection.
func (s *scratchCopy) watchSize(ctx, workCtx context.Context, initialBytes int64) error {
	maxGrowth := s.chooseMaxGrowth(initialBytes)
	pause := s.job.rehearser.SizeCheckInterval
	failureCount := 0

	for ops.Sleep(workCtx, pause) {
		startedAt := time.Now()
		bytes, err := s.server.readSize(ctx)
		pause = max(s.job.rehearser.SizeCheckInterval, time.Since(startedAt)) // the server looks at every file

		switch {
		case err != nil && failureCount == maxFailedSizeChecks:
			return newLimitGap(gap.UnknownGrowth, 0, s.server.place)
		case err != nil:
			failureCount++
		case bytes-initialBytes > maxGrowth:
			return newLimitGap(gap.Growth, maxGrowth, s.server.place)
		default:
			failureCount = 0
		}
	}
	return nil
}

func (s *scratchServer) readSize(ctx context.Context) (bytes int64, err error) {
	err = s.adminConn.QueryRow(ctx, "SELECT pg_catalog.pg_database_size($1)", s.database).Scan(&bytes)
	return bytes, err
}

// chooseMaxGrowth lets a large copy be written twice: once for a new version of each row, and once for its indexes.
func (s *scratchCopy) chooseMaxGrowth(initialBytes int64) int64 {
	switch {
	case s.smallTables != nil:
		return max(maxGrowthOnLiveServer, maxCopyGrowth*initialBytes)
	case s.server.place == LiveServer:
		return max(maxGrowthOnLiveServer, 2*initialBytes)
	}
	return max(maxGrowthElsewhere, 2*initialBytes)
}

// newLimitGap is the error with which a limit ends a rehearsal. It says how to get a higher one.
func newLimitGap(kind gap.Kind, limit int64, place Place) *gap.Gap {
	reached := &gap.Gap{Kind: kind, Limit: limit}
	if place == LiveServer {
		reached.Next = gap.New(gap.LiveLimit)
	}
	return reached
}

func (s *scratchCopy) chooseMaxTempBytes() int64 {
	switch {
	case s.source.hasRealRows(): // building an index sorts the whole table
		return maxCopiedTableBytes
	case s.server.place != LiveServer:
		return maxGrowthElsewhere
	case s.smallTables != nil:
		return maxTempBytesOnSmallTables
	}
	return maxGrowthOnLiveServer
}

// limitTempFilesFormat takes the limit in kB, and whether a lower one stays. Only superusers and roles with a grant
// may change this setting.
const limitTempFilesFormat = `DO $$
	DECLARE present bigint := pg_catalog.pg_size_bytes(pg_catalog.current_setting('temp_file_limit'));
	BEGIN
		IF %[2]t AND present >= 0 AND present / 1024 < %[1]d THEN
			RETURN;
		END IF;
		SET temp_file_limit = %[1]d;
	EXCEPTION WHEN insufficient_privilege THEN
	END $$`

// limitTempFilesSQL never raises the limit of the live server.
func (s *scratchCopy) limitTempFilesSQL() string {
	return fmt.Sprintf(limitTempFilesFormat, s.chooseMaxTempBytes()>>10, s.server.place == LiveServer)
}

// checkTempFileLimit returns an error if a statement has failed at the rehearsal's limit. The server's own limit would
// stop the real run too. PostgreSQL's message has the number of kB.
func checkTempFileLimit(statementErr error, maxTempBytes int64, place Place) error {
	refusal, isRefusal := errors.AsType[*pgconn.PgError](statementErr)
	isAtLimit := isRefusal && refusal.Code == pgerrcode.ConfigurationLimitExceeded
	if !isAtLimit || !strings.Contains(refusal.Message, fmt.Sprint(maxTempBytes>>10)) {
		return nil
	}
	return newLimitGap(gap.TempFiles, maxTempBytes, place)
}

// chooseMaintenanceBytes returns the maintenance_work_mem for the files, because some indexes fail with too little.
// A separate server keeps its own, because dbbot does not know how much memory it has.
func (s *scratchCopy) chooseMaintenanceBytes() (bytes int64, isCopied bool) {
	if s.server.place == TemporaryServer {
		return min(s.job.real.maintenanceBytes, scratchserver.MaxMaintenanceBytes), true
	}
	return s.job.real.maintenanceBytes, s.server.place == LiveServer
}

// memoryShortage matches the error of pgvector's ivfflat, which is always in English.
var memoryShortage = lazyregexp.New(`^memory required is (\d{1,7}) MB, maintenance_work_mem is \d{1,7} MB$`)

// findRequiredBytes reads how much maintenance_work_mem a failed statement needed.
func findRequiredBytes(e *pgconn.PgError) (bytes int64, isShortage bool) {
	if e == nil || e.Code != pgerrcode.ProgramLimitExceeded {
		return 0, false
	}
	found := memoryShortage.FindStringSubmatch(e.Message)
	if found == nil {
		return 0, false
	}

	megabytes, err := strconv.ParseInt(found[1], 10, 64)
	return megabytes << 20, err == nil
}

// isAtOwnMemoryLimit reports whether a statement has lacked memory that the real database would give it.
func (s *scratchCopy) isAtOwnMemoryLimit(f *Failure) bool {
	required, isShortage := findRequiredBytes(f.serverError)
	given, isCopied := s.chooseMaintenanceBytes()
	hadRealSetting := isCopied && given == s.job.real.maintenanceBytes
	return isShortage && !hadRealSetting && required <= s.job.real.maintenanceBytes
}

// Reading the locks takes much longer than an INSERT of one row. So dbbot does not read them after each statement of a
// seed file, and that time is not the file's.

const (
	// minRepeats is how many statements of one form a transaction must have before some of them are not traced.
	minRepeats = 20
	// maxUntracedTime limits how late dbbot notices a lock that only some values cause, for example through a trigger.
	maxUntracedTime = 50 * time.Millisecond
)

// findRepeats returns, by their indexes, the writes that differ only in their values from many earlier ones, each with
// the index of the last of those. It omits the last one of a series, whose trace shows what the others have done.
func findRepeats(file script.Script) map[int]int {
	repeats := map[int]int{}
	var end int
	for first := 0; first < len(file.Statements); first = end {
		end = len(file.Statements)
		if file.Mode != script.InTransaction {
			end = file.AtomicGroupEnd(first)
		}

		earlier := map[uint64][]int{}
		for i := first; i < end; i++ {
			form, isWrite := fingerprintWrite(file.Statements[i])
			if !isWrite {
				clear(earlier)
			}
			if same := earlier[form]; len(same) >= minRepeats {
				repeats[i] = same[len(same)-1]
			} else {
				delete(repeats, i-1)
			}
			earlier[form] = append(earlier[form], i)
		}
		delete(repeats, end-1)
	}
	return repeats
}

// fingerprintWrite refuses statements that may delete rows, because the linter names the count of each.
func fingerprintWrite(s script.Statement) (form uint64, isWrite bool) {
	insert := s.Node.GetInsertStmt()
	update := s.Node.GetUpdateStmt()
	if (insert == nil && update == nil) || insert.GetWithClause() != nil || update.GetWithClause() != nil {
		return 0, false
	}
	form, err := pg.FingerprintToUInt64(s.Text)
	return form, err == nil
}

// addRepeat gives the statement that has just run the locks and scans of an earlier one, if it need not be traced.
func (f *fileRunner) addRepeat(took time.Duration) (isAdded bool) {
	done := f.currentStep().Statements
	model, isRepeat := f.repeats[len(done)]
	f.untracedTime += took - f.trace.Copy.roundTrip
	if !isRepeat || f.untracedTime > maxUntracedTime || hasNewLock(done[model]) || hasNewLock(done[len(done)-1]) {
		f.untracedTime = 0
		return false
	}

	trace := done[model].Trace
	trace.HeldModes = done[len(done)-1].Trace.HeldModes
	trace.WrittenRows = nil
	f.addStatement(Statement{Traced: true, Trace: trace, Took: took})
	return true
}

func hasNewLock(s Statement) bool {
	return slices.ContainsFunc(s.Trace.Locks, func(l locking.Lock) bool { return l.Mode != "" })
}

// measureOwnTime returns the time since the runner was created, without the reading of locks and the network.
func (f *fileRunner) measureOwnTime() time.Duration {
	return time.Since(f.createdAt) - time.Duration(f.overhead.Load())
}

// limitOwnTime returns a context that ends when the files that run next have used up the limit.
func (f *fileRunner) limitOwnTime(ctx context.Context, limit time.Duration) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(ctx)
	end := f.measureOwnTime() + limit
	go func() {
		defer cancel()
		for left := limit; left > 0 && ops.Sleep(ctx, left); {
			left = end - f.measureOwnTime()
		}
	}()
	return ctx, cancel
}
