package reverse

import (
	"fmt"
	"slices"
	"strings"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/script"
	"github.com/dbbot/dbbot/ops/pg/sqltree"
	"github.com/dbbot/dbbot/ops/rows/saved"
)

// The saved values return through plain SQL, so that approvers read it and the ordinary review rehearses it. Package
// saved writes that SQL. This file puts it between the changes of the schema.

// Choices adapt a reverse to what has happened since its file.
type Choices struct {
	// Values and AppliesDeletions are those of saved.Rows.
	Values           map[string]string
	AppliesDeletions bool

	// LargeTables get their indexes and constraints in stages. Those with true may also get temporary columns.
	LargeTables map[saved.TableName]bool

	Older []*Reverse // that the same request undoes afterwards
}

// describeRows returns the saved rows. They must also fit the unique keys that older reverses bring back.
func (r *Reverse) describeRows(choices Choices) saved.Rows {
	tables := ops.Map(r.Tables, func(t SavedTable) saved.Table {
		for _, older := range choices.Older {
			t.UniqueKeys = slices.Concat(t.UniqueKeys, older.DroppedKeys[t.Name])
		}
		t.IsLarge = t.HasLargeSource()
		return t.Table
	})

	return saved.Rows{
		UndoTable:        r.UndoTable,
		Tables:           tables,
		HasView:          r.StartedAt != "",
		Snapshot:         r.Snapshot,
		Transactions:     listTransactions(append([]*Reverse{r}, choices.Older...)),
		Values:           choices.Values,
		AppliesDeletions: choices.AppliesDeletions,
	}
}

func listTransactions(reverses []*Reverse) saved.Transactions {
	return ops.Map(reverses, func(r *Reverse) string { return r.TransactionID })
}

// FormatSQL returns the whole reverse of a file that has run.
func (r *Reverse) FormatSQL(choices Choices) string { return r.planStages(choices).format() }

// formatWithRows returns a reverse as one transaction.
func (r *Reverse) formatWithRows(rows saved.Rows) string {
	var values, identities []string
	if r.HasUnloggedRows { // a crash may follow the last check before the run
		const checkSQL = "BEGIN IF NOT EXISTS (TABLE %s) THEN RAISE '%s'; END IF; END"
		values = append(values, saved.BuildBlockSQL(fmt.Sprintf(checkSQL, r.UndoTable, lostRowsMessage)))
	}
	for _, s := range r.Sequences {
		restart := "ALTER SEQUENCE " + s.Name + " RESTART WITH " + s.NextValue
		if s.IsIdentity {
			identities = append(identities, restart)
		} else {
			values = append(values, restart)
		}
	}

	returns := rows.ListReturnStatements()
	if r.StartedAt == "" && len(returns) > 0 { // see CreateForMigration
		values = append(values, "ALTER TABLE "+r.UndoTable+" REPLICA IDENTITY FULL")
	}
	values = append(values, returns...)

	r = r.clone()
	r.Last = ops.Map(r.Last, r.tolerateMissingValues)
	if rows.AppliesDeletions {
		r.Last = ops.Map(r.Last, tolerateOrphans)
	}
	return r.formatSQL(values, identities)
}

func addsForeignKey(sql string) bool {
	return strings.HasPrefix(sql, "ALTER TABLE ") && strings.Contains(sql, " FOREIGN KEY (")
}

// tolerateOrphans lets a foreign key return although a row without its parent must stay. It then checks only new rows.
func tolerateOrphans(sql string) string {
	if !addsForeignKey(sql) {
		return sql
	}
	return buildFallbackSQL(sql, "foreign_key_violation", sql+" NOT VALID")
}

func buildFallbackSQL(sql, condition, fallbackSQL string) string {
	return saved.BuildBlockSQL("BEGIN\n" + sql + ";\nEXCEPTION WHEN " + condition + " THEN\n" + fallbackSQL + ";\nEND")
}

// tolerateMissingValues lets a unique column return without NOT NULL if rows were added, because no constant fits them.
func (r *Reverse) tolerateMissingValues(sql string) string {
	for _, t := range r.Tables {
		alterSQL := "ALTER TABLE " + string(t.Name)
		for _, c := range r.listRequiredUniqueColumns(t) {
			if sql == buildNotNullSQL(t.Name, c) {
				return buildFallbackSQL(sql, "not_null_violation", "NULL")
			}

			const primaryKeySQL = " PRIMARY KEY ("
			if strings.HasPrefix(sql, alterSQL+" ADD CONSTRAINT ") && strings.Contains(sql, primaryKeySQL) {
				return buildFallbackSQL(sql, "not_null_violation", strings.Replace(sql, primaryKeySQL, " UNIQUE (", 1))
			}
		}
	}
	return sql
}

func buildNotNullSQL(table saved.TableName, c saved.Column) string {
	return "ALTER TABLE " + string(table) + " ALTER COLUMN " + c.Name + " SET NOT NULL"
}

// listRequiredUniqueColumns returns the dropped columns that need a value of their own in each newer row.
func (r *Reverse) listRequiredUniqueColumns(t SavedTable) []saved.Column {
	if t.IsDropped() {
		return nil
	}
	return ops.Filter(t.ListDroppedColumns(), func(c saved.Column) bool {
		return c.IsRequired && !c.HasDefault && r.isUnique(t, c)
	})
}

// isUnique also finds the column in an index with an expression or a condition.
func (r *Reverse) isUnique(t SavedTable, c saved.Column) bool {
	hasColumn := func(key saved.UniqueKey) bool { return slices.Contains(key.Columns, c.Name) }
	if slices.ContainsFunc(t.UniqueKeys, hasColumn) {
		return true
	}

	name := ops.UnquoteName(c.Name)
	for _, sql := range r.Last {
		if !strings.HasPrefix(sql, "CREATE UNIQUE INDEX ") || !strings.Contains(sql, " ON "+string(t.Name)+" ") {
			continue
		}
		for _, statement := range script.Parse([]byte(sql)).Statements {
			for _, part := range statement.Node.GetIndexStmt().GetIndexParams() {
				if part.GetIndexElem().GetName() == name || slices.Contains(sqltree.ReferencedColumns(part), name) {
					return true
				}
			}
		}
	}
	return false
}
