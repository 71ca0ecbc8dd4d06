package breaking

import (
	"cmp"
	"slices"
	"strings"

	pg "github.com/pganalyze/pg_query_go/v6"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrate/models"
	"github.com/dbbot/dbbot/ops/review/lint/schema"
	"github.com/dbbot/dbbot/ops/sql/script"
	"github.com/dbbot/dbbot/ops/sql/sqltree"
)

// Need says why new code may fail until a file has run. The zero value means that the file can run after the release.
type Need struct {
	Kind NeedKind
	Name string // of the column or the restriction, for people
}

type NeedKind string

const (
	NeedsOtherChange   NeedKind = "other change"   // the file does more than drop
	NeedsNewName       NeedKind = "new name"       // the file renames something
	NeedsNoValue       NeedKind = "no value"       // new code does not fill a required column that the file drops
	NeedsNoRestriction NeedKind = "no restriction" // the file drops a constraint, a trigger or a policy
	NeedsDroppedObject NeedKind = "dropped object" // the models of the new code still have what the file drops
)

// ListNeeds has one result for each file. facts describe the database before the first. used has the columns in the
// models of the new code, if they are known.
func ListNeeds(facts schema.Facts, files []script.Script, used []models.Column) (needs []Need) {
	state := schema.NewState(facts)
	for _, file := range files {
		state.ResetSessionForFile()
		needs = append(needs, findNeed(state.Facts, file, used))

		for i, statement := range file.Statements {
			for _, executed := range statement.ExecutedStatements() {
				executed.Node = state.QualifyNames(executed.Node)
				state.Apply(executed, i)
			}
		}
	}
	return needs
}

func findNeed(facts schema.Facts, file script.Script, used []models.Column) (need Need) {
	if file.ParseError != "" || file.RefusalReason != "" || len(file.Statements) == 0 {
		return Need{Kind: NeedsOtherChange}
	}

	drops := collectDrops(facts, file)
	for _, s := range file.Statements {
		need = cmp.Or(need, drops.checkStatement(s.Node))
	}
	return cmp.Or(need, drops.checkModels(used))
}

// fileDrops has what a file drops, and what new code therefore does not use. The maps have the keys of tables.
type fileDrops struct {
	facts   schema.Facts
	tables  map[string]bool
	columns map[string][]string
}

func collectDrops(facts schema.Facts, file script.Script) fileDrops {
	drops := fileDrops{facts: facts, tables: map[string]bool{}, columns: map[string][]string{}}
	for _, s := range file.Statements {
		if drop := s.Node.GetDropStmt(); drop.GetRemoveType() == pg.ObjectType_OBJECT_TABLE {
			for _, object := range drop.GetObjects() {
				drops.tables[facts.KeyOfNode(object)] = true
			}
		}

		for _, command := range sqltree.AlterCommands(s.Node) {
			if command.GetSubtype() == pg.AlterTableType_AT_DropColumn {
				table := facts.KeyOfRelation(s.Node.GetAlterTableStmt().GetRelation())
				drops.columns[table] = append(drops.columns[table], command.GetName())
			}
		}
	}
	return drops
}

func (f fileDrops) dropsAnyOf(table string, columns []string) bool {
	isDropped := func(column string) bool { return slices.Contains(f.columns[table], column) }
	return f.tables[table] || slices.ContainsFunc(columns, isDropped)
}

func (f fileDrops) checkModels(used []models.Column) Need {
	for _, column := range used {
		table := f.facts.KeyOfRelation(&pg.RangeVar{Schemaname: column.Schema, Relname: column.Table})
		name := schema.DisplayName(table)

		switch {
		case f.tables[table]:
			return Need{Kind: NeedsDroppedObject, Name: name}
		case slices.Contains(f.columns[table], column.Name):
			return Need{Kind: NeedsDroppedObject, Name: name + "." + ops.PrintableName(column.Name)}
		}
	}
	return Need{}
}

