package rows_test

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/rows/fix"
	"github.com/dbbot/dbbot/ops/rows/fromcopy"
	"github.com/dbbot/dbbot/ops/rows/relation"
	"github.com/dbbot/dbbot/ops/rows/saved"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

// ownedDatabase runs requests as dbbot does, in the role of an owner who is no superuser.
type ownedDatabase struct {
	t             *testing.T
	url, adminURL string
	role          string
	conn          *pgx.Conn
	last          saved.UndoTable // of the newest request
}

func newOwnedDatabase(t *testing.T, statements ...string) *ownedDatabase {
	t.Helper()
	return newOwnedDatabaseAt(t, clustertest.NewDatabase(t), statements...)
}

// newOwnedDatabaseAt takes the superuser's URL of an empty database.
func newOwnedDatabaseAt(t *testing.T, adminURL string, statements ...string) *ownedDatabase {
	t.Helper()
	d := &ownedDatabase{t: t, adminURL: adminURL, last: saved.UndoTable{RequestedAt: time.Now()}}
	d.role, d.url = clustertest.NewRole(t, d.adminURL, "owner", "")
	clustertest.Exec(t, d.adminURL, "ALTER SCHEMA public OWNER TO "+d.role, "CREATE SCHEMA dbbot_migrations AUTHORIZATION "+d.role)
	d.conn = clustertest.Connect(t, d.url+"&default_query_exec_mode=exec")
	d.exec(statements...)
	return d
}

func (o *ownedDatabase) exec(statements ...string) {
	o.t.Helper()
	for _, sql := range statements {
		o.failOnError(ops.Printable(sql, 80), o.conn.PgConn().Exec(o.t.Context(), sql).Close())
	}
}

func (o *ownedDatabase) failOnError(action string, err error) {
	o.t.Helper()
	if err != nil {
		o.t.Fatalf("%s: got %s, want no error", action, ops.ErrorMessageWithHint(err, err.Error()))
	}
}

func (o *ownedDatabase) readText(sql string) string {
	o.t.Helper()
	return readText(o.t, o.conn, sql)
}

// read runs a preview in a read-only transaction.
func (o *ownedDatabase) read(preview relation.TxFunc) error {
	return runInTransaction(o.t, o.conn, func(ctx context.Context, tx *pgx.Conn) error {
		o.exec("SET TRANSACTION READ ONLY")
		return preview(ctx, tx)
	})
}

// change runs a request, which becomes the last one if it succeeds.
func (o *ownedDatabase) change(build func(saved.UndoTable) relation.TxFunc) error {
	next := o.last
	next.Request++
	err := runInTransaction(o.t, o.conn, build(next))
	if err == nil {
		o.last = next
	}
	return err
}

// previewStatement returns a function that previews one statement.
func previewStatement(s fix.Statement) func(context.Context, *pgx.Conn) (fix.StatementEffect, error) {
	return func(ctx context.Context, tx *pgx.Conn) (fix.StatementEffect, error) {
		effects, err := fix.Statements{s}.PreviewEffects(ctx, tx)
		if err != nil {
			return fix.StatementEffect{}, err
		}
		return effects[0], nil
	}
}

func (o *ownedDatabase) preview(sql string) (effect fix.StatementEffect, err error) {
	statement := fix.Statement{Node: parseStatement(o.t, sql), SQL: sql}
	err = o.read(relation.StoreResult(&effect, previewStatement(statement)))
	return effect, err
}

// runTogether runs several statements as one request.
func (o *ownedDatabase) runTogether(sqls ...string) (effects []fix.StatementEffect, err error) {
	var statements fix.Statements
	for _, sql := range sqls {
		statements = append(statements, fix.Statement{Node: parseStatement(o.t, sql), SQL: sql})
	}
	if err := o.read(relation.StoreResult(&effects, statements.PreviewEffects)); err != nil {
		return nil, err
	}

	var rows int64
	for i, effect := range effects {
		statements[i].ApprovedTriggers, rows = effect.TriggerEffect, rows+effect.TotalRows()
	}
	return effects, o.change(func(u saved.UndoTable) relation.TxFunc {
		return fix.SaveRowsThenRun(u, statements, rows, &saved.ChangeResult{})
	})
}

func (o *ownedDatabase) runApproved(sql string, approved fix.StatementEffect) (done saved.ChangeResult, err error) {
	statement := fix.Statement{Node: parseStatement(o.t, sql), SQL: sql, ApprovedTriggers: approved.TriggerEffect}
	err = o.change(func(u saved.UndoTable) relation.TxFunc {
		return fix.SaveRowsThenRun(u, fix.Statements{statement}, approved.TotalRows(), &done)
	})
	return done, err
}

