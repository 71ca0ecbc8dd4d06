package reverse

import (
	"slices"
	"strings"

	pg "github.com/pganalyze/pg_query_go/v6"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/sql/script"
	"github.com/dbbot/dbbot/ops/sql/sqltree"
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
	r.Additions = listAdditions(file)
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
		if err := r.planTable(file, table, later, losesColumn[table.OID]); err != nil {
			return err
		}
	}

	writesRows := slices.ContainsFunc(listExecuted(file.Script), mayWrite)
	if (writesRows || len(r.Tables)+len(r.Sequences) > 0) && !file.Script.IsOnePlainTransaction() {
		return newReason("It does not run as one plain transaction, so dbbot cannot save the values that it changes.")
	}
	return nil
}

func listExecuted(file script.Script) []script.Statement {
	return slices.Concat(ops.Map(file.Statements, script.Statement.ExecutedStatements)...)
}

func mayWrite(s script.Statement) bool {
	return sqltree.UsesPlanner(s.Node) || runsOtherCode(s) || s.Node.GetTruncateStmt() != nil
}

func runsOtherCode(s script.Statement) bool {
	n := s.Node
	return n.GetDoStmt() != nil || n.GetCallStmt() != nil || n.GetExecuteStmt() != nil || n.GetCopyStmt() != nil
}

// checkStatements refuses the changes that no comparison of objects or rows shows.
func checkStatements(file script.Script) error {
	if file.ParseError != "" {
		return newReason("dbbot could not analyse it.")
	}

	for _, s := range listExecuted(file) {
		if sqltree.HasAlterCommand(s.Node, pg.AlterTableType_AT_AlterColumnType) {
			return newReason("It sets the type of a column, and dbbot does not reverse that.")
		}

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

// checkReplacements refuses a file after which a name has other values, because an equal schema would hide that.
func checkReplacements(file File) error {
	later := file.After.mapByID()
	for _, o := range file.Before.list(func(o *object) bool { return slices.Contains(kindsWithContent, o.Kind) }) {
		key := o.Key
		if table := file.Before[o.Parent]; o.Kind == kindColumn && later[table.ID] != nil {
			key = "COLUMN " + later[table.ID].Facts.Table + "." + o.Name
		}

		successor := file.After[key]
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
			additions = append(additions, Addition{Table: o.Facts.Table})
		case o.Kind == kindColumn && !o.Facts.IsGenerated && earlier[file.After[o.Parent].ID] != nil:
			additions = append(additions, Addition{Table: o.Facts.Table, Column: o.Name})
		}
	}
	return additions
}

func (r *Reverse) planTable(file File, table *object, later map[string]*object, losesColumn bool) error {
	after := later[table.ID]
	isWritten := slices.Contains(file.WrittenTables, table.OID)
	isWritten = isWritten || (after != nil && after.Facts.FileNode != table.Facts.FileNode)
	if isWritten && after != nil && r.hasNewColumn(after) && r.onlyFillsNewColumns(file) {
		r.FilledTables = append(r.FilledTables, table.Facts.Table)
		isWritten = false
	}

	if after == nil || isWritten || losesColumn {
		return r.addTable(file, table, isWritten)
	}
	return nil
}

func (r *Reverse) hasNewColumn(table *object) bool {
	return slices.ContainsFunc(r.Additions, func(a Addition) bool { return a.Table == table.Facts.Table })
}

// onlyFillsNewColumns reports whether all writes of the file assign only to new columns, or insert into new tables.
func (r *Reverse) onlyFillsNewColumns(file File) bool {
	isFill := true
	checkWrite := func(table *pg.RangeVar, targets []*pg.Node, isUpdate bool) {
		name := sqltree.QuoteIdentifier(table.GetRelname())
		isNew := func(column string) bool {
			return slices.ContainsFunc(r.Additions, func(a Addition) bool {
				return strings.HasSuffix(a.Table, "."+name) && a.Column == column
			})
		}
		isOld := func(target *pg.Node) bool { return !isNew(sqltree.QuoteIdentifier(target.GetResTarget().GetName())) }
		isFill = isFill && (isNew("") || (isUpdate && !slices.ContainsFunc(targets, isOld)))
	}

	ownFunctions := file.After.list(func(o *object) bool { return o.Kind == kindFunction })
	for _, s := range ops.Filter(file.Script.Statements, mayWrite) {
		isFill = isFill && sqltree.UsesPlanner(s.Node)
		sqltree.Walk(s.Node, func(n *pg.Node) {
			switch part := n.GetNode().(type) {
			case *pg.Node_UpdateStmt:
				checkWrite(part.UpdateStmt.GetRelation(), part.UpdateStmt.GetTargetList(), true)
			case *pg.Node_InsertStmt:
				checkWrite(part.InsertStmt.GetRelation(), nil, false)
			case *pg.Node_DeleteStmt, *pg.Node_MergeStmt:
				isFill = false
			case *pg.Node_FuncCall:
				name := sqltree.QuoteIdentifier(sqltree.UnqualifiedName(part.FuncCall.GetFuncname()))
				isFill = isFill && !slices.ContainsFunc(ownFunctions, func(o *object) bool { return o.Name == name })
			}
		})
	}

	mayFire := func(o *object) bool {
		isOfWrittenTable := o.Facts.EnableSQL != "" && slices.Contains(file.WrittenTables, o.Facts.TableOID)
		return isOfWrittenTable && (o.Facts.FiresOnUpdate || file.Before[o.Parent] == nil)
	}
	return isFill && len(file.Before.list(mayFire))+len(file.After.list(mayFire)) == 0
}
