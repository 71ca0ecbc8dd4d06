package explain

import (
	"context"
	"slices"
	"strings"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/status/postgres"
	"github.com/dbbot/dbbot/ops/status/postgres/ask"
)

// tryIndexes asks the planner whether it would use the recommended indexes, if the database has the extension HypoPG. Its
// indexes exist only in the memory of one session. If the trial fails, the advice stays.
func (r *Report) tryIndexes(ctx context.Context, reader *postgres.Reader, role ask.Role, p plannableStatement) {
	schema, lacksValues := r.PlanContext.HypoPGSchema, p.parameterCount > 0
	if schema == "" {
		return
	}
	tried := ops.Filter(r.Remarks(), func(remark PlanRemark) bool { return remark.canBeTried(lacksValues) })
	if len(tried) == 0 {
		return
	}

	var plan postgres.Reading[explainOutput]
	p.preparedName = "dbbot_plan_" + ops.NewReference()
	explainWithIndexes := func(version int) []string {
		return append(buildTrialStatements(schema, tried, lacksValues), p.buildExplainStatements(version)...)
	}
	// A rollback does not remove the indexes, and a pooler would hand them on to its next client.
	removeIndexes := func(int) []string { return []string{"SELECT " + schema + ".hypopg_reset()"} }
	header := reader.RunQueriesAs(ctx, r.Target.Database, role,
		postgres.GeneratedQuery("plan", &plan, explainWithIndexes),
		postgres.GeneratedQuery("indexes left", new(postgres.Reading[any]), removeIndexes),
		postgres.GeneratedQuery("plan left", new(postgres.Reading[any]), p.deallocateStatements))
	r.Took += header.Took
	if len(plan.Value) != 1 {
		return
	}

	for _, remark := range tried {
		if !plan.Value[0].Plan.usesHypotheticalIndexOn(remark.scan.table) {
			r.unusedIndexes = append(r.unusedIndexes, remark.Index.SQL)
		}
	}
}

// canBeTried is false for GIN, which HypoPG lacks, and for a JSON key that dbbot does not know. It is also false for a range
// without its values, because the planner then assumes that a third of the rows match.
func (p PlanRemark) canBeTried(lacksValues bool) bool {
	isUnknown := func(key indexKey) bool {
		return key.needsGIN() || strings.Contains(key.sql, keyPlaceholder) || lacksValues && key.use == rangeKey
	}
	return p.Index.SQL != "" && !slices.ContainsFunc(p.keys, isUnknown)
}

// buildTrialStatements creates the hypothetical indexes. Without the values of a statement, the planner knows neither how rare they
// are nor its LIMIT. The trial then only asks whether the planner prefers the new index to the existing ones.
func buildTrialStatements(schema string, tried []PlanRemark, lacksValues bool) (statements []string) {
	for _, remark := range tried {
		for _, sql := range remark.Index.Fix().Statements() {
			statements = append(statements, "SELECT "+schema+".hypopg_create_index("+ops.QuoteLiteral(sql)+"::text)")
		}
		if lacksValues {
			statements = append(statements, "SET LOCAL enable_seqscan = off")
		}
		if lacksValues && remark.keys[len(remark.keys)-1].use == sortKey {
			statements = append(statements, "SET LOCAL enable_sort = off")
		}
	}
	return statements
}

// usesHypotheticalIndexOn relies on HypoPG's names, such as "<13543>btree_orders_note".
func (p *PlanNode) usesHypotheticalIndexOn(table PlanTable) (uses bool) {
	p.linkNodes()
	p.VisitNodes(func(node, _ *PlanNode) {
		scan := node
		if node.NodeType == "Bitmap Index Scan" {
			scan = node.findAncestor("BitmapAnd", "BitmapOr")
		}
		uses = uses || strings.HasPrefix(node.Index, "<") && scan.Table == table.Name && scan.Schema == table.Schema
	})
	return uses
}
