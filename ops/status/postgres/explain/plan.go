package explain

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/status/postgres"
)

// PlanNode is one step of PostgreSQL's plan for a statement. Its children produce the rows that it processes.
type PlanNode struct {
	NodeType     string  `json:"Node Type"`
	Operation    string  `json:"Operation"` // only of ModifyTable: Insert, Update …
	Schema       string  `json:"Schema"`
	Table        string  `json:"Relation Name"`
	Alias        string  `json:"Alias"`
	Index        string  `json:"Index Name"`
	JoinType     string  `json:"Join Type"`
	Strategy     string  `json:"Strategy"`
	SubplanName  string  `json:"Subplan Name"`
	Relationship string  `json:"Parent Relationship"`
	Parallel     bool    `json:"Parallel Aware"` // several processes share the step, and Rows is the share of one
	TotalCost    float64 `json:"Total Cost"`     // the planner's estimate, in units of one page read sequentially
	Rows         float64 `json:"Plan Rows"`
	Width        float64 `json:"Plan Width"` // bytes of a row

	Filter           Expression   `json:"Filter"`
	IndexCondition   Expression   `json:"Index Cond"`
	RecheckCondition Expression   `json:"Recheck Cond"`
	HashCondition    Expression   `json:"Hash Cond"`
	MergeCondition   Expression   `json:"Merge Cond"`
	JoinFilter       Expression   `json:"Join Filter"`
	SortKey          []Expression `json:"Sort Key"`
	GroupKey         []Expression `json:"Group Key"`
	Output           []Expression `json:"Output"`

	Measurement

	Workers  float64     `json:"Workers Planned"` // worker processes, besides the process that collects their rows
	Children []*PlanNode `json:"Plans"`

	parent           *PlanNode
	sharingProcesses float64 // number of processes among which a parallel step divides its rows; 0 if it is not parallel
	isLimited        bool    // a LIMIT above the step takes only a few of its rows, and the step knows that
}

// Measurement is what EXPLAIN ANALYZE adds to a step. Time and blocks include the steps below it.
type Measurement struct {
	Passes              float64 `json:"Actual Loops"`
	MillisecondsPerPass float64 `json:"Actual Total Time"`
	RowsPerPass         float64 `json:"Actual Rows"`
	FilteredPerPass     float64 `json:"Rows Removed by Filter"`
	UnmatchedPerPass    float64 `json:"Rows Removed by Join Filter"`
	CachedBlocks        int64   `json:"Shared Hit Blocks"`
	UncachedBlocks      int64   `json:"Shared Read Blocks"`
	TemporaryBlocks     int64   `json:"Temp Written Blocks"`
}

func (m Measurement) TotalTime() time.Duration {
	return time.Duration(m.Passes * m.MillisecondsPerPass * float64(time.Millisecond))
}

// Expression is a condition or a sort key as the server wrote it. It may contain values, so only Conditions may show it.
type Expression string

// limitPassingNodes are the nodes that pass a LIMIT on to their children (ExecSetTupleBound in PostgreSQL's source).
var limitPassingNodes = []string{"Limit", "Gather", "Gather Merge", "Append", "Merge Append", "Result", "Subquery Scan"}

