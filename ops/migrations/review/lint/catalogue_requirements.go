package lint

import (
	"fmt"
	"slices"
	"strings"

	pg "github.com/pganalyze/pg_query_go/v6"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/review/lint/schema"
	"github.com/dbbot/dbbot/ops/pg/script"
	"github.com/dbbot/dbbot/ops/pg/sqltree"
)

// namedRequirement is for an object that one column of a catalogue names. condition ends with that column.
func namedRequirement(use objectUse, kind, condition, name string) catalogueRequirement {
	return catalogueRequirement{
		query: "SELECT FROM pg_catalog." + condition + " = " + ops.QuoteLiteral(name),
		use:   use, description: kind + " " + truncateName(name), name: name,
	}
}

// enumValueRequirements is for a new value, which must not exist, or a renamed one.
func enumValueRequirements(n *pg.AlterEnumStmt) (requirements []catalogueRequirement) {
	typeName := sqltree.UnqualifiedName(n.GetTypeName())
	add := func(use objectUse, label string) {
		requirements = append(requirements, catalogueRequirement{
			query: "SELECT FROM pg_catalog.pg_enum e JOIN pg_catalog.pg_type t ON t.oid = e.enumtypid WHERE t.typname = " +
				ops.QuoteLiteral(typeName) + " AND e.enumlabel = " + ops.QuoteLiteral(label),
			use: use, description: "The value " + truncateName(label) + " of the enum " + truncateName(typeName), name: typeName,
		})
	}
	if n.GetOldVal() != "" {
		add(dropsObject, n.GetOldVal())
	}
	if !n.GetSkipIfNewValExists() {
		add(createsObject, n.GetNewVal())
	}
	return requirements
}

// publicationRequirements is for tables that a publication gets or loses.
func (j *judgedStatement) publicationRequirements(n *pg.AlterPublicationStmt) []catalogueRequirement {
	requirements := []catalogueRequirement{namedRequirement(needsObject, "The publication", "pg_publication WHERE pubname", n.GetPubname())}
	uses := map[pg.AlterPublicationAction]objectUse{
		pg.AlterPublicationAction_AP_AddObjects: createsObject, pg.AlterPublicationAction_AP_DropObjects: dropsObject,
	}
	for _, o := range n.GetPubobjects() {
		table := o.GetPublicationObjSpec().GetPubtable().GetRelation()
		if use := uses[n.GetAction()]; use != "" && table != nil {
			r := j.tablePartRequirement(use, table, "", "pg_publication_rel r JOIN pg_catalog.pg_publication p ON p.oid = r.prpubid WHERE p.pubname = "+
				ops.QuoteLiteral(n.GetPubname())+" AND r.prrelid")
			state := "is not"
			if use == createsObject {
				state = "is already"
			}
			tableName := schema.DisplayName(j.schema.KeyOfRelation(table))
			r.problem = fmt.Sprintf("%s %s in the publication %s.", tableName, state, truncateName(n.GetPubname()))
			requirements = append(requirements, r)
		}
	}
	return requirements
}

// indexRequirements is for the method and the operator classes of an index, which an extension may lack.
func indexRequirements(n *pg.IndexStmt) []catalogueRequirement {
	var requirements []catalogueRequirement
	if !slices.Contains([]string{"btree", "gin", "gist", "brin", "hash", "spgist"}, n.GetAccessMethod()) {
		requirements = append(requirements, namedRequirement(needsObject, "The index method", "pg_am WHERE amname", n.GetAccessMethod()))
	}
	for _, p := range n.GetIndexParams() {
		if name := sqltree.UnqualifiedName(p.GetIndexElem().GetOpclass()); name != "" {
			requirements = append(requirements, namedRequirement(needsObject, "The operator class", "pg_opclass WHERE opcname", name))
		}
	}
	return requirements
}

// functionRequirements is for the language of a function, and for an existing function that CREATE OR REPLACE cannot change.
func (j *judgedStatement) functionRequirements(n *pg.CreateFunctionStmt) (requirements []catalogueRequirement) {
	if option := script.FindOption(n.GetOptions(), "language"); option != nil {
		requirements = append(requirements, namedRequirement(needsObject, "The language", "pg_language WHERE lanname", option.GetArg().GetString_().GetSval()))
	}
	key, mayReplace := j.schema.CreatedObject(j.Node)
	if !mayReplace || !j.schema.ResolvesNamesAsBeforePlan(j.Node) {
		return requirements
	}
	names := ops.Map(n.GetParameters(), func(p *pg.Node) string { return ops.QuoteLiteral(p.GetFunctionParameter().GetName()) })
	conditions := []string{"EXISTS (SELECT FROM pg_catalog.unnest(proargnames) WITH ORDINALITY a (name, n) " +
		"WHERE name <> '' AND name IS DISTINCT FROM (ARRAY[" + strings.Join(names, ", ") + "]::text[])[n])"}
	if n.GetReturnType() != nil {
		returnType := strings.TrimPrefix(sqltree.TypeSQL(n.GetReturnType()), "SETOF ")
		conditions = append(conditions, "prorettype <> pg_catalog.to_regtype("+ops.QuoteLiteral(returnType)+")")
	}
	_, name, _ := schema.SplitObjectKey(key)
	return append(requirements, catalogueRequirement{
		query: "SELECT FROM pg_catalog.pg_proc WHERE oid = pg_catalog.to_regprocedure(" + ops.QuoteLiteral(strings.TrimPrefix(key, "function ")) + ") AND (" +
			strings.Join(conditions, " OR ") + ")",
		use: createsObject, problem: "CREATE OR REPLACE cannot change the return type or the parameter names of " + schema.DisplayName(name) + ".",
		saferSQL: "DROP FUNCTION " + strings.TrimPrefix(key, "function ") + "; -- before it",
	})
}
