package fromcopy

import (
	"context"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/connect"
	"github.com/dbbot/dbbot/ops/rows/relation"
)

const setReplicaSQL = "SET LOCAL session_replication_role = replica"

// chooseTablesWrittenAsReplica finds the tables of others whose triggers the role can still skip, such as Supabase's auth.users. The
// setting also skips foreign keys, so it suits only new rows of a table that refers to no other.
func (w *writePlan) chooseTablesWrittenAsReplica(ctx context.Context) error {
	tables := ops.Filter(w.tables, func(t *tablePlan) bool {
		return !t.table.IsOwned && len(t.table.Triggers) > 0 && t.kinds() == relation.Inserts &&
			len(t.table.References) == 0
	})
	if len(tables) == 0 {
		return nil
	}

	// Supabase allows the setting with a library, so no catalogue says whether the role may set it.
	isAllowed := connect.ExecScript(ctx, w.catalog.Conn, "SAVEPOINT replica", setReplicaSQL) == nil
	for _, t := range tables {
		t.isWrittenAsReplica = isAllowed
	}
	return connect.ExecScript(ctx, w.catalog.Conn, "ROLLBACK TO replica", "RELEASE replica")
}

// writeTablesAsReplica returns the tables that it has not written.
func (s savedWrite) writeTablesAsReplica(ctx context.Context) (remaining []*tablePlan, _ error) {
	tables := ops.Filter(s.tables, func(t *tablePlan) bool { return t.isWrittenAsReplica })
	if len(tables) == 0 {
		return s.tables, nil
	}

	if err := connect.ExecScript(ctx, s.catalog.Conn, setReplicaSQL); err != nil {
		return nil, err
	}
	if err := s.writeTables(ctx, tables, 0); err != nil {
		return nil, err
	}
	remaining = ops.Filter(s.tables, func(t *tablePlan) bool { return !t.isWrittenAsReplica })
	return remaining, connect.ExecScript(ctx, s.catalog.Conn, "SET LOCAL session_replication_role = origin")
}
