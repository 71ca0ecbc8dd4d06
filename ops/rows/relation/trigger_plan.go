package relation

import (
	"context"
	"slices"

	"github.com/jackc/pgx/v5"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/connect"
)

const setReplicaSQL = "SET LOCAL session_replication_role = replica"

// TriggerPlan says which triggers run while dbbot gives tables earlier rows. It skips all that it can.
type TriggerPlan struct {
	Disabled []string
	Running  []string      // of tables that the role does not own, and whose triggers it cannot disable
	Effect   TriggerEffect // of the running ones

	events    []TableEvent
	asReplica []*Table
}

// PlanTriggers takes what happens to each table that dbbot or a foreign key writes.
func PlanTriggers(ctx context.Context, c *Catalog, events []TableEvent) (TriggerPlan, error) {
	plan := TriggerPlan{events: events}
	if err := plan.chooseTablesWrittenAsReplica(ctx, c.Conn); err != nil {
		return plan, err
	}

	var withRunningTriggers []TableEvent
	for _, event := range events {
		if !event.Table.IsOwned && !slices.Contains(plan.asReplica, event.Table) {
			withRunningTriggers = append(withRunningTriggers, event)
			continue
		}
		for _, trigger := range event.Table.Triggers {
			if trigger.RunsFor(event) {
				plan.Disabled = append(plan.Disabled, trigger.Name)
			}
		}
	}
	plan.Disabled = ops.SortedUnique(plan.Disabled)

	running, err := SearchTriggers(ctx, c, withRunningTriggers, "")
	if err != nil {
		return plan, err
	}
	plan.Running = ops.SortedUnique(running.Names)
	plan.Effect = running.UnsavedEffect()
	return plan, nil
}

// chooseTablesWrittenAsReplica finds the tables of others whose triggers the role can still skip, such as Supabase's
// auth.users. The setting also skips foreign keys, so it suits only new rows of a table that refers to no other.
func (t *TriggerPlan) chooseTablesWrittenAsReplica(ctx context.Context, tx *pgx.Conn) error {
	tables := ops.Filter(t.listFilledTablesOfOthers(), func(table *Table) bool { return len(table.References) == 0 })
	if len(tables) == 0 {
		return nil
	}

	// Supabase allows the setting with a library, so no catalogue says whether the role may set it.
	if connect.ExecScript(ctx, tx, "SAVEPOINT replica", setReplicaSQL) == nil {
		t.asReplica = tables
	}
	return connect.ExecScript(ctx, tx, "ROLLBACK TO replica", "RELEASE replica")
}

// listFilledTablesOfOthers returns the tables that only get new rows, and whose triggers the role cannot disable.
func (t *TriggerPlan) listFilledTablesOfOthers() (tables []*Table) {
	for _, event := range t.events {
		if !event.Table.IsOwned && len(event.Table.Triggers) > 0 && event.Kinds == Inserts {
			tables = append(tables, event.Table)
		}
	}
	return tables
}

// ListOwnedTables returns the names for WithoutTriggers.
func (t *TriggerPlan) ListOwnedTables() []string {
	owned := ops.Filter(t.events, func(e TableEvent) bool { return e.Table.IsOwned })
	return ops.Map(owned, func(e TableEvent) string { return e.Table.Name })
}

// WriteInOrder calls write for groups of the tables. A trigger that cannot be disabled may create rows that dbbot
// returns too, such as the profile of a user. So its table comes first, and write must then overwrite such rows.
func (t *TriggerPlan) WriteInOrder(
	ctx context.Context, tx *pgx.Conn, tables []*Table, write func(group []*Table, followsTriggers bool) error,
) error {
	if err := t.writeAsReplica(ctx, tx, write); err != nil {
		return err
	}

	remaining := ops.Subtract(tables, t.asReplica)
	first := ops.Filter(remaining, func(table *Table) bool {
		return slices.Contains(t.listFilledTablesOfOthers(), table) && !table.refersToAny(tables)
	})
	if len(first) > 0 {
		if err := write(first, false); err != nil {
			return err
		}
	}
	return write(ops.Subtract(remaining, first), len(first) > 0)
}

func (t *TriggerPlan) writeAsReplica(ctx context.Context, tx *pgx.Conn, write func([]*Table, bool) error) error {
	if len(t.asReplica) == 0 {
		return nil
	}

	if err := connect.ExecScript(ctx, tx, setReplicaSQL); err != nil {
		return err
	}
	if err := write(t.asReplica, false); err != nil {
		return err
	}
	return connect.ExecScript(ctx, tx, "SET LOCAL session_replication_role = origin")
}

func (t *Table) refersToAny(tables []*Table) bool {
	return slices.ContainsFunc(t.References, func(f ForeignKey) bool {
		return slices.ContainsFunc(tables, func(other *Table) bool { return other != t && other.OID == f.Parent })
	})
}
