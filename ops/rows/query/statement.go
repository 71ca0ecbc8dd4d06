package query

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	pg "github.com/pganalyze/pg_query_go/v6"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/script"
	"github.com/dbbot/dbbot/ops/pg/sqltree"
)

// MaxStatementBytes is far above what people type, and what Slack sends.
const MaxStatementBytes = 100_000

// Statement is one SELECT, with the names that it uses. Parse creates it.
type Statement struct {
	text string
	tree *pg.Node
	kind script.StatementKind

	explain *pg.ExplainStmt // nil unless text begins with EXPLAIN; tree is only the SELECT

	relations      []relationName
	withNames      []string // of its common table expressions
	functions      []string // names before a bracket
	readsLoginName bool     // FROM user

	copy Copy
}

// relationName is a table as a statement names it. Schema is empty if the search path decides.
type relationName struct {
	Schema string `json:"schema"`
	Name   string `json:"name"`
}

const changeHint = "To change something, use /db run with the statement."

// Parse accepts one SELECT that neither writes nor locks rows, also after EXPLAIN. It does no I/O. Errors are *ops.Error.
func Parse(sql string) (Statement, error) {
	if len(sql) > MaxStatementBytes {
		message := fmt.Sprintf("The statement has %s. The limit is %s.", ops.Bytes(len(sql)), ops.Bytes(MaxStatementBytes))
		return Statement{}, statementError(message, "Send a shorter statement.")
	}

	parsed := script.Parse([]byte(sql))
	if problem := strings.TrimSuffix(parsed.ParseError+parsed.RefusalReason, "."); problem != "" {
		return Statement{}, explainReservedName(sql, "This is not valid SQL: "+ops.Printable(problem, maxErrorRunes)+".")
	}
	if len(parsed.Statements) != 1 {
		return Statement{}, statementError("A query is exactly one statement.", "Send each SELECT on its own.")
	}

	only := parsed.Statements[0]
	explain := only.Node.GetExplainStmt()
	tree := cmp.Or(explain.GetQuery(), only.Node)
	if explain != nil && tree.GetSelectStmt() == nil {
		return Statement{}, statementError("A query can only explain a SELECT.", explainHint)
	}
	if tree.GetSelectStmt() == nil {
		return Statement{}, statementError("A query can only be a SELECT.", changeHint)
	}

	s := Statement{text: strings.TrimRight(only.Text, "; \t\r\n"), tree: tree, kind: only.Kind(), explain: explain}
	var refusal error
	sqltree.WalkMessages(s.tree.ProtoReflect(), func(message protoreflect.Message) {
		s.collectNames(message.Interface())
		if err := refuseNode(message.Interface()); err != nil {
			refusal = err
		}
	})
	if refusal == nil && s.readsLoginName {
		refusal = explainReservedName(s.text, "Without quotes, user means the name of the login, not a table.")
	}
	return s, refusal
}

func explainReservedName(sql, message string) *ops.Error {
	if correction := quoteReservedTableNames(sql); correction != nil {
		return correction.toError(message, "")
	}
	return statementError(message, quotingHint)
}

// Copy is a restored copy of a database. Host is empty if it is on the same server, where it has its own Name.
type Copy struct{ Name, Host string }

// OnCopy returns the statement for a copy instead of the live database.
func (s Statement) OnCopy(c Copy) Statement {
	s.copy = c
	return s
}

func refuseNode(node any) error {
	switch node.(type) {
	case *pg.InsertStmt, *pg.UpdateStmt, *pg.DeleteStmt, *pg.MergeStmt, *pg.IntoClause:
		return statementError("This statement writes, and a query can only read.", changeHint)
	case *pg.LockingClause:
		return statementError("A query cannot lock rows.", "Remove FOR UPDATE or FOR SHARE.")
	case *pg.ParamRef:
		return statementError("A query cannot have parameters.", "Replace $1 and the others by their values.")
	}
	return nil
}

func (s *Statement) collectNames(node any) {
	switch n := node.(type) {
	case *pg.RangeVar:
		s.relations = append(s.relations, relationName{n.GetSchemaname(), n.GetRelname()})
	case *pg.CommonTableExpr:
		s.withNames = append(s.withNames, n.GetCtename())
	case *pg.FuncCall:
		s.functions = append(s.functions, sqltree.UnqualifiedName(n.GetFuncname()))
	case *pg.RangeFunction:
		function := n.GetFunctions()[0].GetList().GetItems()[0]
		s.readsLoginName = s.readsLoginName || function.GetSqlvalueFunction().GetOp() == pg.SQLValueFunctionOp_SVFOP_USER
	}
}

// Calls reports whether the statement names a function.
func (s Statement) Calls(function string) bool { return slices.Contains(s.functions, function) }

// IsMaintenance reports whether the statement is there for its effect, like SELECT setval(…).
func (s Statement) IsMaintenance() bool { return s.kind == script.KindUpkeep }

// OnlyCallsFunctions reports whether the statement calls a function and reads no table.
func (s Statement) OnlyCallsFunctions() bool { return len(s.functions) > 0 && len(s.relations) == 0 }

// WithoutConstants returns the statement with $1, $2 and so on instead of its constants, and without comments, which
// may contain the same values.
func (s Statement) WithoutConstants() string {
	tokens, err := pg.Scan(s.text)
	if err != nil {
		return "SELECT …"
	}

	var text strings.Builder
	previousEnd, constantCount := int32(0), 0
	for _, token := range tokens.GetTokens() {
		if slices.Contains(commentTokens, token.GetToken()) {
			continue
		}
		if token.GetStart() > previousEnd && text.Len() > 0 {
			text.WriteByte(' ')
		}
		previousEnd = token.GetEnd()

		if slices.Contains(constantTokens, token.GetToken()) {
			constantCount++
			fmt.Fprintf(&text, "$%d", constantCount)
		} else {
			text.WriteString(s.text[token.GetStart():token.GetEnd()])
		}
	}
	return text.String()
}

var (
	commentTokens  = []pg.Token{pg.Token_SQL_COMMENT, pg.Token_C_COMMENT}
	constantTokens = []pg.Token{
		pg.Token_SCONST, pg.Token_USCONST, pg.Token_BCONST, pg.Token_XCONST, pg.Token_ICONST, pg.Token_FCONST,
	}
)
