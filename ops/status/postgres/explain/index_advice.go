package explain

import (
	"fmt"
	"slices"
	"strings"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/sqltree"
	"github.com/dbbot/dbbot/ops/status/postgres"
)

// tableScan is a step that reads a large table.
type tableScan struct {
	report Report
	node   *PlanNode
	table  PlanTable
}

// isWorthAnIndex reports whether the step does a large part of the work. A plan has the cost of only one pass.
func (t tableScan) isWorthAnIndex() bool {
	passes := t.node.estimatePasses()
	if passes > 1 && !t.node.hasIndexCondition() {
		return t.table.Rows >= minLargeTableRows || t.table.Rows >= minRepeatedTableRows && t.report.ReadsFarMoreThanItReturns()
	}
	return t.table.Rows >= minLargeTableRows && t.node.TotalCost*passes*minCostDivisor >= t.report.Plan.TotalCost
}

// remark says why the step reads more than it needs. A remark with an index is better than any other.
func (t tableScan) remark() []PlanRemark {
	remarks := slices.Concat(t.remarkOnPolicy(), t.remarkOnSearch(), t.remarkOnCount())
	if best, hasIndex := ops.Find(remarks, func(r PlanRemark) bool { return r.Index.SQL != "" }); hasIndex {
		return []PlanRemark{best}
	}
	return remarks[:min(len(remarks), 1)]
}

// remarkOnSearch looks for an index that finds or sorts the rows.
func (t tableScan) remarkOnSearch() []PlanRemark {
	node := t.node
	isNarrowed := node.hasIndexCondition() || node.NodeType != "Seq Scan" && node.Filter == ""
	if isNarrowed && !t.report.ReadsFarMoreThanItReturns() {
		return nil
	}

	required, alternatives := t.findSearchKeys(node.IndexCondition, node.RecheckCondition, node.Filter)
	if isNarrowed { // the order of the index may matter more than a range in the filter
		required = slices.DeleteFunc(required, func(key indexKey) bool { return key.use == rangeKey })
	}
	sortKeys := t.findSortKeys(node.findLimitedSort())
	if t.report.offset.rows >= minDeepOffsetRows || len(required) == 0 && hasLookupForEachRow(t.parsePolicy()) {
		sortKeys = nil // most rows of an index in this order would be skipped
	}
	keptRows := node.countRowsOfAllProcesses()
	if join := node.findJoin(); join != nil && !t.isSmallPart(keptRows) && t.isSmallPart(join.countRowsOfAllProcesses()) {
		joinKeys, _ := t.findSearchKeys(join.HashCondition, join.MergeCondition, join.JoinFilter)
		required, keptRows = append(joinKeys, required...), join.countRowsOfAllProcesses()
	}

	indexes, existing := t.chooseIndexes(required, alternatives, sortKeys)
	sparesSort := len(indexes) == 1 && indexes[0][len(indexes[0])-1].use == sortKey
	isSelective := t.isSmallPart(keptRows) && !t.report.HidesRowCounts()
	name, rows := ops.PrintableName(t.table.Name), ops.FormatRounded(t.table.Rows)
	r := PlanRemark{Title: "This statement reads more rows than it needs"}
	r.Problem = fmt.Sprintf("It reads all %s rows of %s to keep about %s.", rows, name, ops.FormatRounded(keptRows))
	if isNarrowed || node.NodeType != "Seq Scan" || !isSelective {
		r.Problem = fmt.Sprintf("It searches the %s rows of %s without an index that fits.", rows, name)
	}

	switch {
	case indexes == nil && (node.NodeType != "Seq Scan" || !isSelective):
		return nil
	case indexes == nil && existing != "":
		r.Fix = ops.Textf("The index %s fits, but PostgreSQL does not expect it to help.", ops.PrintableName(existing))
	case indexes == nil:
		r.Fix = ops.Words("dbbot knows no index for this condition.")
	case sparesSort && !isNarrowed && !isSelective:
		r.Problem = fmt.Sprintf("It reads all %s rows of %s, and sorts them to return the first ones.", rows, name)
		t.recommend(&r, indexes)
	case sparesSort, isSelective, t.report.ReadsFarMoreThanItReturns() && !node.isAggregated():
		t.recommend(&r, indexes)
	case t.isEstimateMissing(indexes[0]):
		t.recommend(&r, indexes)
		r.markUncertain("If the condition selects only a small part of them, this helps:")
	default:
		return nil
	}
	return []PlanRemark{r}
}

func (p *PlanRemark) markUncertain(condition string) {
	p.Fix = ops.JoinLines(ops.Words(condition), p.Fix)
	p.Index, p.IsIndexUncertain = postgres.IndexAdvice{}, true
}

