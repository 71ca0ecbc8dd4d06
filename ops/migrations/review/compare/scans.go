package compare

import (
	"encoding/json"
	"errors"
	"regexp"
	"slices"
	"strings"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/review/lint/schema"
	"github.com/dbbot/dbbot/ops/pg/catalog"
	"github.com/dbbot/dbbot/ops/pg/connect"
	"github.com/dbbot/dbbot/ops/pg/sqltree"
)

// preferIndexesSQL makes the planner choose the plan that visits the fewest rows, also for empty tables.
var preferIndexesSQL = connect.TransactionSettingsSQL(map[string]string{
	"enable_seqscan":   "off",
	"enable_hashjoin":  "off",
	"enable_mergejoin": "off",
	"seq_page_cost":    "0",
	"random_page_cost": "0",
})

// scan is a step of a plan that reads a table.
type scan struct {
	relation       string // its key
	alias          string
	index          string // empty for a sequential scan
	indexCondition string
	filter         string
	isLimited      bool // it stops when a LIMIT has enough rows
}

// planNode has the fields of EXPLAIN that describe a scan.
type planNode struct {
	NodeType       string      `json:"Node Type"`
	Relationship   string      `json:"Parent Relationship"`
	SubplanName    string      `json:"Subplan Name"`
	Schema         string      `json:"Schema"`
	Table          string      `json:"Relation Name"`
	Alias          string      `json:"Alias"`
	Index          string      `json:"Index Name"`
	IndexCondition string      `json:"Index Cond"`
	Filter         string      `json:"Filter"`
	Children       []*planNode `json:"Plans"`
}

// parseScans reads the result of EXPLAIN (VERBOSE, FORMAT JSON).
func parseScans(text []byte) (scans []scan, err error) {
	var plans []struct{ Plan *planNode }
	if err := json.Unmarshal(text, &plans); err != nil {
		if _, isUtility := errors.AsType[*json.UnmarshalTypeError](err); !isUtility { // a rule may add "Notify"
			return nil, err
		}
	}

	for _, p := range plans {
		if p.Plan != nil {
			scans = append(scans, listScans(p.Plan, scan{})...)
		}
	}
	return scans, nil
}

// blockingSteps read all their input before they return a row.
var blockingSteps = []string{"Sort", "Aggregate", "WindowAgg", "Hash", "SetOp"}

// listScans gets in current what the steps above have shown. The step of a bitmap has an index, but no table.
func listScans(step *planNode, current scan) (scans []scan) {
	if step.SubplanName != "" || step.Relationship == "Inner" || slices.Contains(blockingSteps, step.NodeType) {
		current.isLimited = false
	}
	if step.NodeType == "Limit" {
		current.isLimited = true
	}
	if step.Table != "" {
		current.relation = schema.RelationKey(step.Schema, step.Table)
		current.alias = step.Alias
		current.filter = step.Filter
	}

	if step.Index != "" || step.NodeType == "Seq Scan" {
		current.index = step.Index
		current.indexCondition = step.IndexCondition
		scans = append(scans, current)
	}
	for _, child := range step.Children {
		scans = append(scans, listScans(child, current)...)
	}
	return scans
}

// hasColumn reports whether a condition of this scan uses a column of its table, followed by the suffix.
func (s scan) hasColumn(condition, column, suffix string) bool {
	alias := newIdentifierPattern(s.alias)
	name := newIdentifierPattern(column) + regexp.QuoteMeta(suffix)
	isFound, _ := regexp.MatchString(`(^|[ (])(`+alias+`\.)?`+name+`($|[ ),:\[])`, condition)
	return isFound
}

// newIdentifierPattern matches a name as EXPLAIN prints it. The server also quotes keywords that SQL allows as names,
// such as "row" and "position". Which these are depends on its version.
func newIdentifierPattern(name string) string {
	return `(?:` + regexp.QuoteMeta(sqltree.QuoteIdentifier(name)) + `|"` + regexp.QuoteMeta(name) + `")`
}

// findIndex returns the zero index for a sequential scan.
func (s *Snapshot) findIndex(read scan) catalog.Index {
	index, _ := ops.Find(s.relations[read.relation].Indexes, func(i catalog.Index) bool { return i.Name == read.index })
	return index
}

// findRootTable returns the partitioned table of a partition, and otherwise the relation itself.
func (s *Snapshot) findRootTable(key string) string {
	for s.relations[key].Parent != "" {
		key = s.relations[key].Parent
	}
	return key
}

func (s *Snapshot) filterScans(scans []scan, table string) []scan {
	return ops.Filter(scans, func(read scan) bool { return s.findRootTable(read.relation) == table })
}

// listSearchedNames returns all views, and the tables that the migration names directly or through an index. Plans
// are large, so dbbot reads only those of statements with these names. They are in lower case.
func (s *Snapshot) listSearchedNames() (names []string) {
	named := s.application.NamedTables
	isNamed := func(index catalog.Index) bool { return slices.Contains(named, index.Name) }

	for key, r := range s.relations {
		if r.Kind == catalog.View || slices.Contains(named, r.Name) || slices.ContainsFunc(r.Indexes, isNamed) {
			_, name := schema.SplitKey(s.findRootTable(key))
			names = append(names, strings.ToLower(name))
		}
	}
	return names
}

func (s *Snapshot) mayUseNamedTable(statement RecordedStatement) bool {
	text := strings.ToLower(statement.Text)
	return slices.ContainsFunc(s.searchedNames, func(name string) bool { return strings.Contains(text, name) })
}
