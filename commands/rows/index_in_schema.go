package rows

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	pg "github.com/pganalyze/pg_query_go/v6"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/migrations"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/migrations/review/lint/schema"
	"github.com/dbbot/dbbot/ops/pg/script"
	"github.com/dbbot/dbbot/ops/pg/sqltree"
)

// An index is part of the schema. dbbot builds it at once in an incident, but the repository must get it, too: otherwise the
// migration tool drops it, or its own migration for that index fails.

// describeIndexInSchema returns the line for the schema file, and a migration that passes whether the index exists or not. It
// returns nil for other statements, and without migrations. undoSQL drops the index, and is empty if its name is not known yet.
func (t Tools) describeIndexInSchema(ctx context.Context, database, sql, undoSQL string) []answer.Part {
	node, folder := parseFirstStatement(sql), t.Databases[database].Migrations
	index := node.GetIndexStmt()
	if index == nil || folder.Tool == "" {
		return nil
	}

	index.Concurrent, index.IfNotExists = false, true
	for _, dropped := range parseFirstStatement(undoSQL).GetDropStmt().GetObjects() {
		index.Idxname = sqltree.UnqualifiedName(dropped.GetList().GetItems())
	}
	keys := ops.Map(index.GetIndexParams(), (*pg.Node).GetIndexElem)
	defaultName := schema.GenerateObjectName(index.GetRelation().GetRelname(), ops.Map(keys, nameIndexKey), "idx")
	index.Idxname = cmp.Or(index.GetIdxname(), defaultName)

	if folder.Tool == planner.Prisma && migrations.ReadMigrationFiles(ctx, folder).Set.Tool == planner.Prisma8 {
		advice := answer.Textf("Add the index to Prisma's contract, with the name %v, and plan a migration.", answer.LiteralName(index.GetIdxname()))
		return []answer.Part{{Section: &answer.Section{ID: "index_in_schema", Summary: advice}}}
	}

	var file, line string
	switch folder.Tool {
	case planner.Prisma:
		file, line = "schema.prisma", formatPrismaIndex(index, keys)
	case planner.Drizzle:
		file, line = "Drizzle's schema", formatDrizzleIndex(index, keys)
	}

	var parts []answer.Part
	add := func(sentence answer.Text, code string) {
		parts = append(parts, answer.Part{Section: &answer.Section{ID: "index_in_schema", Summary: sentence}}, answer.Part{Code: &answer.Code{Text: code}})
	}
	migration := answer.PlainText("Add the index to a migration. This one also passes where the index exists:")
	if line != "" {
		add(answer.Textf("Add the index to %v in %s, with your names of the fields:", answer.LiteralName(index.GetRelation().GetRelname()), file), line)
		migration = answer.PlainText("Put this into the generated migration, so that it also passes where the index exists:")
	}
	add(migration, folder.Tool.FormatMigration(sqltree.Deparse(node)))
	return parts
}

// addRecommendedIndexToDetails describes the first index that the short answer recommends.
func (t Tools) addRecommendedIndexToDetails(ctx context.Context, view answer.View, targets []ops.Target) answer.View {
	for _, part := range view.FirstAnswer().Parts {
		target, _ := findSectionTarget(part.Section, targets)
		for _, sql := range part.RecommendedStatements() {
			if parts := t.describeIndexInSchema(ctx, target.Database, sql, ""); parts != nil && view.Short != nil {
				view.Parts = slices.Concat(view.Parts, parts)
				view.Short = new(view.Short.WithNotes(answer.PlainText(indexInSchemaNote)))
				return view
			}
		}
	}
	return view
}

const indexInSchemaNote = "The index also belongs in your schema. The details say how."

func parseFirstStatement(sql string) *pg.Node {
	if statements := script.Parse([]byte(sql)).Statements; len(statements) > 0 {
		return statements[0].Node
	}
	return nil
}

// nameIndexKey returns the word for a key in the name that PostgreSQL gives to an index, or "" for "expr".
func nameIndexKey(key *pg.IndexElem) string {
	return cmp.Or(key.GetName(), sqltree.UnqualifiedName(key.GetExpr().GetFuncCall().GetFuncname()))
}

// isPlainIndex reports whether an index has only a method and keys. Other indexes get no line for the schema file.
func isPlainIndex(index *pg.IndexStmt) bool {
	hasOptions := len(index.GetIndexIncludingParams())+len(index.GetOptions()) > 0
	return !hasOptions && !index.GetUnique() && index.GetWhereClause() == nil && slices.Contains([]string{"btree", "gin"}, index.GetAccessMethod())
}

// formatPrismaIndex returns "" if Prisma's schema cannot describe the index.
func formatPrismaIndex(index *pg.IndexStmt, keys []*pg.IndexElem) string {
	var fields []string
	for _, key := range keys {
		switch {
		case !isPlainIndex(index), key.GetName() == "", key.GetNullsOrdering() != pg.SortByNulls_SORTBY_NULLS_DEFAULT:
			return ""
		case len(key.GetOpclass()) > 0:
			fields = append(fields, fmt.Sprintf("%s(ops: raw(%q))", key.GetName(), sqltree.UnqualifiedName(key.GetOpclass())))
		case key.GetOrdering() == pg.SortByDir_SORTBY_DESC:
			fields = append(fields, key.GetName()+"(sort: Desc)")
		default:
			fields = append(fields, key.GetName())
		}
	}

	method := map[string]string{"gin": ", type: Gin"}[index.GetAccessMethod()]
	return fmt.Sprintf("@@index([%s]%s, map: %q)", strings.Join(fields, ", "), method, index.GetIdxname())
}

func formatDrizzleIndex(index *pg.IndexStmt, keys []*pg.IndexElem) string {
	if !isPlainIndex(index) {
		return ""
	}

	columns := strings.Join(ops.Map(keys, formatDrizzleKey), ", ")
	if index.GetAccessMethod() == "gin" {
		return fmt.Sprintf(`index(%q).using("gin", %s)`, index.GetIdxname(), columns)
	}
	return fmt.Sprintf("index(%q).on(%s)", index.GetIdxname(), columns)
}

func formatDrizzleKey(key *pg.IndexElem) string {
	operatorClass := sqltree.UnqualifiedName(key.GetOpclass())
	if key.GetName() == "" {
		return "sql`" + strings.TrimSpace("("+sqltree.ExpressionSQL(key.GetExpr())+") "+operatorClass) + "`"
	}

	words := strings.Split(key.GetName(), "_")
	column := "t." + words[0] + strings.Join(ops.Map(words[1:], answer.Capitalize), "")
	isDescending, nulls := key.GetOrdering() == pg.SortByDir_SORTBY_DESC, key.GetNullsOrdering()
	if isDescending {
		column += ".desc()"
	}
	if nulls == pg.SortByNulls_SORTBY_NULLS_FIRST || isDescending && nulls == pg.SortByNulls_SORTBY_NULLS_DEFAULT {
		column += ".nullsFirst()" // Drizzle's default is NULLS LAST, also for a descending index
	}
	if operatorClass != "" {
		column += fmt.Sprintf(".op(%q)", operatorClass)
	}
	return column
}
