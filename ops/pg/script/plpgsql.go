package script

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	pg_query "github.com/pganalyze/pg_query_go/v6"

	"github.com/dbbot/dbbot/ops/lazyregexp"
)

// PLpgSQL is the body of a function, without its blocks and control flow.
type PLpgSQL struct {
	Variables    []Variable // without the arguments
	Queries      []Query    // in the order of their lines
	InnerNames   []string   // of the variables that only a part of the body knows
	UnclearNames []string   // of labels, and of variables that have several types
	BuildsSQL    bool       // at run time
}

type Variable struct{ Name, Type string }

// Query is a statement without its INTO, or an expression as a SELECT.
type Query struct {
	SQL        string
	Record     string // a variable that gets its fields only from this query
	IsReturned bool   // by RETURN QUERY
	line       float64

	IsInitialValue bool // of a variable; it knows neither that variable nor later ones
	hasNoTarget    bool // it is a statement of its own, without INTO
}

// Parse returns nil if the query is invalid.
func (q Query) Parse() *pg_query.Node { return tryParseStatement(q.SQL) }

// LacksDestination reports whether the query returns rows that nothing receives. PL/pgSQL refuses that at run time.
func (q Query) LacksDestination() bool {
	if !q.hasNoTarget {
		return false
	}

	n := tryParseStatement(q.SQL)
	returned := slices.Concat(n.GetInsertStmt().GetReturningList(), n.GetUpdateStmt().GetReturningList(),
		n.GetDeleteStmt().GetReturningList(), n.GetMergeStmt().GetReturningList())
	return n.GetSelectStmt() != nil || len(returned) > 0
}

// jsonNode is an object in the parser's JSON.
type jsonNode = map[string]any

var (
	dynamicQuery = lazyregexp.New(`"PLpgSQL_stmt_dyn|"dynquery":`)
	unknownField = lazyregexp.New(`^"(\w+)\.(\w+)" is not a known variable`)
	assignment   = lazyregexp.New(`(?s)^(.*?):?=(.*)`)
)

// maxAssignedFields limits how often one function is parsed.
const maxAssignedFields = 50

// ParsePLpgSQL takes a function or procedure as `pg_get_functiondef` writes it. The parser has no catalogue, so it refuses
// to assign to a field of a row. Each such field becomes an argument for it.
func ParsePLpgSQL(definition string) (p PLpgSQL, isParsed bool) {
	var replacements []string
	p, err := parsePLpgSQL(definition)
	for i := 0; err != nil && i < maxAssignedFields; i++ {
		found := unknownField.FindStringSubmatch(err.Error())
		if found == nil {
			break
		}

		argument := fmt.Sprintf("dbbot_field_%d_", i)
		field := regexp.MustCompile(fmt.Sprintf(`(?i)\b%s\.(%s\b|"%[2]s")`, found[1], found[2]))
		replacements = append(replacements, argument, field.FindString(definition))
		head, rest, _ := strings.Cut(field.ReplaceAllString(definition, argument), "(")
		if !strings.HasPrefix(rest, ")") {
			rest = ", " + rest
		}
		definition = head + "(" + argument + " int" + rest
		p, err = parsePLpgSQL(definition)
	}

	for i, q := range p.Queries {
		p.Queries[i].SQL = strings.NewReplacer(replacements...).Replace(q.SQL)
	}
	return p, err == nil
}

func parsePLpgSQL(definition string) (p PLpgSQL, _ error) {
	body := FunctionBody(tryParseStatement(definition))
	if _, err := scanStatements(body); err != nil || body == "" || len(definition) > maxBlockBytes {
		return p, errors.ErrUnsupported
	}

	var functions []jsonNode
	tree, err := pg_query.ParsePlPgSqlToJSON(definition)
	if err != nil || json.Unmarshal([]byte(tree), &functions) != nil || len(functions) != 1 {
		return p, cmp.Or(err, errors.ErrUnsupported)
	}

	p.BuildsSQL = dynamicQuery.MatchString(tree)
	p.addParts(functions[0], Query{})
	slices.SortStableFunc(p.Queries, func(a, b Query) int { return cmp.Or(cmp.Compare(a.line, b.line), cmp.Compare(b.Record, a.Record)) })
	p.addVariables(functions[0])
	p.forgetReusedRecords()
	return p, nil
}

