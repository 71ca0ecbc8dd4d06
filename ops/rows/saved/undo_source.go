package saved

import (
	"context"
	"fmt"
	"slices"

	"github.com/jackc/pgx/v5"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/rows/relation"
)

// savedNames has the names under which an undo table has the rows of a table.
type savedNames struct {
	Name                string
	KeyColumns, Columns []string
	HasWholeRows        bool // false if Columns may be only those that the request has changed
}

// savedNamesSQL returns the fields of savedNames.
const savedNamesSQL = `SELECT relation,
		ARRAY(SELECT jsonb_object_keys(key)),
		ARRAY(SELECT jsonb_object_keys(coalesce(was, became))),
		coalesce(was, became) @> key
	FROM %s
	WHERE n IN (SELECT min(n) FROM %[1]s WHERE coalesce(was, became) IS NOT NULL GROUP BY relation)
	ORDER BY n`

// source matches the saved rows of a table with the columns that it has now.
type source struct {
	live  *relation.Table
	names savedNames
	match columnMatch
}

// readSources returns the tables that have saved rows. It returns an *ops.Error if the rows no longer fit a table.
func (u UndoTable) readSources(ctx context.Context, c *relation.Catalog) (_ savedLayout, sources []source, _ error) {
	exists, err := u.Exists(ctx, c.Conn)
	if err != nil {
		return savedLayout{}, nil, err
	}
	if !exists {
		return savedLayout{}, nil, &ops.Error{
			Message: fmt.Sprintf("No rows of #%d are kept. dbbot keeps them for a week.", u.Request),
			Hint:    "A backup may have them: /db backup list.",
		}
	}

	layout, err := u.readLayout(ctx, c.Conn)
	if err != nil {
		return layout, nil, err
	}
	found, _ := c.Conn.Query(ctx, fmt.Sprintf(savedNamesSQL, u)) // CollectRows has its error
	tables, err := pgx.CollectRows(found, pgx.RowToStructByPos[savedNames])
	if err != nil {
		return layout, nil, err
	}
	if len(tables) == 0 {
		return layout, nil, u.CheckNotLost(ctx, c.Conn)
	}

	for _, names := range tables {
		matched, err := u.matchTable(ctx, c, layout, names)
		if err != nil {
			return layout, nil, err
		}
		sources = append(sources, matched)
	}
	return layout, sources, nil
}

// matchTable returns an *ops.Error if the table is gone or has another key, or if a column is unclear.
func (u UndoTable) matchTable(
	ctx context.Context, c *relation.Catalog, layout savedLayout, names savedNames,
) (source, error) {
	t, err := c.FindExistingTable(ctx, names.Name)
	if err != nil {
		return source{}, err
	}

	s := source{live: t, names: names}
	if layout.hasNumbersOf(t) {
		all := slices.Concat(names.Columns, ops.Subtract(names.KeyColumns, names.Columns))
		s.match = matchColumnsByNumber(layout.Tables[t.Name], t, all)
	} else if s.match, err = u.matchColumnsByName(ctx, c.Conn, layout.Tables[t.Name], t, names); err != nil {
		return source{}, err
	}

	liveKey := s.match.toLiveNames(names.KeyColumns)
	if len(liveKey) < len(names.KeyColumns) || !relation.HaveSameNames(t.KeyColumns, liveKey) {
		return source{}, &ops.Error{
			Message: ops.PrintableName(t.Name) + " no longer has the key of the saved rows.",
			Hint:    u.describeLocation(),
		}
	}
	return s, nil
}

// listColumns returns the present names of the saved columns.
func (s source) listColumns() []string { return s.match.toLiveNames(s.names.Columns) }

// listChangeableColumns returns those of them that an UPDATE may set.
func (s source) listChangeableColumns() []string {
	return s.live.SelectChangeableColumns(s.listColumns())
}

// describe returns the table without its changes and its foreign keys.
func (s source) describe(u UndoTable, layout savedLayout) Table {
	t := describeTable(s.live, s.listColumns())
	recorded := layout.Tables[s.live.Name]
	for _, name := range quoteAll(s.match.toLiveNames(recorded.Converted)) {
		t.Converted = append(t.Converted, Conversion{Column: name})
	}
	for _, columns := range recorded.Assignments {
		t.Assignments = append(t.Assignments, quoteAll(s.match.toLiveNames(columns)))
	}

	assigned := slices.Concat(t.Assignments...)
	for i, c := range t.Columns {
		t.Columns[i].IsUnassigned = layout.HasStatements && !slices.Contains(assigned, c.Name)
	}
	t.sourceSQL = s.buildSourceSQL(u, t)
	return t
}

// sourceSQL gives the saved rows the form that a migration saves: an updated row has only the columns that have
// changed, and those that were set with them. It takes the unchanged columns, the three fields, and the saved rows.
const sourceSQL = `(SELECT ctid, relation, key, was - unchanged AS was, became - unchanged AS became FROM (
		SELECT *, CASE WHEN was IS NOT NULL AND became IS NOT NULL THEN ARRAY[%s]::text[] ELSE '{}' END AS unchanged
		FROM (SELECT ctid, relation, %s AS key, %s AS was, %s AS became FROM %s WHERE relation = %s OFFSET 0) renamed
		WHERE was IS DISTINCT FROM became OFFSET 0) compared
	WHERE became - unchanged IS DISTINCT FROM '{}' OFFSET 0)`

func (s source) buildSourceSQL(u UndoTable, t Table) string {
	changeable := quoteAll(s.listChangeableColumns())
	unchangedSQL := joinMapped(t.Columns, ", ", func(c Column) string {
		if !slices.Contains(changeable, c.Name) {
			return c.BuildFieldSQL()
		}
		isSameSQL := joinMapped(t.ListAssignedWith(c), " AND ", func(other Column) string {
			return fmt.Sprintf("was -> %s IS NOT DISTINCT FROM became -> %[1]s", other.BuildFieldSQL())
		})
		return "CASE WHEN " + isSameSQL + " THEN " + c.BuildFieldSQL() + " END"
	})

	return fmt.Sprintf(sourceSQL, unchangedSQL, s.match.liveObjectSQL("key", s.names.KeyColumns),
		s.match.liveObjectSQL("was", s.names.Columns), s.match.liveObjectSQL("became", s.names.Columns),
		u, t.Name.FormatLiteral())
}
