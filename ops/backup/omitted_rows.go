package backup

import (
	"slices"
	"strings"

	"github.com/dbbot/dbbot/ops"
)

// OmittedTable is a table of the setting without_rows. The backup has its definition and its sequences, but no rows.
// All names have their schema, and no quotes.
type OmittedTable struct {
	Name       string
	Partitions []string `json:",omitempty"` // of all levels
	Parents    []string `json:",omitempty"` // it is their partition or child, so they lack some rows
	Views      []string `json:",omitempty"` // materialized views that a restore computes without these rows
	Bytes      int64    // on the source, with partitions and indexes
}

func (o OmittedTable) includes(name string) bool {
	return o.Name == name || slices.Contains(o.Partitions, name)
}

// OmittedTables are the tables whose rows a backup leaves out.
type OmittedTables []OmittedTable

// Includes reports whether a table or partition is stored without any rows of its own. The name has its schema.
func (o OmittedTables) Includes(name string) bool {
	return slices.ContainsFunc(o, func(table OmittedTable) bool { return table.includes(name) })
}

// Select returns those whose rows belong to one of the named tables. The names have their schemas.
func (o OmittedTables) Select(names ...string) OmittedTables {
	return ops.Filter(o, func(table OmittedTable) bool {
		return slices.ContainsFunc(names, func(name string) bool {
			return table.includes(name) || slices.Contains(table.Parents, name)
		})
	})
}

// ListNames returns the names with their schemas, without partitions.
func (o OmittedTables) ListNames() []string {
	return ops.Map(o, func(table OmittedTable) string { return table.Name })
}

// ListAffectedTables returns all tables that lack rows: these, their partitions and their parents.
func (o OmittedTables) ListAffectedTables() (names []string) {
	for _, table := range o {
		names = slices.Concat(names, []string{table.Name}, table.Partitions, table.Parents)
	}
	return names
}

// ListViews returns each materialized view once.
func (o OmittedTables) ListViews() (views []string) {
	for _, table := range o {
		views = append(views, table.Views...)
	}
	return ops.SortedUnique(views)
}

// String names all tables for a message: "audit.events, request_logs".
func (o OmittedTables) String() string { return joinShortNames(o.ListNames()) }

// FormatSuffix returns the words to append to the mention of a backup, or "" if it has all rows.
func (o OmittedTables) FormatSuffix() string {
	if len(o) == 0 {
		return ""
	}
	return ", without the rows of " + o.String()
}

// Describe returns a sentence, or "" if the backup has all rows.
func (o OmittedTables) Describe() string {
	if len(o) == 0 {
		return ""
	}
	return "The rows of " + o.String() + " are not in this backup."
}

// DescribeViews returns a sentence, or "" if no materialized view reads the tables.
func (o OmittedTables) DescribeViews() string {
	views := o.ListViews()
	if len(views) == 0 {
		return ""
	}

	noun := ops.Plural(len(views), "view", "views")
	return "A restore computes the materialized " + noun + " " + joinShortNames(views) + " without these rows."
}

func joinShortNames(names []string) string {
	shorten := func(name string) string { return ops.PrintableName(strings.TrimPrefix(name, "public.")) }
	return strings.Join(ops.Map(names, shorten), ", ")
}

// OmitsRows reports whether the backup leaves out the rows of any table.
func (m Manifest) OmitsRows() bool { return len(m.WithoutRows) > 0 }

// LacksRowsOf reports whether the backup leaves out the rows of a table, or those of one of its partitions. The name
// has its schema, and no quotes.
func (m Manifest) LacksRowsOf(name string) bool { return len(m.WithoutRows.Select(name)) > 0 }

// SavedTables returns the tables whose rows are in the backup.
func (m Manifest) SavedTables() []Table {
	return ops.Filter(m.Contents.Tables, func(t Table) bool { return !m.WithoutRows.Includes(t.QualifiedName()) })
}

// RestoredBytes estimates the size of the database after a restore.
func (m Manifest) RestoredBytes() int64 {
	bytes := m.Server.Bytes
	for _, table := range m.WithoutRows {
		bytes -= table.Bytes
	}

	// The sizes were read at different moments, so a growing table can make the difference too small.
	var savedBytes int64
	if m.OmitsRows() {
		for _, table := range m.SavedTables() {
			savedBytes += table.Bytes
		}
	}
	return max(bytes, savedBytes)
}

// FindNewestRegular returns the newest backup to which the setting without_rows applied, if there was one. That is not
// true of a backup before a migration. The result is zero if there is no other. backups are newest first.
func FindNewestRegular(backups []Backup) Backup {
	newest, _ := ops.Find(backups, func(b Backup) bool { return b.By != ByMigration })
	return newest
}

// OmitsSameTablesAs reports whether the sizes and durations of two backups can be compared.
func (m Manifest) OmitsSameTablesAs(other Manifest) bool {
	return slices.Equal(m.WithoutRows.ListNames(), other.WithoutRows.ListNames())
}
