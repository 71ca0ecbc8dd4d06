package lint

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	pg "github.com/pganalyze/pg_query_go/v6"
	"google.golang.org/protobuf/proto"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/review/lint/schema"
	"github.com/dbbot/dbbot/ops/pg/effects"
	"github.com/dbbot/dbbot/ops/pg/sqltree"
)

// objectUse is what a statement does with an object of the catalogue.
type objectUse string

const (
	createsObject objectUse = "creates" // PostgreSQL refuses the statement if the object exists
	needsObject   objectUse = "needs"   // PostgreSQL refuses the statement if the object is missing
	dropsObject   objectUse = "drops"   // like needsObject
)

var usesByAction = map[effects.Action]objectUse{
	effects.Create: createsObject,
	effects.Alter:  needsObject,
	effects.Drop:   dropsObject,
}

// catalogueRequirement is an object that must exist, or must not exist yet. Otherwise PostgreSQL refuses the statement.
type catalogueRequirement struct {
	query       string // selects the object
	use         objectUse
	description string // of the object, at the beginning of a sentence
	name        string // an earlier statement that creates anything of this name may create the object; empty for roles and table parts
	problem     string // the message; empty for description and whether the object exists
	saferSQL    string
	isTablePart bool // a statement that does not name the object may remove it, for example DROP TABLE
}

type knownObject struct{ exists, isTablePart bool }

// findCatalogueConflict finds a policy, trigger, role, enum value or type that exists already or is missing. The facts do not
// have these objects, so dbbot counts them together with the conflicting rows.
func (j *judgedStatement) findCatalogueConflict() (f Finding) {
	if j.IsConditional || j.HandledErrors != "" { // afterwards, the object is as the statement wants it
		for _, r := range ops.Filter(j.catalogueRequirements(), func(r catalogueRequirement) bool { return r.use != needsObject }) {
			j.plan.recordObject(r)
		}
		return f
	}

	for _, r := range j.catalogueRequirements() {
		known, isKnown := j.plan.knownObjects[r.query]
		mayBeChanged := r.name != "" && j.schema.MayHaveCreated(r.name) || r.isTablePart && j.plan.hasRemovedParts
		if !isKnown && mayBeChanged {
			continue
		}
		if !isKnown {
			known.exists, isKnown = j.readOrQueueExistence(r.query)
		}
		mustExist := r.use != createsObject
		if isKnown && known.exists != mustExist && f.Message == "" {
			state := " does not exist."
			if known.exists {
				state = " already exists."
			}
			message := cmp.Or(r.problem, r.description+state)
			f = Finding{Message: message, SaferSQL: r.saferSQL, alreadyExists: known.exists}
		}
		j.plan.recordObject(r)
	}
	return f
}

// recordObject notes whether the object exists after its statement has succeeded.
func (p *planCheck) recordObject(r catalogueRequirement) {
	p.knownObjects[r.query] = knownObject{exists: r.use != dropsObject, isTablePart: r.isTablePart}
}

// objectsWithParts are the kinds of objects that take other objects with them, even without CASCADE.
var objectsWithParts = []pg.ObjectType{pg.ObjectType_OBJECT_TABLE, pg.ObjectType_OBJECT_VIEW, pg.ObjectType_OBJECT_MATVIEW}

// recordRemovedParts forgets the parts of tables if the statement may remove some that it does not name.
func (p *planCheck) recordRemovedParts(n *pg.Node) {
	drop := n.GetDropStmt()
	dropsParts := drop.GetBehavior() == pg.DropBehavior_DROP_CASCADE || slices.Contains(objectsWithParts, drop.GetRemoveType())
	isMoved := n.GetRenameStmt() != nil || n.GetAlterObjectSchemaStmt() != nil
	if dropsParts || isMoved || sqltree.HasAlterCommand(n, pg.AlterTableType_AT_DropColumn) {
		p.hasRemovedParts = true
		maps.DeleteFunc(p.knownObjects, func(_ string, o knownObject) bool { return o.isTablePart })
	}
}

func (j *judgedStatement) readOrQueueExistence(query string) (exists, isKnown bool) {
	count, isKnown := j.readOrQueueNumber("SELECT count(*) FROM (" + query + ") r")
	return count > 0, isKnown
}

// readOrQueueNumber returns the result of a query from the facts. If they do not have it, it queues the query.
func (j *judgedStatement) readOrQueueNumber(query string) (number int64, isKnown bool) {
	number, hasRun := j.schema.CountedRows[query]
	if !hasRun && len(j.plan.countQueries) < maxCountQueries && !slices.Contains(j.plan.countQueries, query) {
		j.plan.countQueries = append(j.plan.countQueries, query)
	}
	return number, hasRun && number != CountTimedOut
}