// remarkOnCount is for a step that counts the rows of each parent, as Prisma's `_count` does. It needs all rows, but an index
// with all its columns is much smaller than the table.
func (t tableScan) remarkOnCount() []PlanRemark {
	group := t.node.findAncestor("Result", "Sort")
	consumer := group.findAncestor("Aggregate", "Gather", "Gather Merge", "Sort", "Subquery Scan", "Hash", "Materialize", "Result")
	keys := t.findSortKeys(group.GroupKey)
	if t.node.NodeType != "Seq Scan" || consumer.JoinType == "" || keys == nil {
		return nil
	}

	required, _ := t.findSearchKeys(t.node.Filter)
	keys = removeRepeatedKeys(append(keys, slices.DeleteFunc(required, indexKey.needsGIN)...))
	if !coversColumns(keys, append([]Expression{t.node.Filter}, group.Output...)) || t.table.findIndex(keys) != "" {
		return nil
	}

	r := PlanRemark{Title: "This statement reads a whole table to count rows"}
	r.Problem = fmt.Sprintf("It reads all %s rows of %s only to count them.", ops.FormatRounded(t.table.Rows), ops.PrintableName(t.table.Name))
	t.recommend(&r, [][]indexKey{keys})
	switch {
	case r.Index.SQL == "":
	case t.table.Rows > t.table.Pages*maxWideRowsPerPage:
		r.markUncertain("The rows are small, so PostgreSQL may still prefer the table to this index:")
	case !t.table.IsVacuumed:
		r.markUncertain("This helps after the next VACUUM of the table:")
	}
	return []PlanRemark{r}
}

func coversColumns(keys []indexKey, expressions []Expression) bool {
	for _, expression := range expressions {
		for _, column := range sqltree.ReferencedColumns(expression.parse("WHERE").GetWhereClause()) {
			if !slices.ContainsFunc(keys, func(key indexKey) bool { return key.column == column }) {
				return false
			}
		}
	}
	return true
}

func (t tableScan) isSmallPart(rows float64) bool {
	return !t.report.HidesRowCounts() && rows*100 <= t.table.Rows*maxIndexablePercent
}

// isEstimateMissing reports whether dbbot cannot know how many rows match. For a range with parameters, the planner assumes a third.
func (t tableScan) isEstimateMissing(index []indexKey) bool {
	if t.report.HidesRowCounts() {
		return true
	}
	hasRange := slices.ContainsFunc(index, func(key indexKey) bool { return key.use == rangeKey })
	isUnmeasured := len(t.report.Matches) == 0 || t.node.isAggregated()
	return hasRange && isUnmeasured && strings.Contains(string(t.node.Filter), "$")
}

// chooseIndexes returns the best index that the table lacks, or one for each alternative of an OR. A B-tree has first the
// equalities, then the sort keys or one range. existing names an index that fits already.
func (t tableScan) chooseIndexes(required, alternatives, sortKeys []indexKey) (indexes [][]indexKey, existing string) {
	required = slices.DeleteFunc(required, t.isBlockedByPolicy)
	if slices.ContainsFunc(alternatives, t.isBlockedByPolicy) {
		alternatives = nil
	}

	// A search matches few rows, so an index in the order of the result would be read to its end.
	isSearch := slices.ContainsFunc(slices.Concat(required, alternatives), indexKey.needsGIN)
	if isSearch {
		sortKeys = nil
	}
	isNarrowing := func(key indexKey) bool {
		return key.use <= listKey && t.table.ColumnTypes[key.column] != "bool" && (!isSearch || t.table.hasOnlyRareValues(key.column))
	}

	selectKeys := func(uses ...keyUse) []indexKey {
		return ops.Filter(required, func(key indexKey) bool { return slices.Contains(uses, key.use) })
	}
	last := sortKeys
	if lists := selectKeys(listKey); len(lists) > 0 { // the rows of several values are not in order
		last = lists[:1]
	} else if ranges := selectKeys(rangeKey); len(last) == 0 && len(ranges) > 0 {
		last = ranges[:1]
	}
	btree := removeRepeatedKeys(append(selectKeys(equalKey), last...))

	asIndex := func(key indexKey) []indexKey { return []indexKey{key} }
	inverted := ops.Map(selectKeys(containedKey, patternKey), asIndex)
	choices := [][][]indexKey{inverted[:min(len(inverted), 1)], ops.Map(removeRepeatedKeys(alternatives), asIndex)}
	switch {
	case slices.ContainsFunc(btree, isNarrowing):
		choices = slices.Insert(choices, 0, [][]indexKey{btree})
	case len(btree) > 0:
		choices = append(choices, [][]indexKey{btree})
	}

	for _, choice := range choices {
		for _, index := range choice {
			if name := t.table.findIndex(index); name != "" {
				existing = name
			} else {
				indexes = append(indexes, index)
			}
		}
		if indexes != nil {
			break
		}
	}
	return indexes, existing
}

func (p PlanTable) hasOnlyRareValues(column string) bool {
	share, isKnown := p.LargestShares[column]
	return isKnown && share*p.Rows <= maxRareValueRows
}

func removeRepeatedKeys(keys []indexKey) (unique []indexKey) {
	for _, key := range keys {
		if !slices.ContainsFunc(unique, func(other indexKey) bool { return other.sql == key.sql }) {
			unique = append(unique, key)
		}
	}
	return unique
}

func (i indexKey) needsGIN() bool { return i.use == patternKey || i.use == containedKey }

