package summary

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	pg "github.com/pganalyze/pg_query_go/v6"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/effects"
	"github.com/dbbot/dbbot/ops/pg/script"
	"github.com/dbbot/dbbot/ops/pg/sqltree"
)

// collector finds the changes of statements, and keeps each once.
type collector struct {
	changes []tableChange
	seen    map[tableChange]bool
	tables  effects.Tracker
	rules   effects.Tracker // indexes and constraints
	types   effects.Tracker
}

func (c *collector) addOnce(found tableChange) {
	if !c.seen[found] {
		c.seen[found] = true
		c.changes = append(c.changes, found)
	}
}

func (c *collector) addStatement(s script.Statement) {
	found := effects.OfTree(s.Node)
	if changesNothing(s.Node, found) {
		return
	}

	if s.Node.GetCallStmt() != nil || s.Node.GetSelectStmt() != nil { // it may call any function
		found = append(found, effects.Effect{Action: effects.Unknown})
	}
	isDrop := func(e effects.Effect) bool { return e.Is(effects.Drop) }
	found = append(ops.Filter(found, isDrop), slices.DeleteFunc(found, isDrop)...) // the order of ALTER TABLE
	for _, e := range found {
		if !e.Is(effects.Read, effects.Call) && !e.IsInline {
			c.addEffect(s, e)
		}
	}
}

// sessionFunctions have the same effects as SET, LOCK and NOTIFY.
var sessionFunctions = []string{
	"set_config", "pg_advisory_lock", "pg_advisory_xact_lock", "pg_advisory_unlock", "hashtext", "pg_notify",
}

// changesNothing reports whether a statement only controls its session or its transaction, or sends a notification.
func changesNothing(n *pg.Node, found []effects.Effect) bool {
	switch n.GetNode().(type) {
	case *pg.Node_TransactionStmt, *pg.Node_VariableSetStmt, *pg.Node_VariableShowStmt, *pg.Node_ConstraintsSetStmt,
		*pg.Node_LockStmt, *pg.Node_DiscardStmt, *pg.Node_NotifyStmt:
		return true
	}

	mayChange := func(e effects.Effect) bool {
		isBuiltIn := e.Schema == "" || e.Schema == "pg_catalog"
		return !e.Is(effects.Call) || !isBuiltIn || !slices.Contains(sessionFunctions, e.Name)
	}
	return n.GetSelectStmt() != nil && len(found) > 0 && !slices.ContainsFunc(found, mayChange)
}

// addEffect skips what only completes a table that the same statements create.
func (c *collector) addEffect(s script.Statement, e effects.Effect) {
	found := tableChange{change: describeEffect(s, e)}
	if e.Object != effects.EnumValue && (e.Object == effects.Table || e.Command != nil || !e.IsOfRelation()) {
		found.table = relationName(e.Table)
		found.isOfNewTable = c.tables.IsNew(effects.Effect{Table: e.Table})
	}
	found.dropsUnusedType = e.Is(effects.Drop) && e.Node.GetTypeName() != nil && !e.Cascades
	c.track(&found, e)

	completesTable := e.Command != nil || e.Object == effects.Index || e.Is(effects.Insert)
	if !found.isOfNewTable || !completesTable || found.action < enableRowSecurity {
		c.addOnce(found)
	}
}

var actions = map[effects.Action]action{
	effects.Insert:      insertRows,
	effects.Update:      updateRows,
	effects.Delete:      deleteRows,
	effects.Truncate:    truncate,
	effects.Create:      create,
	effects.Drop:        drop,
	effects.Rename:      rename,
	effects.Grant:       grant,
	effects.Revoke:      revoke,
	effects.Retype:      changeType,
	effects.SetNotNull:  require,
	effects.DropNotNull: allowNull,
	effects.DropDefault: dropDefault,
	effects.SetDefault:  setDefault,
}

// nounsWithoutData are the objects whose removal loses no rows, unless it cascades.
var nounsWithoutData = []string{"index", "view", "function", "procedure", "trigger", "policy", "rule", "statistics"}

