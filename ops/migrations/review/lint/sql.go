package lint

import (
	"cmp"

	pg "github.com/pganalyze/pg_query_go/v6"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/review/lint/schema"
	"github.com/dbbot/dbbot/ops/pg/script"
)

// MentionedNames returns the relations and functions that the steps name, existing or not, without duplicates. Facts must describe
// those that exist, the tables of the indexes, and the related partitions and foreign keys.
func MentionedNames(steps []ParsedStep) []schema.RelationName {
	return schema.NamesInStatements(ops.Map(allStatements(steps), func(s script.Statement) *pg.Node { return s.Node })...)
}

// MentionedRelations is like MentionedNames, without the schemas.
func MentionedRelations(steps []ParsedStep) []string {
	return append([]string{}, ops.Map(MentionedNames(steps), func(n schema.RelationName) string { return n.Name })...)
}

// allStatements returns the statements of the steps and of their DO blocks. INSERTs that share a node are returned only once.
func allStatements(steps []ParsedStep) (statements []script.Statement) {
	for _, p := range steps {
		for i, s := range p.Script.Statements {
			if i == 0 || s.Node != p.Script.Statements[i-1].Node {
				statements = append(statements, s.ExecutedStatements()...)
			}
		}
	}
	return statements
}

// parseStatement returns nil if PostgreSQL's parser refuses the text.
func parseStatement(sql string) *pg.Node {
	tree, _ := pg.Parse(sql)
	return cmp.Or(tree.GetStmts()...).GetStmt()
}

func truncateName(name string) string { return ops.Printable(name, 40) }

// sizeInBrackets returns the size of a table in brackets, for use in a sentence. It returns "" if the size is unknown.
func sizeInBrackets(f schema.Facts, key string) string {
	if _, known := f.Tables[key]; !known {
		return ""
	}
	return " (" + f.TableWithPartitions(key).Size() + ")"
}
