package relation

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
	return connect.ExecScript(ctx, tx, append([]string{RunDeferredTriggersSQL}, enables...)...)
}

// RunDeferredTriggersSQL runs the triggers and checks that would otherwise wait for the commit.
const RunDeferredTriggersSQL = "SET CONSTRAINTS ALL IMMEDIATE"
