package toolhistory

import (
	"crypto/sha256"
	"fmt"
	"slices"

	"github.com/dbbot/dbbot/ops"
)

// MaxTables limits a reading, because a database with a schema for each customer may have thousands of histories.
const MaxTables = 50

// MaxEntries limits the names in a State, because each backup stores them. Further histories are only counted.
const MaxEntries = 10_000

// State has all history tables of a database at one time. A team that has changed tools often keeps the former table.
type State struct {
	Tables []Table
}

// Table is stored, so keep the names of its fields.
type Table struct {
	Tool string
	Name string // with its schema
	OID  int64
	Rows *Rows // nil if the role may not read them
	// Entries name the applied migrations. They are nil if they are unknown. A brief reading has them only for the
	// tools that store nothing but their version.
	Entries []string `json:",omitzero"`
	// IsConfigured means that dbbot runs the migrations of this history, and so has their files.
	IsConfigured bool `json:",omitempty"`

	HasLockTable bool `json:",omitempty"` // the tool marks in a table that it is running
	IsLocked     bool `json:",omitempty"` // that mark is set
}

type Rows struct {
	Count int
	Sum   string // of the transactions that wrote them, so it also changes if a migration is undone and applied again
	// EarlierSums has the Sum of the oldest row, of the two oldest rows, and so on. If an earlier Sum is among them,
	// all rows of that time still exist. They are read only on request, and need not be stored.
	EarlierSums []string `json:",omitempty"`
}

func (t Table) IsUnread() bool { return t.Rows == nil }

// StoresOnlyVersion reports whether the table has no row for each migration.
func (t Table) StoresOnlyVersion() bool {
	return slices.ContainsFunc(Tools, func(tool Tool) bool { return tool.Name == t.Tool && tool.StoresOnlyVersion })
}

// WithoutEarlierSums returns the state as it is stored.
func (s State) WithoutEarlierSums() State {
	s.Tables = ops.Map(s.Tables, func(t Table) Table {
		if !t.IsUnread() {
			t.Rows = &Rows{Count: t.Rows.Count, Sum: t.Rows.Sum}
		}
		return t
	})
	return s
}

// OmitExcessNames keeps the names of as many histories as MaxEntries allows.
func (s State) OmitExcessNames() {
	count := 0
	for i, table := range s.Tables {
		if count+len(table.Entries) > MaxEntries {
			s.Tables[i].Entries = nil
		} else {
			count += len(table.Entries)
		}
	}
}

// HasEntries reports whether a history that was read has any row.
func (s State) HasEntries() bool {
	return slices.ContainsFunc(s.Tables, func(t Table) bool { return !t.IsUnread() && t.Rows.Count > 0 })
}

// ListTools has each name once.
func (s State) ListTools() []string {
	tools := ops.Map(s.Tables, func(t Table) string { return t.Tool })
	return ops.SortedUnique(tools)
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

// FindTable takes a name with its schema, quoted where SQL needs that.
func (s State) FindTable(name string) (Table, bool) {
	return ops.Find(s.Tables, func(t Table) bool { return t.Name == name })
}
