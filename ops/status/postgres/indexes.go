package postgres

import (
	"context"
	"strconv"

	"github.com/dbbot/dbbot/ops"
)

const (
	// MinIndexBytes is the size from which an index is reported, or a table without one. Reading a smaller table completely is
	// as fast as using an index. ruby-pg-extras has the same limit for unused indexes.
	MinIndexBytes = 1 << 20
	// minBloatBytes is the space that a rebuild must save to be worth reporting, besides half of the index. The value is
	// dbbot's own choice.
	minBloatBytes = 10 << 20
)

// IndexReport holds the indexes of a database that are invalid, missing, redundant, unused or bloated.
type IndexReport struct {
	ReportHeader
	Invalid   Reading[IndexList]
	Missing   Reading[MissingIndexes]
	Redundant Reading[IndexList]
	Unused    Reading[UnusedIndexes]
	Promoted  Reading[ops.Duration] // time since the server was promoted from a replica; 0 if it never was
	Bloated   Reading[BloatedIndexes]
}

// IndexList has the first of some indexes, the worst first, and the number of all of them.
type IndexList struct {
	Count          int     `json:"count"`
	DuplicateCount int     `json:"same"` // of redundant indexes: how many of Count are duplicates
	Indexes        []Index `json:"indexes"`
}

// Index is one index. Names are quoted for SQL.
type Index struct {
	Name         string    `json:"name"`
	Table        string    `json:"table"`
	Bytes        ops.Bytes `json:"bytes"`
	Partitioned  bool      `json:"partitioned"` // an index of a partitioned table; Bytes includes all partitions
	Unique       bool      `json:"unique"`
	CoveredBy    string    `json:"by"`    // of a redundant index: the index that makes it superfluous
	IsDuplicate  bool      `json:"same"`  // of a redundant index: CoveredBy has the same columns, and not more
	RebuiltBytes ops.Bytes `json:"needs"` // of a bloated index: its estimated size after a rebuild
}

// UnusedIndexes are indexes that no query has read since the counters were reset.
type UnusedIndexes struct {
	IndexList
	SinceReset ops.Duration `json:"since"` // time since the reset
}

// BloatedIndexes are indexes whose pages are mostly empty.
type BloatedIndexes struct {
	IndexList
	UnknownCount     int      `json:"unknown"`    // large indexes whose bloat cannot be estimated with the rights of dbbot's role
	UnreadableTables []string `json:"unreadable"` // some of the tables whose statistics dbbot's role may not read
}

// MissingIndexes are foreign keys whose columns have no index.
type MissingIndexes struct {
	Count       int          `json:"count"`
	ForeignKeys []ForeignKey `json:"keys"`
}

// ForeignKey is a foreign key whose columns have no index.
type ForeignKey struct {
	Table             string    `json:"table"`
	Columns           []string  `json:"columns"` // quoted for SQL
	RefersTo          string    `json:"refers_to"`
	Bytes             ops.Bytes `json:"bytes"`   // size of Table
	ReferencedDeletes int64     `json:"deletes"` // rows of RefersTo that were deleted since the counters were reset
	Partitioned       bool      `json:"partitioned"`
}

// FindIndexProblems looks for indexes that are invalid, missing or superfluous. It also works while tables are locked.
func (r *Reader) FindIndexProblems(ctx context.Context, name string) (x IndexReport) {
	minBytes, minWaste := strconv.Itoa(MinIndexBytes), strconv.Itoa(minBloatBytes)
	x.ReportHeader = r.RunQueries(ctx, name,
		QueryInto("index_invalid", &x.Invalid),
		QueryInto("index_missing", &x.Missing).WithArgs(minBytes),
		QueryInto("index_unused", &x.Unused).WithArgs(minBytes),
		QueryInto("promoted", &x.Promoted),
		QueryInto("index_redundant", &x.Redundant).WithArgs(minBytes),
		QueryInto("index_bloated", &x.Bloated).WithArgs(minWaste))
	return x
}
