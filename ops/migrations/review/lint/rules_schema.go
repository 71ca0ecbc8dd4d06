package lint

import (
	"cmp"
	"slices"
	"strings"

	pg "github.com/pganalyze/pg_query_go/v6"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/lazyregexp"
	"github.com/dbbot/dbbot/ops/migrations/review/lint/safersql"
	"github.com/dbbot/dbbot/ops/migrations/review/lint/schema"
	"github.com/dbbot/dbbot/ops/pg/catalog"
	"github.com/dbbot/dbbot/ops/pg/sqltree"
)

// checkServerSupport finds syntax and extensions that the server does not have.
func checkServerSupport(s *judgedStatement) {
	if s.NeedsVersion > s.schema.Version && s.schema.Version > 0 {
		s.addSchemaConflict(Finding{}.withMessage("This syntax needs PostgreSQL %d, and the server has %d.", s.NeedsVersion, s.schema.Version))
	}

	name := s.Node.GetCreateExtensionStmt().GetExtname()
	if name == "" || s.IsConditional || s.HandledErrors != "" {
		return
	}
	if exists, isKnown := s.readOrQueueExistence("SELECT FROM pg_catalog.pg_available_extensions WHERE name = " + ops.QuoteLiteral(name)); isKnown && !exists {
		s.addSchemaConflict(Finding{}.withMessage("On this server, the extension %s does not exist.", truncateName(name)))
	}
}

// checkSchemaConflicts finds contradictions between a statement and the schema after the previous statements.
func checkSchemaConflicts(s *judgedStatement) {
	if s.schema.Tables == nil || s.schema.RanUnknownCode() {
		return
	}
	checkCommands := checkAlterCommands(
		func(s *judgedStatement, table string, c *pg.AlterTableCmd) {
			s.addSchemaConflict(s.findAlterConflict(table, c))
		},
		pg.AlterTableType_AT_AddColumn, pg.AlterTableType_AT_DropColumn, pg.AlterTableType_AT_AlterColumnType,
		pg.AlterTableType_AT_SetNotNull, pg.AlterTableType_AT_DropNotNull, pg.AlterTableType_AT_ColumnDefault,
		pg.AlterTableType_AT_AddConstraint, pg.AlterTableType_AT_DropConstraint,
		pg.AlterTableType_AT_SetLogged, pg.AlterTableType_AT_SetUnLogged, pg.AlterTableType_AT_AddIdentity)
	checkCommands(s)
	f := Finding{}
	switch n := s.Node.GetNode().(type) {
	case *pg.Node_CreateStmt:
		f = s.findNameConflict(n.CreateStmt.GetRelation(), n.CreateStmt.GetIfNotExists())
	case *pg.Node_CreateTableAsStmt:
		f = s.findNameConflict(n.CreateTableAsStmt.GetInto().GetRel(), n.CreateTableAsStmt.GetIfNotExists())
	case *pg.Node_ViewStmt:
		f = s.findNameConflict(n.ViewStmt.GetView(), n.ViewStmt.GetReplace())
		if n.ViewStmt.GetReplace() {
			f = findViewConflict(s.schema, n.ViewStmt)
		}
	case *pg.Node_RenameStmt:
		if r := n.RenameStmt; r.GetRenameType() == pg.ObjectType_OBJECT_COLUMN {
			f = s.findMissingColumn(r.GetRelation(), r.GetSubname())
		}
	case *pg.Node_IndexStmt:
		f = s.findIndexConflict(n.IndexStmt)
	case *pg.Node_InsertStmt:
		f = s.findMissingColumn(n.InsertStmt.GetRelation(), targetColumns(n.InsertStmt.GetCols())...)
		if f.Message == "" {
			f = findMissingConflictIndex(s.schema, n.InsertStmt)
		}
	case *pg.Node_UpdateStmt:
		f = s.findMissingColumn(n.UpdateStmt.GetRelation(), targetColumns(n.UpdateStmt.GetTargetList())...)
	case *pg.Node_DropStmt:
		f = s.findDropConflict(n.DropStmt)
	case *pg.Node_CommentStmt:
		f = s.findCommentConflict(n.CommentStmt)
	case *pg.Node_CreateTrigStmt:
		f = s.findMissingColumn(n.CreateTrigStmt.GetRelation(), sqltree.StringValues(n.CreateTrigStmt.GetColumns())...)
	case *pg.Node_TruncateStmt:
		f = findTruncateConflict(s.schema, n.TruncateStmt)
	case *pg.Node_RefreshMatViewStmt:
		key := s.schema.KeyOfRelation(n.RefreshMatViewStmt.GetRelation())
		f = s.findMissingColumn(n.RefreshMatViewStmt.GetRelation())
		t, known := s.schema.Tables[key]
		if known && n.RefreshMatViewStmt.GetConcurrent() && !catalog.CanRefreshConcurrently(t.Indexes) {
			f = Finding{Table: key}.withMessage("%s has no unique index, which CONCURRENTLY needs.", schema.DisplayName(key))
		}
	}
	if key, mayReplace := s.schema.CreatedObject(s.Node); key != "" && !mayReplace && s.schema.AccessTo(key).Owner != "" {
		f = f.withExistingObject("%s already exists.", schema.DisplayObject(key))
	}
	for _, find := range []func() Finding{
		s.findMissingSchema, s.findMissingReferencedKey, s.findUnloggedPublication, s.findCatalogueConflict, s.findMutableExpression, s.findAnalysisError,
	} {
		if f.Message == "" {
			f = find()
		}
	}
	s.addSchemaConflict(f)
}

