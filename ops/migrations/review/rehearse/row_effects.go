package rehearse

import (
	"cmp"
	"context"
	_ "embed"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	pg "github.com/pganalyze/pg_query_go/v6"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/review/lint"
	"github.com/dbbot/dbbot/ops/pg/connect"
	"github.com/dbbot/dbbot/ops/pg/script"
	"github.com/dbbot/dbbot/ops/pg/sqltree"
)

// dbbot reads a checksum of each value before and after the files. It keeps them in its own memory, because the files
// would see a table, and the checksums show no value.

// maxComparedValues limits that memory and the transfer. Of further tables, dbbot compares only totals.
const maxComparedValues = 2_000_000

//go:embed lagging_sequences.sql
var laggingSequencesSQL string

//go:embed row_effects.sql
var comparedTablesSQL string

// textSettings make the text of a value independent of what the files have set.
var textSettings = map[string]string{
	"search_path": "pg_catalog", "row_security": "off", "TimeZone": "UTC", "DateStyle": "ISO",
	"IntervalStyle": "postgres", "extra_float_digits": "3", "bytea_output": "hex", "jit": "off",
}

// rowReading is what dbbot knows about the copied rows at one moment.
type rowReading struct {
	tables    []*comparedTable
	sequences []comparedSequence

	valueCount     int  // of the checksums that it keeps
	lacksChecksums bool // of a table with a primary key
}

// comparedSequence is a row of laggingSequencesSQL.
type comparedSequence struct {
	ID string // outlasts a rename
	lint.LaggingSequence
}

// comparedTable is a row of comparedTablesSQL.
type comparedTable struct {
	OID      uint32
	PartOIDs []uint32 // its own and those of its partitions
	Key      string
	FromSQL  string
	Columns  []*comparedColumn

	rowCount  int64
	checksums map[int64][]int32 // of the columns, by the checksum of the primary key; 0 stands for NULL; nil if unread
}

type comparedColumn struct {
	Number         int
	Name           string
	Type           string // a value has the same text only in the same type
	ChecksumSQL    string
	EmptyChecksums []int32 // of NULL and the values without content
	DocumentSQL    string  // the value as jsonb, also of a domain; empty for other types
	IsKey          bool
	IsDocument     bool

	InitialChecksumSQL string          // of the value that ADD COLUMN has given the existing rows
	LabelChecksums     map[int32]int32 // of an enum: the checksum of each label, by that of its value

	position  int // in the checksums of a row
	totals    columnTotals
	keysByRow map[int64][]int32 // see documentKeysSQL; nil if unread
}

type columnTotals struct {
	Nulls, Values   int64 // an empty value is neither
	Bytes, Checksum int64 // only of documents
	InitialChecksum int32
}

type countersByOID = map[uint32]useCounters

// beginRowComparison reads the copied tables. The caller calls finish after the files have succeeded. The comparison is
// optional: without it, the linter names the triggers.
func (r *rowTrial) beginRowComparison(ctx context.Context) (finish func(old, now countersByOID) *lint.Effects) {
	if statements := listStatements(r.steps); statements != nil && !slices.ContainsFunc(statements, mayChangeValues) {
		return func(_, _ countersByOID) *lint.Effects { return &lint.Effects{} }
	}

	filled := ops.Map(r.db.smallTables.listFilled(), func(t liveTable) string { return t.Key })
	before, err := readRows(ctx, r.db.conn, filled, nil)
	if err == nil {
		err = readDocumentKeys(ctx, r.db.conn, listDocumentColumns(before.tables))
	}

	return func(old, now countersByOID) *lint.Effects {
		var after *rowReading
		if err == nil {
			after, err = before.readAgain(ctx, r.db.conn, r.usedTables)
		}
		if err != nil {
			r.db.job.warn("rehearsal: rows not compared", DescribeWithoutValues(err))
			return nil
		}

		effects := compareReadings(before, after, old, now)
		effects.HTTPRequests = r.db.httpRequests.Load()

		ofNewTables, countErr := countNewTables(ctx, r.db.conn, old, now)
		if countErr != nil {
			r.db.job.warn("rehearsal: new tables not counted", DescribeWithoutValues(countErr))
		}
		effects.Counts = append(effects.Counts, ofNewTables...)
		effects.Counts = slices.DeleteFunc(effects.Counts, func(c lint.RowCounts) bool { return isUndoTable(c.Key) })
		return effects
	}
}

func mayChangeValues(s script.Statement) bool {
	computesValues := slices.ContainsFunc(sqltree.AlterCommands(s.Node), func(c *pg.AlterTableCmd) bool {
		return c.GetDef().GetColumnDef().GetRawDefault() != nil // USING
	})
	return computesValues || mayWriteRows(s) || s.Node.GetExecuteStmt() != nil
}

