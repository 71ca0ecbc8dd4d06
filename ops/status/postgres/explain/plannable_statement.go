package explain

import (
	"cmp"
	"fmt"
	"runtime"
	"slices"
	"strconv"
	"strings"

	pg_query "github.com/pganalyze/pg_query_go/v6"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/lazyregexp"
	"github.com/dbbot/dbbot/ops/pg/sqltree"
)

// plannableStatement is a statement that dbbot may let PostgreSQL plan: one SELECT, VALUES, INSERT, UPDATE, DELETE or MERGE.
// Its SQL is written anew from the parse tree, so nothing else from the original text remains.
type plannableStatement struct {
	sql            string
	parameterCount int
	writes         bool
	searchPathSQL  string // the statement that sets its search path
	roleOID        string // of the role that runs it; empty if that is unknown
	offset         pageOffset
	preparedName   string // the name under which it is prepared

	names          []string // all names in it
	calledNames    []string // names before an opening bracket
	qualifiedNames []string // names after a dot
}

// maxPlannableBytes limits the text that the parser gets.
const maxPlannableBytes = 256 << 10

// maxParserWords limits the words of a statement, so that the parser, which is recursive C, does not overflow its stack. A
// statement can be nested at most as deeply as it has words, if the commas and parameters of long lists are not counted. The
// 2 MB of stack on Linux are enough for 4,000 words; macOS has 512 kB.
func maxParserWords() int {
	if runtime.GOOS == "linux" {
		return 4000
	}
	return 700
}

// parsePlannable parses a statement and writes its SQL anew. Its errors are fit to be shown.
func parsePlannable(text string) (plannableStatement, *ops.Error) {
	if len(text) > maxPlannableBytes || !fitsParserStack(text) {
		return plannableStatement{}, &ops.Error{Message: "It is too long to explain."}
	}
	tree, err := pg_query.Parse(text)
	if err != nil {
		return plannableStatement{}, &ops.Error{Message: "PostgreSQL's parser cannot read the text from pg_stat_statements.", Cause: err}
	}
	if len(tree.GetStmts()) != 1 {
		return plannableStatement{}, &ops.Error{Message: fmt.Sprintf("Its text has %d statements. dbbot can only explain one.", len(tree.GetStmts()))}
	}
	var p plannableStatement
	n := tree.GetStmts()[0].GetStmt()
	switch {
	case n.GetInsertStmt() != nil, n.GetUpdateStmt() != nil, n.GetDeleteStmt() != nil, n.GetMergeStmt() != nil:
		p.writes = true
	case n.GetSelectStmt() != nil && !isSelectInto(n.GetSelectStmt()):
	default:
		return plannableStatement{}, &ops.Error{Message: "Only SELECT, VALUES, INSERT, UPDATE, DELETE and MERGE have a plan."}
	}
	p.offset = findPageOffset(n)
	sqltree.Walk(n, castJSONObjectKeys)
	p.sql, err = pg_query.Deparse(tree)
	if err != nil {
		return plannableStatement{}, &ops.Error{Message: "dbbot could not rewrite it for the planner.", Cause: err}
	}
	p.sql = normalizedExtract.ReplaceAllString(p.sql, `pg_catalog.extract(${1}, `)
	fault := p.collectNamesAndParameters()
	return p, fault
}

// castJSONObjectKeys gives the keys of an object their type. An ORM has one for each column, which are too many to guess in turn.
func castJSONObjectKeys(n *pg_query.Node) {
	name, args := sqltree.UnqualifiedName(n.GetFuncCall().GetFuncname()), n.GetFuncCall().GetArgs()
	if name != "json_build_object" && name != "jsonb_build_object" {
		return
	}
	for i := 0; i < len(args); i += 2 {
		if key := args[i].GetParamRef(); key != nil {
			args[i] = newTypedParameter(int(key.GetNumber()), "pg_catalog.text")
		}
	}
}

func newTypedParameter(number int, typeSQL string) *pg_query.Node {
	return sqltree.ParseExpression(fmt.Sprintf("$%d::%s", number, typeSQL))
}

// normalizedExtract matches extract(epoch FROM …) as pg_stat_statements normalizes it. PostgreSQL itself cannot parse that
// form.
var normalizedExtract = lazyregexp.New(`(?i)\bextract ?\((\$\d+) FROM `)

// isSelectInto reports whether a SELECT, or the first one of a UNION, has an INTO clause.
func isSelectInto(s *pg_query.SelectStmt) bool {
	for ; s != nil; s = s.GetLarg() {
		if s.GetIntoClause() != nil {
			return true
		}
	}
	return false
}

