package postgres

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/lazyregexp"
	"github.com/dbbot/dbbot/ops/status/trend"
)

const (
	// MinSlowCallTime is the time of one call from which people notice a statement. statements.sql has it too.
	MinSlowCallTime = ops.Duration(100 * time.Millisecond)
	// MinOutlierTime is the time from which one call counts, although the statement is fast on average.
	MinOutlierTime = ops.Duration(time.Second)
	// minRecentPeriod is long enough that a statement is still shown when somebody comes to look for it.
	minRecentPeriod = 15 * time.Minute
	// optionalReadTimeout is short, because questions must also work while the state database or a repository hangs.
	optionalReadTimeout = time.Second
)

// StatementReadings finds the newest stored reading that has at least an age.
type StatementReadings interface {
	FindStatementReading(ctx context.Context, database string, minAge time.Duration) (trend.StatementReading, time.Duration, error)
}

// recentPeriod begins with a stored reading. The zero value begins with the server's counters.
type recentPeriod struct {
	start  trend.StatementReading
	length ops.Duration
}

func (r *Reader) findRecentPeriod(ctx context.Context, database string, countersResetAt time.Time) recentPeriod {
	if r.Readings == nil {
		return recentPeriod{}
	}

	ctx, cancel := context.WithTimeout(ctx, optionalReadTimeout)
	defer cancel()
	reading, age, err := r.Readings.FindStatementReading(ctx, database, minRecentPeriod)
	if err != nil || !reading.CountedSince.Equal(countersResetAt) {
		return recentPeriod{}
	}
	return recentPeriod{reading, ops.Duration(age)}
}

// subtractEarlierCalls returns what a statement has cost in the period.
func (rp recentPeriod) subtractEarlierCalls(s Statement) Statement {
	toDuration := func(milliseconds float64) ops.Duration { return ops.Duration(milliseconds * float64(time.Millisecond)) }
	earlier := rp.start.EstimateCost(s.ID, trend.StatementCost{Calls: s.Calls, Milliseconds: 1000 * s.TotalTime.Seconds()})

	s.Calls -= earlier.Calls
	s.TotalTime = max(s.TotalTime-toDuration(earlier.Milliseconds), 0)
	if s.MaxTime <= toDuration(cmp.Or(earlier.MaxMilliseconds, earlier.Milliseconds)+1) { // the longest call may be older
		s.MaxTime = s.MeanTime()
	}
	return s
}

// AddSlowStatements fills in the statements that were slow in the last 15 minutes or more. It does not query the database.
func (r *Reader) AddSlowStatements(ctx context.Context, status *Status) {
	statements := &status.Statements.Value
	if len(statements.EverSlow) == 0 {
		return
	}

	period := r.findRecentPeriod(ctx, status.Target.Database, statements.ResetAt)
	isOfMigration := r.newMigrationMatcher(ctx, status.Target.Database)
	for _, total := range statements.EverSlow {
		s := period.subtractEarlierCalls(total)
		isSlow := s.Calls > 0 && (s.MeanTime() >= MinSlowCallTime || s.MaxTime >= MinOutlierTime)
		if isSlow && s.Query != "" && !isOfMigration(total) {
			statements.Slow = append(statements.Slow, s)
		}
	}

	slices.SortStableFunc(statements.Slow, func(a, b Statement) int { return cmp.Compare(b.MeanTime(), a.MeanTime()) })
	statements.SlowPeriod = cmp.Or(period.length, statements.SinceReset)
}

// FindSlowestRepeated leaves out what somebody has run once.
func (s Statements) FindSlowestRepeated() (_ Statement, found bool) {
	for _, statement := range s.Slow {
		if statement.Calls > 1 {
			return statement, true
		}
	}
	return Statement{}, false
}

// valuePattern matches a value in normalized SQL, and the parameter that pg_stat_statements puts in its place.
var valuePattern = lazyregexp.New(`(?i)-?(\$[\d?]+|\?)|\b(true|false|null)\b`)

// newMigrationMatcher recognizes the statements of migration files, because they run as the application's owner. A statement
// with more calls than the files explain belongs to the application too.
func (r *Reader) newMigrationMatcher(ctx context.Context, database string) func(Statement) bool {
	const maxMigrationCalls = 100
	readFiles := sync.OnceValue(func() string {
		ctx, cancel := context.WithTimeout(ctx, optionalReadTimeout)
		defer cancel()
		return valuePattern.ReplaceAllString(strings.Join(ops.Map(r.ReadMigrations(ctx, database), replaceLiterals), ";"), "?")
	})

	return func(s Statement) bool {
		if r.ReadMigrations == nil || s.Query == "" || s.Calls > maxMigrationCalls {
			return false
		}
		return int64(strings.Count(readFiles(), valuePattern.ReplaceAllString(string(s.Query), "?"))) >= s.Calls
	}
}
