package schema

import (
	"slices"
	"strings"

	pg "github.com/pganalyze/pg_query_go/v6"

	"github.com/dbbot/dbbot/ops/pg/sqltree"
)

func (s *State) trackAlterTable(a *pg.AlterTableStmt) {
	key := s.KeyOfRelation(a.GetRelation())
	for _, command := range a.GetCmds() {
		c := command.GetAlterTableCmd()
		for _, k := range append([]string{key}, s.Tables[key].Partitions...) {
			s.updateTable(k, func(t *Table) { s.applyAlterCommand(k, t, c) })
		}
		s.trackPartitionChange(key, c)
	}
}

func (f Facts) WithAddedColumns(key string, alter *pg.Node) Table {
	t := f.Tables[key]
	for _, c := range sqltree.AlterCommands(alter) {
		if c.GetSubtype() == pg.AlterTableType_AT_AddColumn {
			f.applyAlterCommand(key, &t, c)
		}
	}
	return t
}

func (f Facts) applyAlterCommand(key string, t *Table, c *pg.AlterTableCmd) {
	t.Columns, t.Constraints, t.Indexes = slices.Clone(t.Columns), slices.Clone(t.Constraints), slices.Clone(t.Indexes)
	name := c.GetName()
	switch c.GetSubtype() {
	case pg.AlterTableType_AT_AddColumn:
		f.trackAddedColumn(key, t, c.GetDef().GetColumnDef())
	case pg.AlterTableType_AT_DropColumn:
		t.Columns = slices.DeleteFunc(t.Columns, func(col Column) bool { return col.Name == name })
		t.Constraints = slices.DeleteFunc(t.Constraints, func(con Constraint) bool { return slices.Contains(con.Columns, name) })
		t.Indexes = slices.DeleteFunc(t.Indexes, func(i Index) bool {
			return slices.Contains(i.Columns, name) || slices.Contains(i.ExpressionColumns, name)
		})
	case pg.AlterTableType_AT_AlterColumnType:
		t.updateColumn(name, func(col *Column) {
			to := c.GetDef().GetColumnDef().GetTypeName()
			col.Type, col.TypeKey, col.Collation = sqltree.DisplayType(to), f.TypeKey(to), ""
		})
	case pg.AlterTableType_AT_SetNotNull, pg.AlterTableType_AT_DropNotNull:
		t.updateColumn(name, func(col *Column) { col.NotNull = c.GetSubtype() == pg.AlterTableType_AT_SetNotNull })
	case pg.AlterTableType_AT_ColumnDefault:
		t.updateColumn(name, func(col *Column) { col.HasDefault = c.GetDef() != nil })
	case pg.AlterTableType_AT_AddConstraint:
		f.trackAddedConstraint(key, t, c.GetDef().GetConstraint())
	case pg.AlterTableType_AT_ValidateConstraint:
		for i := range t.Constraints {
			t.Constraints[i].Valid = t.Constraints[i].Valid || t.Constraints[i].Name == name
		}
	case pg.AlterTableType_AT_DropConstraint:
		t.Constraints = slices.DeleteFunc(t.Constraints, func(con Constraint) bool { return con.Name == name })
		t.dropIndex(name)
	case pg.AlterTableType_AT_SetLogged, pg.AlterTableType_AT_SetUnLogged:
		t.Unlogged = c.GetSubtype() == pg.AlterTableType_AT_SetUnLogged
	}
}

// trackPartitionChange records a new or removed partition for both tables.
func (s *State) trackPartitionChange(key string, c *pg.AlterTableCmd) {
	part := s.KeyOfRelation(c.GetDef().GetPartitionCmd().GetName())
	switch c.GetSubtype() {
	case pg.AlterTableType_AT_AttachPartition:
		s.updateTable(key, func(t *Table) { t.Partitions = append(slices.Clone(t.Partitions), part) })
		s.updateTable(part, func(t *Table) {
			t.Parent, t.IsDefaultPartition = key, c.GetDef().GetPartitionCmd().GetBound().GetIsDefault()
		})
	case pg.AlterTableType_AT_DetachPartition:
		s.updateTable(key, func(t *Table) { t.Partitions = cloneWithout(t.Partitions, func(k string) bool { return k == part }) })
		s.updateTable(part, func(t *Table) { t.Parent, t.IsDefaultPartition = "", false })
	}
}

func (t *Table) updateColumn(name string, change func(*Column)) {
	for i := range t.Columns {
		if t.Columns[i].Name == name {
			change(&t.Columns[i])
		}
	}
}

func (t *Table) renameColumn(oldName, newName string) {
	t.Columns, t.Constraints, t.Indexes = slices.Clone(t.Columns), slices.Clone(t.Constraints), slices.Clone(t.Indexes)
	t.updateColumn(oldName, func(c *Column) { c.Name = newName })
	for i := range t.Constraints {
		con := &t.Constraints[i]
		con.Columns = replaceEqual(con.Columns, oldName, newName)
		if match := notNullCheck.FindStringSubmatch(con.Definition); match != nil && match[1] == oldName {
			con.Definition = "CHECK ((" + sqltree.QuoteIdentifier(newName) + " IS NOT NULL))"
		}
	}
	t.droppedIndexes = slices.Clone(t.droppedIndexes)
	for i := range t.droppedIndexes {
		t.droppedIndexes[i].Columns = replaceEqual(t.droppedIndexes[i].Columns, oldName, newName)
	}
	for i := range t.Indexes {
		index := &t.Indexes[i]
		index.Columns = replaceEqual(index.Columns, oldName, newName)
		index.TypeOrderedColumns = replaceEqual(index.TypeOrderedColumns, oldName, newName)
		index.ExpressionColumns = replaceEqual(index.ExpressionColumns, oldName, newName)
	}
}

