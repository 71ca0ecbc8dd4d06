package script

import (
	"encoding/json"
	"strings"

	pg_query "github.com/pganalyze/pg_query_go/v6"

	"github.com/dbbot/dbbot/ops/lazyregexp"
)

// maxBlockBytes is the largest DO block that parseDoBlock parses. The parser's C code makes a nested call for each nested IF and
// BEGIN.
const maxBlockBytes = 64 << 10

var (
	// blockStatement matches the SQL statements in the JSON tree of a block, in their order.
	blockStatement = lazyregexp.New(`"PLpgSQL_stmt_execsql":\{[^{}]*\{"PLpgSQL_expr":\{"query":("(?:[^"\\]|\\.)*")`)
	// blockExecute matches EXECUTE with its expression.
	blockExecute = lazyregexp.New(`"PLpgSQL_stmt_dynexecute":\{[^{}]*\{"PLpgSQL_expr":\{"query":("(?:[^"\\]|\\.)*")`)
	// dynamicBlock matches parts that build SQL at run time, call procedures, open cursors or end transactions.
	dynamicBlock = lazyregexp.New(`"PLpgSQL_stmt_(?:dyn|call|open|commit|rollback)`)
	blockLoop    = lazyregexp.New(`"PLpgSQL_stmt_(?:for|while|loop)`)
	// handledError matches the errors that a block handles.
	handledError = lazyregexp.New(`"condname":"\w+"`)
)

// ExecutedStatements returns the statements that a DO block may run, followed by the block itself if it also does things that
// they do not show. For any other statement, the result is the statement itself.
func (s Statement) ExecutedStatements() []Statement {
	if s.block == nil {
		return []Statement{s}
	}
	return s.block
}

// parseDoBlock returns the statements of a DO block, or nil if it cannot parse the block.
func parseDoBlock(s Statement) (statements []Statement) {
	if s.Node.GetDoStmt() == nil || len(s.Text) > maxBlockBytes {
		return nil
	}
	body := FindOption(s.Node.GetDoStmt().GetArgs(), "as").GetArg().GetString_().GetSval()
	if _, err := scanStatements(body); err != nil {
		return nil
	}
	tree, err := pg_query.ParsePlPgSqlToJSON(s.Text)
	if err != nil {
		return nil
	}
	tree = blockExecute.ReplaceAllStringFunc(tree, convertConstantExecute)
	isConditional := strings.Contains(tree, `"PLpgSQL_stmt_if"`)
	part := Statement{Line: s.Line, Offset: s.Offset, IsConditional: isConditional}
	part.HandledErrors = strings.Join(handledError.FindAllString(tree, -1), "")
	for _, found := range blockStatement.FindAllStringSubmatch(tree, -1) {
		if json.Unmarshal([]byte(found[1]), &part.Text) != nil {
			return nil
		}
		part.Node, err = parseSingleStatement(part.Text, 0)
		if err != nil {
			return nil
		}
		part.Tag = commandTag(part.Node)
		statements = append(statements, part)
	}
	s.OnlyRepeats = !dynamicBlock.MatchString(tree)
	s.OnlyEvaluates = s.OnlyRepeats && !blockLoop.MatchString(tree)
	runsOtherCode := !s.OnlyEvaluates || strings.Contains(tree, `"PLpgSQL_stmt_perform"`)
	s.OnlyChecks = !runsOtherCode && isConditional && strings.Contains(tree, `"PLpgSQL_stmt_raise"`)
	if len(statements) == 0 || runsOtherCode {
		statements = append(statements, s)
	}
	return statements
}

// convertConstantExecute turns a match of blockExecute into one of blockStatement, if it executes a constant string with one statement.
func convertConstantExecute(match string) string {
	var expression string
	if json.Unmarshal([]byte(blockExecute.FindStringSubmatch(match)[1]), &expression) != nil {
		return match
	}

	query := tryParseStatement("SELECT " + expression).GetSelectStmt()
	targets := query.GetTargetList()
	if len(targets) != 1 || len(query.GetFromClause()) > 0 {
		return match
	}

	sql := targets[0].GetResTarget().GetVal().GetAConst().GetSval().GetSval()
	if tryParseStatement(sql) == nil {
		return match
	}

	quoted, _ := json.Marshal(sql) // a string cannot fail
	return `"PLpgSQL_stmt_execsql":{"sqlstmt":{"PLpgSQL_expr":{"query":` + string(quoted)
}

// tryParseStatement returns nil unless the text is one valid statement.
func tryParseStatement(sql string) *pg_query.Node {
	if _, err := scanStatements(sql); err != nil { // the parser cannot handle deep nesting
		return nil
	}
	node, _ := parseSingleStatement(sql, 0)
	return node
}
