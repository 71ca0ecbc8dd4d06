package explain

import (
	"fmt"
	"slices"
	"strings"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/lazyregexp"
	"github.com/dbbot/dbbot/ops/postgres"
	"github.com/dbbot/dbbot/ops/postgres/connect"
)

// PlanNode is one step of PostgreSQL's plan for a statement. Its children produce the rows that it processes. Conditions
// contain no values.
type PlanNode struct {
	NodeType    string  `json:"Node Type"`
	Operation   string  `json:"Operation"` // only of ModifyTable: Insert, Update …
	Schema      string  `json:"Schema"`
	Table       string  `json:"Relation Name"`
	Alias       string  `json:"Alias"`
	Index       string  `json:"Index Name"`
	JoinType    string  `json:"Join Type"`
	Strategy    string  `json:"Strategy"`
	SubplanName string  `json:"Subplan Name"`
	Parallel    bool    `json:"Parallel Aware"` // several processes share the step, and Rows is the share of one
	TotalCost   float64 `json:"Total Cost"`     // the planner's estimate, in units of one page read sequentially
	Rows        float64 `json:"Plan Rows"`
	Width       float64 `json:"Plan Width"` // bytes of a row

	Filter         postgres.NormalizedSQL   `json:"Filter"`
	IndexCondition postgres.NormalizedSQL   `json:"Index Cond"`
	HashCondition  postgres.NormalizedSQL   `json:"Hash Cond"`
	MergeCondition postgres.NormalizedSQL   `json:"Merge Cond"`
	JoinFilter     postgres.NormalizedSQL   `json:"Join Filter"`
	SortKey        []postgres.NormalizedSQL `json:"Sort Key"`
	GroupKey       []postgres.NormalizedSQL `json:"Group Key"`

	Workers  float64     `json:"Workers Planned"` // worker processes, besides the process that collects their rows
	Children []*PlanNode `json:"Plans"`

	sharingProcesses float64 // number of processes among which a parallel step divides its rows; 0 if it is not parallel
	isLimited        bool    // a LIMIT above the step takes only a few of its rows, and the step knows that
}

// limitPassingNodes are the nodes that pass a LIMIT on to their children (ExecSetTupleBound in PostgreSQL's source).
var limitPassingNodes = []string{"Limit", "Gather", "Gather Merge", "Append", "Merge Append", "Result", "Subquery Scan"}

// propagateWorkersAndLimit sets sharingProcesses and isLimited in all nodes below this one.
func (p *PlanNode) propagateWorkersAndLimit() {
	processes := p.sharingProcesses
	if p.Workers > 0 { // the planner assumes that the collecting process helps less, the more workers there are
		processes = p.Workers + max(0, 1-0.3*p.Workers)
	}
	hasLimit := p.isLimited || p.NodeType == "Limit"
	for _, child := range p.Children {
		child.sharingProcesses = processes
		child.isLimited = hasLimit && slices.Contains(limitPassingNodes, p.NodeType)
		child.propagateWorkersAndLimit()
	}
}

// VisitNodes calls visit for each node of the plan with its parent, which is nil for the first one. Parents come first.
func (p *PlanNode) VisitNodes(visit func(node, parent *PlanNode)) { p.visitWithParent(nil, visit) }

func (p *PlanNode) visitWithParent(parent *PlanNode, visit func(node, parent *PlanNode)) {
	visit(p, parent)
	for _, child := range p.Children {
		child.visitWithParent(p, visit)
	}
}

type explainOutput []struct{ Plan *PlanNode }

// Conditions lists the conditions by which the node selects, matches or sorts rows: "filter: total > $1". Columns of its own
// table have no prefix.
func (p *PlanNode) Conditions() (conditions []string) {
	add := func(prefix string, expressions ...postgres.NormalizedSQL) {
		var simplified []string
		for _, sql := range expressions {
			if sql != "" {
				simplified = append(simplified, simplifyCondition(string(sql), p.Alias))
			}
		}
		if simplified != nil {
			conditions = append(conditions, prefix+strings.Join(simplified, ", "))
		}
	}
	add("index: ", p.IndexCondition)
	add("match: ", p.HashCondition, p.MergeCondition, p.JoinFilter)
	add("filter: ", p.Filter)
	add("by ", p.SortKey...)
	add("by ", p.GroupKey...)
	return conditions
}