func (f Facts) trackAddedColumn(key string, t *Table, d *pg.ColumnDef) {
	if _, exists := t.Column(d.GetColname()); exists { // IF NOT EXISTS
		return
	}
	added := Column{
		Name:        d.GetColname(),
		Type:        sqltree.DisplayType(d.GetTypeName()),
		TypeKey:     f.TypeKey(d.GetTypeName()),
		NotNull:     sqltree.IsNotNullColumn(d),
		HasDefault:  sqltree.HasAutomaticValue(d),
		AddedByPlan: true,
	}
	if integer := sqltree.SerialTypes[sqltree.UnqualifiedTypeName(d.GetTypeName())]; integer == "int2" || integer == "int4" {
		schema, table := SplitKey(key)
		added.NarrowSequence = RelationKey(schema, GenerateObjectName(table, []string{added.Name}, "seq"))
	}
	if f.NewColumnRewriteReason(d) == "" {
		added.FilledValueSQL = "NULL"
		if c := sqltree.FindConstraint(d, pg.ConstrType_CONSTR_DEFAULT); c != nil {
			added.FilledValueSQL = sqltree.ExpressionSQL(c.GetRawExpr())
		}
		if strings.HasPrefix(added.TypeKey, SystemSchema+".") {
			added.FilledValueSQL = "CAST(" + added.FilledValueSQL + " AS " + sqltree.TypeSQL(d.GetTypeName()) + ")"
		}
	}
	t.Columns = append(t.Columns, added)
	for _, n := range d.GetConstraints() {
		con := n.GetConstraint()
		switch con.GetContype() {
		case pg.ConstrType_CONSTR_UNIQUE, pg.ConstrType_CONSTR_PRIMARY, pg.ConstrType_CONSTR_FOREIGN:
			con = sqltree.AsTableConstraint(con, d.GetColname())
		}
		f.trackAddedConstraint(key, t, con)
	}
}

// constraintKinds are the kinds of constraints that the rules use.
var constraintKinds = map[pg.ConstrType]ConstraintKind{
	pg.ConstrType_CONSTR_PRIMARY: PrimaryKey, pg.ConstrType_CONSTR_UNIQUE: UniqueConstraint, pg.ConstrType_CONSTR_FOREIGN: ForeignKey,
	pg.ConstrType_CONSTR_CHECK: CheckConstraint, pg.ConstrType_CONSTR_EXCLUSION: ExclusionConstraint,
}

// trackAddedConstraint records a new constraint. Later statements may validate it or depend on it.
func (f Facts) trackAddedConstraint(key string, t *Table, c *pg.Constraint) {
	kind, isTracked := constraintKinds[c.GetContype()]
	if !isTracked {
		return
	}
	added := Constraint{
		Name:       f.NewConstraintName(key, c),
		Kind:       kind,
		Columns:    sqltree.StringValues(c.GetKeys()),
		Valid:      !c.GetSkipValidation(),
		Deferrable: c.GetDeferrable(),
		Deferred:   c.GetInitdeferred(),
	}
	switch kind {
	case CheckConstraint:
		added.Columns = sqltree.ReferencedColumns(c.GetRawExpr())
		added.Definition = "CHECK ((" + sqltree.ExpressionSQL(c.GetRawExpr()) + "))"
	case ForeignKey:
		added.Columns = sqltree.StringValues(c.GetFkAttrs())
		added.ReferencedTable = f.KeyOfRelation(c.GetPktable())
		added.Clause = c
	case PrimaryKey, UniqueConstraint:
		if c.GetIndexname() == "" {
			t.Indexes = append(t.Indexes, Index{
				Name:               added.Name,
				Columns:            added.Columns,
				TypeOrderedColumns: added.Columns,
				Unique:             true,
				Valid:              true,
				IsRequired:         true,
			})
		}
		for i := range t.Indexes {
			index := &t.Indexes[i]
			if index.Name == c.GetIndexname() { // the constraint takes over the index
				index.Name = added.Name
				index.IsRequired = true
				added.Columns = index.Columns
			}
		}
		for _, name := range added.Columns {
			t.updateColumn(name, func(col *Column) { col.NotNull = col.NotNull || kind == PrimaryKey })
		}
	}
	t.Constraints = append(t.Constraints, added)
}

func NewIndex(key string, n *pg.IndexStmt) Index {
	i := Index{
		Name:              n.GetIdxname(),
		Unique:            n.GetUnique(),
		Partial:           n.GetWhereClause() != nil,
		Valid:             true,
		Method:            n.GetAccessMethod(),
		ExpressionColumns: sqltree.ReferencedColumns(n.GetWhereClause()),
	}
	for _, p := range n.GetIndexParams() {
		e := p.GetIndexElem()
		i.Columns = append(i.Columns, e.GetName())
		i.KeyOptions = append(i.KeyOptions, predictKeyOption(i.Method, e))
		i.ExpressionColumns = append(i.ExpressionColumns, sqltree.ReferencedColumns(e.GetExpr())...)
		if e.GetName() != "" && len(e.GetOpclass()) == 0 {
			i.TypeOrderedColumns = append(i.TypeOrderedColumns, e.GetName())
		}
	}
	if i.Name == "" {
		_, table := SplitKey(key)
		i.Name = GenerateObjectName(table, i.Columns, "idx")
	}
	return i
}
