package compare

import (
	"context"
	_ "embed"
	"slices"

	"github.com/jackc/pgx/v5"
)

//go:embed tables.sql
var tablesSQL string

type table struct {
	OID            int64
	Key            TableKey
	HasRowSecurity bool
	Columns        map[int]string // the quoted names, by number
	Keys           []uniqueKey
	Policies       []storedPolicy
	Sequences      []columnSequence
}

type uniqueKey struct {
	OID           int64
	Name          string
	Parts         []string // quoted columns and expressions
	Condition     string   // of a partial index
	ColumnNumbers []int    // of the columns that the parts use
	IsDeferrable  bool     // ON CONFLICT cannot use such a key
}

type columnSequence struct {
	Name      string // as SQL
	End       int64
	Column    string
	Number    int
	ColumnEnd int64 // the largest value of the column's type
}

// storedPolicy is a policy with what identifies it when its table or its columns get other names.
type storedPolicy struct {
	Policy
	OID      int64
	Checksum string
}

// Policy is a row security policy.
type Policy struct {
	Name          string
	Command       string   // SELECT, INSERT, UPDATE, DELETE or ALL
	Roles         []string // empty for every role
	IsRestrictive bool
	Using, Check  string // as PostgreSQL writes them; empty if there is none
}

func readTables(ctx context.Context, conn *pgx.Conn) ([]table, error) {
	rows, _ := conn.Query(ctx, tablesSQL) // CollectRows has the error
	return pgx.CollectRows(rows, pgx.RowTo[table])
}

// tablePair is a table before and after the migration.
type tablePair struct{ before, after table }

// pairTables finds each table again: by its name, which the application uses, or under its new name. It omits new and
// dropped tables.
func pairTables(before, after []table) (pairs []tablePair) {
	for _, old := range before {
		i := slices.IndexFunc(after, func(t table) bool { return t.Key == old.Key })
		if i < 0 {
			i = slices.IndexFunc(after, func(t table) bool { return t.OID == old.OID })
		}
		if i >= 0 {
			pairs = append(pairs, tablePair{old, after[i]})
		}
	}
	return pairs
}

// findColumnAfter returns the quoted name that a column has after the migration. It is empty if the column is gone.
func (t tablePair) findColumnAfter(number int) string {
	for _, name := range t.after.Columns {
		if name == t.before.Columns[number] {
			return name
		}
	}
	if t.before.OID == t.after.OID {
		return t.after.Columns[number]
	}
	return ""
}
