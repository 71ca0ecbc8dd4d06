package edit

import (
	"cmp"
	"fmt"
	"iter"
	"maps"
	"math/bits"
	"slices"
	"strconv"

	"github.com/jackc/pgx/v5/pgtype"

	"github.com/dbbot/dbbot/ops"
)

// A restore may concern millions of rows. So their keys and values stay in the database, and dbbot remembers only where
// each row is stored, in about one bit. It reads keys and values a page at a time.

// pageRows is how many rows one query reads or saves.
const pageRows = 10_000

// rowAddress is the place of a row: its `tableoid` and its `ctid`. It is valid until somebody changes that row.
type rowAddress struct {
	partition uint32
	block     uint32
	offset    uint16
}

// addressSQL selects the address of t, for the targets that `scanTargets` returns.
const addressSQL = "t.tableoid, t.ctid"

func (r *rowAddress) scanTargets(more ...any) []any {
	return append([]any{&r.partition, r}, more...)
}

// ScanTID implements `pgtype.TIDScanner`.
func (r *rowAddress) ScanTID(tid pgtype.TID) error {
	r.block = tid.BlockNumber
	r.offset = tid.OffsetNumber
	return nil
}

func (r rowAddress) compare(other rowAddress) int {
	return cmp.Or(
		cmp.Compare(r.partition, other.partition),
		cmp.Compare(r.block, other.block),
		cmp.Compare(r.offset, other.offset),
	)
}

// rowsAtAddressesSQL returns a FROM clause for the rows of a table whose addresses are in $1 and $2. The rows are t,
// and given.place is their position in these arrays.
func rowsAtAddressesSQL(tableName string) string {
	return buildRowsAtAddressesSQL(tableName, "$1", "$2")
}

// rowsAtListedAddressesSQL is rowsAtAddressesSQL for a script, which has no parameters.
func rowsAtListedAddressesSQL(tableName string, addresses []rowAddress) string {
	partitions, places := formatAddresses(addresses)
	return buildRowsAtAddressesSQL(tableName, ops.QuoteLiteral(partitions), ops.QuoteLiteral(places))
}

func buildRowsAtAddressesSQL(tableName, partitionsSQL, placesSQL string) string {
	const rowsSQL = `ROWS FROM (pg_catalog.unnest(%s::oid[]), pg_catalog.unnest(%s::tid[]))
			WITH ORDINALITY given (part, address, place),
		LATERAL (SELECT * FROM %s t WHERE t.ctid = given.address AND t.tableoid = given.part OFFSET 0) t`
	return fmt.Sprintf(rowsSQL, partitionsSQL, placesSQL, tableName)
}

// encodeAddresses returns the parameters of rowsAtAddressesSQL.
func encodeAddresses(addresses []rowAddress) []any {
	partitions, places := formatAddresses(addresses)
	return []any{partitions, places}
}

// formatAddresses returns two arrays as text.
func formatAddresses(addresses []rowAddress) (string, string) {
	partitions := []byte("{")
	places := []byte("{")
	for i, address := range addresses {
		if i > 0 {
			partitions = append(partitions, ',')
			places = append(places, ',')
		}

		partitions = strconv.AppendUint(partitions, uint64(address.partition), 10)
		places = fmt.Appendf(places, `"(%d,%d)"`, address.block, address.offset)
	}
	return string(partitions) + "}", string(places) + "}"
}

const addressesPerWord = 64

// addressSet is a set of rows. Its zero value is empty.
type addressSet struct {
	words map[rowAddress]uint64 // by the address of their first bit
	count int
}

func locateBit(address rowAddress) (first rowAddress, bit uint64) {
	position := address.offset % addressesPerWord
	address.offset -= position
	return address, 1 << position
}

func (a *addressSet) has(address rowAddress) bool {
	first, bit := locateBit(address)
	return a.words[first]&bit != 0
}

// add reports whether the row is new in the set.
func (a *addressSet) add(address rowAddress) bool {
	if a.has(address) {
		return false
	}
	if a.words == nil {
		a.words = map[rowAddress]uint64{}
	}

	first, bit := locateBit(address)
	a.words[first] |= bit
	a.count++
	return true
}

// remove reports whether the set had the row.
func (a *addressSet) remove(address rowAddress) bool {
	if !a.has(address) {
		return false
	}

	first, bit := locateBit(address)
	a.words[first] &^= bit
	a.count--
	return true
}

func (a *addressSet) clone() addressSet {
	return addressSet{words: maps.Clone(a.words), count: a.count}
}

// all yields the rows in the order in which they are stored. The caller may remove rows that it has received.
func (a *addressSet) all() iter.Seq[rowAddress] {
	return func(yield func(rowAddress) bool) {
		for _, first := range slices.SortedFunc(maps.Keys(a.words), rowAddress.compare) {
			for word := a.words[first]; word != 0; word &= word - 1 {
				address := first
				address.offset += uint16(bits.TrailingZeros64(word))
				if !yield(address) {
					return
				}
			}
		}
	}
}

// splitIntoPages yields pages of at most size items.
func splitIntoPages[T any](items iter.Seq[T], size int) iter.Seq[[]T] {
	return func(yield func([]T) bool) {
		var page []T
		for item := range items {
			page = append(page, item)
			if len(page) < size {
				continue
			}

			if !yield(page) {
				return
			}
			page = nil
		}

		if len(page) > 0 {
			yield(page)
		}
	}
}
