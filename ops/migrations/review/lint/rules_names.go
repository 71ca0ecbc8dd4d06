package lint

import (
	"fmt"
	"slices"
	"strings"
	"unicode"

	pg "github.com/pganalyze/pg_query_go/v6"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/script"
	"github.com/dbbot/dbbot/ops/pg/sqltree"
)

// The marks that word processors write instead of straight ones. PostgreSQL takes them for letters.
const (
	curlyDoubleQuotes = "“”„‟«»"
	curlyQuotes       = curlyDoubleQuotes + "‘’‚‛‹›"
)

// checkNewNames finds names that differ from what people read, usually in SQL that was copied from a document.
func checkNewNames(s *judgedStatement) {
	isUnusual := func(r rune) bool { return !unicode.IsSpace(r) && r < ' ' || r > '~' }
	if !strings.ContainsFunc(s.Text, isUnusual) {
		return
	}

	describeFault := func(name string) string { return describeNameFault(name, s.Text) }
	faulty := ops.Filter(listNewNames(s.Node), func(name string) bool { return describeFault(name) != "" })
	for _, group := range ops.GroupBy(ops.AppendNew(nil, faulty...), describeFault) {
		names := ops.Map(group, escapeSpaces)
		format := ops.Plural(len(names), "The new name %s contains %s.", "The new names %s contain %s.")
		s.addRelevantFinding(Finding{}.withMessage(format, ops.JoinNames(names, len(names)), describeFault(group[0])))
	}

	values := sqltree.StringValues(s.Node.GetCreateEnumStmt().GetVals())
	for _, value := range append(values, s.Node.GetAlterEnumStmt().GetNewVal()) {
		if fault := script.DescribeInvisibleInName(value); fault != "" && !s.HasSecret() {
			finding := Finding{Why: "Code that sends the value as it looks fails."}
			shown := truncateName(escapeSpaces(value))
			s.addRelevantFinding(finding.withMessage("The new enum value %s contains %s.", shown, fault))
		}
	}
}

// escapeSpaces writes unusual spaces as ops.Printable writes other invisible characters.
func escapeSpaces(name string) string {
	var escaped strings.Builder
	for _, r := range name {
		if r > unicode.MaxASCII && unicode.IsSpace(r) {
			fmt.Fprintf(&escaped, `\u%04x`, r)
		} else {
			escaped.WriteRune(r)
		}
	}
	return escaped.String()
}

// describeNameFault returns "" for a name without one. An apostrophe is none, and neither is a quotation inside a name
// that has straight quotes, such as the sentence that names a policy.
func describeNameFault(name, statementSQL string) string {
	isQuoted := strings.Contains(statementSQL, `"`+strings.ReplaceAll(name, `"`, `""`))
	isEnclosed := strings.TrimLeft(name, curlyQuotes) != name && strings.TrimRight(name, curlyQuotes) != name
	if isEnclosed || !isQuoted && strings.ContainsAny(name, curlyDoubleQuotes) {
		return "curly quotes"
	}
	return script.DescribeInvisibleInName(name)
}

// listNewNames returns the names that a statement gives to objects and their parts. Some may be empty.
func listNewNames(statement *pg.Node) []string {
	relation := sqltree.CreatedRelation(statement)
	if relation == nil && sqltree.UsesPlanner(statement) {
		return nil
	}

	names := slices.Concat([]string{relation.GetRelname()}, listResultColumnNames(statement))
	sqltree.Walk(statement, func(n *pg.Node) { names = append(names, listNamesDefinedBy(n)...) })
	return names
}

func listNamesDefinedBy(node *pg.Node) []string {
	switch n := node.GetNode().(type) {
	case *pg.Node_ColumnDef:
		if n.ColumnDef.GetTypeName() != nil { // otherwise it gives options to an inherited column
			return []string{n.ColumnDef.GetColname()}
		}
	case *pg.Node_Constraint:
		isAltered := n.Constraint.GetContype() == pg.ConstrType_CONSTR_FOREIGN && n.Constraint.GetPktable() == nil
		if !isAltered {
			return []string{n.Constraint.GetConname()}
		}
	case *pg.Node_CreateFunctionStmt:
		getName := func(parameter *pg.Node) string { return parameter.GetFunctionParameter().GetName() }
		function := sqltree.UnqualifiedName(n.CreateFunctionStmt.GetFuncname())
		return append([]string{function}, ops.Map(n.CreateFunctionStmt.GetParameters(), getName)...)
	}

	return slices.DeleteFunc([]string{
		node.GetRenameStmt().GetNewname(),
		node.GetIndexStmt().GetIdxname(),
		node.GetCreateSchemaStmt().GetSchemaname(),
		node.GetCreateTrigStmt().GetTrigname(),
		node.GetCreateEventTrigStmt().GetTrigname(),
		node.GetCreatePolicyStmt().GetPolicyName(),
		node.GetRuleStmt().GetRulename(),
		node.GetCreateRoleStmt().GetRole(),
		node.GetCreatePublicationStmt().GetPubname(),
		node.GetCompositeTypeStmt().GetTypevar().GetRelname(),
		sqltree.UnqualifiedName(node.GetCreateEnumStmt().GetTypeName()),
		sqltree.UnqualifiedName(node.GetCreateRangeStmt().GetTypeName()),
		sqltree.UnqualifiedName(node.GetCreateDomainStmt().GetDomainname()),
		sqltree.UnqualifiedName(node.GetDefineStmt().GetDefnames()),
	}, func(name string) bool { return name == "" })
}

// listResultColumnNames returns the names that a view, or a table that a query fills, gives to its columns.
func listResultColumnNames(statement *pg.Node) []string {
	listed, query := statement.GetViewStmt().GetAliases(), statement.GetViewStmt().GetQuery().GetSelectStmt()
	if table := statement.GetCreateTableAsStmt(); table != nil {
		listed, query = table.GetInto().GetColNames(), table.GetQuery().GetSelectStmt()
	} else if statement.GetSelectStmt() != nil {
		query = statement.GetSelectStmt()
	}

	for query.GetLarg() != nil { // the first part of a UNION names the columns
		query = query.GetLarg()
	}

	names := sqltree.StringValues(listed)
	for i, target := range query.GetTargetList() {
		if i >= len(listed) {
			names = append(names, target.GetResTarget().GetName())
		}
	}
	return names
}