// simplifyCondition removes the brackets around a condition, and the prefix of its columns.
func simplifyCondition(condition, table string) string {
	if strings.HasPrefix(condition, "(") && closingBracket(condition) == len(condition)-1 {
		condition = condition[1 : len(condition)-1]
	}
	if table != "" {
		condition = strings.ReplaceAll(condition, table+".", "")
	}
	return condition
}

// closingBracket returns the position of the bracket that closes the first one, or -1.
func closingBracket(text string) int {
	depth := 0
	for i, r := range text {
		switch r {
		case '(':
			depth++
		case ')':
			depth--
			if depth == 0 {
				return i
			}
		}
	}
	return -1
}

type PlanRemark struct {
	Problem string               // a sentence
	Fix     ops.Text             // a statement or a sentence; may be empty
	Index   postgres.IndexAdvice // if Fix creates one
}

// The limits from which a plan gets a remark. PostgreSQL itself prefers an index if it selects less than about five to ten per
// cent of a table. Reading a table of less than ten thousand rows completely takes a few milliseconds at most.
const (
	minLargeTableRows   = 10_000
	maxIndexablePercent = 5
	minJITPercent       = 20 // per cent of the statement's time
	minCostDivisor      = 10 // a step that costs less than a tenth of the plan is not worth an index

	maxIndexSQLLength = 300 // characters of a suggested statement: nobody types an index on so many columns

	misestimateFactor = 100 // the estimate is wrong by this factor; a factor of ten is usual, and often does no harm
)

// Remarks lists what could be better about the plan, the most important first. It does no I/O.
func (r Report) Remarks() []PlanRemark {
	if r.Plan == nil || r.HidesRowCounts() {
		return nil
	}
	r.Plan.propagateWorkersAndLimit()
	var unanalysed, scans, loops, memory []PlanRemark
	r.Plan.VisitNodes(func(node, parent *PlanNode) {
		table := r.PlanContext.tableOf(node)
		isExpensive := node.TotalCost*minCostDivisor >= r.Plan.TotalCost
		switch {
		case node.NodeType == "Seq Scan" && table.Rows >= minLargeTableRows && isExpensive:
			scans = append(scans, table.remarkOnFullRead(node, parent)...)
		case node.NodeType == "Nested Loop" && len(node.Children) == 2:
			loops = append(loops, r.PlanContext.remarkOnNestedLoop(node)...)
		}
		memory = append(memory, r.PlanContext.remarkOnMemory(node)...)
		if table.Name != "" && table.Rows < 0 {
			unanalysed = append(unanalysed, PlanRemark{
				Problem: fmt.Sprintf("%s was never analysed, so the row counts are guesses.", ops.PrintableName(table.Name)),
				Fix:     ops.SQL("ANALYZE " + ops.PrintableName(table.SQL) + ";"),
			})
		}
	})
	if len(r.Matches) == 0 { // there are no statistics about earlier calls
		return slices.Concat(unanalysed, scans, loops, memory)
	}
	remarks := slices.Concat(unanalysed, r.misestimateRemarks(), scans, loops, memory)
	match := r.Matches[0]
	if match.TotalTime > 0 && match.JITTime*100 >= match.TotalTime*minJITPercent {
		jitPercent := 100 * float64(match.JITTime) / float64(match.TotalTime)
		remarks = append(remarks, PlanRemark{
			Problem: fmt.Sprintf("%.0f%% of its time was spent on compiling it (JIT).", jitPercent),
			Fix:     ops.Words("Raise jit_above_cost, or SET jit = off in the session that runs it."),
		})
	}
	return removeDuplicates(remarks)
}

