package reverse

import (
	"slices"
	"strings"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/effects"
	"github.com/dbbot/dbbot/ops/pg/script"
	"github.com/dbbot/dbbot/ops/pg/sqltree"
	"github.com/dbbot/dbbot/ops/rows/relation"
	"github.com/dbbot/dbbot/ops/rows/saved"
)

// This file reads from the text of a file how its writes can be saved. It goes by names without schemas, so the proof
// and the real run check its result.

// fileWrites is what the statements of a file do, by their indexes.
type fileWrites struct {
	File
	earlier     map[string]*object // by ID
	additions   []Addition
	all         []effects.Effect
	byStatement map[int][]effects.Effect

	functions  []string // of the application, without schemas and quotes
	isReadable bool     // the text shows all updates
}

func readWrites(file File) fileWrites {
	w := fileWrites{File: file, additions: listAdditions(file), byStatement: map[int][]effects.Effect{}}
	w.earlier = file.Before.mapByID()
	w.all = effects.NewReader(nil).ReadFile("", file.Script)
	for _, e := range w.all {
		w.byStatement[e.Statement] = append(w.byStatement[e.Statement], e)
	}

	mayFire := func(o *object) bool {
		isOfWrittenTable := o.Facts.EnableSQL != "" && slices.Contains(file.WrittenTables, o.Facts.TableOID)
		return isOfWrittenTable && (o.Facts.FiresOnUpdate || file.Before[o.Parent] == nil)
	}
	hasTriggers := len(file.Before.list(mayFire))+len(file.After.list(mayFire)) > 0

	for _, o := range file.After.list(func(o *object) bool { return o.Kind == kindFunction }) {
		w.functions = append(w.functions, ops.UnquoteName(o.Name))
	}
	w.isReadable = !hasTriggers && !slices.ContainsFunc(w.all, func(e effects.Effect) bool {
		return w.runsUnreadCode(e) || w.needsCopy(e)
	})
	return w
}

func (f fileWrites) runsUnreadCode(e effects.Effect) bool {
	return e.Is(effects.Unknown) || (e.Is(effects.Call) && slices.Contains(f.functions, e.Name))
}

func isOfTable(e effects.Effect, names ...saved.TableName) bool {
	suffix := "." + sqltree.QuoteIdentifier(e.Table.GetRelname())
	isSame := func(name saved.TableName) bool { return strings.HasSuffix(string(name), suffix) }
	return e.Table != nil && slices.ContainsFunc(names, isSame)
}

// findPlainWrite returns the first write of a statement that is one INSERT, UPDATE or DELETE, and nothing else.
func (f fileWrites) findPlainWrite(statement int) (_ effects.Effect, isPlain bool) {
	writes := ops.Filter(f.byStatement[statement], effects.Effect.WritesRows)
	tag := f.Script.Statements[statement].Tag
	if len(writes) == 0 || !slices.Contains([]string{"INSERT", "UPDATE", "DELETE"}, tag) {
		return effects.Effect{}, false
	}

	isOther := func(e effects.Effect) bool { return e.Table != writes[0].Table || e.Action != writes[0].Action }
	return writes[0], !slices.ContainsFunc(writes, isOther)
}

// isAddition reports whether the effect concerns a new table, or a new column.
func (f fileWrites) isAddition(e effects.Effect) bool {
	return slices.ContainsFunc(f.additions, func(a Addition) bool {
		return isOfTable(e, a.Table) && (a.Column == "" || f.fillsNewColumn(e, a))
	})
}

// fillsNewColumn goes by the name that the column has at first, because it may get that of a dropped column later.
func (f fileWrites) fillsNewColumn(e effects.Effect, a Addition) bool {
	if !e.Is(effects.Update) {
		return false
	}

	table := f.earlier[f.After.findTable(a.Table).ID]
	isOld := f.Before["COLUMN "+table.Facts.Table+"."+sqltree.QuoteIdentifier(e.Name)] != nil
	isAdded := slices.ContainsFunc(f.all, func(other effects.Effect) bool {
		addsColumn := other.Is(effects.Create) && other.Object == effects.Column
		return addsColumn && other.Name == e.Name && isOfTable(other, a.Table)
	})
	return !isOld && (isAdded || ops.UnquoteName(a.Column) == e.Name)
}

func (f fileWrites) changesOldValues(e effects.Effect) bool {
	return e.Is(effects.Update, effects.Delete, effects.Truncate) && !f.isAddition(e)
}

// needsCopy is true for a change whose rows dbbot cannot find beforehand.
func (f fileWrites) needsCopy(e effects.Effect) bool {
	if !f.changesOldValues(e) {
		return false
	}
	_, isPlain := f.findPlainWrite(e.Statement)
	return !isPlain
}