// readRows reads the tables with these keys or OIDs, and all sequences. A partitioned table stands for its partitions.
func readRows(ctx context.Context, conn *pgx.Conn, keys []string, oids []uint32) (*rowReading, error) {
	reading := &rowReading{}
	var batch pgx.Batch
	batch.Queue(connect.CatalogSettingsSQL)
	batch.Queue(comparedTablesSQL, keys, oids).QueryRow(connect.ScanInto(&reading.tables))
	batch.Queue(laggingSequencesSQL).QueryRow(connect.ScanInto(&reading.sequences))
	if err := conn.SendBatch(ctx, &batch).Close(); err != nil {
		return nil, err
	}

	batch = pgx.Batch{}
	batch.Queue(connect.TransactionSettingsSQL(textSettings))
	for _, table := range reading.tables {
		table.queueTotals(&batch)
		if table.buildKeySQL() != "" {
			reading.queueChecksums(&batch, table)
		}
	}
	return reading, conn.SendBatch(ctx, &batch).Close()
}

// readAgain reads the same tables and the used ones. It reads only the keys of document columns that have changed.
func (r *rowReading) readAgain(ctx context.Context, conn *pgx.Conn, usedKeys []string) (*rowReading, error) {
	after, err := readRows(ctx, conn, usedKeys, ops.Map(r.tables, func(t *comparedTable) uint32 { return t.OID }))
	if err != nil {
		return nil, err
	}

	changed := ops.Filter(listDocumentColumns(after.tables), func(c documentColumn) bool {
		old := r.findTable(c.table.OID).findColumn(c.Number)
		return old != nil && old.keysByRow != nil && c.mayHaveLostKeys(old)
	})
	return after, readDocumentKeys(ctx, conn, changed)
}

// findTable returns a table without rows and columns for one that was not read, because that one was empty.
func (r *rowReading) findTable(oid uint32) *comparedTable {
	if table, isFound := ops.Find(r.tables, func(t *comparedTable) bool { return t.OID == oid }); isFound {
		return table
	}
	return &comparedTable{}
}

// findColumn returns nil for a column that is new or dropped.
func (ct *comparedTable) findColumn(number int) *comparedColumn {
	column, _ := ops.Find(ct.Columns, func(c *comparedColumn) bool { return c.Number == number })
	return column
}

func (ct *comparedTable) queueTotals(batch *pgx.Batch) {
	totals, targets := []string{"count(*)"}, []any{&ct.rowCount}
	for _, c := range ct.Columns {
		totals = append(totals, c.buildTotalsSQL(ct.buildKeySQL()))
		targets = append(targets, &c.totals)
	}

	query := "SELECT " + strings.Join(totals, ", ") + " FROM " + ct.FromSQL
	batch.Queue(query).QueryRow(connect.ScanInto(targets...))
}

// buildTotalsSQL returns an aggregate for columnTotals. Its checksum also changes if two rows exchange their documents.
func (c *comparedColumn) buildTotalsSQL(keySQL string) string {
	name := sqltree.QuoteIdentifier(c.Name)
	fields := fmt.Sprintf("'Nulls', count(*) - count(%s), 'Values', count(%[1]s)", name)
	if len(c.EmptyChecksums) > 1 {
		empty := ops.Map(c.EmptyChecksums, func(checksum int32) string { return fmt.Sprint(checksum) })
		fields += fmt.Sprintf(" FILTER (WHERE %s NOT IN (%s))", c.ChecksumSQL, strings.Join(empty, ", "))
	}
	if c.DocumentSQL != "" {
		fields += fmt.Sprintf(", 'Bytes', sum(octet_length(%s::text)), 'Checksum', sum(hashint8(%s # %s))",
			name, c.ChecksumSQL, cmp.Or(keySQL, "0"))
	}
	return "json_build_object(" + fields + ", 'InitialChecksum', " + c.InitialChecksumSQL + ")"
}

// buildKeySQL returns the checksum of a row's primary key, or "" if the table has none.
func (ct *comparedTable) buildKeySQL() string {
	columns := ops.Filter(ct.Columns, func(c *comparedColumn) bool { return c.IsKey })
	if len(columns) == 0 {
		return ""
	}

	names := ops.Map(columns, func(c *comparedColumn) string { return sqltree.QuoteIdentifier(c.Name) })
	return "hashtextextended(ROW(" + strings.Join(names, ", ") + ")::text, 0)"
}

// queueChecksums must follow queueTotals, whose count says whether the checksums fit into the memory.
func (r *rowReading) queueChecksums(batch *pgx.Batch, table *comparedTable) {
	var values []string
	for i, c := range table.Columns {
		c.position = i
		values = append(values, c.ChecksumSQL)
	}
	query := fmt.Sprintf("SELECT %s, ARRAY[%s] FROM %s WHERE (SELECT count(*) FROM %[3]s) <= %d",
		table.buildKeySQL(), strings.Join(values, ", "), table.FromSQL, maxComparedValues/len(values))

	batch.Queue(query).Query(func(rows pgx.Rows) error {
		valueCount := r.valueCount + int(table.rowCount)*len(values)
		if valueCount > maxComparedValues {
			r.lacksChecksums = true
			return nil
		}
		r.valueCount = valueCount

		var key int64
		var checksums []int32
		table.checksums = make(map[int64][]int32, table.rowCount)
		_, err := pgx.ForEachRow(rows, []any{&key, &checksums}, func() error {
			table.checksums[key] = slices.Clone(checksums)
			return nil
		})
		return err
	})
}

