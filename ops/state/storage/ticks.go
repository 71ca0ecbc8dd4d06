package storage

import (
	"context"
	"time"
)

// ClaimTick claims the tick of a period, unless an instance has done so. An unfinished tick can be claimed again after
// two minutes. The claim is a row of dbbot.schedules, because instances of all versions must compete for the same row.
func (s *Store) ClaimTick(ctx context.Context, periodStart time.Time) (isClaimed bool, err error) {
	const sql = `INSERT INTO dbbot.schedules AS s (key, expression, since, last)
		VALUES ('tick', 'begun', clock_timestamp(), $1)
		ON CONFLICT (key) DO UPDATE SET expression = excluded.expression, since = excluded.since, last = excluded.last
		WHERE s.last < excluded.last
			OR (s.expression = 'begun' AND s.since < clock_timestamp() - interval '2 minutes')`

	count, err := s.exec(ctx, sql, periodStart)
	return count > 0, err
}

func (s *Store) FinishTick(ctx context.Context) error {
	_, err := s.exec(ctx, "UPDATE dbbot.schedules SET expression = 'done' WHERE key = 'tick'")
	return err
}
