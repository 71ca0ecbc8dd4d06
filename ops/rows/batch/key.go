package batch

import (
	"context"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/connect"
	"github.com/dbbot/dbbot/ops/pg/effects"
	"github.com/dbbot/dbbot/ops/rows/relation"
)

// A row whose key moves ahead of the position is changed twice. This file refuses the statements for which that may
// happen. batchSQL catches the triggers that it misses.

func (b batchedStatement) checkKeyStaysInBatches(ctx context.Context, tx *pgx.Conn, own relation.TableEvent) error {
	for _, name := range b.Table.KeyColumns {
		followsOtherColumns := b.SetColumns != nil && b.Table.FindColumn(name).IsGenerated
		if slices.Contains(b.SetColumns, name) || followsOtherColumns {
			return dependentBatchesError("It may change the key column "+ops.PrintableName(name)+".", "")
		}
	}

	for _, t := range b.Table.Triggers {
		if b.SetColumns == nil || !t.RunsBefore || !t.RunsFor(own) {
			continue
		}
		column, err := b.findKeyColumnSetBy(ctx, tx, t)
		if err != nil {
			return err
		}
		if column != "" {
			reason := "The trigger " + ops.PrintableName(t.Name) + " can change the key column " +
				ops.PrintableName(column) + "."
			return dependentBatchesError(reason, "")
		}
	}
	return nil
}

// rowTriggerSQL selects the language, the code and the arguments of the trigger $2 of the tables $1. It has no row for
// the trigger of a whole statement.
const rowTriggerSQL = `SELECT lanname::text, prosrc, pg_catalog.encode(tgargs, 'escape')
	FROM pg_catalog.pg_trigger
	JOIN pg_catalog.pg_proc p ON p.oid = tgfoid JOIN pg_catalog.pg_language l ON l.oid = prolang
	WHERE tgrelid = ANY ($1::oid[]) AND tgname = $2 AND tgfoid = $3::bigint::oid AND tgtype & 1 <> 0`

// findKeyColumnSetBy returns "" if a trigger leaves the key of its row as it is.
func (b batchedStatement) findKeyColumnSetBy(ctx context.Context, tx *pgx.Conn, t relation.Trigger) (string, error) {
	var language, code, arguments string
	row := tx.QueryRow(ctx, connect.MarkOwnQuery(rowTriggerSQL), b.Table.Parts, t.Name, t.Function)
	if err := connect.ScanIfFound(&language, &code, &arguments)(row); err != nil {
		return "", err
	}

	column, _ := ops.Find(b.Table.KeyColumns, func(name string) bool {
		if language == "plpgsql" {
			return effects.MaySetColumnOfNewRow(code, name)
		}
		// A function in C gets its column as an argument, as `moddatetime` does.
		isArgument := slices.Contains(strings.Split(arguments, `\000`), name)
		return isArgument || (language != "c" && language != "internal" && strings.Contains(code, name))
	})
	return column, nil
}

// partitionColumnsSQL selects the columns by which the table $1, its partitions and its parents are partitioned.
// PostgreSQL demands plain columns of a table that has a key.
const partitionColumnsSQL = `SELECT attname::text
	FROM pg_catalog.pg_partition_tree(pg_catalog.pg_partition_root($1::bigint::oid))
	JOIN pg_catalog.pg_partitioned_table ON partrelid = relid
	JOIN pg_catalog.pg_attribute ON attrelid = relid AND attnum = ANY (partattrs::int2[])`

// checkApplicationKeepsKey is for a statement that would change a row again. Applications rarely change an id, but
// they do change a time, or a column such as the status by which a table is partitioned.
func (b batchedStatement) checkApplicationKeepsKey(ctx context.Context, tx *pgx.Conn) (err error) {
	var partitionColumns []string
	if b.Table.Kind == "p" || b.Table.RootOID != b.Table.OID {
		if partitionColumns, err = relation.QueryTexts(ctx, tx, partitionColumnsSQL, b.Table.OID); err != nil {
			return err
		}
	}

	for _, name := range b.Table.KeyColumns {
		kind := "the partition column "
		if b.Table.FindColumn(name).IsTime {
			kind = "the time "
		} else if !slices.Contains(partitionColumns, name) {
			continue
		}

		reason := "Its key has " + kind + ops.PrintableName(name) +
			". If the application changes that meanwhile, the row is changed twice."
		return dependentBatchesError(reason, "Add a condition that excludes changed rows, such as an empty new column.")
	}
	return nil
}
