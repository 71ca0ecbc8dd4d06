package fromcopy

import (
	"context"
	"fmt"

	"github.com/jackc/pgx/v5"

	"github.com/dbbot/dbbot/ops/rows/relation"
)

// columnHashLength is how many hexadecimal digits the hash of one value has.
const columnHashLength = 16

// columnHashes has the hashes of some values of a row, one after the other. Their size does not depend on the values.
type columnHashes string

func columnHashesSQL(columns []string, textSQL func(column string) string) string {
	hashes := relation.JoinWithCommas(columns, func(name string) string {
		const hashSQL = "pg_catalog.left(pg_catalog.md5(pg_catalog.quote_nullable(%s)), %d)"
		return fmt.Sprintf(hashSQL, textSQL(name), columnHashLength)
	})
	return "pg_catalog.array_to_string(ARRAY[" + hashes + "]::text[], '')"
}

func (c columnHashes) at(position int) string {
	return string(c[position*columnHashLength:][:columnHashLength])
}

func (c columnHashes) split() (hashes []string) {
	for position := range len(c) / columnHashLength {
		hashes = append(hashes, c.at(position))
	}
	return hashes
}

// comparedRow compares some columns of a row of the copy with those of the live row.
type comparedRow struct {
	address          relation.RowAddress
	existsNow        bool
	differingColumns []string
	liveHashes       columnHashes
}

// compareColumns calls visit for each of the rows. Without columns, it only finds out which rows exist.
func (c *comparison) compareColumns(
	ctx context.Context, pair *tablePair, rows *relation.AddressSet, columns []string, visit func(comparedRow),
) error {
	for page := range relation.SplitIntoPages(rows.All(), relation.PageRows) {
		keys, copiedHashes, err := pair.readCopiedHashes(ctx, c.copied.Conn, page, columns)
		if err != nil {
			return err
		}
		liveHashes, err := readHashes(ctx, pair.live, c.live.Conn, keys, columns)
		if err != nil {
			return err
		}

		for i, address := range page {
			row := comparedRow{address: address}
			row.liveHashes, row.existsNow = liveHashes[keys[i]]
			for position, name := range columns {
				if row.existsNow && row.liveHashes.at(position) != copiedHashes[i].at(position) {
					row.differingColumns = append(row.differingColumns, name)
				}
			}
			visit(row)
		}
	}
	return nil
}

// readCopiedHashes returns the keys and hashes of rows of the copy, in their order.
func (t *tablePair) readCopiedHashes(
	ctx context.Context, copied *pgx.Conn, addresses []relation.RowAddress, columns []string,
) (keys []string, hashes []columnHashes, _ error) {
	sql := fmt.Sprintf("SELECT %s::text, %s FROM %s ORDER BY given.place",
		t.copied.KeySQL(), columnHashesSQL(columns, t.copied.RowTextSQL), relation.RowsAtAddressesSQL(t.copied.Name))

	var key string
	var rowHashes columnHashes
	found := relation.ByLookups.Query(ctx, copied, sql, relation.EncodeAddresses(addresses)...)
	_, err := pgx.ForEachRow(found, []any{&key, &rowHashes}, func() error {
		keys = append(keys, key)
		hashes = append(hashes, rowHashes)
		return nil
	})
	if err != nil {
		return nil, nil, err
	}
	return keys, hashes, relation.CheckAllRowsFound(len(keys), addresses)
}

// readHashes returns the hashes of the rows that exist, by their keys.
func readHashes(
	ctx context.Context, t *relation.Table, conn *pgx.Conn, keys, columns []string,
) (map[string]columnHashes, error) {
	sql := fmt.Sprintf("SELECT k.id, %s FROM %s", columnHashesSQL(columns, t.RowTextSQL), t.RowsWithKeysSQL())

	hashes := map[string]columnHashes{}
	var key string
	var rowHashes columnHashes
	_, err := pgx.ForEachRow(relation.ByLookups.Query(ctx, conn, sql, keys), []any{&key, &rowHashes}, func() error {
		hashes[key] = rowHashes
		return nil
	})
	return hashes, err
}