// isFilled reports whether the updates of a table's new columns need no saving. They hide other writes from the
// saver. So the table must get no rows, and the lock of the new column must precede its other changes.
func (f fileWrites) isFilled(names ...saved.TableName) bool {
	hasNewColumn := false
	for _, e := range ops.Filter(f.all, func(e effects.Effect) bool { return isOfTable(e, names...) }) {
		if e.Is(effects.Insert, effects.Retype) || (f.changesOldValues(e) && !hasNewColumn) {
			return false
		}
		hasNewColumn = hasNewColumn || (e.Is(effects.Create) && e.Object == effects.Column)
	}
	return hasNewColumn && f.isReadable
}

// mustCopy reports whether a written table needs a copy, because more than plain statements may change its rows.
func (f fileWrites) mustCopy(names ...saved.TableName) bool {
	own := ops.Filter(f.all, func(e effects.Effect) bool { return e.WritesRows() && isOfTable(e, names...) })
	if len(own) > 0 {
		return slices.ContainsFunc(own, func(e effects.Effect) bool {
			_, isPlain := f.findPlainWrite(e.Statement)
			return !isPlain && (!e.Is(effects.Insert) || e.IsInCode || f.Script.Statements[e.Statement].Tag == "DO")
		})
	}

	for i, s := range f.Script.Statements {
		if _, isPlain := f.findPlainWrite(i); !isPlain && mayWrite(s) {
			return true
		}
	}
	return false
}

// listSavedStatements returns the plain updates and deletions, except for those that need no saving.
func (f fileWrites) listSavedStatements(filledTables []saved.TableName) (statements []int) {
	for i := range f.Script.Statements {
		write, isPlain := f.findPlainWrite(i)
		if !isPlain || write.Is(effects.Insert) || f.isAddition(effects.Effect{Table: write.Table}) {
			continue
		}
		if !isOfTable(write, filledTables...) || slices.ContainsFunc(f.byStatement[i], f.changesOldValues) {
			statements = append(statements, i)
		}
	}
	return statements
}

// skipUnassignedColumns spares the saver columns that cannot change, which may be large.
func (f fileWrites) skipUnassignedColumns(t *SavedTable) {
	isAssigned := map[string]bool{}
	for _, e := range f.all {
		renamesColumn := e.Is(effects.Rename) && (e.Object == effects.Column || e.IsOfRelation())
		if !f.isReadable || e.Is(effects.Delete) || renamesColumn {
			return
		}
		isAssigned[e.Name] = isAssigned[e.Name] || e.Is(effects.Update, effects.Retype)
	}

	// The saver takes a row with another key for a deleted and a new one, which need all columns.
	mayChangeKey := slices.ContainsFunc(t.ListKey(), func(c saved.Column) bool {
		return isAssigned[ops.UnquoteName(c.Name)] && !f.widensKey(*t, c)
	})
	t.SkipsColumns = !mayChangeKey && !f.mayAddRowsOrCascadeKeys(*t)

	for i, c := range t.Columns {
		mayCascade := slices.ContainsFunc(t.ForeignKeys, func(key saved.ForeignKey) bool {
			return slices.Contains(key.Columns, c.Name)
		})
		t.Columns[i].IsSkipped = !c.IsKey && !mayCascade && !isAssigned[ops.UnquoteName(c.Name)]
	}
}

// widensKey reports whether the file only casts an integer of the key, so that each row keeps its key.
func (f fileWrites) widensKey(t SavedTable, c saved.Column) bool {
	return slices.Contains(integerTypes, c.Type) && !slices.ContainsFunc(f.all, func(e effects.Effect) bool {
		return e.AssignsValues() && e.Name == ops.UnquoteName(c.Name) && isOfTable(e, t.Name)
	})
}

func (f fileWrites) mayAddRowsOrCascadeKeys(t SavedTable) bool {
	keyColumns := ops.Map(t.ListKey(), getNameBefore)
	return slices.ContainsFunc(f.all, func(e effects.Effect) bool {
		mayCascade := e.Is(effects.Update) && slices.ContainsFunc(t.ForeignKeys, func(key saved.ForeignKey) bool {
			return key.Table == t.Name && ops.ContainsAny(key.Columns, keyColumns) && isOfTable(e, key.ReferencedTable)
		})
		return mayCascade || e.Is(effects.Truncate) || (e.Is(effects.Insert) && !f.isAddition(e))
	})
}