// linkNodes sets parent, sharingProcesses and isLimited in all nodes below this one.
func (p *PlanNode) linkNodes() {
	processes := p.sharingProcesses
	if p.Workers > 0 { // the planner assumes that the collecting process helps less, the more workers there are
		processes = p.Workers + max(0, 1-0.3*p.Workers)
	}
	hasLimit := p.isLimited || p.NodeType == "Limit"
	for _, child := range p.Children {
		child.parent, child.sharingProcesses = p, processes
		child.isLimited = hasLimit && slices.Contains(limitPassingNodes, p.NodeType)
		child.linkNodes()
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

// ParsePlan reads the output of EXPLAIN (FORMAT JSON).
func ParsePlan(output []byte) (*PlanNode, error) {
	var plans explainOutput
	if err := json.Unmarshal(output, &plans); err != nil || len(plans) != 1 {
		return nil, &ops.Error{Message: "dbbot cannot read this plan.", Hint: "Try a simpler statement.", Cause: err}
	}
	return plans[0].Plan, nil
}

// Conditions lists the conditions by which the node selects, matches or sorts rows: "filter: total > $1". Columns of its own
// table have no prefix, and values are removed.
func (p *PlanNode) Conditions() (conditions []string) {
	add := func(prefix string, expressions ...Expression) {
		var simplified []string
		for _, sql := range expressions {
			if sql != "" {
				simplified = append(simplified, simplifyCondition(string(postgres.NormalizeSQL(string(sql))), p.Alias))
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
	Title   string               // the problem in a few words
	Problem string               // a sentence
	Fix     ops.Text             // a statement or a sentence; may be empty
	Index   postgres.IndexAdvice // if Fix creates one that is known to help

	IsIndexUncertain bool // Fix creates an index that may not help

	scan tableScan
	keys []indexKey // of all indexes that Index creates
}

// The limits from which a plan gets a remark. PostgreSQL itself prefers an index if it selects less than about five to ten per
// cent of a table. Reading a table of less than ten thousand rows completely takes a few milliseconds at most.
const (
	minLargeTableRows   = 10_000
	maxIndexablePercent = 5
	minJITPercent       = 20 // per cent of the statement's time
	minCostDivisor      = 10 // a step that costs less than a tenth of the plan is not worth an index

	minRepeatedTableRows = 1000 // of a table that is read again for each row of another one
	maxRareValueRows     = 200  // so few rows are searched faster one by one than with a GIN index
	maxWideRowsPerPage   = 80   // with more, the planner expects a whole index to cost as much as its table

	maxIndexSQLLength = 300 // characters of a suggested statement: nobody types an index on so many columns

	misestimateFactor = 100 // the estimate is wrong by this factor; a factor of ten is usual, and often does no harm
)

// Remarks lists what could be better about the plan, the most important first. It does no I/O.
func (r Report) Remarks() []PlanRemark {
	if r.Plan == nil {
		return nil
	}
	r.Plan.linkNodes()
	var unanalysed, scans, offsets, loops, memory []PlanRemark
	r.Plan.VisitNodes(func(node, _ *PlanNode) {
		table := r.PlanContext.tableOf(node)
		scan := tableScan{report: r, node: node, table: table}
		switch {
		case scan.isWorthAnIndex():
			scans = append(scans, scan.remark()...)
			offsets = append(offsets, scan.remarkOnOffset()...)
		case node.NodeType == "Nested Loop" && len(node.Children) == 2 && node.findAncestor("Nested Loop", "Result").NodeType != "Limit":
			loops = append(loops, r.PlanContext.remarkOnNestedLoop(node)...)
		}
		memory = append(memory, r.PlanContext.remarkOnMemory(node)...)
		if table.Name != "" && table.Rows < 0 {
			unanalysed = append(unanalysed, PlanRemark{
				Title:   "The planner has no statistics",
				Problem: fmt.Sprintf("%s was never analysed, so the row counts are guesses.", ops.PrintableName(table.Name)),
				Fix:     ops.SQL("ANALYZE " + ops.PrintableName(table.SQL) + ";"),
			})
		}
	})
	if len(scans) == 0 || r.offset.rows >= minDeepOffsetRows {
		scans = append(offsets, scans...)
	}
	if len(r.Matches) == 0 { // there are no statistics about earlier calls
		return removeDuplicates(slices.Concat(unanalysed, scans, loops, memory))
	}
	remarks := slices.Concat(unanalysed, r.misestimateRemarks(), scans, loops, memory)
	match := r.Matches[0]
	if match.TotalTime > 0 && match.JITTime*100 >= match.TotalTime*minJITPercent {
		jitPercent := 100 * float64(match.JITTime) / float64(match.TotalTime)
		remarks = append(remarks, PlanRemark{
			Title:   "Compiling slows this statement down",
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
	expected, actual := node.Rows, match.RowsPerCall()
	isSmall := max(expected, actual) < minLargeTableRows
	isTooHigh := max(expected, 1) >= misestimateFactor*max(actual, 1)
	isTooLow := max(actual, 1) >= misestimateFactor*max(expected, 1)
	if isSmall || !isTooHigh && !isTooLow {
		return nil
	}
	return []PlanRemark{{
		Title:   "The planner's estimate is far off",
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
	table, _ := ops.Find(p.Tables, func(t PlanTable) bool { return t.Name == node.Table && t.Schema == node.Schema })
	return table
}

// remarkOnNestedLoop returns a remark if the inner side of a nested loop runs for many rows.
func (p PlanContext) remarkOnNestedLoop(node *PlanNode) []PlanRemark {
	outer, inner := node.Children[0], node.Children[1]
	table := p.tableOf(inner)
	switch {
	case inner.NodeType == "Seq Scan" && outer.Rows >= 100 && table.Rows >= minRepeatedTableRows:
		name, rows := ops.PrintableName(table.Name), ops.FormatRounded(outer.Rows)
		return []PlanRemark{{Title: "A join repeats a full read", Problem: fmt.Sprintf("It reads all of %s again for each of %s rows.", name, rows)}}
	case outer.Rows >= minLargeTableRows:
		return []PlanRemark{{Title: "A join is slow", Problem: fmt.Sprintf("A nested loop processes %s rows one by one.", ops.FormatRounded(outer.Rows))}}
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
		Title: "This statement needs more than work_mem",
		Problem: fmt.Sprintf("%s %s rows needs about %s, but the limit is %s. The rest uses temporary files.",
			operation, ops.FormatRounded(node.Rows), needed, allowed),
		Fix: ops.Words("Raise work_mem in the session that runs it, if few run it at a time."),
	}}
}
