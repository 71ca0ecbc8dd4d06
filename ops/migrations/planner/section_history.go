package planner

// versionRows writes a history that has the version of each applied migration, and nothing about failures.
type versionRows struct {
	noHistory

	files     *sectionFormat
	column    string
	valuesSQL string // follows the table in an INSERT; $1 is the version
}

func (v versionRows) StartCheck(s HistoryStep) HistoryStatement {
	rows := NoRow
	if s.Down {
		rows = OneRow
	}
	return HistoryStatement{
		SQL:  "SELECT FROM " + s.Table + " WHERE " + v.column + " = $1 LIMIT 1",
		Args: []any{v.files.RecordedVersion(s.Migration)},
		Rows: rows,
	}
}

func (v versionRows) UnfinishedRow(s HistoryStep) HistoryStatement { return v.StartCheck(s) }

func (v versionRows) Start(s HistoryStep) []HistoryStatement {
	return append(lockHistoryTable(s.Table), v.StartCheck(s))
}

func (v versionRows) End(s HistoryStep) []HistoryStatement {
	if s.Down {
		return v.MarkRolledBack(s.Table, s.Migration)
	}
	return v.insertRow(s.Table, s.Migration)
}

func (v versionRows) insertRow(table string, m Migration) []HistoryStatement {
	return buildChange("INSERT INTO "+table+" "+v.valuesSQL, v.files.RecordedVersion(m))
}

func (v versionRows) MarkApplied(table string, m Migration) []HistoryStatement {
	return append(v.MarkRolledBack(table, m), v.insertRow(table, m)...)
}

func (v versionRows) MarkRolledBack(table string, m Migration) []HistoryStatement {
	return buildChange("DELETE FROM "+table+" WHERE "+v.column+" = $1", v.files.RecordedVersion(m))
}