// misestimateRemarks compares the number of rows that the planner expects with the average of earlier calls.
func (r Report) misestimateRemarks() []PlanRemark {
	node, match := r.Plan, r.Matches[0]
	if node.NodeType == "ModifyTable" && len(node.Children) == 1 {
		node = node.Children[0]
	}
	if node.NodeType == "Limit" { // the limit is a parameter, for which the planner assumes a tenth of the rows
		return nil
	}
	expected, actual := node.Rows, float64(match.Rows)/float64(max(match.Calls, 1))
	isSmall := max(expected, actual) < minLargeTableRows
	isTooHigh := max(expected, 1) >= misestimateFactor*max(actual, 1)
	isTooLow := max(actual, 1) >= misestimateFactor*max(expected, 1)
	if isSmall || !isTooHigh && !isTooLow {
		return nil
	}
	return []PlanRemark{{
		Problem: fmt.Sprintf("PostgreSQL expects about %s rows, but the calls returned %s.", ops.FormatRounded(expected), ops.FormatRounded(actual)),
		Fix:     ops.Words("Update its statistics: ANALYZE the tables, or CREATE STATISTICS for columns that depend on each other."),
	}}
}

// removeDuplicates removes repeated remarks, which are common for partitioned tables.
func removeDuplicates(remarks []PlanRemark) (unique []PlanRemark) {
	for _, r := range remarks {
		if !slices.ContainsFunc(unique, func(u PlanRemark) bool { return u.Problem == r.Problem && slices.Equal(u.Fix, r.Fix) }) {
			unique = append(unique, r)
		}
	}
	return unique
}

// tableOf returns the table that a node reads. It returns the zero value if the node reads none, or a system table.
func (p PlanContext) tableOf(node *PlanNode) PlanTable {
	if node.Table == "" || node.NodeType == "ModifyTable" {
		return PlanTable{}
	}
	for _, t := range p.Tables {
		if t.Name == node.Table && t.Schema == node.Schema {
			return t
		}
	}
	return PlanTable{}
}

// remarkOnFullRead returns a remark if a node reads the whole table, but only a few rows pass its filter or match in a join.
func (p PlanTable) remarkOnFullRead(node, parent *PlanNode) []PlanRemark {
	condition, keptRows := node.Filter, node.Rows
	isJoined := parent != nil && parent.NodeType == "Hash Join" && parent.Children[0] == node
	if condition == "" && isJoined {
		condition, keptRows = parent.HashCondition, parent.Rows
	}
	if node.Parallel && node.sharingProcesses > 0 {
		keptRows *= node.sharingProcesses
	}
	if condition == "" || keptRows*100 > p.Rows*maxIndexablePercent {
		return nil
	}
	r := PlanRemark{
		Problem: fmt.Sprintf("It reads all %s rows of %s to keep about %s.", ops.FormatRounded(p.Rows), ops.PrintableName(p.Name), ops.FormatRounded(keptRows)),
	}
	columns := indexableColumns(string(condition), node.Alias)
	switch {
	case len(columns) == 0 && strings.Contains(string(condition), " ~~"):
		r.Fix = ops.Words("For LIKE with a leading %, only an index of the extension pg_trgm helps.")
	case len(columns) == 0:
	case p.indexStartingWith(columns[0]) != "":
		index := ops.PrintableName(p.indexStartingWith(columns[0]))
		r.Fix = ops.Textf("The index %s begins with %s, but PostgreSQL does not expect it to help.", index,
			ops.PrintableName(columns[0]))
	default:
		sql := fmt.Sprintf("CREATE INDEX CONCURRENTLY ON %s (%s);", p.SQL, strings.Join(columns, ", "))
		if shown := ops.Printable(sql, maxIndexSQLLength); shown != sql { // a shortened statement must get no button
			r.Fix = ops.Words(shown)
			break
		}

		r.Fix = ops.SQL(sql)
		names := strings.ReplaceAll(strings.Join(columns, ", "), `"`, "")
		r.Index = postgres.IndexAdvice{SQL: sql, Table: p.Name, Columns: names, TableRows: p.Rows}
	}
	return []PlanRemark{r}
}

