package databases

import (
	"cmp"
	"slices"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/status/postgres"
)

// RollbackSummary says how many transactions fail. It is for people who report a problem that no finding explains.
type RollbackSummary struct {
	Lines        []answer.Text // the database with the highest share first
	Worst        ops.Target    // zero unless its share is notable
	WorstPercent float64
}

// SummarizeRollbacks leaves out the databases whose counters could not be read.
func SummarizeRollbacks(statuses []postgres.Status) (summary RollbackSummary) {
	const maxDatabases = 3
	percentOf := func(s postgres.Status) float64 {
		values, _, _ := selectRecentCounters(s.Counters.Value)
		return values.RollbackPercent()
	}
	statuses = ops.Filter(statuses, func(s postgres.Status) bool { return s.Down == nil && s.Counters.Fault == nil })
	slices.SortStableFunc(statuses, func(a, b postgres.Status) int { return cmp.Compare(percentOf(b), percentOf(a)) })

	for _, s := range statuses[:min(len(statuses), maxDatabases)] {
		values, _, period := selectRecentCounters(s.Counters.Value)
		summary.Lines = append(summary.Lines, answer.Textf("On %s, %.1f%% of %s failed or were rolled back %s.",
			answer.ShortName(s.Target.Database), percentOf(s), answer.FormatGroupedCount(values.Transactions(), "transaction"), period))

		isNotable := values.Transactions() >= s.Thresholds.RollbacksMinTransactions && percentOf(s) >= postgres.MinNotableRollbackPercent
		if isNotable && summary.Worst.Database == "" {
			summary.Worst, summary.WorstPercent = s.Target, percentOf(s)
		}
	}
	return summary
}
