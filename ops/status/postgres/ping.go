package postgres

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/jackc/pgerrcode"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/connect"
	"github.com/dbbot/dbbot/ops/status/postgres/ask"
)

const (
	// maxNearRoundTrip separates a database in dbbot's own region from one in another.
	maxNearRoundTrip = 30 * time.Millisecond
	// maxRoundTripSamples keeps a busy moment from looking like distance.
	maxRoundTripSamples = 4
)

type PingResult struct {
	Version   string
	Replica   bool
	RoundTrip time.Duration
}

// Ping checks that a database answers. It also opens the connection that is then kept. After regular pings, dbbot can still
// read the database when the server has no free slot. Errors are *ops.Error.
func (r *Reader) Ping(ctx context.Context, name string) (PingResult, error) {
	s := r.RunQueries(ctx, name)
	if s.Down != nil {
		return PingResult{}, s.Down
	}

	timeouts := []string{pgerrcode.QueryCanceled, pgerrcode.LockNotAvailable}
	fault := s.Server.Fault
	if fault != nil && slices.Contains(timeouts, connect.SQLState(fault.Cause)) {
		timeout := ops.Duration(ask.StatementTimeout).String()
		return PingResult{}, &ops.Error{
			Message: ops.PrintableName(name) + " accepts connections, but does not answer the simplest query within " + timeout + ".",
			Hint:    "Is the machine overloaded, its disk blocked, or a system table locked?", Cause: fault,
		}
	}
	return PingResult{Version: s.Server.Value.Version, Replica: s.Server.Value.Replica, RoundTrip: s.RoundTrip}, nil
}

// CanOwnerLogIn opens and closes a session with the role of the migrations. A kept one would survive a new password.
func (r *Reader) CanOwnerLogIn(ctx context.Context, name string) bool {
	_, conns, fault := r.FindDatabase(name)
	if fault != nil {
		return false
	}

	conn := cmp.Or(conns.Owner, conns.Reader).CloneUnconnected()
	defer conn.Close()
	_, err := conn.Connect(ctx)
	return err == nil
}

// MeasureDistance is Ping with the shortest of several round trips. The first one in a new session also loads its caches.
func (r *Reader) MeasureDistance(ctx context.Context, name string) (PingResult, error) {
	result, err := r.Ping(ctx, name)
	for samples := 1; err == nil && samples < maxRoundTripSamples; samples++ {
		var next PingResult
		next, err = r.Ping(ctx, name)
		result.RoundTrip = min(result.RoundTrip, next.RoundTrip)
	}
	return result, err
}

// DistanceAdvice is for a database that IsDistant. It is no warning, because everything works.
const DistanceAdvice = "Plans and backups are faster if dbbot runs in the same region as the database."

func (p PingResult) IsDistant() bool { return p.RoundTrip > maxNearRoundTrip }
