package backup

import (
	"slices"
	"strings"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/catalog/ownership"
	"github.com/dbbot/dbbot/ops/pg/toolhistory"
)

// IsRecord reports whether a migration tool or dbbot records migrations in a table of the backup, or of its database.
func (m Manifest) IsRecord(t Table) bool {
	var configured toolhistory.TableName
	if m.Migration != nil {
		configured = m.Migration.Table
	}
	if ownership.IsRecordOfDbbot(t.Schema, t.Name) || toolhistory.IsRecordByName(t.Schema, t.Name, configured) {
		return true
	}
	return m.Histories != nil && slices.ContainsFunc(m.Histories.Tables, t.isHistory)
}

func (t Table) isHistory(history toolhistory.Table) bool {
	return strings.ReplaceAll(history.Name, `"`, "") == strings.ReplaceAll(t.QualifiedName(), `"`, "")
}

// CompareHistories returns what has happened to the migration histories between the backup and a later state.
func (m Manifest) CompareHistories(later toolhistory.State) toolhistory.Comparison {
	if m.Histories != nil {
		return later.CompareWith(*m.Histories)
	}

	var saved toolhistory.State
	for _, history := range later.Tables {
		saved.Tables = append(saved.Tables, m.countEntries(history))
	}
	return later.CompareWith(saved)
}

// countEntries returns what a manifest without Histories knows of a history: its rows, and the configured version.
func (m Manifest) countEntries(later toolhistory.Table) toolhistory.Table {
	saved := toolhistory.Table{Tool: later.Tool, Name: later.Name}
	table, _ := ops.Find(m.Contents.Tables, func(t Table) bool { return t.isHistory(later) })
	if table.CountError != "" || len(m.Contents.Tables) == 0 {
		return saved
	}

	saved.Rows = &toolhistory.Rows{Count: int(table.Rows)}
	if later.IsConfigured && later.StoresOnlyVersion() && m.Migration != nil && table.Rows > 0 {
		saved.Entries = []string{m.Migration.Version}
	}
	return saved
}
