package fromcopy

import (
	"cmp"
	"context"
	"slices"

	"github.com/jackc/pgx/v5"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/connect"
	"github.com/dbbot/dbbot/ops/pg/effects"
	"github.com/dbbot/dbbot/ops/pg/script"
	"github.com/dbbot/dbbot/ops/rows/relation"
)

// LaterFile is a migration file that has run on the live database since the time of a copy.
type LaterFile struct {
	Name   string
	Script script.Script
}

// MissedFile is a later file that would have changed or used the restored rows, if they had been there.
type MissedFile struct {
	Name string

	// These have the names of restored tables.
	Written      []string
	Read         []string // to fill another table
	MaybeWritten []string // the text of the file does not show it

	Unassigned  []TableColumn // the restored columns that it has written, and that would get their old values
	NeedsValues bool          // it may have done more than only delete, or only insert, rows of these tables
}

type TableColumn struct{ Table, Column string }

// functionDefinitionsSQL selects the functions and procedures of the application that a file can call.
const functionDefinitionsSQL = `SELECT proname::text, pg_catalog.array_agg(pg_catalog.pg_get_functiondef(p.oid))
	FROM pg_catalog.pg_proc p
		JOIN pg_catalog.pg_namespace n ON n.oid = pronamespace
		JOIN pg_catalog.pg_language l ON l.oid = prolang
	WHERE prokind IN ('f', 'p') AND lanname NOT IN ('c', 'internal') AND nspname !~ '^(pg_|information_schema$)'
		AND NOT EXISTS (SELECT FROM pg_catalog.pg_depend WHERE classid = p.tableoid AND objid = p.oid AND deptype = 'e')
	GROUP BY proname`

// findMissedFiles also gives each restored table its laterEffects.
func (c *comparison) findMissedFiles(ctx context.Context, plan *writePlan) (missed []MissedFile, _ error) {
	if len(c.source.LaterFiles) == 0 {
		return nil, nil
	}
	rows, _ := c.live.Conn.Query(ctx, connect.MarkOwnQuery(functionDefinitionsSQL)) // CollectMap has its error
	definitions, err := connect.CollectMap[string, []string](rows)
	if err != nil {
		return nil, err
	}
	tables, err := c.readNamesOfRestoredTables(ctx, plan)
	if err != nil {
		return nil, err
	}

	reader := effects.NewReader(definitions)
	for _, later := range c.source.LaterFiles {
		found := selectEffectsOnRows(reader.ReadFile(later.Name, later.Script))
		setsSearchPath := slices.ContainsFunc(later.Script.Statements, changesSearchPath)

		file := MissedFile{Name: later.Name}
		for _, t := range tables {
			c.addEffectsOnTable(&file, t.pair, t.collectEffects(found, setsSearchPath))
		}
		if len(file.Written)+len(file.Read)+len(file.MaybeWritten) > 0 {
			missed = append(missed, file)
		}
	}
	return missed, nil
}

func changesSearchPath(s script.Statement) bool {
	return s.Node.GetVariableSetStmt().GetName() == "search_path" || len(script.SetConfigCalls(s.Node)) > 0
}

// addEffectsOnTable ignores a file that only assigns to other columns than the selected ones.
func (c *comparison) addEffectsOnTable(file *MissedFile, pair *tablePair, found []effects.Effect) {
	has := func(actions ...effects.Action) bool {
		return slices.ContainsFunc(found, func(e effects.Effect) bool { return e.Is(actions...) })
	}
	written := ops.Map(ops.Filter(found, assignsValues), func(e effects.Effect) string { return e.Name })
	deletesRows := has(effects.Delete, effects.Truncate)

	restored := pair.live.WritableColumns()
	isOfOtherColumns := false
	if len(c.selection.Columns) > 0 {
		restored = pair.changedColumns
		others := ops.Subtract(pair.live.WritableColumns(), restored)
		isOfOtherColumns = len(written) > 0 && relation.ContainsAll(others, written)
	}

	for _, name := range ops.SortedUnique(written) {
		canBeSet := slices.Contains(restored, name) && !slices.Contains(pair.live.KeyColumns, name)
		if canBeSet && pair.newValuesSQL[name] == "" {
			file.Unassigned = append(file.Unassigned, TableColumn{pair.Table, name})
		}
	}

	switch {
	case (len(written) > 0 || deletesRows || has(effects.Insert)) && !isOfOtherColumns:
		file.Written = append(file.Written, pair.Table)
	case has(effects.Unknown):
		file.MaybeWritten = append(file.MaybeWritten, pair.Table)
	case has(effects.Read) && !isOfOtherColumns:
		file.Read = append(file.Read, pair.Table)
	default:
		return
	}

	replacesRows := deletesRows && has(effects.Insert)
	file.NeedsValues = file.NeedsValues || replacesRows || len(written) > 0 || has(effects.Unknown, effects.Read)
}