// indexStartingWith returns the name of an index whose first column is this one, or an empty string. column is quoted for SQL.
func (p PlanTable) indexStartingWith(column string) string {
	if strings.HasPrefix(column, `"`) {
		column = strings.ReplaceAll(column[1:len(column)-1], `""`, `"`)
	}
	for _, i := range p.Indexes {
		if len(i.Columns) > 0 && i.Columns[0] == column {
			return i.Name
		}
	}
	return ""
}

// columnComparison matches a column, the brackets and the type cast behind it, and a comparison operator.
var columnComparison = lazyregexp.New(`("(?:[^"]|"")+"|[\pL_][\pL\pN_$]*)\)*(?:::[a-z ]+\)*)? (=|<|>|<=|>=) `)

// indexableColumns returns the columns of an index that would help a condition: those that are compared with "=", then one that
// is compared with a range. The names are quoted for SQL. It returns nil for conditions with OR, and skips columns inside
// function calls.
func indexableColumns(condition, alias string) (columns []string) {
	if strings.Contains(condition, " OR ") {
		return nil
	}
	rangeColumn := ""
	for _, match := range columnComparison.FindAllStringSubmatchIndex(condition, -1) {
		beforeColumn, column := condition[:match[2]], condition[match[2]:match[3]]
		afterColumn, operator := condition[match[3]:match[4]], condition[match[4]:match[5]]
		prefix, hasAlias := strings.CutSuffix(beforeColumn, alias+".")
		if !hasAlias {
			prefix, hasAlias = strings.CutSuffix(beforeColumn, connect.QuoteIdent(alias)+".")
		}
		if !hasAlias || isInsideCall(prefix, afterColumn) {
			continue
		}
		switch {
		case operator != "=":
			rangeColumn = column
		case !slices.Contains(columns, column):
			columns = append(columns, column)
		}
	}
	if rangeColumn != "" && !slices.Contains(columns, rangeColumn) {
		columns = append(columns, rangeColumn)
	}
	return columns
}

// isInsideCall reports whether a column is an argument of a function, from the text before it and the text up to the operator.
func isInsideCall(before, after string) bool {
	outside := strings.TrimRight(before, "(")
	openBrackets, closedBrackets := len(before)-len(outside), strings.Count(after, ")")
	followsName := outside != "" && !strings.HasSuffix(outside, " ")
	return closedBrackets > openBrackets || followsName
}

// remarkOnNestedLoop returns a remark if the inner side of a nested loop runs for many rows.
func (p PlanContext) remarkOnNestedLoop(node *PlanNode) []PlanRemark {
	outer, inner := node.Children[0], node.Children[1]
	table := p.tableOf(inner)
	switch {
	case inner.NodeType == "Seq Scan" && outer.Rows >= 100 && table.Rows >= 1000:
		name, rows := ops.PrintableName(table.Name), ops.FormatRounded(outer.Rows)
		return []PlanRemark{{Problem: fmt.Sprintf("It reads all of %s again for each of %s rows.", name, rows)}}
	case outer.Rows >= minLargeTableRows:
		return []PlanRemark{{Problem: fmt.Sprintf("A nested loop processes %s rows one by one.", ops.FormatRounded(outer.Rows))}}
	}
	return nil
}

// remarkOnMemory returns a remark if a sort or a hash table needs more memory than work_mem allows. It skips sorts below a LIMIT,
// which keep only the first rows.
func (p PlanContext) remarkOnMemory(node *PlanNode) []PlanRemark {
	needed, allowed := ops.Bytes(node.Rows*node.Width), p.WorkMem
	var operation string
	switch {
	case node.NodeType == "Sort" && !node.isLimited:
		operation = "Sorting"
	case node.NodeType == "Hash", node.NodeType == "Aggregate" && node.Strategy == "Hashed":
		operation, allowed = "Hashing", ops.Bytes(float64(p.WorkMem)*p.HashMemMultiplier)
	default:
		return nil
	}
	if needed <= allowed {
		return nil
	}
	return []PlanRemark{{
		Problem: fmt.Sprintf("%s %s rows needs about %s, but the limit is %s. The rest uses temporary files.",
			operation, ops.FormatRounded(node.Rows), needed, allowed),
		Fix: ops.Words("Raise work_mem in the session that runs it, if few run it at a time."),
	}}
}
