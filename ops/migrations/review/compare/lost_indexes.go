package compare

import (
	"encoding/json"
	"errors"
	"regexp"
	"slices"
	"strings"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/review/lint"
	"github.com/dbbot/dbbot/ops/migrations/review/lint/schema"
	"github.com/dbbot/dbbot/ops/migrations/review/probe"
	"github.com/dbbot/dbbot/ops/pg/catalog"
	"github.com/dbbot/dbbot/ops/pg/connect"
	"github.com/dbbot/dbbot/ops/pg/sqltree"
)

// scanExtent says how much of its table a scan may read. A greater value is worse.
type scanExtent int

const (
	matchingRows scanExtent = iota
	manyRows                // it filters a partial index, or the rows in the order of an index until a LIMIT has enough
	allRows
)

func (s *Snapshot) judgeExtent(read scan) scanExtent {
	index := s.findIndex(read)
	if read.indexCondition != "" && len(index.Columns) > 0 {
		first := index.Columns[0]
		if index.Method != "btree" || first == "" || read.hasColumn(read.indexCondition, first, "") {
			return matchingRows
		}
	}

	skipsRows := read.filter != "" || read.indexCondition != ""
	switch {
	case !read.isLimited && !index.Partial:
		return allRows
	case !skipsRows:
		return matchingRows
	case read.index != "":
		return manyRows
	}
	return allRows
}

func (s *Snapshot) sumExtents(scans []scan) (sum scanExtent) {
	for _, read := range scans {
		sum += s.judgeExtent(read)
	}
	return sum
}

// findLostIndexes compares the plans of the recorded statements. A plan must be worse as a whole, because a join of
// all rows can begin with either table.
func (s *Snapshot) findLostIndexes(after *Snapshot, pairs []tablePair) (lost []lint.LostIndex) {
	var uses []lint.LostIndex
	for i := range s.statements {
		old, present := s.statements[i].scans, after.statements[i].scans
		if after.sumExtents(present) > s.sumExtents(old) {
			uses = append(uses, s.listIndexesLostByPlan(after, old, present)...)
		}
	}

	identify := func(l lint.LostIndex) Object { return Object{TableKey(l.Table), l.Name} }
	for _, group := range ops.GroupBy(uses, identify) {
		certain := ops.Filter(group, func(l lint.LostIndex) bool { return l.PartialName == "" })
		if len(certain) > 0 {
			group = certain
		}
		group[0].StatementCount = len(group)
		lost = append(lost, group[0])
	}

	for _, ofKey := range after.findLostForeignKeyIndexes(pairs) {
		isSame := func(l lint.LostIndex) bool { return l.Table == ofKey.Table && l.Name == ofKey.Name }
		if i := slices.IndexFunc(lost, isSame); i < 0 {
			lost = append(lost, ofKey)
		} else if lost[i].PartialName != "" {
			lost[i] = ofKey
		}
	}
	return lost
}

// listIndexesLostByPlan returns at most one index for each table, which stands for those of all its partitions.
func (s *Snapshot) listIndexesLostByPlan(after *Snapshot, old, present []scan) (lost []lint.LostIndex) {
	for _, scans := range ops.GroupBy(old, func(read scan) string { return s.findRootTable(read.relation) }) {
		key := s.findRootTable(scans[0].relation)
		presentScans := after.filterScans(present, key)

		read, isLost := ops.Find(scans, func(read scan) bool {
			oid := s.findIndex(read).OID
			isSame := func(i catalog.Index) bool { return i.OID == oid }
			isGone := oid != 0 && !slices.ContainsFunc(after.relations[read.relation].Indexes, isSame)
			return isGone && s.judgeExtent(read) < allRows
		})
		if !isLost || after.sumExtents(presentScans) <= s.sumExtents(scans) {
			continue
		}

		index := s.findIndex(read)
		partial := after.findUnprovenReplacement(index, presentScans)
		lost = append(lost, lint.LostIndex{Table: key, Name: index.Name, PartialName: partial})
	}
	return lost
}

// findUnprovenReplacement returns a partial index that may serve the statement with its real values, or "".
func (s *Snapshot) findUnprovenReplacement(lost catalog.Index, scans []scan) string {
	for _, read := range scans {
		isIgnored := func(column string) bool { return !read.hasColumn(read.filter, column, "") }

		for _, index := range s.relations[read.relation].Indexes {
			columns := sqltree.ReferencedColumns(sqltree.ParseExpression(index.Condition))
			isSimilar := index.Columns[0] == lost.Columns[0] || slices.Contains(columns, lost.Columns[0])
			if index.Partial && isSimilar && !slices.ContainsFunc(columns, isIgnored) {
				return index.Name
			}
		}
	}
	return ""
}

// findLostForeignKeyIndexes returns the indexes with which recorded deletes find the rows that refer to a deleted one.
// Their plans do not show that search. The snapshot is the one after the migration.
func (s *Snapshot) findLostForeignKeyIndexes(pairs []tablePair) (lost []lint.LostIndex) {
	for _, pair := range pairs {
		for _, key := range pair.after.ListConstraints(catalog.ForeignKey) {
			serves := func(index catalog.Index) bool { return servesForeignKey(index, key) }
			index, hadIndex := ops.Find(pair.before.Indexes, serves)
			if !hadIndex || slices.ContainsFunc(pair.after.Indexes, serves) {
				continue
			}

			if referenced := key.ReferencedTable; s.hasRecordedDeletes(referenced, map[string]bool{}) {
				table := string(pair.after.Key)
				lost = append(lost, lint.LostIndex{Table: table, Name: index.Name, ReferencedTable: referenced})
			}
		}
	}
	return lost
}

