package toolhistory

import (
	"crypto/sha256"
	"fmt"
	"slices"

	"github.com/dbbot/dbbot/ops"
)

// MaxTables limits a reading, because a database with a schema for each customer may have thousands of histories.
const MaxTables = 50

// State has all history tables of a database. A team that has changed tools often keeps the former table.
type State struct {
	Tables []Table
}

// Table is stored, so keep the names of its fields.
type Table struct {
	Tool string
	Name string // with its schema
	OID  int64
	Rows *Rows // nil if the role may not read them

	HasLockTable bool `json:",omitempty"` // the tool marks in a table that it is running
	IsLocked     bool `json:",omitempty"` // that mark is set
}

type Rows struct {
	Count int
	Sum   string // of the transactions that wrote them, so it also changes if a migration is undone and applied again
}

func (t Table) IsUnread() bool { return t.Rows == nil }

// ListTools has each name once.
func (s State) ListTools() []string {
	tools := ops.Map(s.Tables, func(t Table) string { return t.Tool })
	slices.Sort(tools)
	return slices.Compact(tools)
}

// ExplainGap says why dbbot can miss a migration. It returns "" if all histories were read.
func (s State) ExplainGap() string {
	if len(s.Tables) > MaxTables {
		return fmt.Sprintf("The database has more than %d migration histories.", MaxTables)
	}
	if table, isFound := ops.Find(s.Tables, Table.IsUnread); isFound {
		return "dbbot's role may not read " + ops.PrintableName(table.Name) + ". Set migrate_url to a role that may."
	}
	return ""
}

// ComputeSum returns a text that changes with each migration. It is empty if no history was read.
func (s State) ComputeSum() string {
	var all []byte
	for _, table := range s.Tables {
		if !table.IsUnread() {
			all = fmt.Appendln(all, table.Name, table.OID, table.Rows.Count, table.Rows.Sum)
		}
	}
	if all == nil {
		return ""
	}
	return fmt.Sprintf("%x", sha256.Sum256(all))
}

func (s State) FindTable(name string) (Table, bool) {
	return ops.Find(s.Tables, func(t Table) bool { return t.Name == name })
}
