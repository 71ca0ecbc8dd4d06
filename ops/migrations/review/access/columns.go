package access

import (
	"cmp"
	"maps"
	"slices"

	pg "github.com/pganalyze/pg_query_go/v6"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/lazyregexp"
	"github.com/dbbot/dbbot/ops/migrations/review/lint/schema"
	"github.com/dbbot/dbbot/ops/pg/sqltree"
	"github.com/dbbot/dbbot/ops/text/secrets"
)

type column struct {
	name, typeName string
	isRequired     bool      // only known for added columns
	definition     Statement // zero for old columns
}

func (r *review) listOldColumns(key string) (columns []column) {
	for _, c := range r.State.FindTable(key).Columns {
		if !c.AddedByPlan {
			columns = append(columns, column{name: c.Name, typeName: c.Type})
		}
	}
	return columns
}

// findAddedColumns returns the columns that the statements of the plan add and keep, by table.
func (r *review) findAddedColumns() map[string][]column {
	added := map[string][]column{}
	for _, s := range r.Statements {
		if table := cmp.Or(s.Node.GetCreateStmt().GetRelation(), s.Node.GetAlterTableStmt().GetRelation()); table != nil {
			key := r.State.KeyOfRelation(table)
			added[key] = changeColumns(added[key], s)
		}
	}

	for key, columns := range added { // IF NOT EXISTS may have added nothing
		old := ops.Map(r.listOldColumns(key), func(c column) string { return c.name })
		added[key] = slices.DeleteFunc(columns, func(c column) bool { return slices.Contains(old, c.name) })
	}
	return added
}

// listChangedAndExtendedObjects also returns the tables that only get new columns.
func (r *review) listChangedAndExtendedObjects() []changedObject {
	keys := slices.AppendSeq(ops.Map(r.changed, func(o changedObject) string { return o.Key }), maps.Keys(r.addedColumns))
	return r.pairObjects(ops.SortedUnique(keys))
}

// changeColumns applies a CREATE TABLE or an ALTER TABLE.
func changeColumns(columns []column, s Statement) []column {
	var required []string
	sqltree.Walk(s.Node, func(n *pg.Node) {
		d, command := n.GetColumnDef(), n.GetAlterTableCmd()
		switch {
		case d.GetColname() != "":
			columns = append(columns, column{d.GetColname(), sqltree.UnqualifiedTypeName(d.GetTypeName()), sqltree.IsNotNullColumn(d), s})
		case command.GetSubtype() == pg.AlterTableType_AT_DropColumn:
			columns = slices.DeleteFunc(columns, func(c column) bool { return c.name == command.GetName() })
		case command.GetSubtype() == pg.AlterTableType_AT_SetNotNull:
			required = append(required, command.GetName())
		case n.GetConstraint().GetContype() == pg.ConstrType_CONSTR_PRIMARY:
			required = append(required, sqltree.StringValues(n.GetConstraint().GetKeys())...)
		}
	})

	for i, c := range columns {
		columns[i].isRequired = c.isRequired || slices.Contains(required, c.name)
	}
	return columns
}

// checkHiddenColumns finds roles that could read a whole table, and can read only some of its columns after the plan.
func (r *review) checkHiddenColumns() {
	for _, o := range r.changed {
		roles := ops.Filter(r.listRoles(o), func(role string) bool {
			losesTable := canReadAllColumns(r.before, o.Before, role) && !canReadAllColumns(r.after, o.After, role)
			return losesTable && r.after.RowAccess(o.Key, o.After, role, "SELECT").Level != schema.NoRows
		})
		if len(roles) == 0 {
			continue
		}

		f := Finding{Table: o.Key, SaferSQL: "-- first release code that names the columns that it reads"}
		f.Plural = NewPlural(formatRoleList(roles)+" can only read some columns of the tables", r.rule.why, schema.DisplayName(o.Key))
		cause := r.findCause(o.Key, func(c schema.AccessChange) bool { return canReadAllColumns(r.before, c.Before, roles[0]) })
		r.addFinding(f.withMessage("%s can only read some columns of %s.", formatRoleList(roles), schema.DisplayName(o.Key)), cause)
	}
}

func canReadAllColumns(c schema.Catalogue, a schema.Access, role string) bool {
	return c.HasGrant(role, "SELECT", schema.Access{Grants: a.Grants})
}

var (
	textType = lazyregexp.New(`text|char|uuid|bytea|json`)
	// contactColumn is private in a table of people. A shop publishes its own address.
	contactColumn = lazyregexp.New(`(?i)(?:^|_|contact)(?:e_?mail|phone|mobile|whatsapp)(?:_?(?:address|number))?$`)
	peopleTable   = lazyregexp.New(`(?i)(?:profile|user|customer|client|member|contact|subscriber|lead|invite|invitation|waitlist|` +
		`request|submission|message|booking|order|application|registration|signup)s?$`)
	// ordinaryColumn only resembles a secret: the folders of a file at Supabase, a postal code, and the facts of a currency.
	ordinaryColumn = lazyregexp.New(`(?i)^(?:path_tokens|pin_?code|token_?(?:symbol|address|uri|url))$`)
)

// listPrivateColumns judges by names, because PostgreSQL does not know what a column means.
func listPrivateColumns(key string, columns []column) (names []string) {
	_, table := schema.SplitKey(key)
	secretNames := secrets.ListSecretColumns(table, ops.Map(columns, func(c column) secrets.Column {
		return secrets.Column{Name: c.name, IsText: textType.MatchString(c.typeName)}
	}))
	for _, c := range columns {
		isContact := contactColumn.MatchString(c.name) && peopleTable.MatchString(table)
		isSecret := slices.Contains(secretNames, c.name) && !ordinaryColumn.MatchString(c.name)
		if textType.MatchString(c.typeName) && (isContact || isSecret) {
			names = append(names, c.name)
		}
	}
	return names
}