func describeEffect(s script.Statement, e effects.Effect) change {
	a, isKnown := actions[e.Action]
	if !isKnown {
		a = alter
	}
	c := change{action: a, noun: nounOfTag(s.Tag), name: nameObject(e)}

	switch {
	case e.WritesRows():
		return change{a, "table", relationName(e.Table)}
	case e.Command == nil && !isKnown:
		return describeOtherStatement(s)
	case e.Object == effects.Constraint && e.Is(effects.Create):
		noun := cmp.Or(constraintNouns[e.Node.GetConstraint().GetContype()], "constraint")
		return change{add, noun, cmp.Or(e.Name, formatUnnamedConstraint(relationName(e.Table)))}
	case e.Object == effects.Index && e.Is(effects.Create):
		return describeIndex(e.Node.GetIndexStmt())
	case e.Is(effects.Grant, effects.Revoke) && e.Object == effects.Schema && e.Cascades:
		c.noun = "whole schema"
	case objectNouns[e.Object] != "":
		c.noun = objectNouns[e.Object]
	case e.Is(effects.Grant, effects.Revoke), e.IsOfRelation() && e.Is(effects.Create):
		c.noun = objectNoun(e.Object)
	}

	switch {
	case e.Is(effects.Rename):
		c.name += " to " + strings.TrimPrefix(e.NewSchema+"."+e.NewName, ".")
	case e.MayReplace:
		c.action = replace
	case e.Is(effects.Create) && objectNouns[e.Object] != "":
		c.action = add
	case e.Is(effects.Drop) && (c.noun == "constraint" || (slices.Contains(nounsWithoutData, c.noun) && !e.Cascades)):
		c.action = dropRule
	case e.Command.GetSubtype() == pg.AlterTableType_AT_EnableRowSecurity:
		c.action = enableRowSecurity
	case e.Command.GetSubtype() == pg.AlterTableType_AT_DisableRowSecurity:
		c.action = disableRowSecurity
	}
	return c
}

// objectNouns has the objects that are parts of another one, which their command tag names instead.
var objectNouns = map[pg.ObjectType]string{
	effects.Column:     "column",
	effects.Constraint: "constraint",
	effects.EnumValue:  "enum value",
}

// nameObject adds the table only where people expect it.
func nameObject(e effects.Effect) string {
	isOfTable := e.Object == effects.Column || e.Object == effects.EnumValue
	switch {
	case e.Name == "":
		return relationName(e.Table)
	case e.Table != nil && (isOfTable || (e.Is(effects.Drop) && e.Command == nil)):
		return relationName(e.Table) + "." + e.Name
	}
	return joinName(e.Schema, e.Name)
}

var constraintNouns = map[pg.ConstrType]string{
	pg.ConstrType_CONSTR_FOREIGN: "foreign key", pg.ConstrType_CONSTR_PRIMARY: "primary key",
	pg.ConstrType_CONSTR_UNIQUE: "unique constraint", pg.ConstrType_CONSTR_CHECK: "check",
}

func isConstraintNoun(noun string) bool {
	return noun == "constraint" || slices.Contains(slices.Collect(maps.Values(constraintNouns)), noun)
}

func formatUnnamedConstraint(table string) string { return "to " + table }

// describeOtherStatement uses the command tag.
func describeOtherStatement(s script.Statement) change {
	n, noun := s.Node, nounOfTag(s.Tag)
	switch verb, _, _ := strings.Cut(s.Tag, " "); {
	case n.GetCommentStmt() != nil:
		return change{comment, objectNoun(n.GetCommentStmt().GetObjtype()), objectName(n.GetCommentStmt().GetObject())}
	case len(n.GetVacuumStmt().GetRels()) == 1:
		table := n.GetVacuumStmt().GetRels()[0].GetVacuumRelation().GetRelation()
		return change{maintain, s.Tag, "on " + relationName(table)}
	case n.GetAlterFunctionStmt() != nil:
		return change{alter, noun, joinName(sqltree.StringValues(n.GetAlterFunctionStmt().GetFunc().GetObjname())...)}
	case n.GetDoStmt() != nil:
		return change{action: run, noun: "DO block"}
	case verb == "CREATE":
		return change{action: create, noun: noun}
	case verb == "DROP":
		return change{action: drop, noun: strings.Replace(noun, "owned", "all that a role owns", 1)}
	}
	return change{action: run, noun: s.Tag + " statement"}
}

// describeIndex names an index "on orders (customer_id)", which says more than its generated name.
func describeIndex(s *pg.IndexStmt) change {
	columns := ops.Map(s.GetIndexParams(), func(p *pg.Node) string {
		return cmp.Or(p.GetIndexElem().GetName(), "expression")
	})
	name := "on " + relationName(s.GetRelation()) + " (" + strings.Join(columns, ", ") + ")"
	if s.GetUnique() {
		return change{create, "unique index", name}
	}
	return change{create, "index", name}
}

// nounOfTag returns "materialized view" for "DROP MATERIALIZED VIEW".
func nounOfTag(tag string) string {
	_, noun, _ := strings.Cut(tag, " ")
	return strings.ToLower(noun)
}

