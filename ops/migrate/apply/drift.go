package apply

import (
	"context"
	_ "embed"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrate"
	"github.com/dbbot/dbbot/ops/postgres/ownership"
	"github.com/dbbot/dbbot/ops/sql/script"
)

// After a run dbbot stores a checksum of each of the application's objects in the row of the last step. If an object
// differs later although the migration history has not changed, somebody has changed it outside of migrations.

//go:embed drift.sql
var driftTemplateSQL string

var driftSQL = strings.NewReplacer("{schemas}", ownership.SchemasSQL, "{relations}", ownership.RelationsSQL).Replace(driftTemplateSQL)

const (
	// driftLockTimeout is short, because people wait for answers that include the drift.
	driftLockTimeout = 500 * time.Millisecond
	// maxObjects is the number of objects that can be stored. drift.sql reads one more at most.
	maxObjects = 20_000
	// databaseKey is stored among the objects. Its value changes with a restore and with an upgrade of PostgreSQL.
	databaseKey = "database"
	// historyKey is stored among the objects, too. Its value changes with a migration out of order, which keeps the version.
	historyKey = "history"
)

var errTooManyObjects = errors.New("the database has too many objects to keep a sum of each")

// readObjectSums returns a checksum of each of the application's objects, without the history tables.
func (c *Conn) readObjectSums(ctx context.Context, lockTimeout time.Duration) (sums map[string]string, err error) {
	own := []string{
		"schema_migrations", "schema_migrations_pkey",
		"_prisma_migrations", "_prisma_migrations_pkey",
		"__drizzle_migrations", "__drizzle_migrations_pkey", "__drizzle_migrations_id_seq",
		olderStepsTable, olderStepsTable + "_pkey",
		c.toolTable.table, c.toolTable.table + "_pkey",
	}
	reader := c.Reader() // with its search path, PostgreSQL writes every name with its schema
	reader.Settings["lock_timeout"] = milliseconds(lockTimeout)
	err = reader.QueryRow(ctx, driftSQL, own).Scan(&sums)
	if err == nil && len(sums) > maxObjects {
		err = errTooManyObjects
	}
	return sums, err
}

// baseline is the state of the objects after dbbot's last migration, with the changes that somebody has accepted since.
type baseline struct {
	request int64
	version string
	sums    map[string]string // nil if dbbot has stored none
}

func (c *Conn) readBaseline(ctx context.Context, existing existingTables) (b baseline, err error) {
	if !existing.hasRecordedSteps() {
		return b, nil
	}

	var finishedAt time.Time
	var hasAccepted bool
	err = c.Reader().QueryRow(ctx, "SELECT objects, request, to_version, finished, "+acceptedDifferencesTable.oidSQL()+" IS NOT NULL FROM "+
		c.recordedStepsSQL(existing.recordTables)+" o WHERE finished IS NOT NULL ORDER BY finished DESC LIMIT 1").
		Scan(&b.sums, &b.request, &b.version, &finishedAt, &hasAccepted)
	if errors.Is(err, pgx.ErrNoRows) {
		return b, nil
	}
	if err != nil || b.sums == nil || !hasAccepted {
		return b, err
	}

	var accepted map[string]string
	err = c.Reader().QueryRow(ctx, "SELECT json_object_agg(substr(name, length($3::text) + 1), sum) FROM "+acceptedDifferencesTable.sql()+
		" WHERE history = $1 AND at > $2 AND starts_with(name, $3)", c.toolTable.sql(), finishedAt, migrate.AcceptedObjectPrefix).Scan(&accepted)
	maps.Copy(b.sums, accepted)
	maps.DeleteFunc(b.sums, func(_, sum string) bool { return sum == "" })
	return b, err
}

func (b baseline) compareWith(present map[string]string) migrate.Drift {
	before, after := maps.Clone(b.sums), maps.Clone(present)
	delete(before, historyKey)
	delete(before, databaseKey)
	delete(after, databaseKey)
	drift := migrate.CompareObjects(before, after)
	drift.SinceRequest = b.request

	switch b.sums[databaseKey] {
	case present[databaseKey]:
	case "": // an older version of dbbot has also stored the provider's objects, and the foreign keys of partitions
		drift.Changed = nil
		drift.Dropped = ops.Filter(drift.Dropped, func(o migrate.DriftedObject) bool { return strings.Contains(o.Name, " public.") })
	default: // PostgreSQL may now write the same definition in another way
		drift.Changed = nil
	}
	return drift
}

