package reverse

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/pg/toolhistory"
	"github.com/dbbot/dbbot/ops/rows/saved"
	"github.com/dbbot/dbbot/ops/rules/task"
)

// The reverses are in the state database, because they may contain secrets, and each role can read the record of the
// steps in the migrated database.
var storedRuns = task.Kind[Run]{Name: "reverses", Version: 1, TTL: saved.UndoTTL}

// provedSets carry the result of a rehearsal to the run, whose own rehearsal may fail.
var provedSets = task.Kind[Set]{Name: "proved_reverses", Version: 1, TTL: saved.UndoTTL}

// SaveProvedSet takes a key that identifies the database and the files.
func SaveProvedSet(ctx context.Context, store task.Store, key string, set Set) error {
	return provedSets.Write(ctx, store, key, set)
}

// ReadProvedSet returns an empty set if none was saved.
func ReadProvedSet(ctx context.Context, store task.Store, key string) (Set, error) {
	record, err := provedSets.Read(ctx, store, key)
	return record.Value, err
}

// schemaReverses are by step. One is nil if the rehearsal has not proved it.
var schemaReverses = task.Kind[[]*SchemaReverse]{Name: "schema_reverses", Version: 1, TTL: saved.UndoTTL}

// SaveSchemaReverses takes a key that identifies the database and the files.
func SaveSchemaReverses(ctx context.Context, store task.Store, key string, reverses []*SchemaReverse) error {
	return schemaReverses.Write(ctx, store, key, reverses)
}

// ReadSchemaReverses returns none if none were saved.
func ReadSchemaReverses(ctx context.Context, store task.Store, key string) ([]*SchemaReverse, error) {
	record, err := schemaReverses.Read(ctx, store, key)
	return record.Value, err
}

// Run has the reverses that a request has kept.
type Run struct {
	Request     int64
	RequestedAt time.Time
	History     toolhistory.TableName
	Files       []StoredFile

	// Unsummarized has the files that were stored before their commits. Only the history shows whether these followed.
	Unsummarized []StoredFile `json:",omitempty"`

	IrreversibleFile, Reason string // the last file without a reverse, and a sentence about it; may be empty

	LacksRehearsal bool `json:",omitempty"` // nothing has tried to write a reverse
}

// StoredFile also says what the history needs of the file, because a revert removes that from the folder.
type StoredFile struct {
	Name, Path, Sum string
	Version         uint64
	Step            int // of the run
	Reverse         *Reverse

	Prisma8 *planner.Prisma8Undo `json:",omitempty"` // nil for other tools
}

// ToMigration returns the migration that a file with the reverse undoes.
func (s StoredFile) ToMigration(down *planner.File) planner.Migration {
	m := planner.Migration{Name: s.Name, Version: s.Version, Up: &planner.File{Path: s.Path, Sum: s.Sum}, Down: down}
	if s.Prisma8 == nil {
		return m
	}
	return m.WithPrisma8Undo(*s.Prisma8, s.Reverse.ToPrisma8Operation())
}

func buildRunKey(database string, request int64) string { return fmt.Sprint(database, " ", request) }

// SaveRun stores a run for a week.
func SaveRun(ctx context.Context, store task.Store, database string, run Run) error {
	return storedRuns.Write(ctx, store, buildRunKey(database, run.Request), run)
}

// ReadRun returns the zero value if the request has kept nothing, or if its saved rows have expired.
func ReadRun(ctx context.Context, store task.Store, database string, request int64) (Run, error) {
	record, err := storedRuns.Read(ctx, store, buildRunKey(database, request))
	if err != nil || record.ReadAt.Sub(record.Value.RequestedAt) >= saved.UndoTTL {
		return Run{}, err
	}
	return record.Value, nil
}

// Summarize adds the unsummarized files to the others. It only reads the migrated database.
func (r *Run) Summarize(ctx context.Context, tx *pgx.Conn) error {
	for _, file := range r.Unsummarized {
		s := saver{Reverse: file.Reverse, table: saved.NewMigrationUndoTable(r.Request, r.RequestedAt, file.Step)}
		var exists bool
		err := tx.QueryRow(ctx, "SELECT pg_catalog.to_regclass($1) IS NOT NULL", s.table.String()).Scan(&exists)
		if err == nil && exists { // otherwise it has saved nothing, or ReadLaterWrites refuses it
			err = s.summarize(ctx, tx)
		}
		if err != nil {
			return err
		}
	}
	r.Files = append(r.Files, r.Unsummarized...)
	r.Unsummarized = nil
	return nil
}

// ForgetValues is for files whose values have returned, and that stay applied. A later undo only changes the history.
func ForgetValues(ctx context.Context, store task.Store, database string, request int64, names []string) error {
	return storedRuns.Update(ctx, store, buildRunKey(database, request), func(run *Run, _ time.Time) {
		for _, file := range slices.Concat(run.Files, run.Unsummarized) {
			if slices.Contains(names, file.Name) {
				*file.Reverse = Reverse{}
			}
		}
	})
}