// parserNouns replaces the parser's short names by those of SQL.
var parserNouns = strings.NewReplacer("OBJECT_", "", "MATVIEW", "materialized view", "TABCONSTRAINT", "constraint",
	"DOMCONSTRAINT", "constraint", "STATISTIC_EXT", "statistics", "_", " ")

func objectNoun(kind pg.ObjectType) string {
	return strings.ToLower(parserNouns.Replace(kind.String()))
}

func objectName(n *pg.Node) string {
	return joinName(append(sqltree.NameParts(n), sqltree.StringValues(n.GetObjectWithArgs().GetObjname())...)...)
}

func relationName(r *pg.RangeVar) string { return joinName(r.GetSchemaname(), r.GetRelname()) }

// joinName leaves out the schema "public", which people expect anyway.
func joinName(parts ...string) string {
	if len(parts) > 1 && (parts[0] == "public" || parts[0] == "") {
		parts = parts[1:]
	}
	return strings.Join(parts, ".")
}

// track records an effect, and links its change to the histories of its object and its table.
func (c *collector) track(found *tableChange, e effects.Effect) {
	if e.IsOfRelation() && e.Is(effects.Create) { // its history begins here
		c.tables.Track(e)
	}
	if e.Table != nil {
		found.tableHistory = c.tables.FindOrAdd(e.TableKey())
	}

	switch {
	case e.WritesRows():
	case e.IsOfRelation():
		found.history = found.tableHistory
		if !e.Is(effects.Create) {
			c.tables.Track(e)
		}
	case e.Object == effects.Column && e.Table != nil:
		found.history = trackPart(&found.tableHistory.Columns, e)
		typeName := joinName(sqltree.StringValues(e.Node.GetColumnDef().GetTypeName().GetNames())...)
		found.castsToNewType = e.Is(effects.Retype) && e.KeepsValues && c.types.Find(typeName).IsCertainlyNew()
	case found.noun == "type" && e.Is(effects.Create, effects.Drop, effects.Rename) && !e.Cascades:
		e.Name = joinName(e.Schema, e.Name)
		e.NewName = joinName(cmp.Or(e.NewSchema, e.Schema), e.NewName)
		found.history = trackPart(&c.types, e)
	case e.IsOfIndexOrConstraint() && e.Name != "" && e.Is(effects.Create, effects.Drop):
		if e.Object == effects.Constraint { // its name is only unique within the table
			e.Name = e.TableKey() + "." + e.Name
		}
		found.history = trackPart(&c.rules, e)
	}
}

// trackPart records an effect on a column, an index, a constraint or a type, and returns its history.
func trackPart(parts *effects.Tracker, e effects.Effect) *effects.History {
	if e.Is(effects.Create) {
		parts.TrackColumn(e)
		return parts.FindOrAdd(e.Name)
	}

	history := parts.FindOrAdd(e.Name)
	parts.TrackColumn(e)
	return history
}

// listNetChanges leaves out what later statements have reversed, and gives a new object its last name.
func listNetChanges(changes []tableChange) (net []tableChange) {
	for _, c := range changes {
		h := c.history
		table := c.tableHistory
		isNew := h.IsCertainlyNew() || (h != nil && table.IsCertainlyNew())
		switch {
		case table.IsCertainlyNew() && table.IsDropped, isNew && h.IsDropped:
			continue
		case c.action == rename && h != nil && (isNew || h.Name == h.OldName):
			continue
		case c.noun == "column" && h != nil && isReversedOrPartOfColumn(c.action, h):
			continue
		case c.noun == "type" && h != nil && h.IsDropped && c.action == rename:
			continue
		case c.noun == "type" && h != nil && c.action != rename:
			c.name = cmp.Or(h.OldName, h.Name)
		case isNew && c.noun == "column":
			c.name = c.table + "." + h.Name
		case isNew && h == table:
			c.name = strings.TrimPrefix(h.Name, "public.")
		}
		net = append(net, c)
	}
	return net
}

// isReversedOrPartOfColumn reports whether a later action has the opposite effect, or this one completes a new column.
func isReversedOrPartOfColumn(a action, column *effects.History) bool {
	switch a {
	case require:
		return !column.IsRequired
	case allowNull:
		return column.IsRequired || column.IsCertainlyNew()
	case dropDefault:
		return column.HasDefault || column.IsCertainlyNew()
	case setDefault:
		return !column.HasDefault || column.IsCertainlyNew()
	}
	return false
}
