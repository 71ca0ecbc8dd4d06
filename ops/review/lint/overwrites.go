package lint

import (
	"cmp"
	"slices"
	"strings"

	pg "github.com/pganalyze/pg_query_go/v6"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/lazyregexp"
	"github.com/dbbot/dbbot/ops/review/lint/schema"
	"github.com/dbbot/dbbot/ops/sql/script"
	"github.com/dbbot/dbbot/ops/sql/sqltree"
)

// overwriteSearch finds out from the SQL alone whether a statement can replace values that existed before the plan.
// It looks into WITH queries, DO blocks and called functions, but not into triggers.
type overwriteSearch struct {
	plan          *planCheck
	calledNames   []string // of the functions that the search has met
	mayOverwrite  bool
	isInsideCode  bool // the facts may lack the tables that a function or a block names
	fileStatement *pg.Node
}

// recordOverwrites reports whether a statement may overwrite values, and notes the functions that it creates or calls.
// It expects the schema after the statement, so that a DO block can add a column and fill it.
func (p *planCheck) recordOverwrites(s script.Statement) (mayOverwrite bool) {
	for _, executed := range s.ExecutedStatements() {
		if name := sqltree.UnqualifiedName(executed.Node.GetCreateFunctionStmt().GetFuncname()); name != "" {
			p.createdFunctions[name] = append(p.createdFunctions[name], executed.Text)
		}
	}

	search := overwriteSearch{plan: p, fileStatement: s.Node}
	search.readStatement(s.Node)
	for _, name := range search.calledNames {
		if !slices.Contains(p.calledFunctions, name) {
			p.calledFunctions = append(p.calledFunctions, name)
		}
	}
	return search.mayOverwrite
}

func (o *overwriteSearch) readStatement(n *pg.Node) {
	switch statement := n.GetNode().(type) {
	case *pg.Node_SelectStmt, *pg.Node_InsertStmt, *pg.Node_UpdateStmt, *pg.Node_DeleteStmt, *pg.Node_MergeStmt,
		*pg.Node_CallStmt, *pg.Node_CreateTableAsStmt, *pg.Node_List, *pg.Node_ReturnStmt:
		sqltree.Walk(n, o.readQueryPart)
	case *pg.Node_TruncateStmt:
		for _, table := range statement.TruncateStmt.GetRelations() {
			o.readDeletion(n, table.GetRangeVar())
		}
	case *pg.Node_AlterTableStmt:
		o.readConversions(n)
	case *pg.Node_DoStmt:
		body := script.FindOption(statement.DoStmt.GetArgs(), "as").GetArg().GetString_().GetSval()
		o.readFunction("CREATE FUNCTION block() RETURNS void LANGUAGE plpgsql AS " + ops.QuoteLiteral(body))
	}
}

func (o *overwriteSearch) readQueryPart(n *pg.Node) {
	switch part := n.GetNode().(type) {
	case *pg.Node_UpdateStmt:
		update := part.UpdateStmt
		o.readAssignments(update.GetRelation(), update.GetTargetList(), update.GetWhereClause())
	case *pg.Node_InsertStmt:
		conflict := part.InsertStmt.GetOnConflictClause()
		o.readAssignments(part.InsertStmt.GetRelation(), conflict.GetTargetList(), conflict.GetWhereClause())
	case *pg.Node_MergeStmt:
		o.readMerge(part.MergeStmt)
	case *pg.Node_DeleteStmt:
		o.readDeletion(n, part.DeleteStmt.GetRelation())
	case *pg.Node_FuncCall:
		o.readCall(part.FuncCall)
	case *pg.Node_CallStmt:
		o.readCall(part.CallStmt.GetFunccall())
	}
}

func (o *overwriteSearch) readMerge(merge *pg.MergeStmt) {
	for _, node := range merge.GetMergeWhenClauses() {
		switch when := node.GetMergeWhenClause(); when.GetCommandType() {
		case pg.CmdType_CMD_UPDATE:
			o.readAssignments(merge.GetRelation(), when.GetTargetList(), when.GetCondition())
		case pg.CmdType_CMD_DELETE:
			o.readDeletion(node, merge.GetRelation())
		}
	}
}

// readDeletion leaves a plain DELETE or TRUNCATE to the rules, which count its rows.
func (o *overwriteSearch) readDeletion(n *pg.Node, table *pg.RangeVar) {
	if n != o.fileStatement && o.mayHaveOldRows(table) {
		o.mayOverwrite = true
	}
}

// readConversions counts a new type only if USING computes the values. The rules judge plain casts.
func (o *overwriteSearch) readConversions(n *pg.Node) {
	table := n.GetAlterTableStmt().GetRelation()
	for _, c := range sqltree.AlterCommands(n) {
		using := c.GetDef().GetColumnDef().GetRawDefault()
		if c.GetSubtype() != pg.AlterTableType_AT_AlterColumnType || using == nil {
			continue
		}
		if !isColumnOf(table, c.GetName(), sqltree.WithoutCast(using)) && o.mayHaveOldValues(table, c.GetName()) {
			o.mayOverwrite = true
		}
	}
}

