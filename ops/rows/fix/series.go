package fix

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/rows/relation"
	"github.com/dbbot/dbbot/ops/rows/saved"
)

// SeriesLimits is what people approved for a series of statements.
type SeriesLimits struct {
	Tables []string // with their schemas, quoted
	Rows   int64    // a row that changes twice counts twice
}

// Check returns an *ops.Error if a series with these changes exceeds its limits.
func (s SeriesLimits) Check(changed []relation.ChangedTable) error {
	for _, t := range changed {
		if !slices.Contains(s.Tables, t.Table) {
			return &ops.Error{
				Message: "This changes " + ops.PrintableName(t.Table) +
					", which is not in the series. Nothing was changed.",
				Hint: saved.WithoutSeriesHint,
			}
		}
	}
	if rows := relation.SumChangedRows(changed); rows > s.Rows {
		return &ops.Error{
			Message: fmt.Sprintf("A statement did not run: with it, the series would change %s. Its limit is %d.",
				ops.FormatCount(int(rows), "row"), s.Rows),
			Hint: "The series is still open. Change fewer rows, or request this statement without the series.",
		}
	}
	return nil
}

// FindRestorableTables returns the names of tables with their schemas, quoted. It returns an *ops.Error if a table does
// not exist, or if dbbot could not restore its rows.
func FindRestorableTables(typedNames []string) func(context.Context, *pgx.Conn) ([]string, error) {
	return func(ctx context.Context, tx *pgx.Conn) (names []string, err error) {
		c := relation.NewCatalog(tx, relation.MaxRows)
		for _, typed := range typedNames {
			name := pgx.Identifier(strings.Split(strings.ReplaceAll(typed, `"`, ""), ".")).Sanitize()
			t, err := c.FindExistingTable(ctx, name)
			if t == nil && name != strings.ToLower(name) { // as PostgreSQL reads a name without quotes
				t, err = c.FindExistingTable(ctx, strings.ToLower(name))
			}
			if err != nil {
				return nil, err
			}
			names = ops.AppendNew(names, t.Name)
		}
		return names, nil
	}
}

// RunInSeries is SaveRowsThenRun, and then adds the rows to the undo table of the series. So people can undo the whole
// series, and its rows are counted in the transaction that changes them. The TxFunc returns an error if the series then
// exceeds its limits, or if something has changed that dbbot could not restore.
func RunInSeries(
	u, series saved.UndoTable, limits SeriesLimits,
	statements Statements, maxRows int64, result *saved.ChangeResult,
) relation.TxFunc {
	u = u.WithWholeRows() // all saved rows of a table must have the same columns
	run := SaveRowsThenRun(u, statements, maxRows, result)
	return func(ctx context.Context, tx *pgx.Conn) error {
		err := run(ctx, tx)
		if err != nil {
			return err
		}
		isUnsaved := func(c saved.TriggerChange) bool { return !c.IsSaved }
		if i := slices.IndexFunc(result.TriggerChanges, isUnsaved); i >= 0 {
			return &ops.Error{
				Message: "A trigger also changes rows of " + ops.PrintableName(result.TriggerChanges[i].Table) +
					", which dbbot could not restore. Nothing was changed.",
				Hint: saved.WithoutSeriesHint,
			}
		}

		c := relation.NewCatalog(tx, relation.MaxRows)
		if err := u.AddToSeries(ctx, c, series, result.Writes); err != nil {
			return err
		}
		changed, err := series.ReadSeriesChanges(ctx, tx)
		if err == nil {
			err = limits.Check(changed)
		}
		if err != nil {
			return err
		}

		if err := series.CheckOneKeyPerRow(ctx, c); err != nil {
			return err
		}
		if err := series.CheckSize(ctx, tx, saved.MaxUndoBytes); err != nil {
			return err
		}
		return saved.SetReaders(ctx, tx, series.String(),
			ops.Map(changed, func(t relation.ChangedTable) string { return t.Table }))
	}
}
