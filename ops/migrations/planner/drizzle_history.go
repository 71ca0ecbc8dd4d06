package planner

import (
	"cmp"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/toolhistory"
)

// RecordedVersion returns the time at which a migration was generated, to the second. Drizzle 1.0 renames older migrations, and keeps only
// this part of their times.
func (drizzle) RecordedVersion(m Migration) string {
	if m.Version == 0 { // the migration has no file, and its name comes from the history
		if match := drizzle1DirectoryName.FindStringSubmatch(m.Name); match != nil {
			return match[1]
		}
		return m.Name
	}
	return time.UnixMilli(int64(m.Version)).UTC().Format(migrationTimeFormat)
}

// drizzle1Name returns the name that Drizzle 1.0 has for a migration, also if an older version has generated it.
func drizzle1Name(m Migration) string {
	if m.HasOwnDirectory() {
		return m.Name
	}
	_, title, _ := strings.Cut(m.Name, "_")
	return drizzle{}.RecordedVersion(m) + "_" + title
}

// compareFolderWithHistory compares the folder with the rows of Drizzle's table. Drizzle before 1.0 silently skips all migrations that are older than the
// newest row; dbbot runs those that are newer than the oldest row. Those before the oldest row may be a part of the first schema.
func (d drizzle) compareFolderWithHistory(v *Status) {
	rows := slices.Clone(v.history.Rows)
	oldest, newest := "", ""
	for _, row := range rows {
		if row.Dirty {
			v.Failed = append(v.Failed, row.Name)
			continue
		}
		if oldest == "" || row.Version < oldest {
			oldest = row.Version
		}
		newest = max(newest, row.Version)
	}
	v.CurrentVersion = newest
	isFormat1 := len(v.set.Migrations) > 0 && v.set.Migrations[0].HasOwnDirectory()
	isUsed := make([]bool, len(rows))
	for _, m := range v.set.Migrations {
		i := d.findRow(rows, isUsed, m)
		version := d.RecordedVersion(m)
		switch {
		case i >= 0:
			v.addAppliedDrizzleMigration(m, rows[i])
			if rows[i].Version == newest {
				v.currentName = m.Name
			}
			if rows[i].LacksName {
				name := ops.PrintableName(m.Name)
				v.Notes = append(v.Notes, "Drizzle 1.0 will run "+name+" again, because its row in the history has no name. "+
					"migrate resolve "+name+" applied adds the name.")
			}
			if version > newest && !isFormat1 {
				note := fmt.Sprintf("drizzle-kit will run %s again, because somebody has raised its time in %s.",
					ops.PrintableName(m.Name), drizzleJournal)
				v.Notes = append(v.Notes, note)
			}
			for n, row := range rows { // two runs at once can record a migration twice
				isUsed[n] = isUsed[n] || n == i || row.Version == rows[i].Version && row.Checksum == rows[i].Checksum
			}
		case version < oldest:
			v.Unconfirmed = append(v.Unconfirmed, m.Name)
		default:
			v.Pending = append(v.Pending, m)
			if version <= newest {
				v.OutOfOrder = append(v.OutOfOrder, m.Name)
			}
		}
	}
	for i, row := range rows {
		if !isUsed[i] && !row.Dirty && len(v.set.Migrations) > 0 {
			v.MissingFromFolder = append(v.MissingFromFolder, nameOfDrizzleRow(row))
		}
	}
	v.addDrizzleNotes(rows, isUsed, isFormat1)
}

func nameOfDrizzleRow(row HistoryRow) string { return cmp.Or(row.Name, row.Version) }

// findRow returns the index of the row that belongs to a migration, or -1. It has the migration's name, its time or its checksum, in this
// order, as Drizzle 1.0 looks for it.
func (d drizzle) findRow(rows []HistoryRow, isUsed []bool, m Migration) int {
	name, version := drizzle1Name(m), d.RecordedVersion(m)
	for _, matches := range []func(HistoryRow) bool{
		func(row HistoryRow) bool { return row.Name == name },
		func(row HistoryRow) bool { return row.Version == version && row.Checksum == m.Up.Sum },
		func(row HistoryRow) bool { return row.Version == version },
		func(row HistoryRow) bool { return row.Name == "" && row.Checksum == m.Up.Sum && !m.Up.IsBlank() },
	} {
		for i, row := range rows {
			if !isUsed[i] && matches(row) {
				return i
			}
		}
	}
	return -1
}

func (s *Status) addAppliedDrizzleMigration(m Migration, row HistoryRow) {
	if row.Dirty {
		return
	}
	s.Applied = append(s.Applied, m)
	if row.Checksum != "" && m.Up.Sum != "" && !MatchesSumIgnoringLineEndings(row.Checksum, m.Up.SQL) {
		s.Edited = append(s.Edited, m.Name)
	}
}

