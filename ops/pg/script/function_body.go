package script

import (
	"slices"
	"strings"

	pg_query "github.com/pganalyze/pg_query_go/v6"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/sqltree"
)

// FunctionBody returns the text of the function that a statement creates, or "".
func FunctionBody(n *pg_query.Node) string {
	return strings.Join(sqltree.NameParts(FindOption(n.GetCreateFunctionStmt().GetOptions(), "as").GetArg()), " ")
}

// ParseFunctionBody returns the statements of the function that the statement creates, with each expression as a SELECT.
// isComplete is false if the function builds SQL at run time, or if its body cannot be parsed.
func (s Statement) ParseFunctionBody() (queries []*pg_query.Node, isComplete bool) {
	function, body := s.Node.GetCreateFunctionStmt(), FunctionBody(s.Node)
	if function.GetSqlBody() != nil {
		return []*pg_query.Node{function.GetSqlBody()}, true
	}
	if _, err := scanStatements(body); err != nil || len(s.Text) > maxBlockBytes {
		return nil, false
	}

	switch strings.ToLower(FindOption(function.GetOptions(), "language").GetArg().GetString_().GetSval()) {
	case "sql":
		tree, err := pg_query.Parse(body)
		return ops.Map(tree.GetStmts(), (*pg_query.RawStmt).GetStmt), err == nil
	case "plpgsql":
		return parsePLpgSQLQueries(s.Text)
	}
	return nil, false
}

func parsePLpgSQLQueries(createFunction string) (queries []*pg_query.Node, isComplete bool) {
	body, err := parsePLpgSQL(createFunction)
	queries = ops.Map(body.Queries, func(q Query) *pg_query.Node { return tryParseStatement(q.SQL) })
	if err != nil || body.BuildsSQL || slices.Contains(queries, nil) {
		return nil, false
	}
	return queries, true
}