func (j *judgedStatement) catalogueRequirements() (requirements []catalogueRequirement) {
	switch n := j.Node.GetNode().(type) {
	case *pg.Node_CreateTrigStmt:
		requirements = j.listEffectRequirements()
		requirements = append(requirements, namedRequirement(needsObject, "The trigger function",
			"pg_proc WHERE prorettype = 'pg_catalog.trigger'::pg_catalog.regtype AND proname", sqltree.UnqualifiedName(n.CreateTrigStmt.GetFuncname())))
	case *pg.Node_CreatePolicyStmt, *pg.Node_AlterPolicyStmt, *pg.Node_DropStmt:
		requirements = j.listEffectRequirements()
	case *pg.Node_AlterEnumStmt:
		requirements = enumValueRequirements(n.AlterEnumStmt)
	case *pg.Node_CreatePublicationStmt:
		name := n.CreatePublicationStmt.GetPubname()
		requirements = append(requirements, namedRequirement(createsObject, "The publication", "pg_publication WHERE pubname", name))
	case *pg.Node_AlterPublicationStmt:
		requirements = j.publicationRequirements(n.AlterPublicationStmt)
	case *pg.Node_CreateSeqStmt:
		if !n.CreateSeqStmt.GetIfNotExists() {
			key := j.schema.KeyOfNewRelation(n.CreateSeqStmt.GetSequence())
			requirements = append(requirements, catalogueRequirement{
				query: "SELECT WHERE pg_catalog.to_regclass(" + ops.QuoteLiteral(sqltree.TableSQL(schema.SplitKey(key))) + ") IS NOT NULL",
				use:   createsObject, description: "The sequence " + schema.DisplayName(key), name: n.CreateSeqStmt.GetSequence().GetRelname(),
				isTablePart: true,
			})
		}
	case *pg.Node_IndexStmt:
		requirements = indexRequirements(n.IndexStmt)
	case *pg.Node_AlterTableStmt:
		// If the plan changes the publication, its tables are unknown.
		if sqltree.HasAlterCommand(j.Node, pg.AlterTableType_AT_SetUnLogged) && j.schema.ResolvesNamesAsBeforePlan(j.Node) {
			r := j.tablePartRequirement(createsObject, n.AlterTableStmt.GetRelation(), "", "pg_publication_rel WHERE prrelid")
			r.name = "pg_publication_rel"
			r.problem = schema.DisplayName(j.alteredTable()) + " is in a publication, so it cannot become UNLOGGED."
			requirements = append(requirements, r)
		}
	case *pg.Node_CreateFunctionStmt:
		requirements = j.functionRequirements(n.CreateFunctionStmt)
	}
	return append(requirements, j.roleAndTypeRequirements()...)
}

func (j *judgedStatement) tablePartRequirement(use objectUse, table *pg.RangeVar, part, condition string) catalogueRequirement {
	key := j.schema.KeyOfRelation(table)
	tableName := ops.QuoteLiteral(sqltree.TableSQL(schema.SplitKey(key)))
	return catalogueRequirement{
		query: "SELECT FROM pg_catalog." + condition + " = pg_catalog.to_regclass(" + tableName + ")",
		use:   use, description: "The " + part + " of " + schema.DisplayName(key), isTablePart: true,
	}
}

// listEffectRequirements is for policies, triggers and dropped functions.
func (j *judgedStatement) listEffectRequirements() (requirements []catalogueRequirement) {
	for _, e := range effects.OfTree(j.Node) {
		use := usesByAction[e.Action]
		name := ops.QuoteLiteral(e.Name)
		var r catalogueRequirement
		switch {
		case e.Object == effects.Function && !e.IsOptional:
			r = namedRequirement(needsObject, "The function", "pg_proc WHERE proname", e.Name)
		case e.Object == effects.Policy:
			condition := "pg_policy WHERE polname = " + name + " AND polrelid"
			r = j.tablePartRequirement(use, e.Table, "policy "+truncateName(e.Name), condition)
		case e.Object == effects.Trigger && !e.MayReplace:
			condition := "pg_trigger WHERE tgname = " + name + " AND tgrelid"
			r = j.tablePartRequirement(use, e.Table, "trigger "+truncateName(e.Name), condition)
		default:
			continue
		}

		if e.IsOptional {
			j.plan.recordObject(r)
		} else {
			requirements = append(requirements, r)
		}
	}
	return requirements
}

// roleAndTypeRequirements returns the roles, the types of columns and the functions that the statement names.
func (j *judgedStatement) roleAndTypeRequirements() (requirements []catalogueRequirement) {
	if r := j.Node.GetCreateRoleStmt(); r != nil {
		return []catalogueRequirement{roleRequirement(createsObject, r.GetRole())}
	}
	if j.Node.GetDropRoleStmt() != nil {
		return nil
	}
	for _, part := range schema.ListParts[proto.Message](j.Node) {
		switch m := part.(type) {
		case *pg.RoleSpec:
			if m.GetRoletype() == pg.RoleSpecType_ROLESPEC_CSTRING {
				requirements = append(requirements, roleRequirement(needsObject, m.GetRolename()))
			}
		case *pg.FuncCall:
			name := sqltree.UnqualifiedName(m.GetFuncname())
			isAnalyzed := j.schema.ResolvesNamesAsBeforePlan(j.Node) // by findAnalysisError
			if !isAnalyzed && !isHarmlessCall(m) {
				requirements = append(requirements, namedRequirement(needsObject, "The function", "pg_proc WHERE proname", name))
			}
		case *pg.ColumnDef:
			name := sqltree.UnqualifiedTypeName(m.GetTypeName())
			if name != "" && sqltree.SerialTypes[name] == "" && !slices.Contains(systemTypes, name) {
				r := namedRequirement(needsObject, "The type", "pg_type WHERE typname", name)
				requirements = append(requirements, r)
			}
		}
	}
	return requirements
}

