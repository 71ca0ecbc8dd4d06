package reverse

import (
	"slices"

	pg "github.com/pganalyze/pg_query_go/v6"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/effects"
	"github.com/dbbot/dbbot/ops/pg/script"
	"github.com/dbbot/dbbot/ops/pg/sqltree"
	"github.com/dbbot/dbbot/ops/rows/saved"
)

// This file decides which values a file must save, and refuses the files whose values could not return.

// planValues sets the fields about values.
func (r *Reverse) planValues(file File) error {
	if err := checkStatements(file.Script); err != nil {
		return err
	}
	if err := checkReplacements(file); err != nil {
		return err
	}

	r.MayWrite = slices.ContainsFunc(file.Script.Statements, mayWrite)
	writes := readWrites(file)
	r.Additions = slices.Concat(writes.additions, r.listNarrowings(file))
	later := file.After.mapByID()
	for _, o := range file.Before.list(func(o *object) bool { return o.Kind == kindSequence && later[o.ID] == nil }) {
		r.Sequences = append(r.Sequences, SavedSequence{Name: o.Facts.Table, IsIdentity: o.Facts.IsGenerated})
	}

	losesColumn := map[uint32]bool{}
	for _, o := range file.Before {
		if o.Number > 0 && later[o.ID] == nil && !o.Facts.IsGenerated {
			losesColumn[o.OID] = true
		}
	}
	for _, table := range file.Before.list(func(o *object) bool { return o.Facts.HasRows }) {
		if err := r.planTable(writes, table, later[table.ID], losesColumn[table.OID]); err != nil {
			return err
		}
	}
	r.SavedStatements = writes.listSavedStatements(ops.Map(r.FilledTables, file.findNameAfter))
	r.FirstDrop = writes.findFirstDrop()

	writesRows := slices.ContainsFunc(listExecuted(file.Script), mayWrite)
	if (writesRows || len(r.Tables)+len(r.Sequences) > 0) && !file.Script.IsOnePlainTransaction() {
		return newReason("It does not run as one plain transaction, so dbbot cannot save the values that it changes.")
	}
	return nil
}

func listExecuted(file script.Script) []script.Statement {
	return slices.Concat(ops.Map(file.Statements, script.Statement.ExecutedStatements)...)
}

// checkStatements refuses the changes that no comparison of objects or rows shows.
func checkStatements(file script.Script) error {
	if file.ParseError != "" {
		return newReason("dbbot could not analyse it.")
	}

	for _, s := range listExecuted(file) {
		movesSequence := s.Node.GetTruncateStmt().GetRestartSeqs()
		if s.Node.GetCreateFunctionStmt() == nil {
			sqltree.Walk(s.Node, func(n *pg.Node) {
				isSetval := sqltree.UnqualifiedName(n.GetFuncCall().GetFuncname()) == "setval"
				movesSequence = movesSequence || isSetval || n.GetDefElem().GetDefname() == "restart"
			})
		}
		if movesSequence {
			return newReason("It moves a sequence, whose earlier position may no longer be free.")
		}
	}
	return nil
}

// checkReplacements refuses a file after which a name has other values, because an equal schema would hide that. A
// replaced column is dropped and added again: see listRenames.
func checkReplacements(file File) error {
	later := file.After.mapByID()
	hasContent := func(o *object) bool { return o.Kind != kindColumn && slices.Contains(kindsWithContent, o.Kind) }
	for _, o := range file.Before.list(hasContent) {
		successor := file.After[o.Key]
		switch {
		case o.Kind == kindExtension && later[o.ID] == nil:
			return newReason("It drops %s, whose data dbbot cannot save.", describeKey(o.Key))
		case successor != nil && successor.ID != o.ID:
			return newReason("It replaces %s by another one of that name.", describeKey(o.Key))
		}
	}
	return nil
}

func listAdditions(file File) (additions []Addition) {
	earlier := file.Before.mapByID()
	for _, o := range file.After.list(func(o *object) bool { return earlier[o.ID] == nil }) {
		switch {
		case o.Facts.HasRows:
			additions = append(additions, Addition{Table: o.nameTable()})
		case o.Kind == kindColumn && !o.Facts.IsGenerated && earlier[file.After[o.Parent].ID] != nil:
			key := chooseKey(file.After, file.After[o.Parent], nil)
			additions = append(additions, Addition{Table: o.nameTable(), Column: o.Name, Key: key.columns})
		}
	}
	return additions
}

// withWritesOfCode adds the tables that blocks and functions name. A loop or a condition may reach those writes only
// with the real rows. It omits the tables without a key, because they would take the undo from a file that skips them.
func (f File) withWritesOfCode() File {
	writes := readWrites(f)
	inCode := ops.Filter(writes.all, func(e effects.Effect) bool {
		return e.WritesRows() && (e.IsInCode || f.Script.Statements[e.Statement].Tag == "DO")
	})

	isNamed := func(o *object) bool {
		return o.Facts.HasRows && slices.ContainsFunc(inCode, func(e effects.Effect) bool {
			isOfSchema := e.Table.GetSchemaname() == "" || e.TableKey() == o.nameTable().FormatKey()
			return isOfSchema && isOfTable(e, o.nameTable())
		})
	}
	f.WrittenTables = slices.Clone(f.WrittenTables)
	for _, table := range f.Before.list(isNamed) {
		if len(chooseKey(f.Before, table, nil).columns) > 0 {
			f.WrittenTables = ops.AppendNew(f.WrittenTables, table.OID)
		}
	}
	return f
}

// planTable gets nil as after if the file drops the table.
func (r *Reverse) planTable(writes fileWrites, table, after *object, losesColumn bool) error {
	isWritten := slices.Contains(writes.WrittenTables, table.OID)
	if after == nil {
		return r.addTable(writes, table, isWritten, byCopy)
	}

	names := []saved.TableName{table.nameTable(), after.nameTable()}
	isRewritten := after.Facts.FileNode != table.Facts.FileNode
	if isRewritten && !isWritten && r.isOnlyCast(writes, names...) {
		r.CastTables = append(r.CastTables, table.nameTable())
		isRewritten = false
	}
	isWritten = isWritten || isRewritten
	isFilled := isWritten && writes.isFilled(names...)
	if isFilled {
		r.FilledTables = append(r.FilledTables, table.nameTable())
		isWritten = slices.ContainsFunc(writes.all, func(e effects.Effect) bool {
			return writes.changesOldValues(e) && isOfTable(e, names...)
		})
	}

	switch {
	case losesColumn, isWritten && !isFilled && (isRewritten || writes.mustCopy(names...)):
		return r.addTable(writes, table, isWritten, byCopy)
	case isWritten:
		return r.addTable(writes, table, true, byStatement)
	}
	return nil
}

// findNameAfter returns the name that a surviving table has after the file.
func (f File) findNameAfter(name saved.TableName) saved.TableName {
	return f.After.mapByID()[f.Before.findTable(name).ID].nameTable()
}