func (o *overwriteSearch) readAssignments(table *pg.RangeVar, assignments []*pg.Node, condition *pg.Node) {
	for _, assignment := range assignments {
		target := assignment.GetResTarget()
		if o.mayHaveOldValues(table, target.GetName()) && !fillsOnlyNulls(table, target, condition) {
			o.mayOverwrite = true
		}
	}
}

func (o *overwriteSearch) mayHaveOldRows(table *pg.RangeVar) bool {
	state := o.plan.schema
	key := state.KeyOfRelation(table)
	if state.IsCreated(key) {
		return state.AccessTo(key).ViewSQL != "" // a new view writes to older tables
	}
	return o.isInsideCode || state.ExistedBeforePlan(key)
}

func (o *overwriteSearch) mayHaveOldValues(table *pg.RangeVar, name string) bool {
	column, _ := o.plan.schema.Tables[o.plan.schema.KeyOfRelation(table)].Column(name)
	return !column.AddedByPlan && o.mayHaveOldRows(table)
}

// fillsOnlyNulls recognizes WHERE note IS NULL, coalesce(note, …) and CASE WHEN note IS NULL THEN … ELSE note END.
func fillsOnlyNulls(table *pg.RangeVar, target *pg.ResTarget, condition *pg.Node) bool {
	isOldValue := func(n *pg.Node) bool { return isColumnOf(table, target.GetName(), n) }
	requiresNull := func(condition *pg.Node) bool {
		return slices.ContainsFunc(sqltree.Conjuncts(condition), func(n *pg.Node) bool {
			return n.GetNullTest().GetNulltesttype() == pg.NullTestType_IS_NULL && isOldValue(n.GetNullTest().GetArg())
		})
	}
	if requiresNull(condition) {
		return true
	}

	value := target.GetVal()
	if choice := value.GetCaseExpr(); choice != nil {
		mayReplace := func(when *pg.Node) bool { return !requiresNull(when.GetCaseWhen().GetExpr()) }
		isPlain := choice.GetArg() == nil && isOldValue(choice.GetDefresult())
		return isPlain && !slices.ContainsFunc(choice.GetArgs(), mayReplace)
	}
	alternatives := value.GetCoalesceExpr().GetArgs()
	return len(alternatives) > 0 && isOldValue(alternatives[0])
}

// isColumnOf reports whether an expression is that column of the table, and not one of a joined table.
func isColumnOf(table *pg.RangeVar, column string, n *pg.Node) bool {
	names := sqltree.StringValues(n.GetColumnRef().GetFields())
	if len(names) == 0 || names[len(names)-1] != column {
		return false
	}
	return len(names) == 1 || names[len(names)-2] == cmp.Or(table.GetAlias().GetAliasname(), table.GetRelname())
}

// readCall reads all functions of that name, because only PostgreSQL knows which one the arguments choose.
func (o *overwriteSearch) readCall(call *pg.FuncCall) {
	name := sqltree.UnqualifiedName(call.GetFuncname())
	if schema.IsStableFunction(name) || slices.Contains(o.calledNames, name) {
		return
	}

	o.calledNames = append(o.calledNames, name)
	o.mayOverwrite = o.mayOverwrite || o.plan.schema.LacksCalledFunctions
	for _, definition := range slices.Concat(o.plan.schema.CalledFunctions[name], o.plan.createdFunctions[name]) {
		o.readFunction(definition)
	}
}

func (o *overwriteSearch) readFunction(definition string) {
	wasInsideCode := o.isInsideCode
	o.isInsideCode = true
	defer func() { o.isInsideCode = wasInsideCode }()

	statements := script.Parse([]byte(definition)).Statements
	if len(statements) != 1 {
		o.readText(definition)
		return
	}

	queries, isComplete := statements[0].ParseFunctionBody()
	if !isComplete {
		o.readDynamicFunction(definition)
	}
	for _, query := range queries {
		o.readStatement(query)
	}
}

// readDynamicFunction reads the statements that the code shows, and searches its strings for those that it builds.
func (o *overwriteSearch) readDynamicFunction(definition string) {
	body, isParsed := script.ParsePLpgSQL(definition)
	if !isParsed {
		o.readText(definition)
		return
	}

	var texts []string
	for _, query := range body.Queries {
		for _, statement := range script.Parse([]byte(query.SQL)).Statements {
			o.readStatement(statement.Node)
			sqltree.Walk(statement.Node, func(n *pg.Node) {
				if text := sqltree.StringConstant(n); text != "" {
					texts = append(texts, text)
				}
			})
		}
	}
	if body.BuildsSQL {
		o.readText(strings.Join(texts, " "))
	}
}

var overwriteInText = lazyregexp.New(`(?i)\bupdate\s[^;]*?\bset\s[^;]*=|\bdelete\s+from\s|\bthen\s+delete\b`)

// readText is for SQL that dbbot cannot parse.
func (o *overwriteSearch) readText(text string) {
	o.mayOverwrite = o.mayOverwrite || overwriteInText.MatchString(text)
}

// MayOverwriteUnparsed reports whether a file that dbbot cannot parse has words that overwrite or delete values.
func (p ParsedStep) MayOverwriteUnparsed() bool {
	return p.Script.ParseError != "" && overwriteInText.MatchString(string(p.Step.File().SQL))
}