// withExistingObject is like withMessage, for a statement that creates something that exists.
func (f Finding) withExistingObject(format string, args ...any) Finding {
	f.alreadyExists = true
	return f.withMessage(format, args...)
}

// isSkippedByDoBlock reports whether a DO block probably skips the statement: the statement does not fit the schema, and the
// block has a condition or handles the error. Such blocks usually exist so that the file can run twice.
func (j *judgedStatement) isSkippedByDoBlock() bool {
	if !j.IsConditional && j.HandledErrors == "" {
		return false
	}
	checkServerSupport(j)
	checkSchemaConflicts(j)
	findings := j.findings
	j.findings = nil
	if len(findings) == 0 {
		return false
	}
	delete(j.reported, "does-not-fit ")
	errorPrefix := "undefined_"
	if findings[0].alreadyExists {
		errorPrefix = "duplicate_"
	}
	return j.IsConditional || strings.Contains(j.HandledErrors, errorPrefix) || j.blockIgnoresErrors()
}

// blockIgnoresErrors reports whether the statement's DO block continues after most errors.
func (j *judgedStatement) blockIgnoresErrors() bool {
	return broadErrorName.MatchString(j.HandledErrors)
}

var broadErrorName = lazyregexp.New(`others|insufficient_privilege|_violation`)

// addSchemaConflict adds the finding that PostgreSQL refuses the statement. It adds only one for each file, since the file ends at the
// first error.
func (j *judgedStatement) addSchemaConflict(f Finding) {
	if f.Message != "" && j.markReportedIfNew("does-not-fit", "") {
		j.addRelevantFinding(f)
	}
}

// findIndexConflict finds a column that does not exist or an index that exists already.
func (j *judgedStatement) findIndexConflict(n *pg.IndexStmt) Finding {
	columns := ops.Map(n.GetIndexParams(), func(p *pg.Node) string { return p.GetIndexElem().GetName() })
	schemaName, _ := schema.SplitKey(j.schema.KeyOfRelation(n.GetRelation()))
	table := j.schema.TableOfIndex(schema.RelationKey(schemaName, n.GetIdxname()))
	// An invalid index is no conflict, since dbbot first removes what an earlier attempt left.
	isSameValidIndex := func(i schema.Index) bool { return i.Name == n.GetIdxname() && i.Valid }
	// If a run ended after the statement but before dbbot recorded this, the index exists, and the next run continues after it.
	mayBeBuilt := j.file.Step.Resume && j.index == j.file.Step.AppliedStatements
	if slices.ContainsFunc(j.schema.Tables[table].Indexes, isSameValidIndex) && !n.GetIfNotExists() && !mayBeBuilt {
		return Finding{Table: table}.withExistingObject("%s already has an index %s.", schema.DisplayName(table), truncateName(n.GetIdxname()))
	}
	return j.findMissingColumn(n.GetRelation(), columns...)
}