func servesForeignKey(index catalog.Index, key catalog.Constraint) bool {
	first := index.Columns[0]
	hasAllReferences := !index.Partial || index.Condition == sqltree.QuoteIdentifier(first)+" IS NOT NULL"
	return index.Valid && hasAllReferences && slices.Contains(key.Columns, first)
}

// hasRecordedDeletes also follows ON DELETE CASCADE.
func (s *Snapshot) hasRecordedDeletes(table string, visited map[string]bool) bool {
	if visited[table] {
		return false
	}
	visited[table] = true

	deletes := func(use tableUse) bool { return use.deletes && use.IsRepeated() }
	cascades := func(c catalog.Constraint) bool {
		return c.OnDelete == "CASCADE" && s.hasRecordedDeletes(c.ReferencedTable, visited)
	}
	return slices.ContainsFunc(findTableUses(s.application.Workload, TableKey(table)), deletes) ||
		slices.ContainsFunc(s.relations[table].Constraints, cascades)
}

// findReplacedIndexes returns the keys of the dropped indexes whose work others do, as the catalogue or the plans show.
func (s *Snapshot) findReplacedIndexes(after *Snapshot, pairs []tablePair) (keys []string) {
	for _, pair := range pairs {
		for _, old := range pair.listDroppedIndexes() {
			replaces := func(i catalog.Index) bool { return i.Replaces(old) }
			if slices.ContainsFunc(pair.after.Indexes, replaces) || s.isReplacedInPlans(after, pair, old) {
				keys = append(keys, schema.RelationKey(pair.before.Schema, old.Name))
			}
		}
	}
	return keys
}

func (t tablePair) listDroppedIndexes() []catalog.Index {
	return ops.Filter(t.before.Indexes, func(old catalog.Index) bool {
		return !slices.ContainsFunc(t.after.Indexes, func(i catalog.Index) bool { return i.OID == old.OID })
	})
}

// isReplacedInPlans reports whether recorded statements used the index, and all of them get one that is as good. Plans
// without values show all uses only of a plain index.
func (s *Snapshot) isReplacedInPlans(after *Snapshot, pair tablePair, old catalog.Index) bool {
	if !old.IsPlain() || s.mayHaveUnplannedUses(after, pair, old) {
		return false
	}

	key := string(pair.before.Key)
	isUsed := false
	for i := range s.statements {
		present := after.filterScans(after.statements[i].scans, key)
		searchesWithoutIndex := func(read scan) bool {
			return after.judgeExtent(read) > matchingRows && read.hasColumn(read.filter, old.Columns[0], "")
		}
		if slices.ContainsFunc(present, searchesWithoutIndex) {
			return false
		}

		for _, read := range s.filterScans(s.statements[i].scans, key) {
			if read.index != old.Name || s.judgeExtent(read) == allRows {
				continue
			}

			isAsGood := func(other scan) bool { return after.isAsSelective(other, read, old) }
			if !slices.ContainsFunc(present, isAsGood) {
				return false
			}
			isUsed = true
		}
	}
	return isUsed
}

// isAsSelective reports whether a scan searches its index by all columns by which the old scan searched, and needs no
// new sort before a LIMIT.
func (s *Snapshot) isAsSelective(read, old scan, oldIndex catalog.Index) bool {
	needed := old.listSearchedColumns(oldIndex)
	if len(needed) == 0 || read.alias != old.alias || read.isLimited != old.isLimited {
		return false
	}

	return len(ops.Subtract(needed, read.listSearchedColumns(s.findIndex(read)))) == 0
}

// listSearchedColumns returns the leading columns of the index that the condition of the scan has.
func (s scan) listSearchedColumns(index catalog.Index) []string {
	for position, column := range index.Columns {
		if column == "" || !s.hasColumn(s.indexCondition, column, "") {
			return index.Columns[:position]
		}
	}
	return index.Columns
}

// mayHaveUnplannedUses reports whether a foreign key, code in the database or a statement without a plan may need the
// index.
func (s *Snapshot) mayHaveUnplannedUses(after *Snapshot, pair tablePair, old catalog.Index) bool {
	for _, key := range pair.after.ListConstraints(catalog.ForeignKey) {
		serves := func(index catalog.Index) bool { return servesForeignKey(index, key) }
		if serves(old) && !slices.ContainsFunc(pair.after.Indexes, serves) {
			return true
		}
	}

	name := pair.before.Name
	for object, code := range after.catalogue.Code {
		if object != name && probe.HasWord(code, name) {
			return true
		}
	}

	workload := s.application.Workload
	for i, statement := range workload.Statements {
		hasPlans := s.statements[i].hasPlan && after.statements[i].hasPlan
		if !hasPlans && statement.IsRepeated() && probe.HasWord(statement.Text, name) {
			return true
		}
	}
	return workload.countUnknownUses([]string{name}) > 0
}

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