func (f fileDrops) checkStatement(node *pg.Node) (need Need) {
	switch n := node.GetNode().(type) {
	case *pg.Node_TransactionStmt:
	case *pg.Node_VariableSetStmt:
		if n.VariableSetStmt.GetName() == "search_path" { // later names would mean other tables
			need.Kind = NeedsOtherChange
		}
	case *pg.Node_RenameStmt:
		need.Kind = NeedsNewName
	case *pg.Node_DropStmt:
		for _, object := range n.DropStmt.GetObjects() {
			need = cmp.Or(need, f.checkDrop(n.DropStmt.GetRemoveType(), object))
		}
	case *pg.Node_AlterTableStmt:
		table := f.facts.KeyOfRelation(n.AlterTableStmt.GetRelation())
		for _, command := range n.AlterTableStmt.GetCmds() {
			need = cmp.Or(need, f.checkAlterCommand(table, command.GetAlterTableCmd()))
		}
	default:
		need.Kind = NeedsOtherChange
	}
	return need
}

func (f fileDrops) checkDrop(kind pg.ObjectType, object *pg.Node) Need {
	switch kind {
	case pg.ObjectType_OBJECT_TABLE:
		return f.checkDroppedTable(f.facts.KeyOfNode(object))
	case pg.ObjectType_OBJECT_INDEX:
		key := f.facts.KeyOfNode(object)
		table := f.facts.TableOfIndex(key)
		_, name := schema.SplitKey(key)
		if index, _ := f.facts.Tables[table].Index(name); index.Unique && !f.dropsAnyOf(table, index.Columns) {
			return newRestrictionNeed(name)
		}
	case pg.ObjectType_OBJECT_TRIGGER, pg.ObjectType_OBJECT_POLICY, pg.ObjectType_OBJECT_RULE:
		names := sqltree.NameParts(object)
		last := len(names) - 1
		if !f.tables[f.facts.KeyOfNameParts(names[:last])] {
			return newRestrictionNeed(names[last])
		}
	}
	return Need{}
}

func (f fileDrops) checkDroppedTable(table string) Need {
	if constraint, isFound := ops.Find(f.facts.Tables[table].Constraints, f.preventsDeletes); isFound {
		return newRestrictionNeed(constraint.Name)
	}

	for _, other := range f.facts.ReferencingTables(table) { // CASCADE drops their foreign keys
		for _, constraint := range f.facts.Tables[other].Constraints {
			if constraint.ReferencedTable == table && !f.dropsAnyOf(other, constraint.Columns) {
				return newRestrictionNeed(constraint.Name)
			}
		}
	}
	return Need{}
}

func (f fileDrops) checkAlterCommand(table string, command *pg.AlterTableCmd) Need {
	switch {
	case f.tables[table]: // Drizzle first turns its row security off
		return Need{}
	case command.GetSubtype() == pg.AlterTableType_AT_DropColumn:
		return f.checkDroppedColumn(table, command.GetName())
	case command.GetSubtype() != pg.AlterTableType_AT_DropConstraint:
		return Need{Kind: NeedsOtherChange}
	}

	constraint, _ := f.facts.Tables[table].Constraint(command.GetName())
	if !f.dropsAnyOf(table, constraint.Columns) {
		return newRestrictionNeed(command.GetName())
	}
	return Need{}
}

func (f fileDrops) checkDroppedColumn(key, name string) Need {
	table := f.facts.Tables[key]
	column, _ := table.Column(name)
	if column.NotNull && !column.HasDefault && column.Sequence == "" {
		return Need{Kind: NeedsNoValue, Name: schema.DisplayName(key) + "." + ops.PrintableName(name)}
	}

	for _, constraint := range table.Constraints {
		mayRefuseNull := strings.Contains(strings.ToUpper(constraint.Definition), "NULL")
		mayRefuseRows := constraint.Kind == schema.CheckConstraint && mayRefuseNull
		if slices.Contains(constraint.Columns, name) && (mayRefuseRows || f.preventsDeletes(constraint)) {
			return newRestrictionNeed(constraint.Name)
		}
	}
	return Need{}
}

// preventsDeletes is true if old references, which new code no longer removes, keep it from deleting rows.
func (f fileDrops) preventsDeletes(c schema.Constraint) bool {
	hasAction := strings.Contains(c.Definition, "ON DELETE CASCADE") || strings.Contains(c.Definition, "ON DELETE SET")
	return c.Kind == schema.ForeignKey && !hasAction && !f.tables[c.ReferencedTable]
}

func newRestrictionNeed(name string) Need {
	return Need{Kind: NeedsNoRestriction, Name: ops.PrintableName(name)}
}