// findNameConflict finds an existing relation with the name of a new one. hasIfNotExists is true if the statement has IF NOT EXISTS.
func (j *judgedStatement) findNameConflict(r *pg.RangeVar, hasIfNotExists bool) Finding {
	key := j.schema.KeyOfNewRelation(r)
	_, exists := j.schema.Tables[key]
	isTemporary := r.GetRelpersistence() == "t"
	if hasIfNotExists || isTemporary || !exists && !j.schema.IsCreated(key) {
		return Finding{}
	}
	return Finding{Table: key}.withExistingObject("%s already exists.", schema.DisplayName(key))
}

// findMissingColumn finds a column that the table does not have, or a missing table.
func (j *judgedStatement) findMissingColumn(r *pg.RangeVar, names ...string) Finding {
	key := j.schema.KeyOfRelation(r)
	t, known := j.schema.Tables[key]
	if !known {
		return missingTableFinding(j.schema, key)
	}
	for _, name := range names {
		if _, exists := t.Column(name); name != "" && !exists {
			return Finding{Table: key}.withMessage("%s has no column %s.", schema.DisplayName(key), truncateName(name))
		}
	}
	return Finding{}
}

// missingTableFinding returns the finding for a table that does not exist. It returns none if something of the plan may have
// created the table, or if the table may belong to PostgreSQL.
func missingTableFinding(state *schema.State, key string) Finding {
	schemaName, name := schema.SplitKey(key)
	isSystemTable := strings.HasPrefix(name, "pg_") || strings.HasPrefix(schemaName, "pg_") || schemaName == "information_schema"
	if state.MayHaveCreated(name) || isSystemTable {
		return Finding{}
	}
	return Finding{Table: key}.withMessage("There is no table %s.", schema.DisplayName(key))
}

// findAlterConflict finds a contradiction between a command of ALTER TABLE and the table: a column or constraint that is missing
// or exists already, a type change without a cast, or an object that needs the column.
func (j *judgedStatement) findAlterConflict(table string, c *pg.AlterTableCmd) Finding {
	t, known := j.schema.Tables[table]
	if !known {
		if j.Node.GetAlterTableStmt().GetMissingOk() {
			return Finding{}
		}
		return missingTableFinding(j.schema, table)
	}
	if c.GetMissingOk() || j.hasRelatedCommand(c) {
		return Finding{}
	}
	d, f := c.GetDef().GetColumnDef(), Finding{Table: table}
	column, hasColumn := t.Column(cmp.Or(c.GetName(), d.GetColname()))
	constraint := cmp.Or(c.GetDef().GetConstraint().GetConname(), c.GetName())
	_, hasConstraint := t.Constraint(constraint)
	switch c.GetSubtype() {
	case pg.AlterTableType_AT_AddConstraint:
		if constraint != "" && hasConstraint {
			return f.withExistingObject("%s already has a constraint %s.", schema.DisplayName(table), truncateName(constraint))
		}
		isPrimaryKey := c.GetDef().GetConstraint().GetContype() == pg.ConstrType_CONSTR_PRIMARY
		if isPrimaryKey && len(t.PrimaryKey()) > 0 && !sqltree.HasAlterCommand(j.Node, pg.AlterTableType_AT_DropConstraint) {
			return f.withExistingObject("%s already has a primary key.", schema.DisplayName(table))
		}
		if key := j.schema.KeyOfRelation(c.GetDef().GetConstraint().GetPktable()); key != table && !t.Unlogged && j.schema.Tables[key].Unlogged {
			return f.withUnloggedReference(table, key)
		}
	case pg.AlterTableType_AT_SetLogged:
		for _, con := range t.Constraints {
			if key := con.ReferencedTable; key != table && t.Unlogged && j.schema.Tables[key].Unlogged {
				return f.withUnloggedReference(table, key)
			}
		}
	case pg.AlterTableType_AT_SetUnLogged:
		for _, key := range j.schema.ReferencingTables(table) {
			if key != table && !t.Unlogged && !j.schema.Tables[key].Unlogged {
				return f.withUnloggedReference(key, table)
			}
		}
	case pg.AlterTableType_AT_DropConstraint:
		if !hasConstraint && j.schema.Version < 18 { // since PostgreSQL 18, NOT NULL is a constraint, too
			return f.withMessage("%s has no constraint %s.", schema.DisplayName(table), truncateName(constraint))
		}
	case pg.AlterTableType_AT_AddColumn:
		if hasColumn {
			return f.withExistingObject("%s already has a column %s.", schema.DisplayName(table), truncateName(d.GetColname()))
		}
	default:
		if !hasColumn {
			return f.withMessage("%s has no column %s.", schema.DisplayName(table), truncateName(c.GetName()))
		}
		return findColumnChangeConflict(j.schema, table, column, c)
	}
	return Finding{}
}

