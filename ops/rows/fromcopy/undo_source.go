package fromcopy

import (
	"context"
	"fmt"
	"slices"

	"github.com/jackc/pgx/v5"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/rows/relation"
	"github.com/dbbot/dbbot/ops/rows/saved"
)

// savedTable has the names under which an undo table has the rows of a table.
type savedTable struct {
	Name                string
	KeyColumns, Columns []string
	HasWholeRows        bool // false if Columns may be only those that the request has changed
}

// savedTablesSQL returns the fields of savedTable.
const savedTablesSQL = `SELECT relation,
		ARRAY(SELECT jsonb_object_keys(key)),
		ARRAY(SELECT jsonb_object_keys(coalesce(was, became))),
		coalesce(was, became) @> key
	FROM %s
	WHERE n IN (SELECT min(n) FROM %[1]s WHERE coalesce(was, became) IS NOT NULL GROUP BY relation)
	ORDER BY n`

// savedRows is the saved rows of a table, as a source for the columns that it has now.
type savedRows struct {
	*wantedRows
	match            columnMatch
	withLiveNamesSQL string // a subquery for the undo table, whose keys and rows have the present names
}

func listWantedRows(tables []savedRows) []*wantedRows {
	return ops.Map(tables, func(s savedRows) *wantedRows { return s.wantedRows })
}

// readSavedTables returns the tables that have saved rows, without groups. It returns an *ops.Error if the rows no
// longer fit a table.
func readSavedTables(ctx context.Context, u saved.UndoTable, c *relation.Catalog) (tables []savedRows, err error) {
	exists, err := u.Exists(ctx, c.Conn)
	if err != nil {
		return nil, err
	}
	if !exists {
		return nil, &ops.Error{
			Message: fmt.Sprintf("No rows of #%d are kept. dbbot keeps them for a week.", u.Request),
			Hint:    "A backup may have them: /db backup list.",
		}
	}

	layout, err := u.ReadLayout(ctx, c.Conn)
	if err != nil {
		return nil, err
	}

	found, err := c.Conn.Query(ctx, fmt.Sprintf(savedTablesSQL, u))
	if err != nil {
		return nil, err
	}
	savedTables, err := pgx.CollectRows(found, pgx.RowToStructByPos[savedTable])
	if err != nil {
		return nil, err
	}

	if len(savedTables) == 0 {
		return nil, u.CheckNotLost(ctx, c.Conn)
	}

	for _, saved := range savedTables {
		rows, err := matchSavedTable(ctx, u, c, layout, saved)
		if err != nil {
			return nil, err
		}
		tables = append(tables, rows)
	}
	return tables, nil
}

// matchSavedTable returns an *ops.Error if the table is gone or has another key, or if a column is unclear.
func matchSavedTable(
	ctx context.Context, u saved.UndoTable, c *relation.Catalog, layout saved.SavedLayout, saved savedTable,
) (savedRows, error) {
	t, err := c.FindExistingTable(ctx, saved.Name)
	if err != nil {
		return savedRows{}, err
	}

	var match columnMatch
	if layout.HasNumbersOf(t) {
		names := slices.Concat(saved.Columns, ops.Subtract(saved.KeyColumns, saved.Columns))
		match = matchColumnsByNumber(layout.Tables[t.Name], t, names)
	} else {
		match, err = matchColumnsByName(ctx, u, c.Conn, layout.Tables[t.Name], t, saved)
		if err != nil {
			return savedRows{}, err
		}
	}

	liveKey := match.toLiveNames(saved.KeyColumns)
	if len(liveKey) < len(saved.KeyColumns) || !relation.HaveSameNames(t.KeyColumns, liveKey) {
		return savedRows{}, &ops.Error{
			Message: ops.PrintableName(t.Name) + " no longer has the key of the saved rows.",
			Hint:    describeLocation(u),
		}
	}

	const liveNamesSQL = "(SELECT tableoid, ctid, relation, %s AS key, %s AS was, %s AS became FROM %s)"
	return savedRows{
		wantedRows: &wantedRows{
			table:   t,
			columns: match.toLiveNames(saved.Columns),
			source:  asSourceFor(u, c.Conn, t, match),
		},
		match: match,
		withLiveNamesSQL: fmt.Sprintf(liveNamesSQL, match.liveObjectSQL("key", saved.KeyColumns),
			match.liveObjectSQL("was", saved.Columns), match.liveObjectSQL("became", saved.Columns), u),
	}, nil
}

// asSourceFor returns the values that the saved rows of a table had before the change.
func asSourceFor(u saved.UndoTable, tx *pgx.Conn, t *relation.Table, match columnMatch) relation.RowSource {
	savedKeySQL := "pg_catalog.jsonb_build_object(" + relation.JoinWithCommas(t.KeyColumns, func(name string) string {
		return ops.QuoteLiteral(match.toSavedName(name)) + ", k.key -> " + ops.QuoteLiteral(name)
	}) + ")"

	return relation.RowSource{
		Conn:      tx,
		Name:      u.String(),
		HasKeySQL: "t.relation = " + ops.QuoteLiteral(t.Name) + " AND t.key = " + savedKeySQL,
		ValueSQL: func(column string) string {
			savedName := ops.QuoteLiteral(match.toSavedName(column))
			if slices.Contains(t.KeyColumns, column) {
				return "(t.key ->> " + savedName + ")"
			}
			return "(t.was ->> " + savedName + ")"
		},
	}
}
