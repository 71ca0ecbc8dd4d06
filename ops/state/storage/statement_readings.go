package storage

import (
	"context"
	"encoding/json"
	"time"

	"github.com/dbbot/dbbot/ops/status/trend"

	"github.com/jackc/pgx/v5"
)

const (
	// statementReadingTTL includes everything that happens once a day.
	statementReadingTTL = "25 hours"
	// dailyReadingTTL is for the first reading of each day, so that a week can be compared with the one before it.
	dailyReadingTTL = "15 days"
	// statementReadingFormat is the version of the stored JSON. dbbot ignores readings with another one, which are soon deleted.
	statementReadingFormat = 1
)

// AddStatementReading stores what the statements of a database have cost until now, and deletes old readings.
func (s *Store) AddStatementReading(ctx context.Context, database string, reading trend.StatementReading) error {
	data, err := json.Marshal(reading)
	if err != nil {
		return err
	}
	_, err = s.exec(ctx, `WITH old AS (DELETE FROM dbbot.statement_readings r WHERE at < now() - interval '`+dailyReadingTTL+`'
			OR database = $1 AND at < now() - interval '`+statementReadingTTL+`' AND EXISTS (SELECT FROM dbbot.statement_readings e
				WHERE e.database = $1 AND e.at < r.at AND e.at >= date_trunc('day', r.at, 'UTC')))
		INSERT INTO dbbot.statement_readings (database, at, format, reading) VALUES ($1, now(), $2, $3) ON CONFLICT DO NOTHING`,
		database, statementReadingFormat, string(data))
	return err
}

// ListStatementReadings returns the readings of a database in the last 25 hours, the oldest first.
func (s *Store) ListStatementReadings(ctx context.Context, database string) ([]trend.StatementReading, error) {
	return s.listStatementReadings(ctx, database, statementReadingTTL)
}

// ListAllStatementReadings also returns one reading of each earlier day, for two weeks.
func (s *Store) ListAllStatementReadings(ctx context.Context, database string) ([]trend.StatementReading, error) {
	return s.listStatementReadings(ctx, database, dailyReadingTTL)
}

func (s *Store) listStatementReadings(ctx context.Context, database, maxAge string) ([]trend.StatementReading, error) {
	readRow := func(row pgx.CollectableRow) (reading trend.StatementReading, err error) {
		var data []byte
		var at time.Time
		err = row.Scan(&at, &data)
		if err == nil {
			err = json.Unmarshal(data, &reading)
		}
		reading.At = at
		return reading, err
	}
	return queryAll(ctx, s, readRow, `SELECT at, reading FROM dbbot.statement_readings
		WHERE database = $1 AND format = $2 AND at >= now() - $3::text::interval ORDER BY at`,
		database, statementReadingFormat, maxAge)
}

// FindStatementReading returns the newest reading that has at least minAge, and its age. Without one, it returns an error.
func (s *Store) FindStatementReading(ctx context.Context, database string, minAge time.Duration) (trend.StatementReading, time.Duration, error) {
	type row struct {
		Reading trend.StatementReading
		At, Now time.Time
	}
	found, err := queryOne(ctx, s, pgx.RowToStructByPos[row], `SELECT reading::json, at, now() FROM dbbot.statement_readings
		WHERE database = $1 AND format = $2 AND at <= now() - make_interval(secs => $3) ORDER BY at DESC LIMIT 1`,
		database, statementReadingFormat, minAge.Seconds())
	return found.Reading, found.Now.Sub(found.At), err
}

// FindLastStatementReadings returns the time of the last reading of each database that has one in the last 25 hours.
func (s *Store) FindLastStatementReadings(ctx context.Context) (map[string]time.Time, error) {
	return queryMap[string, time.Time](ctx, s, `SELECT database, max(at) FROM dbbot.statement_readings
		WHERE format = $1 AND at >= now() - interval '`+statementReadingTTL+`' GROUP BY database`, statementReadingFormat)
}
