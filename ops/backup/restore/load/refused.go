package load

import (
	"context"
	"errors"
	"io"
	"slices"
	"strings"

	"github.com/jackc/pgerrcode"
	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/dbbot/dbbot/ops/backup/restore"
	"github.com/dbbot/dbbot/ops/pg/archive"
	"github.com/dbbot/dbbot/ops/pg/connect"
)

// maxRelaxations limits the attempts to copy the rows of one table. Before each further attempt, another obstacle is
// removed.
const maxRelaxations = 10

// refusedTable is a table whose rows PostgreSQL has rejected, with everything that was dropped to copy them.
type refusedTable struct {
	name            string // quoted
	searchPath      string // for the next attempt; empty: the default
	checksDropped   bool
	columnsEmptied  bool     // generated columns are plain ones until the rows are there
	mergesRows      bool     // some of the rows exist already
	recreateSQL     []string // recreates the dropped constraints, and enables the triggers again
	nullableColumns []string // columns whose NOT NULL was dropped
}

// retryRowsDroppingObstacles copies the rows of a rejected table again, after all other tables have theirs. It drops whatever rejects
// the rows, and returns scripts that recreate it later. If the table stays empty, the outcome says so.
func (r *restoreRun) retryRowsDroppingObstacles(
	ctx context.Context, e *archive.Entry,
) (recreateScripts []EntryScript, _ error) {
	t := &refusedTable{name: CopiedTableName(e.CopySQL)}
	var failure error
	for range maxRelaxations {
		data, closeData, err := r.archive.ReopenData(ctx, e)
		if err != nil {
			return nil, err
		}
		const isEmpty = false // so that copyTable neither truncates the table nor freezes its rows
		if t.mergesRows {
			failure = r.mergeRows(ctx, e, data, t.name)
		} else {
			failure = r.copyTable(ctx, r.mainSession, e, data, t.searchPath, isEmpty)
		}
		closeData()
		if failure == nil || IsServerFailure(failure) {
			break
		}
		canRetry, err := r.dropObstacle(ctx, t, failure)
		if err != nil {
			return nil, err
		}
		if !canRetry {
			break
		}
	}
	if IsServerFailure(failure) {
		return nil, failure
	}
	if connect.SQLState(failure) == pgerrcode.UndefinedTable && !r.hasIndexes {
		r.awaitingIndexes = append(r.awaitingIndexes, e)
	} else if failure != nil {
		if err := r.addRefusedRows(ctx, e, failure); err != nil {
			return nil, err
		}
	} else if t.searchPath != "" {
		r.addSearchPathNote(ctx, "table "+e.Schema+"."+e.Name, r.readDefaultsAndConstraints(ctx, t))
	}
	for _, column := range t.nullableColumns {
		t.recreateSQL = append(t.recreateSQL, "ALTER TABLE "+t.name+" ALTER "+connect.QuoteIdent(column)+" SET NOT NULL;")
	}
	var scripts []EntryScript
	for _, sql := range t.recreateSQL {
		if strings.Contains(sql, " GENERATED ALWAYS AS ") { // now, because its indexes follow
			r.recreateGeneratedColumn(ctx, e, sql)
			continue
		}
		entry := &archive.Entry{Kind: KindDroppedConstraint, Name: DescribeRecreateStatement(sql)}
		scripts = append(scripts, EntryScript{Entry: entry, statements: []string{sql}})
	}
	return scripts, nil
}

// conflictClauseSQL builds the part of an INSERT that overwrites existing rows with the same primary key.
const conflictClauseSQL = `SELECT coalesce((SELECT 'ON CONFLICT ('
	|| string_agg(quote_ident(attname), ', ') FILTER (WHERE attnum = ANY (key)) || ') DO UPDATE SET '
		|| string_agg(format('%I = excluded.%1$I', attname), ', ') FILTER (WHERE attgenerated = '' AND attidentity <> 'a' AND attnum <> ALL (key))
	FROM (SELECT indkey::int2[] AS key FROM pg_index WHERE indrelid = $1::text::regclass AND indisprimary) i, pg_attribute
	WHERE attrelid = $1::text::regclass AND attnum > 0 AND NOT attisdropped), 'ON CONFLICT DO NOTHING')`

