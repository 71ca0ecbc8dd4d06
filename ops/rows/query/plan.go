package query

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/sqltree"
)

const explainHint = "/db explain with the statement shows its plan, and runs nothing."

// WithoutExplain returns the SELECT.
func (s Statement) WithoutExplain() string {
	if s.explain == nil {
		return s.text
	}
	return strings.TrimSuffix(sqltree.Deparse(s.tree), ";")
}

// asksToAnalyze reads the only option of EXPLAIN that dbbot does not choose itself.
func (s Statement) asksToAnalyze() (asks bool) {
	for _, option := range s.explain.GetOptions() {
		if option.GetDefElem().GetDefname() == "analyze" {
			value := option.GetDefElem().GetArg()
			word := strings.ToLower(value.GetString_().GetSval())
			asks = value == nil || word == "true" || word == "on" || value.GetInteger().GetIval() == 1
		}
	}
	return asks
}

// readPlan refuses views and policies. A plan counts the rows that they hide, so conditions could find out the values of these rows.
func (s *session) readPlan(ctx context.Context, conn *pgconn.PgConn, sql string) (Result, error) {
	for _, table := range s.tables {
		switch name := ops.PrintableName(table.DisplayName()); {
		case table.IsView:
			return Result{}, statementError("A plan would count rows that the view "+name+" may hide.", explainHint)
		case table.HasRowSecurity:
			return Result{}, statementError("A plan would count rows that a policy of "+name+" hides from queries.", explainHint)
		}
	}

	startedAt := time.Now()
	sql = fmt.Sprintf("EXPLAIN (ANALYZE %t, BUFFERS, FORMAT JSON) %s", s.statement.asksToAnalyze(), sql)
	output := conn.ExecParams(ctx, sql, nil, nil, nil, nil).Read()
	if output.Err != nil {
		return Result{}, output.Err
	}
	return Result{Plan: output.Rows[0][0], Took: time.Since(startedAt)}, nil
}
