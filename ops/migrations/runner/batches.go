package runner

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/apply"
	"github.com/dbbot/dbbot/ops/pg/connect"
	"github.com/dbbot/dbbot/ops/pg/sideeffects"
	"github.com/dbbot/dbbot/ops/rows/batch"
)

const (
	// serverCheckInterval is the time between two looks at the replicas and the disk.
	serverCheckInterval = 3 * time.Second
	serverCheckTimeout  = 20 * time.Second
	maxReplicaLag       = 5 * time.Second
	// minIntendedLag is the lag at the start from which a replica counts as delayed on purpose, or as broken.
	minIntendedLag = 10 * time.Minute
	// maxReservedBytes is more than the batches write between two looks.
	maxReservedBytes = 256 << 20
)

// RoomChecker returns a sentence if the live server probably lacks the room for more bytes, and otherwise "".
type RoomChecker interface {
	DescribeShortage(ctx context.Context, conn *pgx.Conn, subject string, bytes int64) (string, error)
}

// BatchResult also says whether the replicas and the disk could be checked.
type BatchResult struct {
	batch.Result
	UncheckedErr error
}

// RunBatches lets other requests run, and changes the rows. remainingBytes estimates the growth that is left.
func (s Service) RunBatches(
	ctx context.Context, run Run, batches batch.Run, remainingBytes func(passedKeys int64) int64,
) (result BatchResult, err error) {
	if s.requests != nil {
		s.requests.LetOthersRun(ctx, run.Request)
	}

	watch := s.newServerWatch(run.Database)
	defer watch.close()
	batches.CheckServer = func(ctx context.Context, passedKeys int64) (string, error) {
		return watch.check(ctx, min(remainingBytes(passedKeys), maxReservedBytes))
	}
	batches.Connect = func(ctx context.Context) (*pgx.Conn, error) {
		c, err := s.connectForRun(ctx, run)
		if err != nil {
			return nil, err
		}
		return c.HandOverToBatches(ctx)
	}

	result.Result, err = batches.Run(ctx)
	result.UncheckedErr = watch.err
	_, isExplained := errors.AsType[*ops.Error](err)
	if pgErr, isServerError := errors.AsType[*pgconn.PgError](err); isServerError && !isExplained {
		message, hint := apply.RedactServerError(pgErr, batches.SQL)
		batch := "a batch"
		if result.ShownLastKey != "" {
			batch = "the batch after the key " + ops.PrintableName(result.ShownLastKey)
		}
		hint = cmp.Or(hint, "Correct that before you resume.")
		err = &ops.Error{Message: "PostgreSQL refused " + batch + ": " + message + ".", Hint: hint, Cause: err}
	}
	return result, err
}

// DescribeShortage returns a sentence if the server of a database probably lacks the room for a change.
func (s Service) DescribeShortage(ctx context.Context, database string, bytes int64) (shortage string, _ error) {
	watch := s.newServerWatch(database)
	defer watch.close()
	err := watch.read(ctx, func(ctx context.Context) (err error) {
		shortage, err = watch.room.DescribeShortage(ctx, watch.conn, "This", bytes)
		return err
	})
	return shortage, err
}

// serverWatch uses the login that may see the replicas and the data directory.
type serverWatch struct {
	options connect.Options
	room    RoomChecker
	conn    *pgx.Conn
	err     error // of the last look that has failed

	checkedAt       time.Time
	waitsFor        string
	ignoredReplicas map[string]bool // nil before the first look
}

func (s Service) newServerWatch(database string) *serverWatch {
	d := s.databases[database]
	options := connect.Options{URL: d.MonitorURL, DisplayName: database, URLSetting: "url", Application: "dbbot"}
	return &serverWatch{options: options, room: d.Room}
}

func (s *serverWatch) close() {
	if s.conn != nil {
		connect.Close(s.conn)
		s.conn = nil
	}
}

func (s *serverWatch) read(ctx context.Context, read func(context.Context) error) (err error) {
	ctx, cancel := context.WithTimeout(ctx, serverCheckTimeout)
	defer cancel()
	if s.conn == nil {
		if s.conn, err = connect.Open(ctx, s.options); err != nil {
			return err
		}
	}

	err = sideeffects.WithCatalogSettings(ctx, s.conn, func() error { return read(ctx) })
	if err != nil {
		s.close()
	}
	return err
}

// check returns the replica for which the batches must wait, or an error if the disk is nearly full.
func (s *serverWatch) check(ctx context.Context, reservedBytes int64) (waitsFor string, _ error) {
	if time.Since(s.checkedAt) < serverCheckInterval {
		return s.waitsFor, nil
	}

	shortage := ""
	s.waitsFor = ""
	s.err = s.read(ctx, func(ctx context.Context) (err error) {
		if s.waitsFor, err = s.findLaggingReplica(ctx); err != nil || reservedBytes == 0 {
			return err
		}
		shortage, err = s.room.DescribeShortage(ctx, s.conn, "The next part", reservedBytes)
		return err
	})
	s.checkedAt = time.Now()
	if shortage != "" {
		return "", &ops.Error{Message: shortage, Hint: "Add space. If you have set disk_size, raise that too."}
	}
	return s.waitsFor, nil
}

const replicaLagsSQL = `SELECT /* dbbot */ application_name, extract(epoch FROM max(replay_lag))::float8
	FROM pg_stat_replication WHERE replay_lag IS NOT NULL AND replay_lsn < pg_current_wal_lsn() GROUP BY 1`

func (s *serverWatch) findLaggingReplica(ctx context.Context) (waitsFor string, _ error) {
	rows, _ := s.conn.Query(ctx, replicaLagsSQL) // CollectMap has its error
	lags, err := connect.CollectMap[string, float64](rows)
	if err != nil {
		return "", err
	}

	if s.ignoredReplicas == nil {
		s.ignoredReplicas = map[string]bool{}
		for name, seconds := range lags {
			s.ignoredReplicas[name] = seconds > minIntendedLag.Seconds()
		}
	}
	for name, seconds := range lags {
		if seconds > maxReplicaLag.Seconds() && !s.ignoredReplicas[name] {
			return "the replica " + ops.PrintableName(name) + ", which lags", nil
		}
	}
	return "", nil
}