func (o *ownedDatabase) run(sql string) (fix.StatementEffect, saved.ChangeResult) {
	o.t.Helper()
	effect, err := o.preview(sql)
	o.failOnError("preview of "+sql, err)
	done, err := o.runApproved(sql, effect)
	o.failOnError(sql, err)
	return effect, done
}

func (o *ownedDatabase) undoLast() (preview saved.UndoPreview, done saved.ChangeResult) {
	o.t.Helper()
	earlier := o.last
	o.failOnError("preview of the undo", o.read(relation.StoreResult(&preview, saved.Undo{Of: earlier}.Preview)))
	o.failOnError("undo", o.change(func(u saved.UndoTable) relation.TxFunc {
		return saved.Undo{Of: earlier}.Run(u, saved.SumRows(preview.Forecast.Returned), &done)
	}))
	return preview, done
}

func (o *ownedDatabase) restore(
	copied *ownedDatabase, selection fromcopy.Selection,
) (preview fromcopy.Preview, done saved.ChangeResult) {
	o.t.Helper()
	return o.restoreFrom(fromcopy.Connection{Conn: copied.conn}, selection)
}

func (o *ownedDatabase) restoreFrom(
	from fromcopy.Connection, selection fromcopy.Selection,
) (preview fromcopy.Preview, done saved.ChangeResult) {
	o.t.Helper()
	o.failOnError("preview of the restore", o.read(relation.StoreResult(&preview, from.PreviewRestore(selection))))
	o.failOnError("restore", o.change(func(u saved.UndoTable) relation.TxFunc {
		return fromcopy.Restore(u, from, selection, preview.TotalRows(), &done)
	}))
	return preview, done
}

// databaseState has all rows of each table, and the state of all triggers.
type databaseState map[string]string

func (o *ownedDatabase) readState() (state databaseState) {
	o.t.Helper()
	const stateSQL = `SELECT jsonb_object_agg(format('%s.%I', relnamespace::regnamespace, relname),
			query_to_xml(format('SELECT string_agg(t::text, '' '' ORDER BY t::text) FROM %s t', oid::regclass), false, true, '')::text)
		|| jsonb_build_object('triggers', (SELECT string_agg(tgname || tgenabled::text, ' ' ORDER BY oid) FROM pg_trigger WHERE NOT tgisinternal))
		FROM pg_class WHERE relkind = 'r' AND relnamespace::regnamespace::text IN ('public', 'auth')`
	o.failOnError("read all rows", o.conn.QueryRow(o.t.Context(), stateSQL).Scan(&state))
	return state
}

// differingTables returns the names of the tables that have other rows in another state.
func (d databaseState) differingTables(other databaseState) []string {
	return ops.Filter(slices.Sorted(maps.Keys(d)), func(table string) bool { return d[table] != other[table] })
}

// expectState fails unless all tables but the exceptions have the wanted rows.
func (o *ownedDatabase) expectState(when string, want databaseState, exceptions ...string) {
	o.t.Helper()
	got := o.readState()
	for _, table := range want.differingTables(got) {
		if !slices.Contains(exceptions, table) {
			o.t.Fatalf("%s: %s has\n%s\nwant\n%s", when, table, got[table], want[table])
		}
	}
}

func withoutPublic(names string) string { return strings.ReplaceAll(names, "public.", "") }

func formatTables(tables []relation.ChangedTable) string {
	return withoutPublic(strings.Join(ops.Map(tables, func(t relation.ChangedTable) string {
		return fmt.Sprint(t.Rows, " ", t.Table)
	}), ", "))
}

func formatSkipped(skipped []saved.SkippedRows) string {
	return withoutPublic(strings.Join(ops.Map(skipped, func(s saved.SkippedRows) string {
		if s.MissingParent == "" {
			return fmt.Sprintf("%d %s: taken", s.Rows, s.Table)
		}
		return fmt.Sprintf("%d %s: no %s", s.Rows, s.Table, s.MissingParent)
	}), ", "))
}

// formatNamed returns "orphaned 3 Post [2 3 4]" for each count.
func formatNamed(outcome saved.Outcome) string {
	return strings.Join(ops.Map(outcome.Named, func(c saved.Count) string {
		return strings.TrimSpace(fmt.Sprint(c.Reason, " ", c.Rows, " ", c.Table.Describe(), " ", c.Keys, " ", c.Rule))
	}), ", ")
}
