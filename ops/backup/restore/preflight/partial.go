package preflight

import (
	"context"
	"maps"
	"slices"

	"github.com/jackc/pgx/v5"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup"
	"github.com/dbbot/dbbot/ops/backup/inventory"
	"github.com/dbbot/dbbot/ops/backup/restore/dbserver"
	"github.com/dbbot/dbbot/ops/pg/connect"
)

// tableSet has the tables that get their rows in a partial copy, as "schema.table". The other tables stay empty.
// A nil set stands for a whole copy.
type tableSet map[string]bool

func (t tableSet) HasTable(table backup.Table) bool { return t[table.QualifiedName()] }

// addRecords adds the migration histories. They say which migrations the rows of a copy have missed.
func (t tableSet) addRecords(b backup.Backup) {
	for _, table := range ops.Filter(b.Contents.Tables, b.IsRecord) {
		t[table.QualifiedName()] = true
	}
}

// previewPartialCopy chooses the tables that the target names, or else those that have lost something since the backup.
// It adds the tables that refer to them if there is room, because their rows may have been deleted with the others.
func previewPartialCopy(ctx context.Context, s *dbserver.Server, b backup.Backup, plan *Plan) error {
	names, partitions, referring := s.Target.Tables, tableSet{}, tableSet{}
	err := readLiveDatabase(ctx, s, b, func(tx pgx.Tx) (err error) {
		if names == nil {
			names, err = findTablesWithLosses(ctx, tx, b)
		}
		if err == nil {
			err = tx.QueryRow(ctx, dependentTablesSQL, names).Scan(&partitions, &referring)
		}
		return err
	})
	if err != nil || len(names) == 0 {
		return dbserver.ExplainServerError(err)
	}

	for _, name := range names {
		hasName := func(t backup.Table) bool { return t.Name == name || t.QualifiedName() == name }
		named := ops.Filter(b.Contents.Tables, hasName)
		if len(named) == 0 && !partitions[name] {
			plan.addFault("The backup has no table %s.", ops.PrintableName(name))
		}
		for _, table := range named {
			partitions[table.QualifiedName()] = true
		}
	}

	maps.Copy(referring, partitions)
	for _, tables := range []tableSet{referring, partitions} {
		plan.CopiedTables = ops.Map(ops.Filter(b.SavedTables(), tables.HasTable), backup.Table.QualifiedName)
		tables.addRecords(b)
		plan.Current.NeededBytes = estimateCopyBytes(b, tables)
		plan.Omissions.FilledTables = tables
		if !plan.room.IsShortOf(plan.Current.NeededBytes) {
			break
		}
	}
	omitted := b.WithoutRows.Select(slices.Collect(maps.Keys(partitions))...)
	if plan.CopiedTables == nil && len(omitted) > 0 {
		plan.addFault("%s", omitted.Describe())
	}
	if plan.CopiedTables == nil && plan.Faults == nil { // they are newer than the backup
		plan.addFault("The backup has no table %s.", ops.JoinNames(names, len(names)))
	}
	return nil
}

// readLiveDatabase does nothing if the source of the backup is not on this server, or no longer exists.
func readLiveDatabase(ctx context.Context, s *dbserver.Server, b backup.Backup, read func(pgx.Tx) error) error {
	if s.SystemID != b.Server.SystemID {
		return nil
	}
	live, err := s.OpenSession(ctx, b.Server.DatabaseName)
	if slices.Contains(dbserver.UnusableDatabaseCodes, connect.RefusalCode(err)) {
		return nil
	}
	if err != nil {
		return err
	}
	defer connect.Close(live)
	return pgx.BeginTxFunc(ctx, live, pgx.TxOptions{IsoLevel: pgx.RepeatableRead, AccessMode: pgx.ReadOnly}, read)
}

// findTablesWithLosses returns the saved tables that were dropped, or have lost rows or columns.
func findTablesWithLosses(ctx context.Context, tx pgx.Tx, b backup.Backup) (names []string, _ error) {
	live, err := inventory.ReadLiveTables(ctx, tx)
	for _, count := range backup.CompareCounts(omitRecords(b, b.SavedTables()), live) {
		if !count.IsLive || count.CountLostRows() > 0 || count.LostColumns > 0 {
			names = append(names, ops.Map(count.Saved, backup.Table.QualifiedName)...)
		}
	}
	return names, err
}

// dependentTablesSQL selects two sets: the tables named in $1 with their partitions, and the tables that refer to any
// of them, also indirectly. The first one also has the names that the live database has, as they were given.
const dependentTablesSQL = `WITH RECURSIVE tables AS (
		SELECT c.oid, relname::text, nspname || '.' || relname AS name
		FROM pg_class c JOIN pg_namespace n ON n.oid = relnamespace WHERE relkind IN ('r', 'p')),
	link (parent, child, is_reference) AS (
		SELECT inhparent, inhrelid, false FROM pg_inherits
		UNION ALL SELECT confrelid, conrelid, true FROM pg_constraint WHERE contype = 'f'),
	related (oid, is_referring) AS (
		SELECT oid, false FROM tables WHERE ARRAY[name, relname] && $1::text[] COLLATE "C"
		UNION SELECT child, is_referring OR is_reference FROM related JOIN link ON parent = oid)
	SELECT coalesce(json_object_agg(name, true) FILTER (WHERE NOT is_referring), '{}'),
		coalesce(json_object_agg(name, true) FILTER (WHERE is_referring), '{}')
	FROM (SELECT name, is_referring FROM related JOIN tables USING (oid)
		UNION SELECT relname, false FROM tables WHERE relname = ANY ($1)) found`

// estimateCopyBytes gives the tables their share of the database's size, because the manifest has no sizes of indexes.
func estimateCopyBytes(b backup.Backup, tables tableSet) int64 {
	var all, copied float64
	for _, table := range b.SavedTables() {
		all += float64(table.Bytes)
		if tables.HasTable(table) {
			copied += float64(table.Bytes)
		}
	}
	return dbserver.EmptyDatabaseBytes +
		int64(float64(max(0, b.RestoredBytes()-dbserver.EmptyDatabaseBytes))*copied/max(all, 1))
}

// LimitInventory removes what needsOmittedRows changes.
func (t tableSet) LimitInventory(all backup.Inventory) backup.Inventory {
	if t == nil {
		return all
	}
	all.Tables, all.MaterializedViews = ops.Filter(all.Tables, t.HasTable), nil
	all.ObjectCounts = maps.Clone(all.ObjectCounts)
	delete(all.ObjectCounts, "constraint")
	delete(all.ObjectCounts, "materialized view")
	return all
}
