package rehearse

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/jackc/pgerrcode"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/review/gap"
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
