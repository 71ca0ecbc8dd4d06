package sqltree

import (
	"strings"
	"sync"

	pg "github.com/pganalyze/pg_query_go/v6"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/lazyregexp"
)

// TableSQL returns the name of a relation, whose schema may be empty.
func TableSQL(schema, name string) string {
	if schema == "" {
		return QuoteIdentifier(name)
	}
	return QuoteIdentifier(schema) + "." + QuoteIdentifier(name)
}

func RangeVarSQL(r *pg.RangeVar) string { return TableSQL(r.GetSchemaname(), r.GetRelname()) }

var unquotedName = lazyregexp.New(`^[a-z_][a-z0-9_]*$`)

// QuoteIdentifier quotes a name if PostgreSQL needs that.
func QuoteIdentifier(name string) string {
	if unquotedName.MatchString(name) && !isReservedKeyword(name) {
		return name
	}
	return `"` + strings.ReplaceAll(name, `"`, `""`) + `"`
}

func QuoteIdentifiers(names []string) string {
	return strings.Join(ops.Map(names, QuoteIdentifier), ", ")
}

func isReservedKeyword(name string) bool {
	scan, err := pg.Scan(name)
	if err != nil || len(scan.GetTokens()) != 1 {
		return false
	}
	kind := scan.GetTokens()[0].GetKeywordKind()
	isReserved := kind == pg.KeywordKind_RESERVED_KEYWORD || kind == pg.KeywordKind_TYPE_FUNC_NAME_KEYWORD
	return isReserved && name == strings.ToLower(name)
}

// Deparse converts a statement to SQL. It returns "" if this fails, so that dbbot never shows wrong SQL.
func Deparse(n *pg.Node) string {
	text, err := pg.Deparse(&pg.ParseResult{Version: parserVersion(), Stmts: []*pg.RawStmt{{Stmt: n}}})
	if err != nil {
		return ""
	}
	return text + ";"
}

// parserVersion returns the version that the parser expects in trees.
var parserVersion = sync.OnceValue(func() int32 {
	tree, err := pg.Parse("SELECT")
	if err != nil {
		return 0
	}
	return tree.GetVersion()
})

func TypeSQL(t *pg.TypeName) string {
	cast := &pg.Node{Node: &pg.Node_TypeCast{TypeCast: &pg.TypeCast{Arg: NullNode(), TypeName: t}}}
	return strings.TrimPrefix(ExpressionSQL(cast), "NULL::")
}

func ExpressionSQL(n *pg.Node) string {
	return strings.TrimPrefix(SelectSQL(n, nil, nil), "SELECT ")
}

// SelectSQL returns a query for one value, without a semicolon. from and where may be nil.
func SelectSQL(value *pg.Node, from []*pg.Node, where *pg.Node) string {
	target := &pg.Node{Node: &pg.Node_ResTarget{ResTarget: &pg.ResTarget{Val: value}}}
	query := Deparse(&pg.Node{Node: &pg.Node_SelectStmt{SelectStmt: &pg.SelectStmt{
		TargetList: []*pg.Node{target}, FromClause: from, WhereClause: where,
		LimitOption: pg.LimitOption_LIMIT_OPTION_DEFAULT, Op: pg.SetOperation_SETOP_NONE,
	}}})
	return strings.TrimSuffix(query, ";")
}

func NullNode() *pg.Node {
	return &pg.Node{Node: &pg.Node_AConst{AConst: &pg.A_Const{Isnull: true}}}
}

// DisplayType returns a type as people write it, for example "varchar(20)", without PostgreSQL's own schema.
func DisplayType(t *pg.TypeName) string { return strings.TrimPrefix(TypeSQL(t), "pg_catalog.") }
