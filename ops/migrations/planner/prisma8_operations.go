package planner

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"slices"
	"strconv"
	"strings"

	pg "github.com/pganalyze/pg_query_go/v6"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/script"
)

// Operation is an element of Prisma 8's ops.json. Prisma skips an operation if it has postchecks and all of them hold.
// Otherwise the prechecks must hold before its statements, and the postchecks after them.
type Operation struct {
	Label      string
	Class      string  `json:"operationClass"`
	Prechecks  []Query `json:"precheck"`
	Statements []Query `json:"execute"`
	Postchecks []Query `json:"postcheck"`

	source     json.RawMessage
	sourceLine int // of "execute" in ops.json
	endOffset  int // of its statements in File.SQL
}

// Query is a check or a statement of an operation. dbbot replaces the parameters in SQL with literals when it reads
// the folder, so that people see what runs.
type Query struct {
	Description string
	SQL         string
	Params      []any
}

// ChangesRows reports whether the operation is a data migration. Its checks depend on rows.
func (o Operation) ChangesRows() bool { return o.Class == "data" }

// Contains reports whether a statement of the file belongs to this operation or an earlier one.
func (o Operation) Contains(s script.Statement) bool { return s.Offset+len(s.Text) <= o.endOffset }

// convertPrisma8Operations replaces the JSON in SQL with the statements of the operations.
func (f *File) convertPrisma8Operations() error {
	var sources []json.RawMessage
	if err := json.Unmarshal(f.SQL, &sources); err != nil {
		return err
	}

	rest, line := f.SQL, 1
	f.SQL, f.IsOfPrisma8 = nil, true
	for _, source := range sources {
		start := bytes.Index(rest, source)
		line += bytes.Count(rest[:start], []byte("\n"))
		rest = rest[start:]

		beforeStatements, _, _ := bytes.Cut(source, []byte(`"execute"`))
		operation := Operation{source: source, sourceLine: line + bytes.Count(beforeStatements, []byte("\n"))}
		if err := json.Unmarshal(source, &operation); err != nil {
			return err
		}
		f.addOperation(operation)
	}
	return nil
}

func (f *File) addOperation(o Operation) {
	for _, queries := range [][]Query{o.Prechecks, o.Statements, o.Postchecks} {
		for i := range queries {
			if err := queries[i].insertParameters(); err != nil {
				f.refusalReason = "dbbot cannot send a parameter of “" + ops.PrintableName(o.Label) + "”, such as bytes. " + runPrisma8Yourself
			}
		}
	}

	for _, statement := range o.Statements {
		f.SQL = append(f.SQL, terminateStatement(statement.SQL)...)
	}
	o.endOffset = len(f.SQL)
	f.Operations = append(f.Operations, o)
}

const runPrisma8Yourself = "Run prisma db migrate yourself."

func terminateStatement(sql string) string {
	sql = strings.TrimSpace(sql)
	if lastLine := sql[strings.LastIndexByte(sql, '\n')+1:]; strings.Contains(lastLine, "--") {
		return sql + "\n;\n"
	}
	return strings.TrimSuffix(sql, ";") + ";\n"
}

var errUnsupportedParameter = errors.New("the parameter is missing or has no text form")

// insertParameters writes the parameters as literals without a type. Prisma sends them as text without a type, so
// PostgreSQL treats both alike.
func (q *Query) insertParameters() error {
	if len(q.Params) == 0 {
		return nil
	}
	scanned, err := pg.Scan(q.SQL)
	if err != nil {
		return err
	}

	for _, token := range slices.Backward(scanned.GetTokens()) {
		if token.GetToken() != pg.Token_PARAM {
			continue
		}
		number, _ := strconv.Atoi(q.SQL[token.GetStart()+1 : token.GetEnd()]) // 0 if it is no number
		if number < 1 || number > len(q.Params) {
			return errUnsupportedParameter
		}

		literal, err := formatParameter(q.Params[number-1], ops.QuoteLiteral)
		if err != nil {
			return err
		}
		q.SQL = q.SQL[:token.GetStart()] + literal + q.SQL[token.GetEnd():]
	}
	return nil
}

// formatParameter returns a JSON value in PostgreSQL's text form. Arrays become arrays of PostgreSQL.
func formatParameter(value any, quote func(string) string) (string, error) {
	switch value := value.(type) {
	case nil:
		return "NULL", nil
	case string:
		return quote(value), nil
	case bool, float64:
		return quote(formatCanonicalJSON(value)), nil
	case []any:
		array, err := formatArray(value)
		return quote(array), err
	}
	return "", errUnsupportedParameter
}

func formatArray(values []any) (_ string, err error) {
	quote := func(text string) string { return `"` + strings.NewReplacer(`\`, `\\`, `"`, `\"`).Replace(text) + `"` }
	elements := make([]string, len(values))
	for i, value := range values {
		if inner, isArray := value.([]any); isArray {
			elements[i], err = formatArray(inner)
		} else {
			elements[i], err = formatParameter(value, quote)
		}
		if err != nil {
			return "", err
		}
	}
	return "{" + strings.Join(elements, ",") + "}", nil
}

// parsePrisma8 refuses what cannot run statement by statement in one transaction, as Prisma 8 runs it.
func (f *File) parsePrisma8() script.Script {
	parsed := script.Parse(f.SQL)
	reason := cmp.Or(f.refusalReason, parsed.RefusalReason)
	if reason == "" && parsed.ParseError != "" {
		reason = "dbbot cannot parse its SQL. " + runPrisma8Yourself
	}

	for i := range parsed.Statements {
		statement := &parsed.Statements[i]
		if statement.Node.GetAlterEnumStmt() != nil { // Prisma does not commit a new value before its first use
			statement.ForbidsTransaction = false
		}
		if statement.ForbidsTransaction || statement.Node.GetTransactionStmt() != nil || statement.SetsTransactionMode() {
			reason = cmp.Or(reason, "Prisma 8 runs a migration in one transaction, in which this "+statement.Tag+" cannot run.")
		}
	}

	if reason != "" {
		return script.Script{RefusalReason: reason, Mode: script.AsWritten}
	}
	parsed.Mode = script.InTransaction
	return parsed
}

// SourceLine converts a line of SQL to a line of the file at Path. They differ only for Prisma 8.
func (f *File) SourceLine(sqlLine int) int {
	for _, o := range f.Operations {
		if sqlLine > 0 && sqlLine <= bytes.Count(f.SQL[:o.endOffset], []byte("\n")) {
			return o.sourceLine
		}
	}
	return sqlLine
}
