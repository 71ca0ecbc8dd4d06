package script

import (
	"encoding/json"
	"strings"

	pg_query "github.com/pganalyze/pg_query_go/v6"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/lazyregexp"
	"github.com/dbbot/dbbot/ops/sql/sqltree"
)

var (
	// bodyQuery matches the statements and expressions in the JSON tree of a function in PL/pgSQL.
	bodyQuery = lazyregexp.New(`"PLpgSQL_expr":\{"query":("(?:[^"\\]|\\.)*")`)
	// dynamicQuery matches the parts of such a tree that build SQL at run time.
	dynamicQuery = lazyregexp.New(`"PLpgSQL_stmt_dyn|"dynquery":`)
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
	tree, err := pg_query.ParsePlPgSqlToJSON(createFunction)
	if err != nil || dynamicQuery.MatchString(tree) {
		return nil, false
	}

	for _, found := range bodyQuery.FindAllStringSubmatch(tree, -1) {
		var text string
		if json.Unmarshal([]byte(found[1]), &text) != nil {
			return nil, false
		}

		query := parseStatementOrExpression(text)
		if query == nil {
			return nil, false
		}
		queries = append(queries, query)
	}
	return queries, true
}

// parseStatementOrExpression also accepts an assignment, and returns a SELECT of its value. It returns nil for other text.
func parseStatementOrExpression(text string) *pg_query.Node {
	_, assigned, _ := strings.Cut(text, "=")
	for _, sql := range []string{text, "SELECT " + text, "SELECT " + assigned} {
		if n, err := parseSingleStatement(sql, 0); err == nil {
			return n
		}
	}
	return nil
}