func fitsParserStack(text string) bool {
	scan, err := pg_query.Scan(text)
	if err != nil {
		return true // the parser will return the same error
	}
	words := 0
	for _, t := range scan.GetTokens() {
		switch {
		case t.GetToken() == pg_query.Token_ASCII_44: // a comma
		case t.GetToken() != pg_query.Token_PARAM:
			words++
		case t.GetEnd()-t.GetStart() > int32(len("$65535")): // the parser would read such a parameter as another number
			return false
		}
	}
	return words <= maxParserWords()
}

// maxParameters is PostgreSQL's limit for one statement (PostgreSQL manual, appendix K).
const maxParameters = 65535

// collectNamesAndParameters lists the names in the statement and finds its highest parameter.
func (p *plannableStatement) collectNamesAndParameters() *ops.Error {
	scan, err := pg_query.Scan(p.sql)
	if err != nil {
		return &ops.Error{Message: "dbbot could not rewrite it for the planner.", Cause: err}
	}
	const openingBracket, dot = pg_query.Token_ASCII_40, pg_query.Token_ASCII_46
	tokens := scan.GetTokens()
	for i, t := range tokens {
		text := p.sql[t.GetStart():t.GetEnd()]
		if t.GetToken() == pg_query.Token_PARAM {
			number, err := strconv.Atoi(text[1:])
			if err != nil || number > maxParameters {
				return &ops.Error{Message: "It has more parameters than PostgreSQL allows."}
			}
			p.parameterCount = max(p.parameterCount, number)
			continue
		}
		if t.GetToken() != pg_query.Token_IDENT && t.GetKeywordKind() == pg_query.KeywordKind_NO_KEYWORD {
			continue
		}
		name := strings.ToLower(text)
		if strings.HasPrefix(text, `"`) {
			name = strings.ReplaceAll(text[1:len(text)-1], `""`, `"`)
		}
		p.names = append(p.names, name)
		if i+1 < len(tokens) && tokens[i+1].GetToken() == openingBracket {
			p.calledNames = append(p.calledNames, name)
		}
		if i > 0 && tokens[i-1].GetToken() == dot {
			p.qualifiedNames = append(p.qualifiedNames, name)
		}
	}
	return nil
}

var parameterPattern = lazyregexp.New(`\$\d+`)

// castParameterToText adds a cast to a parameter whose type PostgreSQL cannot determine. PostgreSQL itself treats such a string
// as text.
func (p plannableStatement) castParameterToText(parameter string) plannableStatement {
	p.sql = parameterPattern.ReplaceAllStringFunc(p.sql, func(match string) string {
		if match == parameter {
			return match + "::text"
		}
		return match
	})
	return p
}

// buildExplainStatements returns the statements that make a plan for any values, without running the statement. It does not use
// EXPLAIN (GENERIC_PLAN): that exists only since PostgreSQL 16, and only in the simple protocol, where one text may contain
// several statements. All parameters are NULL. So that PostgreSQL does not leave out the partitions without NULL values,
// partition pruning is off if there are parameters.
func (p plannableStatement) buildExplainStatements(int) []string {
	values, settings := "", `SELECT set_config('plan_cache_mode', 'force_generic_plan', true)`
	if p.parameterCount > 0 {
		values = " (" + strings.Repeat(", NULL", p.parameterCount)[2:] + ")"
		settings += `, set_config('enable_partition_pruning', 'off', true), set_config('constraint_exclusion', 'off', true)`
	}
	return []string{
		settings, p.searchPathSQL, // from here on, the application's search path decides what a name means
		"PREPARE " + p.preparedName + " AS " + p.sql, "EXPLAIN (VERBOSE, FORMAT JSON) EXECUTE " + p.preparedName + values,
	}
}

// deallocateStatements returns the statement that removes the prepared statement, which would outlive the transaction.
func (p plannableStatement) deallocateStatements(int) []string {
	return []string{"DEALLOCATE " + p.preparedName}
}

