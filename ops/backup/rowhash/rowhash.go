// Package rowhash computes one hash of a table's rows in two ways: in Go from the text of COPY, while a backup passes, and in SQL on
// the restored server. So the live server reads each table once, and no rows travel back. Read rowhash.go first.
//
// The text of a row is its values as PostgreSQL prints them, in the order of the columns' names, without NULLs, and with tabs
// between them. The seed of its hash says which columns are NULL. The hash of a table is the sum of those of its rows.
//
// The two hashes are equal only if the restored server is little-endian, as x86 and ARM are.
package rowhash

import (
	"bytes"
	"fmt"
	"math/big"
	"math/bits"
	"slices"
	"strings"
)

// nullSeed returns what a NULL in the column at this position adds to the seed. The seeds of 1,600 columns add up to less than
// the largest bigint.
func nullSeed(position int) uint64 {
	return hashText([]byte("null"), uint64(position))>>12 | 1 // #nosec G115: a position is not negative
}

// maxArguments is below PostgreSQL's limit of 100 arguments for a function.
const maxArguments = 90

// BuildSQL returns an expression for the hash of one row. columns are SQL, sorted by the bytes of their names.
func BuildSQL(columns []string) string {
	if len(columns) == 0 {
		return `hashtextextended('' COLLATE "C", 0)`
	}

	seeds := make([]string, len(columns))
	for i, column := range columns { // IS NULL would also be true for a composite value whose fields are all NULL
		seeds[i] = fmt.Sprintf("CASE WHEN %s IS NOT DISTINCT FROM NULL THEN %d::int8 ELSE 0::int8 END", column, nullSeed(i))
	}
	return fmt.Sprintf(`hashtextextended(%s COLLATE "C", %s)`, joinValuesSQL(columns), strings.Join(seeds, " + "))
}

func joinValuesSQL(columns []string) string {
	if len(columns) <= maxArguments {
		return `concat_ws(E'\t', ` + strings.Join(columns, ", ") + ")"
	}

	var groups []string
	for group := range slices.Chunk(columns, maxArguments) {
		groups = append(groups, "CASE WHEN num_nonnulls("+strings.Join(group, ", ")+") > 0 THEN "+joinValuesSQL(group)+" END")
	}
	return joinValuesSQL(groups)
}

// maxRowBytes limits the memory for one row, which Sum needs twice. A table with a longer row gets no hash.
const maxRowBytes = 128 << 20

// Sum adds up the hashes of the rows that are written to it in the text format of COPY.
type Sum struct {
	columns    []column // sorted by name
	high, low  uint64   // a signed number of 128 bits
	hasEnded   bool
	isUnknown  bool     // a row was too long, or did not have the expected columns
	incomplete []byte   // the beginning of the next row
	fields     [][]byte // of the current row
	text       []byte   // of the current row
}

type column struct {
	field    int // its position in a row of COPY
	nullSeed uint64
}

// NewSum returns a Sum for rows with the columns of these names, in this order.
func NewSum(names []string) *Sum {
	s := &Sum{}
	for position, name := range slices.Sorted(slices.Values(names)) {
		s.columns = append(s.columns, column{field: slices.Index(names, name), nullSeed: nullSeed(position)})
	}
	return s
}

// Write takes any part of the rows, and never fails.
func (s *Sum) Write(p []byte) (int, error) {
	for rest := p; len(rest) > 0 && !s.hasEnded && !s.isUnknown; {
		end := bytes.IndexByte(rest, '\n')
		if end < 0 {
			s.incomplete = append(s.incomplete, rest...)
			s.isUnknown = len(s.incomplete) > maxRowBytes
			break
		}

		row := rest[:end]
		if len(s.incomplete) > 0 {
			row = append(s.incomplete, row...)
			s.incomplete = row[:0]
		}
		s.addRow(row)
		rest = rest[end+1:]
	}
	return len(p), nil
}

// End says that all rows were written. Rows from a server need it, because they have no end marker.
func (s *Sum) End() { s.hasEnded = !s.isUnknown }

func (s *Sum) addRow(row []byte) {
	if string(row) == `\.` {
		s.hasEnded, s.incomplete, s.fields, s.text = true, nil, nil, nil
		return
	}
	if !s.splitFields(row) {
		s.isUnknown = true
		return
	}

	hasEscapes := bytes.IndexByte(row, '\\') >= 0
	text, seed := s.text[:0], uint64(0)
	for _, c := range s.columns {
		switch field := s.fields[c.field]; {
		case !hasEscapes:
			text = append(append(text, field...), '\t')
		case string(field) == `\N`:
			seed += c.nullSeed
		default:
			text = append(appendUnescaped(text, field), '\t')
		}
	}
	s.text = text

	hash := hashText(text[:max(len(text)-1, 0)], seed) // without the last tab
	var carry uint64
	s.low, carry = bits.Add64(s.low, hash, 0)
	s.high += carry - hash>>63 // PostgreSQL's hash has a sign
}

// splitFields sets fields, and reports whether the row has one for each column.
func (s *Sum) splitFields(row []byte) bool {
	if len(s.columns) == 0 {
		return len(row) == 0
	}

	fields := s.fields[:0]
	for end := bytes.IndexByte(row, '\t'); end >= 0; end = bytes.IndexByte(row, '\t') {
		fields, row = append(fields, row[:end]), row[end+1:]
	}
	s.fields = append(fields, row)
	return len(s.fields) == len(s.columns)
}

// escapedBytes has the meaning of the letters that COPY writes after a backslash.
var escapedBytes = [256]byte{'b': '\b', 'f': '\f', 'n': '\n', 'r': '\r', 't': '\t', 'v': '\v', '\\': '\\'}

func appendUnescaped(text, field []byte) []byte {
	for {
		i := bytes.IndexByte(field, '\\')
		if i < 0 || i == len(field)-1 {
			return append(text, field...)
		}
		text = append(append(text, field[:i]...), escapedBytes[field[i+1]])
		field = field[i+2:]
	}
}

// Decimal returns the sum as PostgreSQL prints it. It is empty if the rows have not ended with their end marker, or could not be hashed.
func (s *Sum) Decimal() string {
	if !s.hasEnded {
		return ""
	}
	sum := big.NewInt(int64(s.high)) // #nosec G115: the highest bit is the sign
	return sum.Lsh(sum, 64).Add(sum, new(big.Int).SetUint64(s.low)).String()
}
