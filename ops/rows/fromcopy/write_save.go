package fromcopy

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/rows/relation"
	"github.com/dbbot/dbbot/ops/rows/saved"
)

// saveWantedRows puts the planned rows into the undo table, with their current values in was and the wanted ones in
// became.
func (s savedWrite) saveWantedRows(ctx context.Context) error {
	s.catalog.Progress.BeginPhase(relation.ReadingPhase, relation.SumChangedRows(s.preview.Tables))

	for _, t := range s.tables {
		for page := range relation.SplitIntoPages(t.rowsInOrder(), relation.PageRows) {
			if err := s.savePage(ctx, t, page); err != nil {
				return err
			}
			s.catalog.Progress.AddRows(len(page))
		}

		if err := s.lockAndSaveExistingRows(ctx, t); err != nil {
			return err
		}
	}
	return nil
}

// savedColumnNames are the columns of the undo table that buildPageQuery selects.
var savedColumnNames = []string{"relation", "kind", "key", "became"}

// savePage streams rows from the copy, so their size does not matter.
func (s savedWrite) savePage(ctx context.Context, t *tablePlan, page []wantedRow) error {
	sql, args := t.buildPageQuery(page)
	rows := relation.ByLookups.Query(ctx, t.source.Conn, sql, args...)
	defer rows.Close()

	undoTable := pgx.Identifier{saved.Schema, s.undoTable.BareName()}
	savedRows, err := s.catalog.Conn.CopyFrom(ctx, undoTable, savedColumnNames, rows)
	if err := cmp.Or(rows.Err(), err); err != nil { // the first says more than the refusal of the COPY
		return err
	}
	return relation.CheckAllRowsFound(int(savedRows), listAddresses(page))
}

// buildPageQuery selects the columns of savedColumnNames from the source. Each row has only the values of its group.
func (t *tablePlan) buildPageQuery(page []wantedRow) (sql string, args []any) {
	var groups []*writeGroup
	groupNumbers := make([]int32, len(page))
	for i, row := range page {
		groups = ops.AppendNew(groups, row.writeGroup)
		groupNumbers[i] = int32(slices.Index(groups, row.writeGroup))
	}

	var kindSQL, valuesSQL strings.Builder
	for number, group := range groups {
		fmt.Fprintf(&kindSQL, " WHEN %d THEN %d", number, group.kind)
		fmt.Fprintf(&valuesSQL, " WHEN %d THEN %s", number, t.source.ObjectSQL(group.columns))
	}

	const pageSQL = `SELECT %[1]s::text, CASE ($3::int[])[given.place] %[2]s END,
			%[3]s::text, (CASE ($3::int[])[given.place] %[4]s END)::text
		FROM %[5]s
		ORDER BY given.place`
	sql = fmt.Sprintf(pageSQL, ops.QuoteLiteral(t.table.Name), kindSQL.String(), t.source.ObjectSQL(t.table.KeyColumns),
		valuesSQL.String(), relation.RowsAtAddressesSQL(t.source.Name))
	return sql, append(relation.EncodeAddresses(listAddresses(page)), groupNumbers)
}

// saveExistingRowsSQL adds the current values to the saved rows. An updated row keeps those that the source lacks.
const saveExistingRowsSQL = `UPDATE %s k SET (was, became) = (
		SELECT live.was, live.was || k.became
		FROM (SELECT %s AS was FROM %s t WHERE %s OFFSET 0 FOR UPDATE) live)
	WHERE %s`

func (s savedWrite) lockAndSaveExistingRows(ctx context.Context, t *tablePlan) error {
	if t.kinds()&relation.Updates == 0 {
		return nil
	}

	sql := fmt.Sprintf(saveExistingRowsSQL, s.undoTable, t.table.RowSQL(), t.table.Name, t.table.HasKeySQL(),
		s.isPlannedSQL(t.table, relation.Updates))
	return relation.ByLookups.RunScript(ctx, s.catalog.Conn, sql)
}

// isPlannedSQL returns a condition: this write has saved the row of the undo table, for one of some kinds of write.
func (s savedWrite) isPlannedSQL(t *relation.Table, kinds relation.WriteKinds) string {
	return fmt.Sprintf("relation = %s AND n > %d AND kind & %d <> 0", ops.QuoteLiteral(t.Name), s.earlierRows, kinds)
}
