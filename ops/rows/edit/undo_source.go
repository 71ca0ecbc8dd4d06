package edit

import (
	"context"
	"fmt"
	"slices"

	"github.com/jackc/pgx/v5"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/connect"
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
func (u UndoTable) readSavedTables(ctx context.Context, c *catalog) (tables []savedRows, err error) {
	exists, err := u.exists(ctx, c.conn)
	if err != nil {
		return nil, err
	}
	if !exists {
		return nil, &ops.Error{
			Message: fmt.Sprintf("No rows of #%d are kept. dbbot keeps them for a week.", u.Request),
			Hint:    "A backup may have them: /db backup list.",
		}
	}

	layout, err := u.readLayout(ctx, c.conn)
	if err != nil {
		return nil, err
	}

	found, err := c.conn.Query(ctx, fmt.Sprintf(savedTablesSQL, u))
	if err != nil {
		return nil, err
	}
	savedTables, err := pgx.CollectRows(found, pgx.RowToStructByPos[savedTable])
	if err != nil {
		return nil, err
	}

	if len(savedTables) == 0 {
		return nil, u.checkNotLost(ctx, c.conn)
	}

	for _, saved := range savedTables {
		rows, err := u.matchSavedTable(ctx, c, layout, saved)
		if err != nil {
			return nil, err
		}
		tables = append(tables, rows)
	}
	return tables, nil
}

// LostRowsHint follows a message about saved rows that PostgreSQL has emptied.
const LostRowsHint = "They were unlogged, because of a publication. A backup may have the old values: /db restore."

// checkNotLost returns an *ops.Error if the table of a row fix or a series had rows, and has none now.
func (u UndoTable) checkNotLost(ctx context.Context, tx *pgx.Conn) error {
	var isLost bool
	const lostSQL = `SELECT relpersistence = 'u' AND NOT EXISTS (TABLE %s)
		FROM pg_catalog.pg_class WHERE oid = $1::regclass`
	err := tx.QueryRow(ctx, connect.MarkOwnQuery(fmt.Sprintf(lostSQL, u)), u.String()).Scan(&isLost)
	if err != nil || !isLost {
		return err
	}

	layout, err := u.readLayout(ctx, tx)
	if err != nil || len(layout.Tables) == 0 {
		return err
	}
	message := fmt.Sprintf("A crash or failover has lost the saved rows of #%d.", u.Request)
	return &ops.Error{Message: message, Hint: LostRowsHint}
}

// matchSavedTable returns an *ops.Error if the table is gone or has another key, or if a column is unclear.
func (u UndoTable) matchSavedTable(
	ctx context.Context, c *catalog, layout savedLayout, saved savedTable,
) (savedRows, error) {
	t, err := c.findExistingTable(ctx, saved.Name)
	if err != nil {
		return savedRows{}, err
	}

	var match columnMatch
	if layout.hasNumbersOf(t) {
		names := slices.Concat(saved.Columns, ops.Subtract(saved.KeyColumns, saved.Columns))
		match = matchColumnsByNumber(layout.Tables[t.Name], t, names)
	} else {
		match, err = u.matchColumnsByName(ctx, c.conn, layout.Tables[t.Name], t, saved)
		if err != nil {
			return savedRows{}, err
		}
	}

	liveKey := match.toLiveNames(saved.KeyColumns)
	if len(liveKey) < len(saved.KeyColumns) || !haveSameNames(t.KeyColumns, liveKey) {
		return savedRows{}, &ops.Error{
			Message: ops.PrintableName(t.Name) + " no longer has the key of the saved rows.",
			Hint:    u.describeLocation(),
		}
	}

	const liveNamesSQL = "(SELECT tableoid, ctid, relation, %s AS key, %s AS was, %s AS became FROM %s)"
	return savedRows{
		wantedRows: &wantedRows{
			table:   t,
			columns: match.toLiveNames(saved.Columns),
			source:  u.asSourceFor(c.conn, t, match),
		},
		match: match,
		withLiveNamesSQL: fmt.Sprintf(liveNamesSQL, match.liveObjectSQL("key", saved.KeyColumns),
			match.liveObjectSQL("was", saved.Columns), match.liveObjectSQL("became", saved.Columns), u),
	}, nil
}

// asSourceFor returns the values that the saved rows of a table had before the change.
func (u UndoTable) asSourceFor(tx *pgx.Conn, t *table, match columnMatch) rowSource {
	savedKeySQL := "pg_catalog.jsonb_build_object(" + joinWithCommas(t.KeyColumns, func(name string) string {
		return ops.QuoteLiteral(match.toSavedName(name)) + ", k.key -> " + ops.QuoteLiteral(name)
	}) + ")"

	return rowSource{
		conn:      tx,
		name:      u.String(),
		hasKeySQL: "t.relation = " + ops.QuoteLiteral(t.Name) + " AND t.key = " + savedKeySQL,
		valueSQL: func(column string) string {
			savedName := ops.QuoteLiteral(match.toSavedName(column))
			if slices.Contains(t.KeyColumns, column) {
				return "(t.key ->> " + savedName + ")"
			}
			return "(t.was ->> " + savedName + ")"
		},
	}
}
