package rehearse

import (
	"cmp"
	"context"
	_ "embed"
	"encoding/json"
	"fmt"
	"slices"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/connect"
)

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
