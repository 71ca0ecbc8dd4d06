package rehearse

import (
	"cmp"
	"context"
	_ "embed"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/postgres/connect"
	"github.com/dbbot/dbbot/ops/review/lint"
	"github.com/dbbot/dbbot/ops/sql/sqltree"
)

// dbbot reads a checksum of each value before and after the files. It keeps them in its own memory, because the files
// would see a table, and the checksums show no value.

// maxComparedValues limits that memory and the transfer.
const maxComparedValues = 2_000_000

var errTooManyValues = errors.New("the tables have too many values for a comparison")

//go:embed row_effects.sql
var comparedTablesSQL string

// textSettings make the text of a value independent of what the files have set.
var textSettings = map[string]string{
	"search_path": "pg_catalog", "row_security": "off", "TimeZone": "UTC", "DateStyle": "ISO",
	"IntervalStyle": "postgres", "extra_float_digits": "3", "bytea_output": "hex",
}

// comparedTable is a row of comparedTablesSQL.
type comparedTable struct {
	OID     uint32
	Key     string
	FromSQL string
	Columns []comparedColumn

	rowCount  int64
	checksums map[int64][]int32 // of the columns, by the checksum of the primary key; 0 stands for NULL
}

type comparedColumn struct {
	Number      int
	Name        string
	Type        string // a value has the same text only in the same type
	ChecksumSQL string
	IsKey       bool
	IsDocument  bool
}

// beginRowComparison reads the copied tables. The caller calls finish after the files have succeeded. The comparison is
// optional: without it, the linter names the triggers.
func (r *rehearsalRun) beginRowComparison(ctx context.Context) (finish func() *lint.Effects) {
	if !slices.ContainsFunc(listStatements(r.steps), mayWriteRows) {
		return func() *lint.Effects { return &lint.Effects{} }
	}

	filled := ops.Map(r.smallTables.listFilled(), func(t liveTable) string { return t.Key })
	before, err := listComparedTables(ctx, r.conn, filled, nil)
	if err == nil {
		err = readChecksums(ctx, r.conn, before)
	}

	return func() *lint.Effects {
		effects := &lint.Effects{HTTPRequests: r.httpRequests.Load()}
		if err == nil {
			effects.Tables, err = compareWithPresentRows(ctx, r.conn, before, r.trace.usedTables)
		}
		if err != nil {
			r.rehearser.log.Warn("rehearsal: rows not compared",
				"database", r.options.Alias, "cause", describeWithoutValues(err))
			return nil
		}
		return effects
	}
}

// listComparedTables finds tables by their keys or OIDs. A partitioned table stands for its partitions.
func listComparedTables(
	ctx context.Context, conn *pgx.Conn, keys []string, oids []uint32,
) (tables []*comparedTable, _ error) {
	var batch pgx.Batch
	batch.Queue(connect.CatalogSettingsSQL)
	batch.Queue(comparedTablesSQL, keys, oids).QueryRow(connect.ScanInto(&tables))
	err := conn.SendBatch(ctx, &batch).Close()
	return tables, err
}

// readChecksums only counts the rows of a table without a primary key.
func readChecksums(ctx context.Context, conn *pgx.Conn, tables []*comparedTable) error {
	var batch pgx.Batch
	batch.Queue(connect.TransactionSettingsSQL(textSettings))

	valueCount := 0
	for _, table := range tables {
		keyColumns := ops.Filter(table.Columns, func(c comparedColumn) bool { return c.IsKey })
		if len(keyColumns) == 0 {
			batch.Queue("SELECT count(*) FROM " + table.FromSQL).QueryRow(connect.ScanInto(&table.rowCount))
			continue
		}

		table.checksums = map[int64][]int32{}
		batch.Queue(table.buildChecksumSQL(keyColumns)).Query(func(rows pgx.Rows) error {
			var key int64
			var checksums []int32
			_, err := pgx.ForEachRow(rows, []any{&key, &checksums}, func() error {
				if valueCount += len(checksums); valueCount > maxComparedValues {
					return errTooManyValues
				}
				table.checksums[key] = slices.Clone(checksums)
				table.rowCount++
				return nil
			})
			return err
		})
	}
	return conn.SendBatch(ctx, &batch).Close()
}

func (ct *comparedTable) buildChecksumSQL(keyColumns []comparedColumn) string {
	keys := ops.Map(keyColumns, func(c comparedColumn) string { return sqltree.QuoteIdentifier(c.Name) })
	values := ops.Map(ct.Columns, func(c comparedColumn) string { return c.ChecksumSQL })
	maxRows := maxComparedValues/len(values) + 1

	return fmt.Sprintf("SELECT hashtextextended(ROW(%s)::text, 0), ARRAY[%s] FROM %s LIMIT %d",
		strings.Join(keys, ", "), strings.Join(values, ", "), ct.FromSQL, maxRows)
}

// compareWithPresentRows omits the tables that are unchanged or gone. Used tables that before lacks were empty.
func compareWithPresentRows(
	ctx context.Context, conn *pgx.Conn, before []*comparedTable, usedKeys []string,
) (changed []lint.TableEffects, _ error) {
	oids := ops.Map(before, func(t *comparedTable) uint32 { return t.OID })
	after, err := listComparedTables(ctx, conn, usedKeys, oids)
	if err == nil {
		err = readChecksums(ctx, conn, after)
	}
	if err != nil {
		return nil, err
	}

	for _, table := range after {
		old, _ := ops.Find(before, func(t *comparedTable) bool { return t.OID == table.OID })
		effects := compareRows(cmp.Or(old, &comparedTable{}), table)
		if effects.AddedRows+effects.RemovedRows > 0 || len(effects.Overwrites) > 0 {
			changed = append(changed, effects)
		}
	}
	return changed, nil
}

// compareRows uses the counts for added and removed rows, because a row with another key is neither.
func compareRows(before, after *comparedTable) lint.TableEffects {
	effects := lint.TableEffects{
		Key:         after.Key,
		AddedRows:   max(0, after.rowCount-before.rowCount),
		RemovedRows: max(0, before.rowCount-after.rowCount),
	}

	for oldPosition, old := range before.Columns {
		isSame := func(c comparedColumn) bool { return c.Number == old.Number && c.Type == old.Type }
		position := slices.IndexFunc(after.Columns, isSame)
		if position < 0 {
			continue
		}

		overwrite := lint.Overwrite{Column: after.Columns[position].Name, IsDocument: old.IsDocument}
		for key, oldValues := range before.checksums {
			values, exists := after.checksums[key]
			if exists && oldValues[oldPosition] != 0 && oldValues[oldPosition] != values[position] {
				overwrite.Rows++
			}
		}
		if overwrite.Rows > 0 {
			effects.Overwrites = append(effects.Overwrites, overwrite)
		}
	}
	return effects
}
