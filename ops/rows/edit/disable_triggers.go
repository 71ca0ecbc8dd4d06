package edit

import (
	"context"

	"github.com/jackc/pgx/v5"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/connect"
)

// switchTriggersSQL builds the statements that disable and enable the triggers and rules of some tables and their partitions. It
// goes by name, because DISABLE TRIGGER ALL needs a superuser, and ENABLE TRIGGER USER forgets ALWAYS, REPLICA and disabled ones.
const switchTriggersSQL = `WITH parts AS (SELECT relid::oid FROM unnest($1::text[]::regclass[]) relid
		UNION SELECT relid::oid FROM unnest($1::text[]::regclass[]) root, pg_catalog.pg_partition_tree(root)),
	enabled AS (SELECT relid, 'TRIGGER' AS kind, tgname AS name, tgenabled AS mode
			FROM pg_catalog.pg_trigger JOIN parts ON tgrelid = relid WHERE NOT tgisinternal OR tgparentid <> 0 AND tgconstrrelid = 0
		UNION ALL SELECT relid, 'RULE', rulename, ev_enabled FROM pg_catalog.pg_rewrite JOIN parts ON ev_class = relid WHERE ev_type <> '1')
	SELECT format('ALTER TABLE ONLY %s DISABLE %s %I', relid::regclass, kind, name),
		format('ALTER TABLE ONLY %s ENABLE %s %s %I', relid::regclass, CASE mode WHEN 'A' THEN 'ALWAYS' END, kind, name)
	FROM enabled WHERE mode IN ('O', 'A') ORDER BY relid, name`

// WithoutTriggers calls write while the triggers and rules of some tables are disabled. Foreign keys stay enforced. The role must own
// the tables, whose names are quoted. Other sessions cannot write to a table with triggers until the transaction ends, and never see
// a disabled trigger. After an error, the caller must roll back.
func WithoutTriggers(ctx context.Context, tx *pgx.Conn, tableNames []string, write func() error) error {
	var disables, enables []string
	found, _ := tx.Query(ctx, switchTriggersSQL, append([]string{}, tableNames...))
	var disable, enable string
	_, err := pgx.ForEachRow(found, []any{&disable, &enable}, func() error {
		disables, enables = append(disables, disable), append(enables, enable)
		return nil
	})
	if err != nil {
		return err
	}

	if err := connect.ExecScript(ctx, tx, disables...); err != nil {
		return err
	}
	ops.MarkCrashPoint(ctx, "triggers disabled")

	if err := write(); err != nil {
		return err
	}
	ops.MarkCrashPoint(ctx, "rows changed")

	// PostgreSQL changes no trigger of a table while the check of a foreign key is still to come.
	return connect.ExecScript(ctx, tx, append([]string{runDeferredTriggersSQL}, enables...)...)
}

const setReplicaSQL = "SET LOCAL session_replication_role = replica"

// chooseTablesWrittenAsReplica finds the tables of others whose triggers the role can still skip, such as Supabase's auth.users. The
// setting also skips foreign keys, so it suits only new rows of a table that refers to no other.
func (w *writePlan) chooseTablesWrittenAsReplica(ctx context.Context) error {
	tables := ops.Filter(w.tables, func(t *tablePlan) bool {
		return !t.table.IsOwned && len(t.table.Triggers) > 0 && t.kinds() == inserts && len(t.table.References) == 0
	})
	if len(tables) == 0 {
		return nil
	}

	// Supabase allows the setting with a library, so no catalogue says whether the role may set it.
	isAllowed := connect.ExecScript(ctx, w.catalog.conn, "SAVEPOINT replica", setReplicaSQL) == nil
	for _, t := range tables {
		t.isWrittenAsReplica = isAllowed
	}
	return connect.ExecScript(ctx, w.catalog.conn, "ROLLBACK TO replica", "RELEASE replica")
}

// writeTablesAsReplica returns the tables that it has not written.
func (s savedWrite) writeTablesAsReplica(ctx context.Context) (remaining []*tablePlan, _ error) {
	tables := ops.Filter(s.tables, func(t *tablePlan) bool { return t.isWrittenAsReplica })
	if len(tables) == 0 {
		return s.tables, nil
	}

	if err := connect.ExecScript(ctx, s.catalog.conn, setReplicaSQL); err != nil {
		return nil, err
	}
	if err := s.writeTables(ctx, tables, 0); err != nil {
		return nil, err
	}
	remaining = ops.Filter(s.tables, func(t *tablePlan) bool { return !t.isWrittenAsReplica })
	return remaining, connect.ExecScript(ctx, s.catalog.conn, "SET LOCAL session_replication_role = origin")
}