// findFirstWrite returns the first statement that may write or rewrite a table, or else the number of statements.
func (f fileWrites) findFirstWrite(t SavedTable) int {
	if !t.IsRewritten && !slices.Contains(f.WrittenTables, f.Before.findTable(t.Name).OID) {
		return len(f.Script.Statements)
	}

	first, _ := ops.Find(f.all, func(e effects.Effect) bool {
		mayRewrite := e.Is(effects.Retype, effects.Create, effects.Alter) && e.Command != nil
		if isOfTable(e, t.Name, t.NameAfter) {
			return e.WritesRows() || mayRewrite
		}
		return f.runsUnreadCode(e) || f.changesOldValues(e) || (!f.isReadable && e.WritesRows())
	})
	return first.Statement
}

// listAssignments returns the surviving columns of each statement that sets several.
func (f fileWrites) listAssignments(t SavedTable) (assignments [][]string) {
	for i := range f.Script.Statements {
		isAssigned := func(c saved.Column) bool {
			return slices.ContainsFunc(f.byStatement[i], func(e effects.Effect) bool {
				isOfColumn := e.Name == ops.UnquoteName(c.Name) || e.Name == ops.UnquoteName(c.NameAfter)
				return e.Is(effects.Update) && isOfColumn && isOfTable(e, t.Name, t.NameAfter)
			})
		}

		columns := ops.Map(ops.Filter(t.ListSurvivingColumns(), isAssigned), getNameBefore)
		isKnown := slices.ContainsFunc(assignments, func(known []string) bool { return slices.Equal(known, columns) })
		if len(columns) > 1 && !isKnown {
			assignments = append(assignments, columns)
		}
	}
	return assignments
}

// mayAssign is false for a column that only a trigger can change. It ignores the table, which may be a partition.
func (f fileWrites) mayAssign(c saved.Column) bool {
	return slices.ContainsFunc(f.all, func(e effects.Effect) bool {
		isOfColumn := e.Name == "" || e.Name == ops.UnquoteName(c.Name) || e.Name == ops.UnquoteName(c.NameAfter)
		return f.runsUnreadCode(e) || (e.Is(effects.Update, effects.Retype) && isOfColumn)
	})
}

func (f fileWrites) mayWriteDirectly(t SavedTable) bool {
	return slices.ContainsFunc(f.all, func(e effects.Effect) bool {
		return f.runsUnreadCode(e) || ((e.WritesRows() || e.Is(effects.Retype)) && isOfTable(e, t.Name, t.NameAfter))
	})
}

// listConversions returns those of the surviving columns. A condition counts only if it fits the table under both its
// names, because it is tested before and during the undo.
func (f fileWrites) listConversions(t SavedTable) (conversions []saved.Conversion) {
	var key []string
	for _, c := range t.ListKey() {
		key = append(key, ops.UnquoteName(c.Name), ops.UnquoteName(c.NameAfter))
	}

	for i := range f.Script.Statements {
		own := ops.Filter(f.byStatement[i], func(e effects.Effect) bool { return isOfTable(e, t.Name, t.NameAfter) })
		for _, conversion := range saved.ListConversions(own, key) {
			column, survives := ops.Find(t.ListSurvivingColumns(), func(c saved.Column) bool {
				return conversion.Column == ops.UnquoteName(c.Name) || conversion.Column == ops.UnquoteName(c.NameAfter)
			})
			if !keepsColumnsOf(t, conversion.ConditionSQL) {
				conversion.ConditionSQL = ""
			}
			if survives {
				conversion.Column = column.Name
				conversions = append(conversions, conversion)
			}
		}
	}
	return conversions
}

func keepsColumnsOf(t SavedTable, conditionSQL string) bool {
	kept := ops.Filter(t.Columns, func(c saved.Column) bool { return c.Name == c.NameAfter })
	names := ops.Map(kept, func(c saved.Column) string { return ops.UnquoteName(c.Name) })
	return relation.ContainsAll(names, sqltree.ReferencedColumns(sqltree.ParseExpression(conditionSQL)))
}

func getNameBefore(c saved.Column) string { return c.Name }

// findFirstDrop returns the first statement that may drop values, or change a name or a setting.
func (f fileWrites) findFirstDrop() int {
	first, _ := ops.Find(f.all, func(e effects.Effect) bool {
		dropsRule := (e.Object == effects.Constraint || e.Object == effects.Index) && !e.Cascades
		maySet := e.Is(effects.Other) || e.Name == "set_config" || f.runsUnreadCode(e)
		return maySet || e.Is(effects.Rename, effects.DropDefault) || (e.Is(effects.Drop) && !dropsRule)
	})
	return first.Statement
}

func mayWrite(s script.Statement) bool {
	n := s.Node
	runsOtherCode := n.GetDoStmt() != nil || n.GetCallStmt() != nil || n.GetExecuteStmt() != nil
	return sqltree.UsesPlanner(n) || runsOtherCode || n.GetCopyStmt() != nil || n.GetTruncateStmt() != nil
}