func roleRequirement(use objectUse, name string) catalogueRequirement {
	return catalogueRequirement{
		query: "SELECT FROM pg_catalog.pg_roles WHERE rolname = " + ops.QuoteLiteral(name), use: use, description: "The role " + truncateName(name),
	}
}

// systemTypes are the common types of PostgreSQL, which need no query.
var systemTypes = strings.Fields("int2 int4 int8 text varchar bpchar char name bool date time timetz timestamp timestamptz interval numeric float4 float8 " +
	"json jsonb uuid bytea inet cidr macaddr xml point oid money tsvector tsquery bit varbit")

// checkNewEnumValue finds a value that ALTER TYPE adds to an enum and that the same file uses. dbbot commits the value first, unless the file
// has its own transaction.
func checkNewEnumValue(s *judgedStatement) {
	const firstVersionWithUsableValues = 17 // for enums that the same transaction creates
	if n := s.Node.GetCreateEnumStmt(); n != nil && s.schema.Version >= firstVersionWithUsableValues {
		s.transaction.newEnums = append(s.transaction.newEnums, sqltree.UnqualifiedName(n.GetTypeName()))
	}
	if n := s.Node.GetAlterEnumStmt(); n != nil {
		name := sqltree.UnqualifiedName(n.GetTypeName())
		if (s.transaction.isOpen || s.ForbidsTransaction) && n.GetOldVal() == "" && !slices.Contains(s.transaction.newEnums, name) {
			s.transaction.newEnumValues[n.GetNewVal()] = name
		}
		return
	}
	if len(s.transaction.newEnumValues) == 0 || s.transaction.isOpen && s.wasTried() {
		return
	}
	const saferSQL = "-- put ALTER TYPE … ADD VALUE into a migration before this one"
	if s.schema.Tables == nil { // the types of the columns are unknown
		sqltree.Walk(s.Node, func(n *pg.Node) {
			text := sqltree.StringConstant(n)
			if typeName := s.transaction.newEnumValues[text]; typeName != "" && s.markReportedIfNew("enum-value-used", text) {
				f := Finding{Level: Warning, SaferSQL: saferSQL}
				s.addRelevantFinding(f.withMessage("The file that adds the value %s to the enum %s may also use it.",
					truncateName(text), truncateName(typeName)))
			}
		})
		return
	}
	if value := s.findUsedEnumValue(); value != "" {
		f := Finding{SaferSQL: saferSQL}.withMessage("The file that adds the value %s to the enum %s also uses it.",
			truncateName(value), truncateName(s.transaction.newEnumValues[value]))
		if !s.transaction.isOpen {
			f.Level = Warning
			f.Why = "dbbot commits the value first. " +
				"The migration tool itself fails there (55P04), for example in a new database."
		}
		s.addRelevantFinding(f)
	}
}

// findUsedEnumValue returns a new value of an enum that the statement casts to it, or gives to a column of that type.
func (j *judgedStatement) findUsedEnumValue() (used string) {
	visit := func(typeName string, value *pg.Node) {
		text := sqltree.StringConstant(value)
		if typeName != "" && j.transaction.newEnumValues[text] == typeName {
			used = cmp.Or(used, text)
		}
	}
	tables := ops.SortedUnique(ops.Map(schema.ListParts[*pg.RangeVar](j.Node), j.schema.KeyOfRelation))
	visitColumn := func(name string, value *pg.Node) {
		for _, key := range tables {
			if column, isFound := j.schema.Tables[key].Column(name); isFound {
				_, typeName := schema.SplitKey(column.TypeKey)
				visit(typeName, value)
				return
			}
		}
	}

	for _, c := range listCommands(j.Node, pg.AlterTableType_AT_ColumnDefault) {
		visitColumn(c.GetName(), c.GetDef())
	}
	sqltree.VisitColumnValues(j.Node, visitColumn)
	for _, part := range schema.ListParts[proto.Message](j.Node) {
		switch part := part.(type) {
		case *pg.TypeCast:
			visit(sqltree.UnqualifiedTypeName(part.GetTypeName()), part.GetArg())
		case *pg.ColumnDef:
			for _, con := range part.GetConstraints() {
				visit(sqltree.UnqualifiedTypeName(part.GetTypeName()), con.GetConstraint().GetRawExpr())
			}
		}
	}
	return used
}
