package storage

import (
	"context"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/dbbot/dbbot/ops/rules/task"
)

var _ task.Store = (*Store)(nil)

func (s *Store) ReadTaskRecord(ctx context.Context, id task.ID) (value string, now time.Time, err error) {
	const sql = `SELECT
		coalesce((SELECT value FROM dbbot.task_records WHERE kind = $1 AND format = $2 AND key = $3), ''),
		clock_timestamp()`
	type row struct {
		Value string
		Now   time.Time
	}

	found, err := queryOne(ctx, s, pgx.RowToStructByPos[row], sql, id.Kind, id.Version, id.Key)
	return found.Value, found.Now, err
}

func (s *Store) ListTaskRecords(ctx context.Context, kind string, version int) (map[string]string, error) {
	const sql = "SELECT key, value FROM dbbot.task_records WHERE kind = $1 AND format = $2"
	return queryMap[string, string](ctx, s, sql, kind, version)
}

func (s *Store) WriteTaskRecord(ctx context.Context, change task.Change) (isWritten bool, err error) {
	const sql = `INSERT INTO dbbot.task_records AS stored (kind, format, key, value, expires)
		VALUES ($1, $2, $3, $4, now() + nullif($5::interval, '0'))
		ON CONFLICT (kind, format, key) DO UPDATE SET value = excluded.value, expires = excluded.expires
		WHERE $6::text IS NULL OR stored.value = $6`

	count, err := s.exec(ctx, sql, change.Kind, change.Version, change.Key, change.Value, change.TTL, change.Expected)
	return count > 0, err
}
