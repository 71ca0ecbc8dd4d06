package schema

import (
	"slices"
	"strings"

	pg "github.com/pganalyze/pg_query_go/v6"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/sqltree"
)

// trackDomain records a new domain, or new constraints of an existing one. baseType is nil for an existing domain.
func (s *State) trackDomain(name []*pg.Node, baseType *pg.TypeName, constraints ...*pg.Node) {
	if s.Domains == nil {
		s.Domains = map[string]Domain{}
	}
	key := s.KeyOfNameParts(sqltree.StringValues(name))
	d := s.Domains[key]
	if baseType != nil {
		base := s.resolveTargetType(baseType)
		d = Domain{BaseType: base.Key, Type: "x", HasConstraints: base.hasConstraints} // of Type, only the modifiers matter
		if len(base.Modifiers) > 0 {
			d.Type += "(" + strings.Join(base.Modifiers, ",") + ")"
		}
	}
	d.HasConstraints = d.HasConstraints || slices.ContainsFunc(constraints, func(n *pg.Node) bool {
		kind := n.GetConstraint().GetContype()
		return kind == pg.ConstrType_CONSTR_CHECK || kind == pg.ConstrType_CONSTR_NOTNULL
	})
	s.Domains[key] = d
}

func (s *State) trackTruncate(key string) {
	for _, k := range append([]string{key}, s.Tables[key].Partitions...) {
		s.updateTable(k, func(t *Table) { t.Rows, t.Bytes = 0, 0 })
	}
}

// trackRename records the new name of an object, so that later statements find it.
func (s *State) trackRename(r *pg.RenameStmt) {
	key, newName := s.KeyOfRelation(r.GetRelation()), r.GetNewname()
	objectKey := s.KeyOfObject(r.GetRenameType(), sqltree.RenamedObject(r))
	if objectKey != "" && r.GetRelation() == nil {
		s.trackRenamedObject(objectKey, newName)
	}
	switch r.GetRenameType() {
	case pg.ObjectType_OBJECT_TABLE, pg.ObjectType_OBJECT_VIEW, pg.ObjectType_OBJECT_MATVIEW:
		schema, _ := SplitKey(key)
		s.moveRelation(key, RelationKey(schema, newName))
	case pg.ObjectType_OBJECT_COLUMN:
		s.updateTable(key, func(t *Table) { t.renameColumn(r.GetSubname(), newName) })
	}
}

// moveRelation records a relation's new name or schema, also in the facts about other tables.
func (s *State) moveRelation(oldKey, newKey string) {
	access, isCreated := s.access.current[oldKey], s.created[oldKey]
	s.access.remove(oldKey)
	delete(s.created, oldKey)
	s.access.set(newKey, access)
	s.created[newKey] = isCreated
	s.moved[newKey] = true
	s.rowsChanged[oldKey] = true
	s.rowsChanged[newKey] = true
	if t, known := s.Tables[oldKey]; known {
		s.deleteTable(oldKey)
		s.setTable(newKey, t)
	}
	for _, key := range s.tablesThatMayMention(oldKey) {
		s.updateTable(key, func(t *Table) { t.replaceRelation(oldKey, newKey) })
	}
}

func (t *Table) replaceRelation(oldKey, newKey string) {
	t.Partitions = replaceEqual(t.Partitions, oldKey, newKey)
	if t.Parent == oldKey {
		t.Parent = newKey
	}

	t.Constraints = slices.Clone(t.Constraints)
	for i := range t.Constraints {
		if t.Constraints[i].ReferencedTable == oldKey {
			t.Constraints[i].ReferencedTable = newKey
		}
	}
}

// replaceEqual returns a copy of the list in which newItem replaces each oldItem.
func replaceEqual(items []string, oldItem, newItem string) []string {
	return ops.Map(items, func(item string) string {
		if item == oldItem {
			return newItem
		}
		return item
	})
}

// trackDrop removes a dropped object from the state, so that a later object with its name counts as new.
func (s *State) trackDrop(d *pg.DropStmt, o *pg.Node) {
	names := sqltree.NameParts(o)
	if key := s.KeyOfObject(d.GetRemoveType(), o); key != "" {
		s.trackDroppedObject(key)
	}
	switch d.GetRemoveType() {
	case pg.ObjectType_OBJECT_TABLE, pg.ObjectType_OBJECT_FOREIGN_TABLE, pg.ObjectType_OBJECT_VIEW, pg.ObjectType_OBJECT_MATVIEW:
		s.forgetRelation(s.KeyOfNode(o))
	case pg.ObjectType_OBJECT_POLICY:
		name := names[len(names)-1]
		s.updateAccess(s.KeyOfNameParts(names[:len(names)-1]), func(a *Access) {
			a.Policies = cloneWithout(a.Policies, func(p Policy) bool { return p.Name == name })
		})
	case pg.ObjectType_OBJECT_INDEX:
		_, name := SplitKey(s.KeyOfNode(o))
		s.updateTable(s.TableOfIndex(s.KeyOfNode(o)), func(t *Table) { t.dropIndex(name) })
	case pg.ObjectType_OBJECT_SCHEMA:
		for key := range s.Tables {
			if schema, _ := SplitKey(key); schema == names[len(names)-1] {
				s.forgetRelation(key)
			}
		}
	}
}

func (s *State) forgetRelation(key string) {
	s.access.remove(key)
	for _, part := range s.Tables[key].Partitions {
		s.deleteTable(part)
	}
	s.deleteTable(key)
	delete(s.created, key)
	for _, other := range s.tablesThatMayMention(key) {
		s.updateTable(other, func(t *Table) {
			t.Partitions = cloneWithout(t.Partitions, func(k string) bool { return k == key })
			t.Constraints = cloneWithout(t.Constraints, func(c Constraint) bool { return c.ReferencedTable == key })
		})
	}
}
