package saved

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/jackc/pgx/v5"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/rows/relation"
)

// The numbers of the saved columns are unknown if an older version has saved the rows, or if the table was created
// again, for example by a restore. Then only the names remain, and an undo refuses what may have been a rename.

// nameEvidence has what is known about the columns of a table without their numbers.
type nameEvidence struct {
	all     []string // the present columns
	live    []string // the writable ones, in their order
	earlier []string // all columns when the rows were saved; nil if only the changed ones are known
	missing []string // the saved columns whose names the table lacks

	droppedSince int      // how many columns were dropped since the rows were saved
	alteredSince []string // the columns that were added, renamed or otherwise altered since
}

// alteredColumnsSQL selects what has changed in the table $1 since both it and the undo table $2 exist. Nothing alters
// the system column `ctid`, so its row in the catalogue is as old as its table.
const alteredColumnsSQL = `SELECT pg_catalog.count(*) FILTER (WHERE attisdropped),
		pg_catalog.array_agg(attname::text) FILTER (WHERE NOT attisdropped)
	FROM pg_catalog.pg_attribute
	WHERE attrelid = $1::regclass AND attnum > 0 AND pg_catalog.age(xmin) >= 0 AND pg_catalog.age(xmin) < ALL (
		SELECT pg_catalog.age(xmin) FROM pg_catalog.pg_attribute
		WHERE attrelid IN ($1::regclass, $2::regclass) AND attname = 'ctid' AND pg_catalog.age(xmin) >= 0)`

// matchColumnsByName returns an *ops.Error if values that must return may belong to another column now.
func (u UndoTable) matchColumnsByName(
	ctx context.Context, tx *pgx.Conn, layout tableLayout, t *relation.Table, saved savedNames,
) (columnMatch, error) {
	evidence := nameEvidence{
		all:     ops.Map(t.Columns, func(c relation.Column) string { return c.Name }),
		live:    t.WritableColumns(),
		earlier: slices.Collect(maps.Keys(layout.Numbers)),
	}
	if evidence.earlier == nil && saved.HasWholeRows {
		evidence.earlier = saved.Columns
	}
	evidence.missing = ops.Subtract(saved.Columns, evidence.live)

	altered := tx.QueryRow(ctx, alteredColumnsSQL, t.Name, u.String())
	if err := altered.Scan(&evidence.droppedSince, &evidence.alteredSince); err != nil {
		return columnMatch{}, err
	}

	for _, name := range ops.Filter(saved.Columns, evidence.isUnclear) {
		const needsSQL = "SELECT count(*) > 0, count(was ->> $2::text) > 0 FROM %s WHERE %s"
		var isNeeded, hasValues bool
		needs := tx.QueryRow(ctx, fmt.Sprintf(needsSQL, u, needsColumnSQL), t.Name, name)
		if err := needs.Scan(&isNeeded, &hasValues); err != nil {
			return columnMatch{}, err
		}

		isEmptyAndGone := !hasValues && slices.Contains(evidence.missing, name) && evidence.hasOnlyEarlierNames()
		if isNeeded && !isEmptyAndGone {
			return columnMatch{}, u.unclearColumnError(t, name)
		}
	}
	return columnMatch{dropped: evidence.missing, added: evidence.listNewNames()}, nil
}

// isUnclear reports whether a saved column may have another name now, or its name another column.
func (n nameEvidence) isUnclear(name string) bool {
	if slices.Contains(n.missing, name) {
		isOnlyDropped := n.droppedSince >= len(n.missing) && len(n.alteredSince) == 0
		return !isOnlyDropped || !n.hasOnlyEarlierNames()
	}

	mayBeAddedAgain := n.droppedSince > len(n.missing) && slices.Contains(n.alteredSince, name)

	// Added columns come last. So a new name before this one is a renamed column, which must lack its earlier name.
	newNamesBefore := ops.Subtract(n.live[:slices.Index(n.live, name)], n.earlier)
	mayHaveTakenName := n.earlier != nil && len(newNamesBefore) > len(ops.Subtract(n.earlier, n.all))
	return mayBeAddedAgain || mayHaveTakenName
}

func (n nameEvidence) hasOnlyEarlierNames() bool {
	return n.earlier != nil && relation.ContainsAll(n.earlier, n.live)
}

// listNewNames returns nothing if the earlier columns are unknown.
func (n nameEvidence) listNewNames() []string {
	if n.earlier == nil {
		return nil
	}
	return ops.Subtract(n.live, n.earlier)
}

func (u UndoTable) unclearColumnError(t *relation.Table, name string) error {
	const message = "dbbot cannot tell whether the column %s of %s was renamed or dropped, so it restores no row."
	return &ops.Error{
		Message: fmt.Sprintf(message, ops.PrintableName(name), ops.PrintableName(t.Name)),
		Hint: "The rows were saved by an older version, or before their table was created again. " +
			"Use /db restore to get them from a backup. " + u.describeLocation(),
	}
}

func (u UndoTable) describeLocation() string {
	return "The saved rows are in " + u.String() + ", as JSON."
}
