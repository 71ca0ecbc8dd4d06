package relation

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

// PageRows is how many rows one query reads or saves.
const PageRows = 10_000

// RowAddress is the place of a row: its `tableoid` and its `ctid`. It is valid until somebody changes that row.
type RowAddress struct {
	Partition uint32
	block     uint32
	offset    uint16
}

// AddressSQL selects the address of t, for the targets that ScanTargets returns.
const AddressSQL = "t.tableoid, t.ctid"

func (r *RowAddress) ScanTargets(more ...any) []any {
	return append([]any{&r.Partition, r}, more...)
}

// ScanTID implements `pgtype.TIDScanner`.
func (r *RowAddress) ScanTID(tid pgtype.TID) error {
	r.block = tid.BlockNumber
	r.offset = tid.OffsetNumber
	return nil
}

func (r RowAddress) Compare(other RowAddress) int {
	return cmp.Or(
		cmp.Compare(r.Partition, other.Partition),
		cmp.Compare(r.block, other.block),
		cmp.Compare(r.offset, other.offset),
	)
}

// RowsAtAddressesSQL returns a FROM clause for the rows of a table whose addresses are in $1 and $2. The rows are t,
// and given.place is their position in these arrays.
func RowsAtAddressesSQL(tableName string) string {
	return buildRowsAtAddressesSQL(tableName, "$1", "$2")
}

// rowsAtListedAddressesSQL is RowsAtAddressesSQL for a script, which has no parameters.
func rowsAtListedAddressesSQL(tableName string, addresses []RowAddress) string {
	partitions, places := FormatAddresses(addresses)
	return buildRowsAtAddressesSQL(tableName, ops.QuoteLiteral(partitions), ops.QuoteLiteral(places))
}

func buildRowsAtAddressesSQL(tableName, partitionsSQL, placesSQL string) string {
	const rowsSQL = `ROWS FROM (pg_catalog.unnest(%s::oid[]), pg_catalog.unnest(%s::tid[]))
			WITH ORDINALITY given (part, address, place),
		LATERAL (SELECT * FROM %s t WHERE t.ctid = given.address AND t.tableoid = given.part OFFSET 0) t`
	return fmt.Sprintf(rowsSQL, partitionsSQL, placesSQL, tableName)
}

// EncodeAddresses returns the parameters of RowsAtAddressesSQL.
func EncodeAddresses(addresses []RowAddress) []any {
	partitions, places := FormatAddresses(addresses)
	return []any{partitions, places}
}

// FormatAddresses returns two arrays as text.
func FormatAddresses(addresses []RowAddress) (string, string) {
	partitions := []byte("{")
	places := []byte("{")
	for i, address := range addresses {
		if i > 0 {
			partitions = append(partitions, ',')
			places = append(places, ',')
		}

		partitions = strconv.AppendUint(partitions, uint64(address.Partition), 10)
		places = fmt.Appendf(places, `"(%d,%d)"`, address.block, address.offset)
	}
	return string(partitions) + "}", string(places) + "}"
}

const addressesPerWord = 64

// AddressSet is a set of rows. Its zero value is empty.
type AddressSet struct {
	words map[RowAddress]uint64 // by the address of their first bit
	Count int
}

func locateBit(address RowAddress) (first RowAddress, bit uint64) {
	position := address.offset % addressesPerWord
	address.offset -= position
	return address, 1 << position
}

func (a *AddressSet) Has(address RowAddress) bool {
	first, bit := locateBit(address)
	return a.words[first]&bit != 0
}

// Add reports whether the row is new in the set.
func (a *AddressSet) Add(address RowAddress) bool {
	if a.Has(address) {
		return false
	}
	if a.words == nil {
		a.words = map[RowAddress]uint64{}
	}

	first, bit := locateBit(address)
	a.words[first] |= bit
	a.Count++
	return true
}

// Remove reports whether the set had the row.
func (a *AddressSet) Remove(address RowAddress) bool {
	if !a.Has(address) {
		return false
	}

	first, bit := locateBit(address)
	a.words[first] &^= bit
	a.Count--
	return true
}

func (a *AddressSet) Clone() AddressSet {
	return AddressSet{words: maps.Clone(a.words), Count: a.Count}
}

// All yields the rows in the order in which they are stored. The caller may remove rows that it has received.
func (a *AddressSet) All() iter.Seq[RowAddress] {
	return func(yield func(RowAddress) bool) {
		for _, first := range slices.SortedFunc(maps.Keys(a.words), RowAddress.Compare) {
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

// SplitIntoPages yields pages of at most size items.
func SplitIntoPages[T any](items iter.Seq[T], size int) iter.Seq[[]T] {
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
