package relation

import (
	"cmp"
	"context"
	"slices"

	"github.com/jackc/pgx/v5"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/connect"
	"github.com/dbbot/dbbot/ops/pg/effects"
	"github.com/dbbot/dbbot/ops/pg/script"
)

// LaterFile is a migration file that has run on the live database since the time of some earlier rows.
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

// ReturningTable is a table that gets earlier rows.
type ReturningTable struct {
	Table     *Table
	Earlier   *Table // as it was at the time of those rows; may be nil
	IsRenamed bool

	Columns         []string // that get their earlier values; nil for whole rows
	ComputedColumns []string // somebody has given an expression for them

	LaterEffects []effects.Effect // FindMissedFiles sets them

	names []relationName // under which a file can reach its rows
}

// FindMissedFiles returns the later files that would have changed or used the returning rows.
func FindMissedFiles(
	ctx context.Context, tx *pgx.Conn, files []LaterFile, tables []*ReturningTable,
) (missed []MissedFile, _ error) {
	if len(files) == 0 {
		return nil, nil
	}
	rows, _ := tx.Query(ctx, connect.MarkOwnQuery(functionDefinitionsSQL)) // CollectMap has its error
	definitions, err := connect.CollectMap[string, []string](rows)
	if err != nil {
		return nil, err
	}
	if err := readNames(ctx, tx, tables); err != nil {
		return nil, err
	}

	reader := effects.NewReader(definitions)
	for _, later := range files {
		found := selectEffectsOnRows(reader.ReadFile(later.Name, later.Script))
		setsSearchPath := slices.ContainsFunc(later.Script.Statements, changesSearchPath)

		file := MissedFile{Name: later.Name}
		for _, t := range tables {
			t.addEffects(&file, t.collectEffects(found, setsSearchPath))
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

// addEffects ignores a file that only assigns to other columns than the selected ones.
func (r *ReturningTable) addEffects(file *MissedFile, found []effects.Effect) {
	has := func(actions ...effects.Action) bool {
		return slices.ContainsFunc(found, func(e effects.Effect) bool { return e.Is(actions...) })
	}
	assignments := ops.Filter(found, effects.Effect.AssignsValues)
	written := ops.Map(assignments, func(e effects.Effect) string { return e.Name })
	deletesRows := has(effects.Delete, effects.Truncate)

	restored := r.Table.WritableColumns()
	isOfOtherColumns := false
	if r.Columns != nil {
		restored = r.Columns
		others := ops.Subtract(r.Table.WritableColumns(), restored)
		isOfOtherColumns = len(written) > 0 && ContainsAll(others, written)
	}

	for _, name := range ops.SortedUnique(written) {
		canBeSet := slices.Contains(restored, name) && !slices.Contains(r.Table.KeyColumns, name)
		if canBeSet && !slices.Contains(r.ComputedColumns, name) {
			file.Unassigned = append(file.Unassigned, TableColumn{r.Table.Name, name})
		}
	}

	switch {
	case (len(written) > 0 || deletesRows || has(effects.Insert)) && !isOfOtherColumns:
		file.Written = append(file.Written, r.Table.Name)
	case has(effects.Unknown):
		file.MaybeWritten = append(file.MaybeWritten, r.Table.Name)
	case has(effects.Read) && !isOfOtherColumns:
		file.Read = append(file.Read, r.Table.Name)
	default:
		return
	}

	replacesRows := deletesRows && has(effects.Insert)
	file.NeedsValues = file.NeedsValues || replacesRows || len(written) > 0 || has(effects.Unknown, effects.Read)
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

func readNames(ctx context.Context, tx *pgx.Conn, tables []*ReturningTable) error {
	var batch pgx.Batch
	for _, t := range tables {
		batch.Queue(connect.MarkOwnQuery(relationNamesSQL), t.Table.OID).Query(func(rows pgx.Rows) (err error) {
			t.names, err = pgx.CollectRows(rows, pgx.RowToStructByPos[relationName])
			if t.IsRenamed {
				t.names = append(t.names, relationName{Schema: t.Earlier.Schema, Name: t.Earlier.BareName})
			}
			return err
		})
	}
	return tx.SendBatch(ctx, &batch).Close()
}

// collectEffects keeps the effects of a file that concern the table, and returns them.
func (r *ReturningTable) collectEffects(found []effects.Effect, setsSearchPath bool) []effects.Effect {
	first := len(r.LaterEffects)
	for _, e := range found {
		isMeant := func(name relationName) bool {
			schema := e.Table.GetSchemaname()
			isOnSearchPath := schema == "" && (setsSearchPath || !name.NeedsSchema)
			isAboutRows := !name.IsView || !e.Is(effects.Rename) || e.Object != effects.Column
			return name.Name == e.Table.GetRelname() && (name.Schema == schema || isOnSearchPath) && isAboutRows
		}
		if e.Table != nil && !slices.ContainsFunc(r.names, isMeant) {
			continue
		}

		if e.Is(effects.Rename) && e.Object == effects.Table {
			schema := cmp.Or(e.NewSchema, cmp.Or(r.Earlier, r.Table).Schema)
			r.names = append(r.names, relationName{Schema: schema, Name: e.NewName})
		}
		r.LaterEffects = append(r.LaterEffects, e)
	}
	return r.LaterEffects[first:]
}
