package explain

import (
	pg "github.com/pganalyze/pg_query_go/v6"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/sqltree"
)

// pageOffset is the OFFSET of a statement. A plan does not show it.
type pageOffset struct {
	rows        int32
	isParameter bool
}

const (
	minDeepOffsetRows = 5000
	// A page of a thousand rows can need as many blocks. So can a short page with joins or a filter.
	minDeepPageBlocks       = 1100
	minDeepPageBlocksPerRow = 30
)

const keysetAdvice = "Continue after the last row of the previous page instead, for example with WHERE id > $1 ORDER BY id."

func findPageOffset(statement *pg.Node) (offset pageOffset) {
	sqltree.Walk(statement, func(n *pg.Node) {
		value := sqltree.WithoutCast(n.GetSelectStmt().GetLimitOffset())
		offset.rows = max(offset.rows, value.GetAConst().GetIval().GetIval())
		if value.GetParamRef() != nil && n.GetSelectStmt().GetLimitCount() != nil {
			offset.isParameter = true
		}
	})
	return offset
}

// remarkOnOffset is for a step that no new index helps. Prisma also sends OFFSET 0 as a parameter, so a parameter counts only if
// the step could deliver a first page with far fewer blocks than the calls have read.
func (t tableScan) remarkOnOffset() []PlanRemark {
	if rows := t.report.offset.rows; rows >= minDeepOffsetRows {
		return []PlanRemark{{
			Title: "A large OFFSET slows this statement down", Fix: ops.Words(keysetAdvice),
			Problem: "OFFSET reads " + ops.FormatRounded(float64(rows)) + " rows only to skip them. No index prevents that.",
		}}
	}

	isInOrder := t.node.findAncestor("Result", "Nested Loop", "Incremental Sort").NodeType == "Limit" ||
		t.findSortKeys(t.node.findLimitedSort()) != nil
	if !t.report.offset.isParameter || !isInOrder || !t.report.ReadsFarMoreThanItReturns() {
		return nil
	}

	match := t.report.Matches[0]
	returnsEachRow := t.node.Filter == "" && len(t.report.PlanContext.Tables) == 1 && !t.node.isAggregated()
	if !returnsEachRow && match.BlocksPerCall() < max(minDeepPageBlocks, minDeepPageBlocksPerRow*match.RowsPerCall()) {
		return nil
	}
	return []PlanRemark{{
		Title: "A large OFFSET may slow this statement down", Fix: ops.Words(keysetAdvice),
		Problem: "OFFSET reads all rows that it skips, and no index prevents that. PostgreSQL does not record how large it was.",
	}}
}