// ReadDrift returns the changes outside of migrations. It finds none while a migration runs or has failed, and after one
// that dbbot did not run. It returns an *ops.Error.
func (c *Conn) ReadDrift(ctx context.Context) (none migrate.Drift, _ error) {
	existing, err := c.findTablesOnce(ctx)
	if err != nil {
		return none, c.ExplainReadError(err)
	}

	stored, err := c.readBaseline(ctx, existing)
	var present map[string]string
	if err == nil && stored.sums != nil {
		present, err = c.readObjectSums(ctx, driftLockTimeout)
	}
	switch {
	case isLockTimeout(err):
		return none, &ops.Error{Message: "Another session has locked a table.", Hint: "See /db locks.", Cause: err}
	case errors.Is(err, errTooManyObjects):
		return none, &ops.Error{Message: "The database has more than " + ops.FormatCount(maxObjects, "object") + ".", Cause: err}
	case err != nil:
		return none, c.ExplainReadError(err)
	}

	drift := stored.compareWith(present)
	if drift.IsEmpty() {
		return none, nil
	}
	if isCurrent, err := c.isBaselineCurrent(ctx, existing, stored); err != nil || !isCurrent {
		return none, err
	}
	return drift, nil
}

// isBaselineCurrent must run after the objects were read, so that it notices a migration that has begun meanwhile.
func (c *Conn) isBaselineCurrent(ctx context.Context, existing existingTables, b baseline) (bool, error) {
	history, err := c.ReadHistory(ctx)
	if err != nil {
		return false, err
	}
	status := migrate.MigrationSet{Tool: history.Tool}.CompareWith(history)
	if status.Running != nil || len(status.Failed) > 0 || status.CurrentVersion != b.version {
		return false, nil
	}
	if count, isStored := b.sums[historyKey]; isStored && count != countMigrations(history) {
		return false, nil
	}

	again, err := c.readBaseline(ctx, existing)
	if err != nil {
		return false, c.ExplainReadError(err)
	}
	return maps.Equal(again.sums, b.sums), nil
}

func countMigrations(h migrate.History) string {
	rows := ops.Filter(h.Rows, func(row migrate.HistoryRow) bool { return row.RolledBack == nil })
	return strconv.Itoa(len(rows) + len(h.Prisma8.Ledger))
}

// noteDrift adds notes about the changes outside of migrations, which become a part of the next baseline. If something
// cannot be read, it adds nothing.
func (r *run) noteDrift(ctx context.Context, firstStep migrate.Step) {
	if firstStep.Resume { // the failed migration has changed objects, too
		return
	}

	drift, _ := r.ReadDrift(ctx)
	since := fmt.Sprintf(" outside of migrations since #%d: ", drift.SinceRequest)
	r.addNote("Created"+since, migrate.PrintableObjectNames(drift.Created), ".")
	r.addNote("Dropped"+since, migrate.PrintableObjectNames(drift.Dropped), ".")
	r.addNote("Changed"+since, migrate.PrintableObjectNames(drift.Changed), ".")
}

// recordObjectSums stores the checksums of all objects with the last step of this run, and deletes those of older runs.
func (r *run) recordObjectSums(ctx context.Context, lastStepIndex int) {
	sums, err := r.readObjectSums(ctx, r.lockTimeout)
	if err != nil {
		return
	}
	if reading, err := r.historySource.Read(ctx, r.Reader()); err == nil {
		sums[historyKey] = countMigrations(reading.History)
	}
	sumsJSON, err := json.Marshal(sums)
	if err != nil {
		return
	}
	b := &pgx.Batch{}
	b.Queue("UPDATE " + r.recordTable.sql() + " SET objects = NULL WHERE objects IS NOT NULL")
	b.Queue("UPDATE "+r.recordTable.sql()+" SET objects = $1::text::jsonb WHERE (request, asked, step) = ($2, $3, $4)",
		string(sumsJSON), r.options.Request, r.options.RequestedAt, lastStepIndex)
	_ = r.conn.SendBatch(ctx, b).Close() // If this fails, the next run compares nothing.
}

// trackIndexChanges is for approved statements outside of migrations. Its result adds the indexes that they have created
// and dropped to the baseline. If it fails, they count as drift.
func (r *run) trackIndexChanges(ctx context.Context, steps []PreparedStep) (updateBaseline func()) {
	isAboutIndex := func(s script.Statement) bool { return strings.HasSuffix(s.Tag, "INDEX") }
	if !r.existing.isReadable || !slices.ContainsFunc(steps[0].Script.Statements, isAboutIndex) {
		return func() {}
	}

	readIndexSums := func() (map[string]string, error) {
		sums, err := r.readObjectSums(ctx, driftLockTimeout)
		maps.DeleteFunc(sums, func(name, _ string) bool { return !strings.HasPrefix(name, "index ") })
		return sums, err
	}
	before, beforeErr := readIndexSums()

	return func() {
		after, err := readIndexSums()
		if beforeErr != nil || err != nil {
			return
		}
		dropped := ops.Map(migrate.CompareObjects(before, after).Dropped, func(o migrate.DriftedObject) string { return o.Name })
		maps.DeleteFunc(after, func(name, sum string) bool { return before[name] == sum })
		changedJSON, _ := json.Marshal(after) // never fails for texts
		_, _ = r.conn.Exec(ctx, "UPDATE "+recordedStepsTable.sql()+
			" SET objects = (objects - coalesce($1::text[], '{}')) || $2::text::jsonb WHERE objects IS NOT NULL", dropped, string(changedJSON))
	}
}
