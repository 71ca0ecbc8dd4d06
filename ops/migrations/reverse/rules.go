package reverse

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/sqltree"
	"github.com/dbbot/dbbot/ops/rows/saved"
)

// An undo gives a table its earlier default or trigger. The rows that were written under the file's own keep their
// form, so they are counted and named.

// ChangedRule is a default or a trigger that the file has changed or dropped. It has the names from after the file.
type ChangedRule struct {
	Table   saved.TableName
	Column  string // of a default
	Trigger string

	ConditionSQL string // for the rows t that it may have affected
	IsLocked     bool   // the reverse locks the table
}

func listChangedRules(file File) (rules []ChangedRule) {
	later := file.After.mapByID()
	survives := func(o *object) bool { return o.Kind == kindColumn && later[o.ID] != nil }
	for _, column := range file.Before.list(survives) {
		if after := later[column.ID]; file.changesDefault(column, after) {
			table := after.nameTable()
			rules = append(rules,
				ChangedRule{Table: table, Column: after.Name, ConditionSQL: buildHasDefaultSQL(after), IsLocked: true})
		}
	}

	fires := func(o *object) bool { return o.Kind == kindTrigger && o.Facts.EnableSQL != "" }
	for _, trigger := range file.Before.list(fires) {
		table := later[file.Before[trigger.Parent].ID]
		isReplaced := file.replacesTrigger(trigger, later)
		if table != nil && table.Kind == kindTable && (isReplaced || file.changesFunctionOf(trigger)) {
			rules = append(rules, ChangedRule{
				Table:        table.nameTable(),
				Trigger:      trigger.Name,
				ConditionSQL: "true",
				IsLocked:     isReplaced && table.Facts.IsOwned,
			})
		}
	}
	return rules
}

// changesDefault is false if only its type, or the name of a sequence in it, has changed.
func (f File) changesDefault(before, after *object) bool {
	earlier := f.Before["DEFAULT OF "+before.Key]
	later := f.After["DEFAULT OF "+after.Key]
	isKept := earlier != nil && later != nil && earlier.ID == later.ID
	if isKept || after.Facts.IsGenerated || before.Facts.DefaultSQL == after.Facts.DefaultSQL {
		return false
	}
	return removeCast(before.Facts.DefaultSQL) != removeCast(after.Facts.DefaultSQL)
}

// removeCast returns a constant without its type, and any other expression as it is.
func removeCast(sql string) string {
	if value := sqltree.WithoutCast(sqltree.ParseExpression(sql)); value.GetAConst() != nil {
		return sqltree.ExpressionSQL(value)
	}
	return sql
}

// buildHasDefaultSQL returns a condition: t may have got the column's default.
func buildHasDefaultSQL(column *object) string {
	defaultSQL := column.Facts.DefaultSQL
	switch {
	case defaultSQL == "":
		return "t." + column.Name + " IS NULL"
	case sqltree.WithoutCast(sqltree.ParseExpression(defaultSQL)).GetAConst() != nil:
		return fmt.Sprintf("t.%s::text IS NOT DISTINCT FROM (%s)::%s::text", column.Name, defaultSQL, column.Facts.Type)
	}
	return "true"
}

// replacesTrigger reports whether the trigger is gone or disabled, or has another definition. A rename is no change.
func (f File) replacesTrigger(trigger *object, later map[string]*object) bool {
	if successor := f.After[trigger.Key]; successor != nil {
		return successor.Sum != trigger.Sum || successor.Facts.EnableSQL == ""
	}
	renamed := later[trigger.ID]
	return renamed == nil || renamed.Facts.EnableSQL == ""
}

// changesFunctionOf compares only the bodies, because another name or search path writes the same rows.
func (f File) changesFunctionOf(trigger *object) bool {
	after := f.After[trigger.Key]
	return after != nil && f.Before.findBody(trigger.Facts.FunctionOID) != f.After.findBody(after.Facts.FunctionOID)
}

func (r Reading) findBody(function uint32) (body string) {
	for _, o := range r.list(func(o *object) bool { return o.Kind == kindFunction && o.OID == function }) {
		_, body, _ = strings.Cut(o.CreateSQL, "\nAS ")
	}
	return body
}

// listDroppedKeys returns the unique keys that the reverse brings back to surviving tables.
func (r *Reverse) listDroppedKeys(file File) map[saved.TableName][]saved.UniqueKey {
	keys := map[saved.TableName][]saved.UniqueKey{}
	for _, created := range r.CreatedKeys {
		index := file.Before[created]
		if index == nil || !index.Facts.IsUnique {
			continue
		}

		table := file.Before[index.Parent]
		for _, unique := range listUniqueIndexes(file.Before, table) {
			if name := table.nameTable(); unique.objectKey == created {
				rule := saved.Rule{ObjectKey: created, ReturnsLast: true}
				keys[name] = append(keys[name], saved.UniqueKey{Columns: unique.columns, Rule: rule})
			}
		}
	}
	return keys
}

// countRowsUnder names the rows that were added or edited since the file, and that the rule may have affected.
func (c *counter) countRowsUnder(ctx context.Context, r *Reverse, rule ChangedRule) saved.Count {
	found := saved.Count{Table: rule.Table, Column: describeName(rule.Column), Reason: saved.UnderDefault}
	if rule.Trigger != "" {
		found.Reason = saved.UnderTrigger
		found.Rule = describeName(rule.Trigger)
	}

	conditions := []string{r.Snapshot.BuildIsLaterSQL("t"), c.buildIsLaterSQL("t"), rule.ConditionSQL}
	return c.NameLiveRows(ctx, found, rule.Table, strings.Join(conditions, " AND "))
}

// writesTable reports whether the return of the saved rows writes rows of a table.
func (r *Reverse) writesTable(name saved.TableName) bool {
	return slices.ContainsFunc(r.Tables, func(t SavedTable) bool { return t.Name == name && t.HasSavedRows() })
}

// markDerivedTables finds the tables that neither a statement nor a foreign key writes, so that a trigger must do it.
func (r *Reverse) markDerivedTables(file fileWrites) {
	names := ops.Map(r.Tables, getName)
	fires := func(o *object) bool {
		table := saved.TableName(strings.TrimPrefix(o.Parent, "TABLE "))
		return o.Facts.EnableSQL != "" && slices.Contains(names, table)
	}
	hasTriggers := len(file.Before.list(fires))+len(file.After.list(fires)) > 0

	for i, t := range r.Tables {
		followsKey := slices.ContainsFunc(t.ForeignKeys, func(key saved.ForeignKey) bool {
			return key.Table == t.Name && !key.OnDelete.Refuses() && slices.Contains(names, key.ReferencedTable)
		})
		r.Tables[i].IsDerived = t.IsWritten && hasTriggers && !followsKey && !file.mayWriteDirectly(t)
	}
}