// replaceConstants replaces every constant by a parameter, so that the plan shows nothing that the planner knows about the values
// in a column. It is for tables that dbbot's reading role may not read.
func (p plannableStatement) replaceConstants() (plannableStatement, *ops.Error) {
	tree, err := pg_query.Parse(p.sql)
	if err != nil {
		return p, &ops.Error{Message: "dbbot could not remove its values.", Cause: err}
	}
	lastParameter, keptConstants := int32(p.parameterCount), map[*pg_query.Node]bool{}
	markTypeModifiers(tree, keptConstants)
	sqltree.Walk(tree.GetStmts()[0].GetStmt(), func(n *pg_query.Node) {
		markColumnNumbers(n.GetSelectStmt(), keptConstants)
		markJSONKeys(n.GetAExpr(), keptConstants)
		typeName, isConstant := constantType(n)
		if !isConstant || keptConstants[n] {
			return
		}
		lastParameter++
		n.Node = &pg_query.Node_ParamRef{ParamRef: &pg_query.ParamRef{Number: lastParameter}}
		if typeName != "" {
			n.Node = newTypedParameter(int(lastParameter), "pg_catalog."+typeName).GetNode()
		}
	})
	return p.withTree(tree)
}

func (p plannableStatement) withTree(tree *pg_query.ParseResult) (plannableStatement, *ops.Error) {
	sql, err := pg_query.Deparse(tree)
	if err != nil {
		return p, &ops.Error{Message: "dbbot could not rewrite it for the planner.", Cause: err}
	}
	changed, fault := parsePlannable(sql)
	changed.searchPathSQL, changed.roleOID = p.searchPathSQL, p.roleOID
	return changed, fault
}

// markTypeModifiers finds the numbers in type names, which are lengths and no values.
func markTypeModifiers(tree *pg_query.ParseResult, modifiers map[*pg_query.Node]bool) {
	sqltree.WalkMessages(tree.ProtoReflect(), func(m protoreflect.Message) {
		typeName, _ := m.Interface().(*pg_query.TypeName)
		for _, n := range typeName.GetTypmods() {
			modifiers[n] = true
		}
	})
}

// markColumnNumbers finds the numbers that refer to a column and are no values, as in ORDER BY 1.
func markColumnNumbers(s *pg_query.SelectStmt, columnNumbers map[*pg_query.Node]bool) {
	for _, n := range append(s.GetGroupClause(), s.GetDistinctClause()...) {
		columnNumbers[n] = true
	}
	for _, n := range s.GetSortClause() {
		columnNumbers[n.GetSortBy().GetNode()] = true
	}
}

// markJSONKeys finds the keys of a JSON path, which an index needs. They name a part of a column, and are no values.
func markJSONKeys(e *pg_query.A_Expr, keys map[*pg_query.Node]bool) {
	if !slices.Contains(jsonOperators, sqltree.UnqualifiedName(e.GetName())) {
		return
	}
	path := cmp.Or(e.GetRexpr().GetTypeCast().GetArg(), e.GetRexpr())
	for _, n := range append(path.GetAArrayExpr().GetElements(), path) {
		keys[n] = n.GetAConst() != nil
	}
}

// timeValueTypes are the types of CURRENT_DATE and similar functions, in the order of SQLValueFunctionOp in PostgreSQL's
// source.
var timeValueTypes = []string{"", "date", "timetz", "timetz", "timestamptz", "timestamptz", "time", "time", "timestamp", "timestamp"}

// constantType reports whether a node is a constant. It returns the constant's type if that does not follow from the context.
// Functions without arguments, such as now(), and an empty array count as constants too: any number can be computed from them.
func constantType(n *pg_query.Node) (typeName string, isConstant bool) {
	if c := n.GetAConst(); c != nil {
		switch c.GetVal().(type) {
		case *pg_query.A_Const_Ival:
			return "int4", true
		case *pg_query.A_Const_Fval:
			return "numeric", true
		case *pg_query.A_Const_Boolval:
			return "bool", true
		}
		return "", true
	}
	if op := int(n.GetSqlvalueFunction().GetOp()); op > 0 {
		if op < len(timeValueTypes) {
			return timeValueTypes[op], true
		}
		return "name", true // CURRENT_USER and similar functions
	}
	if call := n.GetFuncCall(); call != nil {
		isConstant = len(call.GetArgs()) == 0 && !call.GetAggStar() && call.GetOver() == nil
		names := call.GetFuncname()
		switch names[len(names)-1].GetString_().GetSval() {
		case "now", "clock_timestamp", "statement_timestamp", "transaction_timestamp":
			return "timestamptz", isConstant
		case "pi", "random":
			return "float8", isConstant
		}
		return "", isConstant
	}
	isEmptyArray := n.GetAArrayExpr() != nil && len(n.GetAArrayExpr().GetElements()) == 0
	isEmptyRow := n.GetRowExpr() != nil && len(n.GetRowExpr().GetArgs()) == 0
	isXMLOrJSON := n.GetXmlExpr() != nil || n.GetJsonObjectConstructor() != nil || n.GetJsonArrayConstructor() != nil
	return "", isEmptyArray || isEmptyRow || isXMLOrJSON
}
