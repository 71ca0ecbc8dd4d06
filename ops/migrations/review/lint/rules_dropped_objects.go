package lint

import (
	"slices"
	"strings"

	pg "github.com/pganalyze/pg_query_go/v6"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/review/access"
	"github.com/dbbot/dbbot/ops/migrations/review/lint/schema"
	"github.com/dbbot/dbbot/ops/pg/script"
	"github.com/dbbot/dbbot/ops/pg/sqltree"
)

const withoutCascadeAdvice = "-- remove CASCADE: PostgreSQL then names the dependent objects, and you can drop each of them"

func checkCascade(s *judgedStatement) {
	why := ""
	if comparison := s.file.Rehearsal.Comparison; comparison != nil {
		drops := ops.Filter(comparison.UnnamedDrops, func(object string) bool { return !comparison.reportsCallsOf(object) })
		if len(drops) == 0 {
			return
		}
		why = "The rehearsal also dropped or changed: " + truncateText(strings.Join(drops, ", ")) + "."
	}

	const cascade = pg.DropBehavior_DROP_CASCADE
	if d := s.Node.GetDropStmt(); d.GetBehavior() == cascade && d.GetRemoveType() != pg.ObjectType_OBJECT_SCHEMA {
		f := Finding{Level: Warning, Message: s.Tag + " … CASCADE also drops dependent objects.", Why: why, SaferSQL: withoutCascadeAdvice}
		switch d.GetRemoveType() {
		case pg.ObjectType_OBJECT_TYPE, pg.ObjectType_OBJECT_DOMAIN, pg.ObjectType_OBJECT_EXTENSION: // columns may depend on these
			isNet := s.Tag == "DROP EXTENSION" && slices.Equal(sqltree.StringValues(d.GetObjects()), []string{"pg_net"})
			if !s.wasCompared() && !isNet { // a comparison finds each lost column, and pg_net has no types for columns
				f.LosesData, f.Level = true, ""
			}
		}
		if !slices.ContainsFunc(d.GetObjects(), s.mayCascadeFurther) {
			f.Level = Note
		}
		s.addRelevantFinding(f)
	}

	checkAlterCommands(func(s *judgedStatement, table string, c *pg.AlterTableCmd) {
		if c.GetBehavior() == cascade {
			f := Finding{Table: table, Level: Warning, Why: why, SaferSQL: withoutCascadeAdvice}
			s.addRelevantFinding(f.withMessage("CASCADE drops what depends on %s of %s, too.", truncateName(c.GetName()), schema.DisplayName(table)))
		}
	}, pg.AlterTableType_AT_DropColumn, pg.AlterTableType_AT_DropConstraint)(s)
}

// mayCascadeFurther reports whether CASCADE may drop more than people expect. They expect it for the foreign keys to a table,
// and for the function of triggers that the file has removed.
func (j *judgedStatement) mayCascadeFurther(object *pg.Node) bool {
	kind := j.Node.GetDropStmt().GetRemoveType()
	if kind == pg.ObjectType_OBJECT_POLICY || kind == pg.ObjectType_OBJECT_TRIGGER { // nothing can depend on these
		return false
	}
	if kind == pg.ObjectType_OBJECT_TABLE {
		table := j.schema.KeyOfNode(object)
		_, name := schema.SplitKey(table)
		return slices.ContainsFunc(j.schema.RemainingDependents(table, name), func(d schema.Dependent) bool {
			return !slices.Contains([]string{"table constraint", "domain constraint", "default value"}, d.Kind)
		})
	}

	key := j.schema.KeyOfObject(kind, object)
	removesTriggers := func(s script.Statement) bool { return s.Tag == "DROP TABLE" || s.Tag == "DROP TRIGGER" }
	return !j.schema.AccessTo(key).IsTriggerFunction || len(j.schema.RemainingDependents(key)) > 0 ||
		!slices.ContainsFunc(j.file.Script.Statements[:j.index], removesTriggers)
}

// checkEnumReplaced finds DROP TYPE, and Prisma's way to remove values from an enum: a new type with the suffix _new
// replaces the old one. Live code uses no type that the plan itself has created.
func checkEnumReplaced(s *judgedStatement) {
	isCreatedByPlan := func(names []string) bool {
		return s.schema.IsCreated(s.schema.KeyOfNamedObject("type", names, ""))
	}

	if drop := s.Node.GetDropStmt(); drop.GetRemoveType() == pg.ObjectType_OBJECT_TYPE {
		dropped := slices.DeleteFunc(ops.Map(drop.GetObjects(), sqltree.NameParts), isCreatedByPlan)
		if len(dropped) > 0 { // the rule cascade reports lost columns
			f := Finding{Level: Note, Why: "Code that names the type, for example in a cast, fails."}
			s.addRelevantFinding(f.withMessage("The type %s is dropped.", truncateName(strings.Join(dropped[0], "."))))
		}
	}

	newName := s.Node.GetCreateEnumStmt().GetTypeName()
	old, isReplacement := strings.CutSuffix(sqltree.UnqualifiedName(newName), "_new")
	if !isReplacement {
		return
	}

	schemaName := sqltree.StringValues(newName[:len(newName)-1]) // empty if the statement names no schema
	if !isCreatedByPlan(append(schemaName, old)) {
		f := Finding{SaferSQL: "-- to add values only: ALTER TYPE … ADD VALUE"}
		s.addRelevantFinding(f.withMessage("A new type replaces the enum %s.", truncateName(old)))
	}
}

// checkDropFunction ignores the functions of triggers. No code can call them, and PostgreSQL protects those that triggers use.
// It also ignores functions that did not exist before the plan.
func checkDropFunction(s *judgedStatement) {
	d := s.Node.GetDropStmt()
	switch d.GetRemoveType() {
	case pg.ObjectType_OBJECT_FUNCTION, pg.ObjectType_OBJECT_PROCEDURE, pg.ObjectType_OBJECT_ROUTINE, pg.ObjectType_OBJECT_AGGREGATE:
		for _, o := range d.GetObjects() {
			key := s.schema.KeyOfObject(d.GetRemoveType(), o)
			_, existed := s.schema.CatalogueBeforePlan().Find(key)
			isHelperOfPlan := s.schema.IsCreated(key) && !existed
			isIgnored := d.GetMissingOk() && s.schema.Tables != nil && !s.schema.HasObject(key) && !s.schema.RanUnknownCode()
			if s.schema.AccessTo(key).IsTriggerFunction || isHelperOfPlan || isIgnored {
				continue
			}
			name := strings.Join(sqltree.StringValues(o.GetObjectWithArgs().GetObjname()), ".")
			f := Finding{SaferSQL: "-- first release code that does not call it, and check the bodies of other functions"}
			acceptsOldCalls := func(other script.Statement) bool { return schema.AcceptsCallsOf(other.Node, o.GetObjectWithArgs()) }
			if slices.ContainsFunc(s.file.Script.Statements, acceptsOldCalls) {
				f = Finding{Level: Note, Why: "A function with more optional arguments replaces it."}
			}
			f.Name = sqltree.UnqualifiedName(o.GetObjectWithArgs().GetObjname())
			f.Plural = access.NewPlural("These functions are dropped:", "Their callers fail.", truncateName(name))
			s.addRelevantFinding(f.withMessage("The function %s is dropped.", truncateName(name)))
		}
	}
}