// addDrizzleNotes says what Drizzle itself will do differently from what people expect.
func (s *Status) addDrizzleNotes(rows []HistoryRow, isUsed []bool, isFormat1 bool) {
	if len(s.set.Migrations) == 0 {
		return
	}
	for i, row := range rows {
		if row.Dirty {
			continue
		}
		name := ops.PrintableName(nameOfDrizzleRow(row))
		isNewest := row.Version == s.CurrentVersion
		hasOldTable := row.Name == "" && !row.LacksName && row.Checksum != ""
		switch {
		case isUsed[i]:
		case !isFormat1 && isNewest:
			s.Notes = append(s.Notes, "drizzle-kit skips all migrations that were generated before "+formatDrizzleTime(row.Version)+
				", because the history has a migration of that time. The folder does not have it.")
		case isFormat1 && hasOldTable:
			s.Notes = append(s.Notes, "Drizzle 1.0 will refuse this history, because "+name+" has no file.")
		}
	}
}

func formatDrizzleTime(version string) string {
	at, err := time.Parse(migrationTimeFormat, version)
	if err != nil {
		return version
	}
	return at.Format("2006-01-02 15:04 UTC")
}

// appliedChecksumsForRenames omits the versions that the folder has, since Drizzle 1.0 gives other names to older migrations.
func (drizzle) appliedChecksumsForRenames(v *Status) map[string]string {
	sums := map[string]string{}
	for _, row := range v.history.Rows {
		if slices.Contains(v.MissingFromFolder, nameOfDrizzleRow(row)) {
			sums[nameOfDrizzleRow(row)] = row.Checksum
		}
	}
	return sums
}

// CreateTableSQL creates the table of the versions before 1.0. Drizzle 1.0 adds its columns to such a table.
func (drizzle) CreateTableSQL(schema, table string) string {
	return "CREATE SCHEMA IF NOT EXISTS " + schema + ";\n" +
		"CREATE TABLE IF NOT EXISTS " + table + " (id SERIAL PRIMARY KEY, hash text NOT NULL, created_at bigint);\n"
}

func (d drizzle) StartCheck(s HistoryStep) HistoryStatement {
	version, rows := s.To, NoRow
	if s.Down {
		version = d.RecordedVersion(s.Migration)
		rows = OneRow
	}
	sql := "SELECT FROM " + s.Table + " t WHERE " + toolhistory.DrizzleVersionSQL + " = $1 AND t.hash = $2"
	return HistoryStatement{SQL: sql, Args: []any{version, s.Migration.Up.Sum}, Rows: rows}
}

func (d drizzle) UnfinishedRow(s HistoryStep) HistoryStatement { return d.StartCheck(s) }

func (d drizzle) Start(s HistoryStep) []HistoryStatement {
	return append(lockHistoryTable(s.Table), d.StartCheck(s))
}

func (d drizzle) End(s HistoryStep) []HistoryStatement {
	if s.Down {
		return d.MarkRolledBack(s.Table, s.Migration)
	}
	return d.insertRow(s.Table, s.Migration)
}

// MarkApplied replaces the migration's row, because Drizzle 1.0 does not recognize a row without a name.
func (d drizzle) MarkApplied(table string, m Migration) []HistoryStatement {
	return append(d.MarkRolledBack(table, m), d.insertRow(table, m)...)
}

// insertRow writes the row that Drizzle writes, with the time of the file and not of the run: Drizzle before 1.0 skips everything that
// is older than the newest row. It fills in only the columns that the table has.
func (drizzle) insertRow(table string, m Migration) []HistoryStatement {
	row, _ := json.Marshal(map[string]any{"hash": m.Up.Sum, "created_at": m.Version, "name": drizzle1Name(m)}) // strings and a number
	return []HistoryStatement{{
		SQL: "INSERT INTO " + table + " SELECT (jsonb_populate_record(NULL::" + table + `, $1::jsonb || jsonb_build_object(
			'id', nextval(pg_get_serial_sequence($2, 'id')), 'applied_at', now()))).*`,
		Args: []any{string(row), table}, Rows: OneRow,
	}}
}

func (d drizzle) MarkRolledBack(table string, m Migration) []HistoryStatement {
	return buildChange("DELETE FROM "+table+" t WHERE "+toolhistory.DrizzleVersionSQL+" = $1", d.RecordedVersion(m))
}

// DescribeTable reads a row for each applied migration. Only Drizzle 1.0 creates the column name.
func (drizzle) DescribeTable(ReadOptions) TableFormat {
	return TableFormat{
		Columns: []string{"id", "hash", "created_at"}, OptionalColumns: []string{"name"},
		RowsSQL: `(SELECT json_agg(json_build_object('Version', ` + toolhistory.DrizzleVersionSQL + `,
			'Checksum', t.hash, 'Name', t.name, 'LacksName', t.name IS NULL
				AND EXISTS (SELECT FROM pg_attribute a WHERE a.attrelid = t.tableoid AND a.attname = 'name'))
			ORDER BY t.created_at, t.id)
			FROM (SELECT NULL::text AS name) missing,
				LATERAL (SELECT id, hash, created_at, name, tableoid FROM {table}) t)`,
	}
}