// findIndex returns the name of an index that begins with these keys, or that is unique on some of their equalities.
func (p PlanTable) findIndex(keys []indexKey) string {
	columns := ops.Map(keys, func(key indexKey) string { return key.column })
	isOpen := func(column string) bool {
		return column == "" || !slices.ContainsFunc(keys, func(key indexKey) bool { return key.column == column && key.use <= listKey })
	}
	for _, index := range p.Indexes {
		begins := !slices.Contains(columns, "") && slices.Equal(index.Columns[:min(len(index.Columns), len(columns))], columns)
		if !index.IsSpecial && index.IsGIN == keys[0].needsGIN() && (begins || index.IsUnique && !slices.ContainsFunc(index.Columns, isOpen)) {
			return index.Name
		}
	}
	return ""
}

// recommend sets the fix of a remark.
func (t tableScan) recommend(r *PlanRemark, indexes [][]indexKey) {
	trigramSchema := t.report.PlanContext.TrigramSchema
	var statements, names []string
	for _, keys := range indexes {
		method, operatorClass := "", ""
		if keys[0].needsGIN() {
			method = "USING gin "
		}
		if keys[0].use == patternKey {
			operatorClass = " " + strings.TrimPrefix(trigramSchema+".gin_trgm_ops", ".")
			if trigramSchema == "" && !slices.Contains(statements, createTrigramsSQL) {
				statements = append(statements, createTrigramsSQL)
			}
		}

		columns := strings.Join(ops.Map(keys, func(key indexKey) string { return key.sql + key.order }), ", ")
		sql := fmt.Sprintf("CREATE INDEX CONCURRENTLY ON %s %s(%s%s);", t.table.SQL, method, columns, operatorClass)
		if shown := ops.Printable(sql, maxIndexSQLLength); shown != sql { // a shortened statement must get no button
			r.Fix = ops.Words(shown)
			return
		}
		statements, names = append(statements, sql), append(names, strings.ReplaceAll(columns, `"`, ""))
	}

	last := len(statements) - 1
	if slices.Contains(t.report.unusedIndexes, statements[last]) {
		r.Fix = ops.Textf("An index on (%s) would not help. dbbot has tried it with HypoPG, and the planner does not use it.", strings.Join(names, " or "))
		return
	}

	r.scan, r.keys = t, slices.Concat(indexes...)
	r.Index = postgres.IndexAdvice{
		SQL: statements[last], EarlierSQL: statements[:last],
		Table: t.table.Name, Columns: strings.Join(names, " or "), TableRows: t.table.Rows,
	}
	r.Fix = r.Index.Fix()
}

const createTrigramsSQL = "CREATE EXTENSION IF NOT EXISTS pg_trgm;"

func (p *PlanNode) countRowsOfAllProcesses() float64 {
	if p.Parallel || p.JoinType != "" {
		return p.Rows * max(p.sharingProcesses, 1)
	}
	return p.Rows
}

func (p *PlanNode) hasIndexCondition() bool {
	return p.IndexCondition != "" || p.RecheckCondition != ""
}

// estimatePasses returns how often the step runs.
func (p *PlanNode) estimatePasses() float64 {
	switch above := p.parent; {
	case above == nil, p.NodeType == "Materialize":
		return 1
	case p.Relationship == "SubPlan": // in a filter, it also runs for rows that the step above does not return
		return above.estimatePasses() * max(above.Rows, 2)
	case p.Relationship == "Inner" && above.NodeType == "Nested Loop":
		outer := above.Children[slices.Index(above.Children, p)-1]
		return above.estimatePasses() * max(outer.Rows, 1)
	}
	return p.parent.estimatePasses()
}

// findAncestor returns the first step above this one that has none of these types, or an empty step.
func (p *PlanNode) findAncestor(skippedTypes ...string) *PlanNode {
	for above := p.parent; above != nil; above = above.parent {
		if !slices.Contains(skippedTypes, above.NodeType) {
			return above
		}
	}
	return &PlanNode{}
}

// findJoin returns the join that gets the rows of this step, or nil.
func (p *PlanNode) findJoin() *PlanNode {
	if above := p.findAncestor("Hash", "Materialize", "Sort", "Gather", "Append", "Result"); above.JoinType != "" {
		return above
	}
	return nil
}

// findLimitedSort returns the keys by which the rows of this step are sorted, if only the first rows are needed.
func (p *PlanNode) findLimitedSort() []Expression {
	sort := p.findAncestor("Gather", "Result", "Append", "Hash", "Hash Join", "Nested Loop")
	if strings.HasSuffix(sort.NodeType, "Sort") && sort.findAncestor("Gather Merge", "Result", "LockRows", "Nested Loop").NodeType == "Limit" {
		return sort.SortKey
	}
	return nil
}

// isAggregated reports whether the rows of this step are summed up, so that the result does not tell how many they are.
func (p *PlanNode) isAggregated() bool {
	return p.parent != nil && (slices.Contains([]string{"Aggregate", "Group", "Unique", "WindowAgg"}, p.parent.NodeType) || p.parent.isAggregated())
}