// findJSON follows the keys, and returns the zero value if there is no such member.
func findJSON[T any](value any, keys ...string) T {
	for _, key := range keys {
		node, _ := value.(jsonNode)
		value = node[key]
	}
	found, _ := value.(T)
	return found
}

// addParts visits a part of the tree. q has what the enclosing statement says about its query.
func (p *PLpgSQL) addParts(value any, q Query) {
	for _, item := range findJSON[[]any](value) {
		p.addParts(item, Query{line: q.line})
	}

	node := findJSON[jsonNode](value)
	q.line = cmp.Or(findJSON[float64](node, "lineno"), q.line)
	q.Record = cmp.Or(findJSON[string](node, "target", "PLpgSQL_rec", "refname"), findJSON[string](node, "var", "PLpgSQL_rec", "refname"), q.Record)
	if label := findJSON[string](node, "label"); label != "" {
		p.UnclearNames = append(p.UnclearNames, label)
	}

	for _, key := range slices.Sorted(maps.Keys(node)) {
		q.IsReturned = q.IsReturned || key == "PLpgSQL_stmt_return_query"
		q.IsInitialValue = q.IsInitialValue || key == "default_val"
		if key == "PLpgSQL_stmt_execsql" {
			q.hasNoTarget = !findJSON[bool](node, key, "into")
		}
		if key == "PLpgSQL_expr" {
			p.addQuery(node[key], q)
		} else {
			p.addParts(node[key], q)
		}
	}
}

// The parser's modes for the text of a query. The others are assignments.
const statementMode, expressionMode = 0, 2

func (p *PLpgSQL) addQuery(expression any, q Query) {
	text := findJSON[string](expression, "query")
	switch findJSON[float64](expression, "parseMode") {
	case statementMode:
		q.SQL = text
	case expressionMode:
		q = Query{SQL: "SELECT " + text, line: q.line, IsInitialValue: q.IsInitialValue}
	default:
		q = Query{SQL: assignment.ReplaceAllString(text, "SELECT $2"), line: q.line}
		p.Queries = append(p.Queries, Query{SQL: assignment.ReplaceAllString(text, "SELECT $1"), line: q.line})
	}
	p.Queries = append(p.Queries, q)
}

// addVariables relies on the lines: arguments have none, and the variables of the outermost block precede its statements.
func (p *PLpgSQL) addVariables(function jsonNode) {
	block := findJSON[jsonNode](function, "PLpgSQL_function", "action", "PLpgSQL_stmt_block")
	if statements := findJSON[[]any](block, "body"); block["lineno"] == nil && len(statements) > 0 { // the parser has added a block
		block = findJSON[jsonNode](statements[0], "PLpgSQL_stmt_block")
	}

	types := map[string]string{}
	for _, datum := range findJSON[[]any](function, "PLpgSQL_function", "datums") {
		node, typeName := findJSON[jsonNode](datum, "PLpgSQL_rec"), "record"
		if node == nil {
			node = findJSON[jsonNode](datum, "PLpgSQL_var")
			typeName = strings.TrimSpace(findJSON[string](node, "datatype", "PLpgSQL_type", "typname"))
		}

		name, line := findJSON[string](node, "refname"), findJSON[float64](node, "lineno")
		typeName = strings.ReplaceAll(typeName, `pg_catalog."integer"`, "integer")
		switch {
		case line == 0, name == "sqlstate", name == "sqlerrm":
		case typeName == "UNKNOWN", strings.HasPrefix(name, "__Case__"), types[name] != "" && !strings.EqualFold(types[name], typeName):
			p.UnclearNames = append(p.UnclearNames, name)
		case types[name] == "":
			p.Variables = append(p.Variables, Variable{name, typeName})
			if line >= findJSON[float64](block, "lineno") {
				p.InnerNames = append(p.InnerNames, name)
			}
		}
		types[name] = typeName
	}
}

func (p *PLpgSQL) forgetReusedRecords() {
	counts := map[string]int{}
	for _, q := range p.Queries {
		counts[q.Record]++
	}
	for i, q := range p.Queries {
		if counts[q.Record] > 1 || p.BuildsSQL {
			p.Queries[i].Record = ""
		}
	}
}
