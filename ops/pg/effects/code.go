package effects

import (
	"maps"
	"slices"
	"strings"

	pg "github.com/pganalyze/pg_query_go/v6"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/lazyregexp"
	"github.com/dbbot/dbbot/ops/pg/script"
)

// Reader reads statements with the functions that they call. Give it the files in the order in which they run, because
// one may call a function of another.
type Reader struct {
	functions map[string][]string
}

// NewReader takes the statements that create the known functions, by their names without a schema. They may be nil.
// The call of any other function has no effect but Call.
func NewReader(functions map[string][]string) *Reader {
	reader := &Reader{functions: map[string][]string{}}
	maps.Copy(reader.functions, functions)
	return reader
}

// ReadFile returns the effects of all statements, each with the name of the file and the index of its statement.
func (r *Reader) ReadFile(name string, file script.Script) (found []Effect) {
	if file.ParseError != "" || file.RefusalReason != "" {
		found = append(found, Effect{Action: Unknown, File: name})
	}

	for i, statement := range file.Statements {
		for _, e := range r.readStatement(statement) {
			e.File = name
			e.Statement = i
			found = append(found, e)
		}
	}
	return found
}

func (r *Reader) readStatement(s script.Statement) (found []Effect) {
	for _, executed := range s.ExecutedStatements() {
		if executed.Node.GetDoStmt() != nil { // see OfText
			continue
		}

		own := OfTree(executed.Node)
		if executed.Node.GetCreateFunctionStmt() != nil {
			r.functions[own[0].Name] = []string{executed.Text}
		}
		found = append(found, own...)
	}
	found = append(found, OfText(s)...)

	isRead := map[string]bool{}
	for i := 0; i < len(found); i++ {
		if name := found[i].Name; found[i].Is(Call) && !isRead[name] {
			isRead[name] = true
			found = append(found, slices.Concat(ops.Map(r.functions[name], OfFunction)...)...)
		}
	}
	return found
}

// OfText returns the effects that the trees of a statement's ExecutedStatements lack: those of the conditions and calls
// of a DO block, and the calls in the later rows of an INSERT.
func OfText(s script.Statement) []Effect {
	switch {
	case s.Node.GetDoStmt() != nil:
		return readBlock(s)
	case s.Node.GetInsertStmt() != nil:
		return listPossibleCalls(s.Text)
	}
	return nil
}

func readBlock(block script.Statement) (found []Effect) {
	code := findBlockCode(block.Node)
	body, isComplete := script.ParsePLpgSQL(
		"CREATE FUNCTION block() RETURNS void LANGUAGE plpgsql AS " + ops.QuoteLiteral(code))

	isExecuted := map[string]bool{}
	for _, executed := range block.ExecutedStatements() {
		isExecuted[executed.Text] = true
		if executed.Node.GetDoStmt() != nil { // it is the block itself, or one inside it
			isComplete = isComplete && executed.Text == block.Text && (!body.BuildsSQL || executed.OnlyRepeats)
		}
	}

	others := ops.Filter(body.Queries, func(q script.Query) bool { return !isExecuted[q.SQL] })
	return readCode(others, isComplete, code)
}

// OfFunction returns the effects of a function's body, whatever its conditions are. It takes the statement that creates
// the function.
func OfFunction(definition string) []Effect {
	statements := script.Parse([]byte(definition)).Statements
	if len(statements) != 1 {
		return readCode(nil, false, definition)
	}

	if trees, isComplete := statements[0].ParseFunctionBody(); isComplete {
		return readTreesOfCode(trees...)
	}

	language := script.FindOption(statements[0].Node.GetCreateFunctionStmt().GetOptions(), "language")
	isPLpgSQL := strings.EqualFold(language.GetArg().GetString_().GetSval(), "plpgsql") // the parser skips all others
	body, isParsed := script.ParsePLpgSQL(definition)
	return readCode(body.Queries, isPLpgSQL && isParsed && !body.BuildsSQL, script.FunctionBody(statements[0].Node))
}

func readCode(queries []script.Query, isComplete bool, code string) (found []Effect) {
	for _, query := range queries {
		tree := query.Parse()
		isComplete = isComplete && tree != nil
		if tree != nil {
			found = append(found, readTreesOfCode(tree)...)
		}
	}

	if !isComplete {
		found = append(found, Effect{Action: Unknown, Code: code, IsInCode: true})
	}
	return found
}

func readTreesOfCode(trees ...*pg.Node) []Effect {
	found := slices.Concat(ops.Map(trees, OfTree)...)
	for i := range found {
		found[i].IsInCode = true
	}
	return found
}

// listPossibleCalls takes each name that follows VALUES and precedes a bracket for a function.
func listPossibleCalls(sql string) (calls []Effect) {
	isListed := map[string]bool{"values": true, "conflict": true} // keywords before brackets
	isInRows := false
	name := ""
	for sql != "" {
		kind, length := ops.NextSQLToken(sql)
		switch {
		case kind == ops.SQLBlank:
		case kind == ops.SQLWord:
			name = strings.ToLower(sql[:length])
			isInRows = isInRows || name == "values"
		case kind == ops.SQLQuotedName:
			name = ops.UnquoteName(sql[:length])
		case isInRows && name != "" && sql[0] == '(' && !isListed[name]:
			isListed[name] = true
			calls = append(calls, Effect{Action: Call, Object: Function, Name: name, IsGuess: true})
		default:
			name = ""
		}
		sql = sql[length:]
	}
	return calls
}

// ListWords returns the words in the code of an Unknown effect, also those in its strings. Each may be a table. The
// list has them as they are written, and in lower case.
func (e Effect) ListWords() []string {
	words := word.FindAllString(e.Code+" "+strings.ToLower(e.Code), -1)
	return ops.SortedUnique(words)
}

var word = lazyregexp.New(`[\pL_][\pL\pN_]*`)