// withUnloggedReference is for a statement after which a logged table would refer to an unlogged one.
func (f Finding) withUnloggedReference(logged, unlogged string) Finding {
	return f.withMessage("%s refers to %s, which is or becomes UNLOGGED. Only an UNLOGGED table can refer to such a table.",
		schema.DisplayName(logged), schema.DisplayName(unlogged))
}

// findColumnChangeConflict finds a new type without a cast, or an object that needs the column that the command changes or drops.
func findColumnChangeConflict(state *schema.State, table string, column schema.Column, c *pg.AlterTableCmd) Finding {
	newType := c.GetDef().GetColumnDef().GetTypeName()
	isDrop := c.GetSubtype() == pg.AlterTableType_AT_DropColumn && c.GetBehavior() != pg.DropBehavior_DROP_CASCADE
	isTypeChange := c.GetSubtype() == pg.AlterTableType_AT_AlterColumnType
	hasUsing := c.GetDef().GetColumnDef().GetRawDefault() != nil
	if isTypeChange && !hasUsing && !sqltree.IsSerial(newType) && !state.CastsAutomatically(column, newType) {
		name, typeName := sqltree.QuoteIdentifier(column.Name), sqltree.TypeSQL(newType)
		f := Finding{Table: table}
		f.SaferSQL = safersql.AlterTable(table, "ALTER COLUMN %s TYPE %s USING %s::%s", name, typeName, name, typeName)
		return f.withMessage("PostgreSQL does not convert the %s of %s to %s without USING.",
			column.Type, truncateName(column.Name), sqltree.DisplayType(newType))
	}
	if c.GetSubtype() == pg.AlterTableType_AT_AddIdentity && !column.NotNull {
		return Finding{Table: table}.withMessage("%s of %s is not NOT NULL, which an identity column must be.",
			truncateName(column.Name), schema.DisplayName(table))
	}
	if !isDrop && !isTypeChange {
		return Finding{}
	}
	for _, dependent := range state.RemainingDependents(table) {
		isConstraint := dependent.Kind == "table constraint" // PostgreSQL adapts constraints to a new type
		if dependent.Column == column.Name && (isDrop || !isConstraint) {
			return dependentFinding(dependent, "the column "+truncateName(column.Name)+" of "+schema.DisplayName(table))
		}
	}
	return Finding{}
}

// hasRelatedCommand reports whether another command of the statement creates or drops the same object. PostgreSQL then runs the
// commands in a suitable order.
func (j *judgedStatement) hasRelatedCommand(c *pg.AlterTableCmd) bool {
	name := func(c *pg.AlterTableCmd) string {
		return cmp.Or(c.GetName(), c.GetDef().GetColumnDef().GetColname(), c.GetDef().GetConstraint().GetConname())
	}
	return slices.ContainsFunc(sqltree.AlterCommands(j.Node), func(o *pg.AlterTableCmd) bool { return o != c && name(o) == name(c) })
}

