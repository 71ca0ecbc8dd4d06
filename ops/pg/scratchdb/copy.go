package scratchdb

import (
	"context"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/toolhistory"
)

// Copy is a scratch database with rows of a real one. Only its creator uses it.
type Copy struct {
	URL    ops.Secret
	Origin RowOrigin
	// EmptyTables are the tables whose rows were not copied, for example "public.orders".
	EmptyTables []string
	// OmittedTables names for a message the tables whose rows the backup leaves out. It may be empty.
	OmittedTables string
	// OmittedParts are these tables, their partitions and their parents, with their schemas.
	OmittedParts []string
	// Drop removes the copy. It works even if ctx has ended.
	Drop func(ctx context.Context) error
}

// RowOrigin says in which state the real database was when it had the rows of a copy.
type RowOrigin struct {
	At        time.Time
	IsPresent bool // the real database has not changed since
	// CompareHistories says which migrations have run between At and a later state. It is nil with IsPresent.
	CompareHistories func(later toolhistory.State) toolhistory.Comparison
}

// TableSelection says which tables of a copy need their rows if there is no room for all tables. Tables to which a
// selected one refers get theirs, too.
type TableSelection struct {
	IsUsed              func(schema, name string) bool
	WithReferringTables bool  // also select the tables that refer to a used one
	MaxBytes            int64 // the copy is refused if the selected tables are larger
}
