package rows

import (
	"slices"
	"strings"

	pg "github.com/pganalyze/pg_query_go/v6"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/migrations"
	"github.com/dbbot/dbbot/commands/restores"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/script"
	"github.com/dbbot/dbbot/ops/pg/sqltree"
	"github.com/dbbot/dbbot/ops/rows/fix"
	"github.com/dbbot/dbbot/ops/rows/fromcopy"
	"github.com/dbbot/dbbot/ops/rows/relation"
)

// This file finds the names of what a change touches, for the audit log and for the queue.

func newRowScope(tables []string, triggers relation.TriggerEffect) ops.ChangeScope {
	return ops.ChangeScope{
		Tables:        listDistinctNames(tables),
		TriggerTables: listDistinctNames(slices.Concat(triggers.Saved, triggers.Unsaved)),
	}
}

// newWriteScope is for a restore.
func newWriteScope(write fromcopy.WritePreview) ops.ChangeScope {
	tables := slices.Concat(namesOfTables(write.Tables), namesOfReferencingTables(write.ReferencingTables))
	return newRowScope(tables, write.Triggers.Effect)
}

func (s statementCard) findScope() ops.ChangeScope {
	if s.Kind() != script.KindRows {
		return ops.ChangeScope{Objects: listDistinctNames(listNamedObjects(s.Node))}
	}

	tables := ops.Map(s.effects, func(effect fix.StatementEffect) string { return effect.Table })
	return newRowScope(append(tables, namesOfReferencingTables(s.effect.ReferencingTables)...), s.effect.TriggerEffect)
}

// listChangedColumns takes the quoted tables that foreign keys change.
func listChangedColumns(review migrations.StatementReview, related []string, t relation.TriggerEffect) ops.ColumnSet {
	changed := review.ListChangedColumns()
	changed.AddTables(ops.Map(slices.Concat(related, t.Saved, t.Unsaved), restores.CutBareName)...)
	return changed
}

// listNamedObjects returns the tables, indexes and similar objects that a statement names.
func listNamedObjects(statement *pg.Node) (names []string) {
	objects := append([]*pg.Node{statement.GetCommentStmt().GetObject()}, statement.GetDropStmt().GetObjects()...)
	for _, object := range objects {
		parts := ops.Map(object.GetList().GetItems(), func(part *pg.Node) string { return part.GetString_().GetSval() })
		names = append(names, answer.JoinNonEmpty(".", append(parts, object.GetString_().GetSval())...))
	}

	sqltree.WalkMessages(statement.ProtoReflect(), func(message protoreflect.Message) {
		if relation, isRelation := message.Interface().(*pg.RangeVar); isRelation {
			names = append(names, answer.JoinNonEmpty(".", relation.GetSchemaname(), relation.GetRelname()))
		}
	})
	return names
}

// listDistinctNames removes quotes and the schema "public", as cards do, but shortens no name.
func listDistinctNames(quoted []string) (names []string) {
	for _, name := range quoted {
		name = answer.WithoutPublicSchema(strings.ReplaceAll(name, `"`, ""))
		if name != "" && !slices.Contains(names, name) {
			names = append(names, name)
		}
	}
	return names
}