func assignsValues(e effects.Effect) bool {
	return e.Is(effects.Update) || (e.Is(effects.Retype) && !e.KeepsValues)
}

// namedTable is a restored table with the names under which a file can reach its rows.
type namedTable struct {
	pair  *tablePair
	names []relationName
}

type relationName struct {
	Schema, Name string
	NeedsSchema  bool // the name alone means another table
	IsView       bool
}

// relationNamesSQL selects a table, its partitions, and the views that read them.
const relationNamesSQL = `WITH RECURSIVE related (oid) AS (
		SELECT $1::bigint::oid UNION SELECT relid::oid FROM pg_catalog.pg_partition_tree($1::bigint::oid)
		UNION SELECT ev_class FROM related
			JOIN pg_catalog.pg_depend ON refclassid = 'pg_catalog.pg_class'::regclass AND refobjid = related.oid
			JOIN pg_catalog.pg_rewrite r ON classid = r.tableoid AND objid = r.oid AND ev_type = '1')
	SELECT nspname::text, relname::text,
		coalesce(pg_catalog.to_regclass(pg_catalog.quote_ident(relname))::oid <> c.oid, false), relkind IN ('v', 'm')
	FROM related JOIN pg_catalog.pg_class c USING (oid) JOIN pg_catalog.pg_namespace n ON n.oid = relnamespace`

func (c *comparison) readNamesOfRestoredTables(ctx context.Context, plan *writePlan) (tables []*namedTable, _ error) {
	var batch pgx.Batch
	for _, written := range plan.tables {
		pair := c.findPairOfLiveTable(written.table)
		if written.kinds() == 0 || pair.missing.Count+pair.changed.Count == 0 && pair.nextPage == "" {
			continue
		}

		t := &namedTable{pair: pair}
		tables = append(tables, t)
		batch.Queue(connect.MarkOwnQuery(relationNamesSQL), pair.live.OID).Query(func(rows pgx.Rows) (err error) {
			t.names, err = pgx.CollectRows(rows, pgx.RowToStructByPos[relationName])
			if pair.RenamedFrom != "" {
				t.names = append(t.names, relationName{Schema: pair.copied.Schema, Name: pair.copied.BareName})
			}
			return err
		})
	}
	return tables, c.live.Conn.SendBatch(ctx, &batch).Close()
}

// collectEffects keeps the effects of a file that concern the table, and returns them.
func (n *namedTable) collectEffects(found []effects.Effect, setsSearchPath bool) []effects.Effect {
	first := len(n.pair.laterEffects)
	for _, e := range found {
		isMeant := func(r relationName) bool {
			schema := e.Table.GetSchemaname()
			isOnSearchPath := schema == "" && (setsSearchPath || !r.NeedsSchema)
			isAboutRows := !r.IsView || !e.Is(effects.Rename) || e.Object != effects.Column
			return r.Name == e.Table.GetRelname() && (r.Schema == schema || isOnSearchPath) && isAboutRows
		}
		if e.Table != nil && !slices.ContainsFunc(n.names, isMeant) {
			continue
		}

		if e.Is(effects.Rename) && e.Object == effects.Table {
			n.names = append(n.names, relationName{Schema: cmp.Or(e.NewSchema, n.pair.copied.Schema), Name: e.NewName})
		}
		n.pair.laterEffects = append(n.pair.laterEffects, e)
	}
	return n.pair.laterEffects[first:]
}

// columnHistory is what the later files have done to a column of the copy.
type columnHistory struct {
	name      string // after the last file
	isCast    bool
	writtenBy string // the last file that assigns to it; may be empty
	hasGaps   bool   // a file may have written it
}

// traceColumn follows a column of the copy through the later files.
func (t *tablePair) traceColumn(copiedName string) columnHistory {
	var columns effects.Tracker
	copied := columns.FindOrAdd(copiedName)

	var history columnHistory
	for _, e := range t.laterEffects {
		history.hasGaps = history.hasGaps || e.Is(effects.Unknown)
		if e.Object == effects.Column {
			columns.TrackColumn(e)
		}
	}

	history.name = copied.Name
	history.isCast = slices.ContainsFunc(copied.Effects, func(e effects.Effect) bool {
		return e.Is(effects.Retype) && e.KeepsValues
	})
	for _, e := range cmp.Or(columns.Find(copied.Name), copied).Effects { // another column may have taken the name
		if assignsValues(e) {
			history.writtenBy = e.File
		}
	}
	return history
}