// mergeRows copies the rows of a table to which an extension has added some of the same rows.
func (r *restoreRun) mergeRows(ctx context.Context, e *archive.Entry, data io.Reader, name string) error {
	var onConflict string
	if err := r.mainSession.QueryRow(ctx, conflictClauseSQL, name).Scan(&onConflict); err != nil {
		return err
	}
	const stagingTable = "pg_temp.dbbot_rows"
	copied := *e
	copied.CopySQL = strings.Replace(e.CopySQL, "COPY "+name, "COPY "+stagingTable, 1)
	_, columns, _ := strings.Cut(strings.TrimSpace(copied.CopySQL), stagingTable)
	columns, _, _ = strings.Cut(columns, " FROM stdin")
	err := r.execWithSearchPath(ctx, "CREATE TEMP TABLE dbbot_rows (LIKE "+name+")", "")
	if err == nil {
		err = r.copyTable(ctx, r.mainSession, &copied, data, "", false)
	}
	if err == nil {
		selected := strings.Trim(strings.TrimSpace(columns), "()")
		err = r.execWithSearchPath(ctx, "INSERT INTO "+name+columns+" OVERRIDING SYSTEM VALUE SELECT "+selected+" FROM "+stagingTable+" "+onConflict, "")
	}
	return errors.Join(err, r.execWithSearchPath(ctx, "DROP TABLE IF EXISTS "+stagingTable, ""))
}

// recreateGeneratedColumn computes a column again. If its function still fails, the column is left out, or stays empty if a view needs it.
func (r *restoreRun) recreateGeneratedColumn(ctx context.Context, e *archive.Entry, sql string) {
	failure := r.execWithSearchPath(ctx, sql, "")
	if failure == nil {
		return
	}
	state := StateLeftOut
	dropSQL, definition, _ := strings.Cut(sql, ", ADD ")
	if r.execWithSearchPath(ctx, dropSQL, "") == nil {
		sql = "ALTER TABLE " + CopiedTableName(e.CopySQL) + " ADD " + definition
	} else {
		state = "empty"
		r.outcome.refusedTables = append(r.outcome.refusedTables, [2]string{e.Schema, e.Name}) // its values cannot be compared
	}
	r.outcome.IncompleteObjects = append(r.outcome.IncompleteObjects,
		restore.NewIncompleteObject("generated column of "+e.Schema+"."+e.Name, state, sql, failure))
}

// dropObstacle drops whatever has rejected the rows. It returns false if no further attempt can help.
func (r *restoreRun) dropObstacle(ctx context.Context, t *refusedTable, failure error) (canRetry bool, err error) {
	serverError, ok := errors.AsType[*pgconn.PgError](failure)
	if !ok {
		return false, nil
	}
	hasNullableColumn := slices.Contains(t.nullableColumns, serverError.ColumnName)
	switch {
	case slices.Contains(UndefinedNameCodes, serverError.Code) && t.searchPath == "":
		t.searchPath = r.applicationSearchPath
		return t.searchPath != "", nil
	case serverError.Code == pgerrcode.UndefinedTable, serverError.Code == pgerrcode.InvalidSchemaName:
		// The table itself could not be created.
		return false, nil
	case serverError.Code == pgerrcode.InsufficientPrivilege && !r.ownsTable(ctx, t.name): // so nothing can be dropped
		return false, nil
	case serverError.Code == pgerrcode.NotNullViolation && serverError.ColumnName != "" && !hasNullableColumn:
		t.nullableColumns = append(t.nullableColumns, serverError.ColumnName)
		return true, r.execWithSearchPath(ctx, "ALTER TABLE "+t.name+" ALTER "+connect.QuoteIdent(serverError.ColumnName)+" DROP NOT NULL", "")
	case serverError.Code == pgerrcode.CheckViolation && serverError.DataTypeName != "" && serverError.ConstraintName != "":
		return true, r.dropDomainConstraint(ctx, t, serverError)
	case serverError.Code == pgerrcode.UniqueViolation && !t.mergesRows: // an extension has inserted some of the rows
		t.mergesRows = true
		return true, nil
	case !t.checksDropped:
		t.checksDropped = true
		return true, r.suspendTableParts(ctx, t, checksSQL)
	case !t.columnsEmptied:
		t.columnsEmptied = true
		return true, r.suspendTableParts(ctx, t, generatedColumnsSQL)
	}
	return false, nil
}

func (r *restoreRun) ownsTable(ctx context.Context, name string) (isOwner bool) {
	const ownerSQL = "SELECT pg_has_role(relowner, 'USAGE') FROM pg_class WHERE oid = $1::text::regclass"
	err := r.mainSession.QueryRow(ctx, ownerSQL, name).Scan(&isOwner)
	return err == nil && isOwner
}

