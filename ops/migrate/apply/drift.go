package apply

import (
	"context"
	_ "embed"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrate"
)

// After a run dbbot stores a checksum of each object of the database in the row of the last step. Before the next run
// it compares them. If an object differs although the migration history has not changed, somebody has changed the
// object outside of migrations.

//go:embed drift.sql
var driftSQL string

const (
	// driftTimeout limits the time for reading the catalogue, because a run must not wait longer for mere information.
	driftTimeout = 10 * time.Second
	// maxObjects is the number of objects that can be stored. drift.sql reads one more at most.
	maxObjects = 20_000
	// logFunction is created by dbbot's own installation, so dbbot does not report it.
	logFunction = "function dbbot_log.recent()"
)

var errTooManyObjects = errors.New("the database has too many objects to keep a sum of each")

// readObjectSums returns a checksum of each object of the database, without the history tables of dbbot and the tools.
func (c *Conn) readObjectSums(ctx context.Context) (sums map[string]string, err error) {
	own := []string{
		"schema_migrations", "schema_migrations_pkey",
		"_prisma_migrations", "_prisma_migrations_pkey",
		"__drizzle_migrations", "__drizzle_migrations_pkey", "__drizzle_migrations_id_seq",
		olderStepsTable, olderStepsTable + "_pkey",
		c.toolTable.table, c.toolTable.table + "_pkey",
	}
	// With this search path, PostgreSQL writes every name with its schema.
	err = c.queryReadOnlyWithSetting(ctx, "SET LOCAL search_path = pg_catalog", c.lockTimeout, scanInto(&sums), driftSQL, own)
	if err == nil && len(sums) > maxObjects {
		err = errTooManyObjects
	}
	return sums, err
}

// noteDrift adds notes about objects that changed since the last run although the migration history has not. If
// something cannot be read, it adds nothing.
func (r *run) noteDrift(ctx context.Context, firstStep migrate.Step) {
	ctx, cancel := context.WithTimeout(ctx, driftTimeout)
	defer cancel()
	if !r.existing.hasRecordedSteps() || firstStep.Resume { // the failed migration has changed objects, too
		return
	}
	recorded := r.recordedStepsSQL(r.existing.recordTables)
	before := map[string]string{}
	var request int64
	err := r.conn.QueryRow(ctx, "SELECT objects, request FROM "+recorded+` o WHERE objects IS NOT NULL AND to_version = $1
		AND finished = (SELECT max(finished) FROM `+recorded+" o)", firstStep.From).Scan(&before, &request)
	if err != nil { // There is no such row if somebody has used the tool since, or always.
		return
	}
	after, err := r.readObjectSums(ctx)
	if err != nil {
		return
	}
	delete(before, logFunction)
	delete(after, logFunction)
	created, removed, changed := compareObjects(before, after)
	since := fmt.Sprintf(" outside of migrations since #%d: ", request)
	r.addNote("Created"+since, created, ".")
	r.addNote("Dropped"+since, removed, ".")
	r.addNote("Changed"+since, changed, ".")
}

// compareObjects returns the sorted names of the objects that were created, removed or changed.
func compareObjects(before, after map[string]string) (created, removed, changed []string) {
	for name, sum := range after {
		oldSum, existed := before[name]
		switch {
		case !existed:
			created = append(created, ops.PrintableName(name))
		case oldSum != sum:
			changed = append(changed, ops.PrintableName(name))
		}
	}
	for name := range before {
		if _, exists := after[name]; !exists {
			removed = append(removed, ops.PrintableName(name))
		}
	}
	for _, names := range [][]string{created, removed, changed} {
		slices.Sort(names)
	}
	return created, removed, changed
}

// recordObjectSums stores the checksums of all objects with the last step of this run, and deletes those of older runs.
func (r *run) recordObjectSums(ctx context.Context, lastStepIndex int) {
	ctx, cancel := context.WithTimeout(ctx, driftTimeout)
	defer cancel()
	sums, err := r.readObjectSums(ctx)
	if err != nil {
		return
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
