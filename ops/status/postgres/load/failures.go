package load

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/status/postgres"
	"github.com/dbbot/dbbot/ops/status/postgres/checks"
)

const (
	// A check of a statement costs four round trips. The background checks repeat it, so that a question need not.
	checkTTLForAlarms    = 45 * time.Second
	checkTTLForQuestions = 2 * time.Minute

	// Some suspects are dbbot's own statements, or COMMIT.
	maxSuspects        = 8
	maxNamedStatements = 3
	checksTimeout      = 5 * time.Second
)

// ChangeFinder returns the name of the last change before a time, or an empty string if none was shortly before.
// undo is nil unless dbbot can take that change back.
type ChangeFinder func(
	ctx context.Context, database string, before time.Time, newest SeenMigration,
) (name string, undo *ops.Suggestion)

// SeenMigration has appeared in the history between two statuses, whoever has run it.
type SeenMigration struct {
	Name             string // empty if none has appeared
	AbsentAt, SeenAt time.Time
}

// Failure is a finding about failing statements or transactions, which may be over.
type Failure struct {
	ops.Finding
	Since  time.Time
	IsOver bool // the last status has not shown it
}

// failureRecord is what a Meter remembers about the failures on one database.
type failureRecord struct {
	checks map[int64]datedCheck // by the id of the statement
	last   Failure

	migrations       []string
	migrationsReadAt time.Time
	newest           SeenMigration
}

// noteMigrations ignores a status that is older than the last one.
func (fr *failureRecord) noteMigrations(status postgres.Status) {
	history, isRead := status.MigrationHistory.Value.(interface{ ListAppliedNames() []string })
	if !isRead || status.MigrationHistory.Fault != nil || !status.At.After(fr.migrationsReadAt) {
		return
	}

	names := history.ListAppliedNames()
	if !fr.migrationsReadAt.IsZero() && !slices.Equal(names, fr.migrations) {
		fr.newest = SeenMigration{AbsentAt: fr.migrationsReadAt, SeenAt: status.At}
		if added := ops.Subtract(names, fr.migrations); len(added) > 0 {
			fr.newest.Name = added[len(added)-1]
		}
	}
	fr.migrations = names
	fr.migrationsReadAt = status.At
}

type datedCheck struct {
	postgres.StatementCheck
	at time.Time
}

// failureRecords is safe for concurrent use. A stored map of checks is never changed.
type failureRecords struct {
	mu         sync.Mutex
	byDatabase map[string]failureRecord
}

func (fr *failureRecords) get(database string) failureRecord {
	fr.mu.Lock()
	defer fr.mu.Unlock()
	return fr.byDatabase[database]
}

func (fr *failureRecords) update(database string, change func(*failureRecord)) {
	fr.mu.Lock()
	defer fr.mu.Unlock()

	record := fr.byDatabase[database]
	change(&record)
	fr.byDatabase[database] = record
}

// FindLastFailure returns the zero value if no status has shown a failure. It does not query the database.
func (m *Meter) FindLastFailure(database string) Failure {
	return m.failures.get(database).last
}

// completeFailures adds what is usual at this time of day, the texts and errors of the statements, and the change
// before them. It does no I/O for a database without failures.
func (m *Meter) completeFailures(ctx context.Context, status *postgres.Status, checkTTL time.Duration) {
	if status.Down != nil {
		return
	}

	database, failures := status.Target.Database, &status.Failures
	m.failures.update(database, func(record *failureRecord) { record.noteMigrations(*status) })
	if failures.Transactions.IsUnusual(status.Thresholds) {
		failures.Transactions.DailyPercent = m.readHistory(ctx, database).UsualRollbackPercent()
	}

	if suspects := failures.ListSuspects(status.Thresholds); len(suspects) > 0 {
		checked, _, _ := m.statementChecks.Do(database, func() (any, error) {
			return m.checkSuspects(ctx, database, suspects, checkTTL), nil
		})
		failures.Statements, _ = checked.([]postgres.StoppedStatement)
	}

	last := Failure{Finding: checks.CheckFailures(*failures, status.Thresholds), Since: failures.FindBeginning()}
	if last.Severity == ops.OK {
		if status.Counters.Fault == nil {
			m.failures.update(database, func(record *failureRecord) { record.last.IsOver = true })
		}
		return
	}
	m.failures.update(database, func(record *failureRecord) { record.last = last })

	if m.FindChange != nil {
		ctx, cancel := context.WithTimeout(ctx, historyTimeout)
		defer cancel()
		failures.Change, failures.Undo = m.FindChange(ctx, database, last.Since, m.failures.get(database).newest)
	}
}

// checkSuspects returns the statements of the application. One that PostgreSQL refuses comes first.
func (m *Meter) checkSuspects(
	ctx context.Context, database string, suspects []postgres.StoppedStatement, checkTTL time.Duration,
) (named []postgres.StoppedStatement) {
	ctx, cancel := context.WithTimeout(ctx, checksTimeout)
	defer cancel()

	known := map[int64]datedCheck{}
	maps.Copy(known, m.failures.get(database).checks)
	maps.DeleteFunc(known, func(_ int64, c datedCheck) bool { return time.Since(c.at) > 2*checkTTLForQuestions })

	for _, suspect := range suspects[:min(len(suspects), maxSuspects)] {
		if time.Since(known[suspect.ID].at) >= checkTTL {
			known[suspect.ID] = m.repeatCheck(ctx, database, suspect.ID, known[suspect.ID])
		}

		suspect.StatementCheck = known[suspect.ID].StatementCheck
		if suspect.Error != "" {
			named = slices.Insert(named, 0, suspect)
			break
		}

		switch {
		case suspect.ResemblesRefusal():
			named = slices.Insert(named, 0, suspect)
		case suspect.Query != "":
			named = append(named, suspect)
		}
	}

	m.failures.update(database, func(record *failureRecord) { record.checks = known })
	return named[:min(len(named), maxNamedStatements)]
}

// repeatCheck keeps the earlier result if PostgreSQL gives no answer, so that a lock does not end an alarm.
func (m *Meter) repeatCheck(ctx context.Context, database string, id int64, earlier datedCheck) datedCheck {
	check, err := m.explainer.CheckStatement(ctx, database, id)
	switch {
	case err != nil && earlier.Query != "":
		check = earlier.StatementCheck
	case err != nil && ctx.Err() != nil:
		return datedCheck{StatementCheck: check} // the next read tries again
	}
	return datedCheck{check, time.Now()}
}
