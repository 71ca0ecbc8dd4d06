package commandtest

import (
	"context"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/status/postgres"
	"github.com/dbbot/dbbot/ops/status/postgres/explain"
)

type FakeExplainer struct {
	Report explain.Report
	Id     string
}

func (f *FakeExplainer) Explain(_ context.Context, database, id string) explain.Report {
	f.Id = id
	f.Report.ReportHeader = postgres.ReportHeader{Target: ops.Target{Database: database}, At: Noon, Took: 14 * time.Millisecond}
	return f.Report
}

var SearchStatement = explain.StatementMatch{
	ID: 0x4f3a9c0000000001, Calls: 400, TotalTime: 400 * 125e6, Rows: 4000, Blocks: 400 * 14_000,
	Query: "SELECT * FROM orders o JOIN customers c ON c.id = o.customer WHERE o.note = $1 LIMIT $2",
}

func SearchPlan() explain.Report {
	return explain.Report{
		Matches: []explain.StatementMatch{SearchStatement},
		PlanContext: explain.PlanContext{
			WorkMem: 4 << 20, HashMemMultiplier: 2,
			Tables: []explain.PlanTable{{
				Schema: "public", Name: "orders", SQL: "public.orders", Rows: 1.2e6, ColumnTypes: map[string]string{"note": "varchar"},
			}},
		},
		Plan: &explain.PlanNode{NodeType: "Limit", TotalCost: 25_012.4, Rows: 10, Children: []*explain.PlanNode{{
			NodeType: "Nested Loop", JoinType: "Left", TotalCost: 25_012.4, Rows: 10, Children: []*explain.PlanNode{
				{
					NodeType: "Seq Scan", Parallel: true, Schema: "public", Table: "orders", Alias: "o",
					Filter: "((o.note)::text = $1)", TotalCost: 25_000, Rows: 10,
				},
				{
					NodeType: "Index Scan", Schema: "public", Table: "customers", Alias: "c", Index: "customers_pkey",
					IndexCondition: "(c.id = o.customer)", TotalCost: 1.2, Rows: 1,
				},
			},
		}}},
	}
}

type FakeSlow map[string]postgres.SlowStatementReport

func (f FakeSlow) SlowStatements(_ context.Context, database string, by postgres.StatementOrder) postgres.SlowStatementReport {
	s := f[database]
	s.Order = by
	return s
}

// SlowSearchReport is the database of a shop whose search has become slow.
func SlowSearchReport(target ops.Target) postgres.SlowStatementReport {
	const whole = 40 * Minutes
	ms := ops.Duration(time.Millisecond)
	search := postgres.StatementCost{
		ID: 0x4f3a9c0000000001, Query: "SELECT * FROM orders WHERE note LIKE $1 ORDER BY placed DESC LIMIT $2",
		Calls: 12_000, TotalTime: 24 * Minutes, MaxTime: 9 * Seconds, Deviation: 300 * ms, Rows: 240_000,
		BlocksHit: 7_000_000, BlocksRead: 21_000_000,
		TempBytes: 90 << 30, IOTime: 10 * Minutes, AllStatementsTime: whole,
	}
	pay := postgres.StatementCost{
		ID: -0x100000000000000, Query: "UPDATE orders SET paid = $1 WHERE id = $2", Calls: 400_000, TotalTime: 10 * Minutes,
		MaxTime: 2 * ms, Deviation: ms / 10, Rows: 400_000, BlocksHit: 3_000_000, AllStatementsTime: whole,
	}
	others := []postgres.StatementCost{search, pay}
	for i, text := range []postgres.NormalizedSQL{
		"REFRESH MATERIALIZED VIEW sales", "SELECT sum(total) FROM orders WHERE placed > $1", "SELECT * FROM customers WHERE id = $1",
		"SELECT $1", "COMMIT",
	} {
		others = append(
			others,
			postgres.StatementCost{
				ID: int64(i+1) << 56, Query: text, Calls: int64(1 + i*1000), TotalTime: Minutes / ops.Duration(i+1),
				JITTime: Minutes / 4, AllStatementsTime: whole,
			},
		)
	}
	lately := search
	lately.Calls, lately.TotalTime, lately.AllStatementsTime = 400, 50*Seconds, 55*Seconds
	s := postgres.SlowStatementReport{
		ReportHeader: postgres.ReportHeader{Target: target, At: Noon, Took: 14 * time.Millisecond},
		Total:        postgres.StatementCosts{Period: 4 * Days, TotalTime: whole, Worst: others},
		Recent:       &postgres.StatementCosts{Period: 2 * Minutes, TotalTime: 55 * Seconds, Worst: []postgres.StatementCost{lately}},
	}
	s.Stats.Value = postgres.StatementStats{SinceReset: 4 * Days, TracksIOTime: true, MaxStatements: 5000}
	return s
}

// SampleSlowStatements has a database with a slow search, one without statements, and one that is down.
func SampleSlowStatements() FakeSlow {
	quiet := postgres.SlowStatementReport{ReportHeader: postgres.ReportHeader{Target: Reporting, At: Noon}}
	down := postgres.ReportHeader{Target: Archive, At: Noon, Down: DownStatus(Archive).Down}
	return FakeSlow{"orders": SlowSearchReport(Orders), "reporting": quiet, "archive": {ReportHeader: down}}
}