func dependentFinding(d schema.Dependent, object string) Finding {
	dependent := truncateText(strings.TrimPrefix(d.Description, "rule _RETURN on "))
	f := Finding{}.withMessage("%s needs %s.", strings.ToUpper(dependent[:1])+dependent[1:], object)
	if view, isView := strings.CutPrefix(dependent, "view "); isView {
		f.SaferSQL = safersql.JoinLines("DROP VIEW "+view+";", "-- before it, and recreate the view after it")
	}
	return f
}

// findDropConflict finds objects that PostgreSQL does not drop, since they do not exist or another object needs them. With
// CASCADE, or if the statement drops the other object, too, PostgreSQL does drop them.
func (j *judgedStatement) findDropConflict(d *pg.DropStmt) Finding {
	var droppedNames []string
	for _, o := range d.GetObjects() {
		if names := sqltree.NameParts(o); len(names) > 0 {
			droppedNames = append(droppedNames, names[len(names)-1])
		}
	}
	for _, o := range d.GetObjects() {
		key := j.schema.KeyOfObject(d.GetRemoveType(), o)
		switch d.GetRemoveType() {
		case pg.ObjectType_OBJECT_TABLE, pg.ObjectType_OBJECT_VIEW, pg.ObjectType_OBJECT_MATVIEW:
			key = j.schema.KeyOfNode(o)
			if _, known := j.schema.Tables[key]; !known && !d.GetMissingOk() {
				return missingTableFinding(j.schema, key)
			}
		case pg.ObjectType_OBJECT_INDEX:
			if f := findConstraintNeedingIndex(j.schema, j.schema.KeyOfNode(o)); f.Message != "" {
				return f
			}
		}
		dependents := j.schema.RemainingDependents(key, droppedNames...)
		if j.plan.hasRemovedParts { // an index is dropped with its table or column
			dependents = slices.DeleteFunc(dependents, func(d schema.Dependent) bool { return d.Kind == "index" })
		}
		if len(dependents) > 0 && d.GetBehavior() != pg.DropBehavior_DROP_CASCADE {
			return dependentFinding(dependents[0], schema.DisplayObject(key))
		}
	}
	return Finding{}
}

func findConstraintNeedingIndex(state *schema.State, key string) Finding {
	_, name := schema.SplitKey(key)
	table := state.TableOfIndex(key)
	for _, i := range state.Tables[table].Indexes {
		if i.Name == name && i.IsRequired {
			f := Finding{Table: table, SaferSQL: safersql.AlterTable(table, "DROP CONSTRAINT %s", sqltree.QuoteIdentifier(name))}
			return f.withMessage("The index %s belongs to a constraint.", truncateName(name))
		}
	}
	return Finding{}
}

// findViewConflict finds a column that CREATE OR REPLACE VIEW would drop or rename. PostgreSQL refuses both.
func findViewConflict(state *schema.State, v *pg.ViewStmt) Finding {
	key := state.KeyOfRelation(v.GetView())
	targets := v.GetQuery().GetSelectStmt().GetTargetList()
	if state.Tables[key].Kind != schema.View || len(v.GetAliases()) > 0 || len(targets) == 0 {
		return Finding{}
	}
	f := Finding{Table: key, SaferSQL: "DROP VIEW " + safersql.Relation(key) + "; -- before it, and grant the privileges again after it"}
	for i, c := range state.Tables[key].Columns {
		if i >= len(targets) {
			return f.withMessage("The view %s would lose its column %s.", schema.DisplayName(key), truncateName(c.Name))
		}
		target := targets[i].GetResTarget()
		fields := target.GetVal().GetColumnRef().GetFields()
		if len(fields) > 0 && fields[len(fields)-1].GetAStar() != nil { // the columns after * are unknown
			return Finding{}
		}
		newName := cmp.Or(target.GetName(), sqltree.UnqualifiedName(fields))
		if newName != "" && newName != c.Name {
			return f.withMessage("The column %s of the view %s would become %s.", truncateName(c.Name), schema.DisplayName(key), truncateName(newName))
		}
	}
	return Finding{}
}
