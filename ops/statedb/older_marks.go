package statedb

import (
	"context"
	"time"

	"github.com/jackc/pgx/v5"
)

// Versions without task records keep what their tasks remember in rows of dbbot.schedules. This version creates no such
// row. It reads and updates those that exist, so that an upgrade forgets nothing and both versions can run together.

// ReadOlderMarks returns the times that an older version has stored under the keys.
func (s *Store) ReadOlderMarks(ctx context.Context, keys ...string) (map[string]time.Time, error) {
	const sql = "SELECT key, coalesce(last, since) FROM dbbot.schedules WHERE key = ANY ($1)"
	return queryMap[string, time.Time](ctx, s, sql, keys)
}

// AdvanceOlderMark never moves a time back.
func (s *Store) AdvanceOlderMark(ctx context.Context, key string, to time.Time) error {
	return s.MarkSlotHandled(ctx, ScheduleSlot{Key: key, Due: to})
}

// UpdateOlderDigest returns since when all versions have seen a digest. The time is zero if no older version has
// stored one under the key.
func (s *Store) UpdateOlderDigest(ctx context.Context, key, digest string) (since time.Time, err error) {
	const sql = `UPDATE dbbot.schedules
		SET expression = $2, since = CASE expression WHEN $2 THEN since ELSE clock_timestamp() END
		WHERE key = $1
		RETURNING since`
	return ignoreNotFound(queryOne(ctx, s, pgx.RowTo[time.Time], sql, key, digest))
}
