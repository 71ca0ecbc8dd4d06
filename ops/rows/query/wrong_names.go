package query

import (
	"context"
	"slices"
	"strings"

	pg "github.com/pganalyze/pg_query_go/v6"
	"google.golang.org/protobuf/proto"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/script"
	"github.com/dbbot/dbbot/ops/pg/sqltree"
)

// Correction is the cause of an error about a wrong name, if dbbot knows the right one. It is an ErrStatement.
type Correction struct {
	Names []string // the right ones, as SQL
	SQL   string   // the statement with these names
}

func (c *Correction) Error() string { return "a name of the statement is wrong" }
func (c *Correction) Unwrap() error { return ErrStatement }

func (c *Correction) addName(sql string) {
	c.Names = ops.AppendNew(c.Names, sql)
}

func (c *Correction) toError(message, moreHints string) *ops.Error {
	hint := "Did you mean " + ops.Printable(strings.Join(c.Names, " and "), maxErrorRunes) + "?"
	if strings.Contains(hint, `"`) {
		hint += " Such names need double quotes."
	}
	return &ops.Error{Message: message, Hint: strings.TrimSpace(hint + " " + moreHints), Cause: c}
}

// quoteReservedTableNames corrects FROM Order, which is a syntax error, and FROM User, which would return the name of the login. It
// returns nil if the statement has no such name.
func quoteReservedTableNames(sql string) *Correction {
	scanned, _ := pg.Scan(sql) // invalid SQL has no tokens
	tokens := scanned.GetTokens()
	textOf := func(t *pg.ScanToken) string { return sql[t.GetStart():t.GetEnd()] }

	correction, quoted := &Correction{}, map[string]string{}
	for i := 1; i < len(tokens); i++ {
		isTable := slices.Contains([]pg.Token{pg.Token_FROM, pg.Token_JOIN}, tokens[i-1].GetToken())
		if isTable && slices.Contains(reservedTableNames, tokens[i].GetToken()) {
			name := sqltree.QuoteIdentifier(textOf(tokens[i]))
			quoted[strings.ToLower(textOf(tokens[i]))] = name
			correction.addName(name)
		}
	}

	end := int32(0)
	for i, token := range tokens {
		isTable := i > 0 && slices.Contains([]pg.Token{pg.Token_FROM, pg.Token_JOIN}, tokens[i-1].GetToken())
		isQualifier := i+1 < len(tokens) && textOf(tokens[i+1]) == "."
		if name := quoted[strings.ToLower(textOf(token))]; name != "" && (isTable || isQualifier) {
			correction.SQL, end = correction.SQL+sql[end:token.GetStart()]+name, token.GetEnd()
		}
	}
	correction.SQL += sql[end:]

	if len(quoted) == 0 || script.Parse([]byte(correction.SQL)).ParseError != "" {
		return nil
	}
	return correction
}

// reservedTableNames are the keywords that applications use as names of tables.
var reservedTableNames = []pg.Token{pg.Token_USER, pg.Token_ORDER, pg.Token_GROUP_P, pg.Token_LIKE, pg.Token_TABLE, pg.Token_CHECK}

// similarTablesSQL selects, for each name in $1, the table whose name differs only in capitals, underscores, a plural s or its schema.
const similarTablesSQL = `
WITH reader AS (SELECT oid FROM pg_roles WHERE rolname = current_user),
wanted AS (
  SELECT DISTINCT ON (typed) c.oid, n.nspname = ANY (current_setting('dbbot.path')::name[]) AS is_in_path
  FROM unnest($1::text[]) typed
  JOIN pg_class c ON rtrim(lower(replace(c.relname, '_', '')), 's') = typed AND c.relkind IN ('r', 'p', 'v', 'm')
  JOIN pg_namespace n ON n.oid = c.relnamespace AND n.nspname !~ '^(pg_|information_schema$)'
  ORDER BY typed, is_in_path DESC, has_any_column_privilege(c.oid, 'SELECT') DESC, c.oid)
`

func simplifyName(name string) string { return strings.ToLower(strings.ReplaceAll(name, "_", "")) }

func simplifyTableName(name string) string { return strings.TrimRight(simplifyName(name), "s") }

// readSimilarTables must run before the statement, whose error ends the transaction.
func (s *session) readSimilarTables(ctx context.Context) (err error) {
	var missing []string
	for _, name := range s.statement.relations {
		if s.isMissing(&pg.RangeVar{Schemaname: name.Schema, Relname: name.Name}) {
			missing = append(missing, simplifyTableName(name.Name))
		}
	}

	if len(missing) > 0 {
		s.similarTables, err = s.readTables(ctx, s.conn, similarTablesSQL, missing)
	}
	return err
}

func (s *session) isMissing(reference *pg.RangeVar) bool {
	_, isFound := s.statement.findTable(s.tables, reference)
	return !isFound && !slices.Contains(s.statement.withNames, reference.GetRelname())
}

// explainUnknownName offers the right names of tables and columns. For an unknown column, it also lists the columns.
func (s *session) explainUnknownName(message string, isColumn bool) *ops.Error {
	hint := "To see the tables: /db tables. " + quotingHint
	if isColumn {
		hint = strings.Join(ops.Map(s.tables, func(t Table) string {
			columns := ops.Printable(sqltree.QuoteIdentifiers(t.visibleColumns()), 2*maxErrorRunes)
			return "The columns of " + ops.PrintableName(t.DisplayName()) + " are " + columns + "."
		}), " ")
	}

	correction := s.correctNames()
	switch {
	case len(correction.Names) == 0 || correction.SQL == "":
		return statementError(message, hint)
	case isColumn:
		return correction.toError(message, hint)
	}
	return correction.toError(message, "")
}

// correctNames corrects all names at once, so that one press is enough.
func (s *session) correctNames() *Correction {
	tree, correction := proto.CloneOf(s.statement.tree), &Correction{}
	renamed, aliases := map[string]string{}, []string{}
	sqltree.Walk(tree, func(n *pg.Node) {
		aliases = append(aliases, n.GetResTarget().GetName())
		reference := n.GetRangeVar()
		i := slices.IndexFunc(s.similarTables, func(t Table) bool { return simplifyTableName(t.Name) == simplifyTableName(reference.GetRelname()) })
		if reference == nil || i < 0 || !s.isMissing(reference) {
			return
		}

		table := s.similarTables[i]
		renamed[reference.GetRelname()], reference.Relname = table.Name, table.Name
		if table.IsInPath && reference.GetSchemaname() == "" {
			correction.addName(sqltree.QuoteIdentifier(table.Name))
		} else {
			reference.Schemaname = table.Schema
			correction.addName(table.sqlName())
		}
	})

	var columns []string
	for _, table := range slices.Concat(s.tables, s.similarTables) {
		columns = append(columns, table.columnNames()...)
	}
	sqltree.Walk(tree, func(n *pg.Node) {
		fields := n.GetColumnRef().GetFields()
		for i, field := range fields {
			name := field.GetString_()
			similar := slices.IndexFunc(columns, func(c string) bool { return simplifyName(c) == simplifyName(name.GetSval()) })
			switch {
			case i < len(fields)-1 && renamed[name.GetSval()] != "":
				name.Sval = renamed[name.GetSval()]
			case i == len(fields)-1 && name != nil && similar >= 0 && !slices.Contains(slices.Concat(columns, aliases), name.GetSval()):
				name.Sval = columns[similar]
				correction.addName(sqltree.QuoteIdentifier(name.GetSval()))
			}
		}
	})

	correction.SQL = strings.TrimSuffix(sqltree.Deparse(tree), ";")
	return correction
}
