package inventory

import (
	"context"
	_ "embed"
	"fmt"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup"
	"github.com/dbbot/dbbot/ops/pg/connect"
	"github.com/dbbot/dbbot/ops/pg/toolhistory"
)

//go:embed omitted.sql
var omittedTemplate string

// Omission is what the setting without_rows means for one state of a database.
type Omission struct {
	Tables   backup.OmittedTables // sorted by name
	Warnings []string             // a sentence or two for each name that has no effect

	parts [][]catalogueTable // for each of Tables, itself and its partitions
}

// ReadOmission resolves the names of the setting in the snapshot of tx. It takes no locks and reads no sizes. Like
// Read, it changes settings for the rest of tx.
func ReadOmission(ctx context.Context, tx pgx.Tx, names []string, history toolhistory.TableName) (Omission, error) {
	if len(names) == 0 {
		return Omission{}, nil
	}

	var tables []catalogueTable
	sql := strings.Replace(omittedTemplate, ":records", toolhistory.RecordsSQL(history), 1)
	if err := queryJSON(ctx, tx, sql, &tables); err != nil {
		return Omission{}, fmt.Errorf("reading the tables of without_rows: %w", err)
	}
	return chooseOmission(names, tables), nil
}

// ReadSizes sets the sizes of the tables. The caller must set a lock timeout.
func (o Omission) ReadSizes(ctx context.Context, tx pgx.Tx) error {
	if len(o.Tables) == 0 {
		return nil
	}

	sums := ops.Map(o.parts, func(parts []catalogueTable) string {
		oids := ops.Map(parts, func(t catalogueTable) string { return fmt.Sprint(t.OID) })
		return "(SELECT coalesce(sum(pg_total_relation_size(id)), 0) FROM unnest('{" + strings.Join(oids, ",") +
			"}'::oid[]) id)"
	})

	var sizes []int64
	sql := connect.MarkOwnQuery("SELECT to_json(ARRAY[" + strings.Join(sums, ", ") + "])")
	if err := queryJSON(ctx, tx, sql, &sizes); err != nil {
		return fmt.Errorf("reading the sizes of without_rows: %w", err)
	}
	for i, size := range sizes {
		o.Tables[i].Bytes = size
	}
	return nil
}

// listStoredParts returns the tables and partitions that have rows of their own.
func (o Omission) listStoredParts() []catalogueTable {
	return ops.Filter(slices.Concat(o.parts...), func(t catalogueTable) bool { return !t.IsPartitioned })
}

// ListOIDs returns the tables and partitions that have rows of their own.
func (o Omission) ListOIDs() []uint32 {
	return ops.Map(o.listStoredParts(), func(t catalogueTable) uint32 { return t.OID })
}

// ListDumpPatterns returns a pattern of pg_dump for each of ListOIDs, in the encoding of the database. Each matches
// only its table. A wildcard would also match sequences, and their values would be lost.
func (o Omission) ListDumpPatterns() []string {
	return ops.Map(o.listStoredParts(), func(t catalogueTable) string { return string(t.Pattern) })
}

// ApplyTo makes an inventory without counts describe the restored database: the tables are empty, and the rows of the
// materialized views that read them are unknown. HashComputedRows then reads none of them.
func (o Omission) ApplyTo(contents *backup.Inventory) {
	const emptyTableHash = currentHashPrefix + "0"
	oids := o.ListOIDs()
	for i, table := range contents.Tables {
		if slices.Contains(oids, table.OID) {
			contents.Tables[i].Hash = emptyTableHash
		}
	}

	views := o.Tables.ListViews()
	contents.MaterializedViews = slices.DeleteFunc(contents.MaterializedViews, func(view backup.Table) bool {
		return slices.Contains(views, view.Schema+"."+view.Name)
	})
}
