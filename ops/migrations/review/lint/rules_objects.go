package lint

import (
	"slices"
	"strings"

	pg "github.com/pganalyze/pg_query_go/v6"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/review/lint/safersql"
	"github.com/dbbot/dbbot/ops/migrations/review/lint/schema"
	"github.com/dbbot/dbbot/ops/pg/sqltree"
)

// findMissingConflictIndex finds ON CONFLICT (columns) for which there is no unique index.
func findMissingConflictIndex(state *schema.State, n *pg.InsertStmt) Finding {
	infer := n.GetOnConflictClause().GetInfer()
	key := state.KeyOfRelation(n.GetRelation())
	t, known := state.Tables[key]
	columns := ops.Map(infer.GetIndexElems(), func(e *pg.Node) string { return e.GetIndexElem().GetName() })
	if !known || infer == nil {
		return Finding{}
	}
	if name := infer.GetConname(); name != "" {
		if _, exists := t.Constraint(name); exists {
			return Finding{}
		}
		return Finding{Table: key}.withMessage("%s has no constraint %s, which ON CONFLICT needs.", schema.DisplayName(key), truncateName(name))
	}
	if hasUniqueIndex(t, columns, infer.GetWhereClause() != nil) {
		return Finding{}
	}
	f := Finding{Table: key, SaferSQL: "CREATE UNIQUE INDEX ON " + safersql.Relation(key) + " (" + sqltree.QuoteIdentifiers(columns) + "); -- before it"}
	if slices.Contains(columns, "") {
		f.SaferSQL = ""
	}
	return f.withMessage("%s has no unique index for this ON CONFLICT.", schema.DisplayName(key))
}

// hasUniqueIndex reports whether the columns, in any order, are the key of a unique index.
func hasUniqueIndex(t schema.Table, columns []string, allowsPartial bool) bool {
	columns = slices.Sorted(slices.Values(columns))
	return slices.ContainsFunc(t.Indexes, func(i schema.Index) bool {
		return i.Unique && i.Valid && (!i.Partial || allowsPartial) && slices.Equal(slices.Sorted(slices.Values(i.Columns)), columns)
	})
}

// findMissingReferencedKey finds a foreign key to columns without a unique index.
func (j *judgedStatement) findMissingReferencedKey() (f Finding) {
	for _, con := range schema.ListParts[*pg.Constraint](j.Node) {
		key := j.schema.KeyOfRelation(con.GetPktable())
		t, isKnown := j.schema.Tables[key]
		columns := sqltree.StringValues(con.GetPkAttrs())
		if con.GetPktable() == nil || !isKnown || key == j.alteredTable() || hasUniqueIndex(t, columns, false) {
			continue
		}
		if len(columns) > 0 {
			f = Finding{Table: key}.withMessage("%s has no unique constraint on %s, which the foreign key needs.",
				schema.DisplayName(key), truncateName(strings.Join(columns, ", ")))
		} else if len(t.PrimaryKey()) == 0 {
			f = Finding{Table: key}.withMessage("%s has no primary key, which the foreign key needs.", schema.DisplayName(key))
		}
	}
	return f
}

// findMissingSchema finds a new relation in a schema that does not exist.
func (j *judgedStatement) findMissingSchema() Finding {
	name := sqltree.CreatedRelation(j.Node).GetSchemaname()
	if name == "" || j.schema.Schemas == nil || slices.Contains(j.schema.Schemas, name) || j.schema.MayHaveCreated(name) {
		return Finding{}
	}
	return Finding{SaferSQL: "CREATE SCHEMA " + sqltree.QuoteIdentifier(name) + "; -- before it"}.withMessage("There is no schema %s.", truncateName(name))
}

// findUnloggedPublication finds an UNLOGGED table that a publication gets.
func (j *judgedStatement) findUnloggedPublication() Finding {
	objects := j.Node.GetCreatePublicationStmt().GetPubobjects()
	if n := j.Node.GetAlterPublicationStmt(); n.GetAction() != pg.AlterPublicationAction_AP_DropObjects {
		objects = append(objects, n.GetPubobjects()...)
	}
	for _, o := range objects {
		key := j.schema.KeyOfRelation(o.GetPublicationObjSpec().GetPubtable().GetRelation())
		if j.schema.Tables[key].Unlogged {
			return Finding{Table: key}.withMessage("%s is UNLOGGED, so it cannot be in a publication.", schema.DisplayName(key))
		}
	}
	return Finding{}
}

func (j *judgedStatement) findCommentConflict(n *pg.CommentStmt) Finding {
	key := j.schema.KeyOfNameParts(sqltree.CommentedRelation(n))
	names := sqltree.NameParts(n.GetObject())
	if n.GetObjtype() != pg.ObjectType_OBJECT_COLUMN || j.schema.IsNewRelation(key) { // it may be a composite type
		return Finding{}
	}
	return j.findMissingColumn(safersql.RangeVarOf(key), names[len(names)-1])
}

// findTruncateConflict finds a table that refers to a truncated one and keeps its rows.
func findTruncateConflict(state *schema.State, n *pg.TruncateStmt) Finding {
	truncated := ops.Map(n.GetRelations(), state.KeyOfNode)
	for _, key := range truncated {
		for _, other := range state.ReferencingTables(key) {
			if n.GetBehavior() != pg.DropBehavior_DROP_CASCADE && !slices.Contains(truncated, other) {
				return Finding{Table: key}.withMessage("%s refers to %s. PostgreSQL truncates them only together.",
					schema.DisplayName(other), schema.DisplayName(key))
			}
		}
	}
	return Finding{}
}

// checkSkippedTable finds CREATE TABLE IF NOT EXISTS for an existing table with other columns.
func checkSkippedTable(s *judgedStatement) {
	n := s.Node.GetCreateStmt()
	key := s.schema.KeyOfRelation(n.GetRelation())
	t, exists := s.schema.Tables[key]
	if !n.GetIfNotExists() || !exists {
		return
	}
	var differences []string
	for _, e := range n.GetTableElts() {
		d := e.GetColumnDef()
		column, hasColumn := t.Column(d.GetColname())
		switch {
		case d == nil:
		case !hasColumn:
			differences = append(differences, "it has no column "+truncateName(d.GetColname()))
		case !s.schema.HasType(column, d.GetTypeName()) && !sqltree.IsSerial(d.GetTypeName()):
			differences = append(differences, truncateName(d.GetColname())+" has the type "+column.Type)
		}
	}
	if len(differences) > 0 {
		end := ops.Plural(len(differences), ".", ", and there are other differences.")
		name := schema.DisplayName(key)
		f := Finding{Table: key}
		s.addRelevantFinding(f.withMessage("%s already exists and differs: %s%s", name, differences[0], end))
	}
}
