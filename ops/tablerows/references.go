package tablerows

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5"

	"github.com/dbbot/dbbot/ops"
)

// clearedReference has rows that referred to missing rows. PostgreSQL has cleared their references when those were deleted.
type clearedReference struct {
	child        table
	foreignKey   cascade
	keys, values []string // of rows of the copy: the key, and the values of the foreign key, as JSON
}

// selectSQL completes a query with the live rows whose foreign key has the cleared values now. $1 are the keys, and $2 the references.
func (c clearedReference) selectSQL(selectClause string) string {
	isCleared := []string{"NOT now @> reference"}
	for i, name := range c.foreignKey.Columns { // PostgreSQL may clear only some of them
		isCleared = append(isCleared, fmt.Sprintf("(now->>%s IS NOT DISTINCT FROM (%s)::text OR now->%[1]s = reference->%[1]s)",
			ops.QuoteLiteral(name), c.foreignKey.ClearedValuesSQL[i]))
	}

	const clearedRowsSQL = `%s FROM (SELECT key, reference, (SELECT %s FROM %s t WHERE %s) AS now
		FROM (SELECT %s::text AS relation, key::jsonb, reference::jsonb
			FROM ROWS FROM (pg_catalog.unnest($1::text[]), pg_catalog.unnest($2::text[])) u(key, reference)) k) found
		WHERE now IS NOT NULL AND %s`
	return fmt.Sprintf(clearedRowsSQL, selectClause, c.child.rowJSONSQL(), c.child.Name, c.child.matchesStoredRowSQL(),
		ops.QuoteLiteral(c.child.Name), strings.Join(isCleared, " AND "))
}

// visitClearedReferences finds the rows of the copy that refer to missing rows, and calls visit for each foreign key that clears references.
func (c CopyConnection) visitClearedReferences(ctx context.Context, differences []TableDifference, visit func(clearedReference) error) error {
	for _, parent := range differences {
		for _, f := range parent.table.Cascades {
			i := slices.IndexFunc(differences, func(d TableDifference) bool { return d.Table == f.Name && (len(d.changedKeys) > 0 || d.isUnrequested) })
			if !f.clearsReferences() || i < 0 || !differences[i].copied.hasColumns(f.Columns) {
				continue
			}
			child := differences[i]
			selectSQL := fmt.Sprintf("SELECT %s::text, %s::text FROM %s t WHERE (%s) IN (SELECT %s FROM %s t WHERE %s)",
				child.copied.keyJSONSQL(), child.copied.columnsJSONSQL(f.Columns), child.Table, joinWithCommas(f.Columns, rowColumnSQL),
				joinWithCommas(f.ReferencedColumns, rowColumnSQL), parent.Table, parent.copied.hasKeySQL("$1"))
			for batch := range slices.Chunk(parent.missingKeys, copyBatchRows) {
				reference := clearedReference{child: child.table, foreignKey: f}
				found, _ := c.Conn.Query(ctx, selectSQL, batch)
				var key, value string
				_, err := pgx.ForEachRow(found, []any{&key, &value}, func() error {
					reference.keys, reference.values = append(reference.keys, key), append(reference.values, value)
					return nil
				})
				if err == nil && len(reference.keys) > 0 {
					err = visit(reference)
				}
				if err != nil {
					return err
				}
			}
		}
	}
	return nil
}

func (c CopyConnection) countClearedReferences(ctx context.Context, live *pgx.Conn, differences []TableDifference) error {
	return c.visitClearedReferences(ctx, differences, func(reference clearedReference) error {
		var rows int64
		err := live.QueryRow(ctx, reference.selectSQL("SELECT count(*)"), reference.keys, reference.values).Scan(&rows)
		i := slices.IndexFunc(differences, func(d TableDifference) bool { return d.Table == reference.child.Name })
		differences[i].ClearedRows += rows
		if differences[i].isUnrequested {
			differences[i].ChangedRows += rows
		}
		return err
	})
}

// addReferringTables adds the tables whose references to missing rows were cleared, if people have asked for only one table.
func (c CopyConnection) addReferringTables(ctx context.Context, live *pgx.Conn, differences []TableDifference) ([]TableDifference, error) {
	for _, parent := range differences {
		for _, f := range parent.table.Cascades {
			isListed := slices.ContainsFunc(differences, func(d TableDifference) bool { return d.Table == f.Name })
			if !f.clearsReferences() || isListed || parent.MissingRows == 0 {
				continue
			}
			var oid *uint32
			if err := c.Conn.QueryRow(ctx, "SELECT pg_catalog.to_regclass($1)::oid", f.Name).Scan(&oid); err != nil {
				return nil, err
			}
			if oid == nil {
				continue
			}
			child, err := c.matchTable(ctx, live, *oid)
			if err != nil {
				return nil, err
			}
			child.isUnrequested = child.SkipReason == ""
			differences = append(differences, child)
		}
	}
	return differences, nil
}
