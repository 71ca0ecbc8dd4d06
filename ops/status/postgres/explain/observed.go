package explain

import (
	"context"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/status/postgres"
)

// ExplainObserved plans a statement that dbbot has seen in a session. It is for servers without pg_stat_statements. The
// statement has no values, so the plan is for any values.
func (e *Explainer) ExplainObserved(ctx context.Context, databaseName string, query postgres.NormalizedSQL) (report Report) {
	report.Target.Database = databaseName
	p, fault := parsePlannable(query.WithParameters())
	if fault != nil {
		report.Fault = fault
		return report
	}

	report.planAsReaderOrOwner(ctx, e.reader, p)
	return report
}

// MissingIndex returns the index that the most important remark recommends, or the zero value.
func (r Report) MissingIndex() postgres.IndexAdvice {
	remark, _ := ops.Find(r.Remarks(), func(remark PlanRemark) bool { return remark.Index.SQL != "" })
	return remark.Index
}