// compareReadings omits the tables that are unchanged or gone, and the sequences that were as far behind before.
func compareReadings(before, after *rowReading, oldCounters, counters countersByOID) *lint.Effects {
	effects := &lint.Effects{LacksOverwrites: before.lacksChecksums || after.lacksChecksums}
	for _, table := range after.tables {
		versions := tableVersions{before: before.findTable(table.OID), after: table}
		for _, oid := range table.PartOIDs {
			versions.insertedRows += counters[oid].Inserts - oldCounters[oid].Inserts
			versions.writtenRows += counters[oid].Writes - oldCounters[oid].Writes
		}
		versions.writtenRows += versions.insertedRows
		effects.Counts = append(effects.Counts, versions.countRows())

		changes := versions.compareRows()
		if changes.AddedRows+changes.RemovedRows > 0 || len(changes.Overwrites)+len(changes.Losses) > 0 {
			effects.Tables = append(effects.Tables, changes)
		}
	}

	for _, sequence := range after.sequences {
		old, _ := ops.Find(before.sequences, func(s comparedSequence) bool { return s.ID == sequence.ID })
		if sequence.Rows > old.Rows {
			effects.Sequences = append(effects.Sequences, sequence.LaggingSequence)
		}
	}
	return effects
}

const (
	// maxDocumentBytes limits the text of all documents whose keys dbbot reads at once, and so its time and memory.
	maxDocumentBytes = 32 << 20
	// documentTimeout limits that reading on a slow server. Each column gets its share by size, and one more second.
	documentTimeout = 15 * time.Second
)

//go:embed document_keys.sql
var documentKeysSQL string

// documentColumn is a column of documents with its table.
type documentColumn struct {
	*comparedColumn
	table *comparedTable
}

// listDocumentColumns returns the smallest first, so that a large one cannot displace them.
func listDocumentColumns(tables []*comparedTable) (columns []documentColumn) {
	for _, table := range tables {
		for _, column := range ops.Filter(table.Columns, (*comparedColumn).hasDocuments) {
			columns = append(columns, documentColumn{column, table})
		}
	}

	slices.SortStableFunc(columns, func(a, b documentColumn) int { return cmp.Compare(a.totals.Bytes, b.totals.Bytes) })
	return columns
}

func (c *comparedColumn) hasDocuments() bool { return c.DocumentSQL != "" && c.totals.Bytes > 0 }

func (c *comparedColumn) mayHaveLostKeys(old *comparedColumn) bool {
	return old.hasDocuments() && c.hasDocuments() && old.totals.Checksum != c.totals.Checksum
}

// readDocumentKeys sets keysByRow in one round trip. It skips columns beyond the limits, and json that jsonb refuses.
func readDocumentKeys(ctx context.Context, conn *pgx.Conn, columns []documentColumn) error {
	var bytes int64
	for i, c := range columns {
		if bytes+c.totals.Bytes > maxDocumentBytes {
			columns = columns[:i]
			break
		}
		bytes += c.totals.Bytes
	}
	if len(columns) == 0 {
		return nil
	}

	parts := ops.Map(columns, func(c documentColumn) func(*pgconn.Pipeline) {
		timeout := time.Second + documentTimeout*time.Duration(c.totals.Bytes)/time.Duration(bytes)
		rowSQL := cmp.Or(c.table.buildKeySQL(), "row_number() OVER ()")
		return connect.Queries(
			connect.TransactionSettingsSQL(textSettings),
			connect.TransactionSettingsSQL(map[string]string{"statement_timeout": milliseconds(timeout)}),
			fmt.Sprintf(documentKeysSQL, rowSQL, c.DocumentSQL, c.table.FromSQL))
	})

	outcomes, err := connect.SendEach(ctx, conn.PgConn(), parts)
	for i := 0; err == nil && i < len(outcomes); i++ {
		if outcomes[i].Err == nil {
			columns[i].keysByRow, err = decodeDocumentKeys(outcomes[i].Value)
		}
	}
	return err
}

func decodeDocumentKeys(result []byte) (map[int64][]int32, error) {
	var shapes []struct {
		Keys []int32
		Rows []int64
	}
	if err := json.Unmarshal(result, &shapes); err != nil {
		return nil, err
	}

	keysByRow := map[int64][]int32{}
	for _, shape := range shapes {
		for _, row := range shape.Rows {
			keysByRow[row] = shape.Keys
		}
	}
	return keysByRow, nil
}

func containsAllKeys(sortedKeys, wanted []int32) bool {
	return !slices.ContainsFunc(wanted, func(key int32) bool {
		_, isFound := slices.BinarySearch(sortedKeys, key)
		return !isFound
	})
}

func (c *comparedColumn) countRowsByKey() map[int32]int64 {
	counts := map[int32]int64{}
	for _, keys := range c.keysByRow {
		for _, key := range keys {
			counts[key]++
		}
	}
	return counts
}