// checksSQL builds statements that drop and recreate the CHECK constraints and foreign keys of a table and its parents,
// and that disable and enable its triggers.
const checksSQL = `WITH RECURSIVE up AS (SELECT $1::text::regclass::oid AS rel UNION SELECT inhparent FROM pg_inherits i JOIN up ON i.inhrelid = up.rel)
	SELECT format('ALTER TABLE %s DROP CONSTRAINT %I', conrelid::regclass, conname),
		format('ALTER TABLE %s ADD CONSTRAINT %I %s;', conrelid::regclass, conname, pg_get_constraintdef(c.oid))
	FROM pg_constraint c JOIN up ON conrelid = rel WHERE contype IN ('c', 'f') AND coninhcount = 0 AND conparentid = 0
	UNION ALL
	SELECT format('ALTER TABLE %s DISABLE TRIGGER %I', tgrelid::regclass, tgname), format('ALTER TABLE %s ENABLE %s TRIGGER %I;', tgrelid::regclass,
		CASE tgenabled WHEN 'R' THEN 'REPLICA' WHEN 'A' THEN 'ALWAYS' END, tgname)
	FROM pg_trigger WHERE tgrelid = $1::text::regclass AND NOT tgisinternal AND tgenabled <> 'D'`

// generatedColumnsSQL builds statements that make generated columns plain ones, and compute them again.
const generatedColumnsSQL = `SELECT format('ALTER TABLE %s ALTER %I DROP EXPRESSION', attrelid::regclass, attname),
		format('ALTER TABLE %s DROP %I, ADD %2$I %3$s GENERATED ALWAYS AS (%4$s) STORED;',
			attrelid::regclass, attname, format_type(atttypid, atttypmod), pg_get_expr(adbin, adrelid))
	FROM pg_attribute JOIN pg_attrdef ON (adrelid, adnum) = (attrelid, attnum) WHERE attrelid = $1::text::regclass AND attgenerated = 's'`

// suspendTableParts runs the first statement of each row that partsSQL finds, and remembers the second.
func (r *restoreRun) suspendTableParts(ctx context.Context, t *refusedTable, partsSQL string) error {
	rows, _ := r.mainSession.Query(ctx, partsSQL, t.name) // ForEachRow has its error
	var drops []string
	var drop, add string
	_, err := pgx.ForEachRow(rows, []any{&drop, &add}, func() error {
		drops = append(drops, drop)
		t.recreateSQL = append(t.recreateSQL, add)
		return nil
	})
	if err != nil || drops == nil {
		return err
	}
	return r.execWithSearchPath(ctx, strings.Join(drops, "; "), "")
}

func (r *restoreRun) dropDomainConstraint(ctx context.Context, t *refusedTable, violation *pgconn.PgError) error {
	const constraintSQL = `SELECT format('ALTER DOMAIN %s DROP CONSTRAINT %I', contypid::regtype, conname),
			format('ALTER DOMAIN %s ADD CONSTRAINT %I %s;', contypid::regtype, conname, pg_get_constraintdef(oid))
		FROM pg_constraint WHERE contypid = $1::text::regtype AND conname = $2`
	domain := connect.QuoteIdent(violation.SchemaName) + "." + connect.QuoteIdent(violation.DataTypeName)
	var drop, add string
	err := r.mainSession.QueryRow(ctx, constraintSQL, domain, violation.ConstraintName).Scan(&drop, &add)
	if err != nil {
		return err
	}
	t.recreateSQL = append(t.recreateSQL, add)
	return r.execWithSearchPath(ctx, drop, "")
}

// DescribeRecreateStatement returns the name of the constraint that a statement adds, for people: "fitting of
// public.size".
func DescribeRecreateStatement(sql string) string {
	groups := namedConstraintPattern.FindStringSubmatch(sql)
	if groups == nil {
		return sql
	}
	_, table, _ := strings.Cut(strings.TrimPrefix(groups[1], "ALTER "), " ")
	return strings.TrimPrefix(groups[2], "CONSTRAINT ") + " of " + table
}

// readDefaultsAndConstraints returns all default values and constraints of a table as text. They may call the function that needs
// the application's search path.
func (r *restoreRun) readDefaultsAndConstraints(ctx context.Context, t *refusedTable) (expressions string) {
	const expressionsSQL = `SELECT concat((SELECT string_agg(pg_get_expr(adbin, adrelid), ' ') FROM pg_attrdef WHERE adrelid = $1::text::regclass),
		(SELECT string_agg(pg_get_constraintdef(oid), ' ') FROM pg_constraint WHERE conrelid = $1::text::regclass))`
	_ = r.mainSession.QueryRow(ctx, expressionsSQL, t.name).Scan(&expressions) // optional: they only improve a note
	return expressions + strings.Join(t.recreateSQL, " ")
}
