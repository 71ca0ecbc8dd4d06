package sqltree

import (
	"slices"

	pg "github.com/pganalyze/pg_query_go/v6"
)

var (
	timeFunctions = []string{"now", "transaction_timestamp", "statement_timestamp", "clock_timestamp"}
	timeKeywords  = []pg.SQLValueFunctionOp{
		pg.SQLValueFunctionOp_SVFOP_CURRENT_DATE,
		pg.SQLValueFunctionOp_SVFOP_CURRENT_TIMESTAMP, pg.SQLValueFunctionOp_SVFOP_CURRENT_TIMESTAMP_N,
		pg.SQLValueFunctionOp_SVFOP_LOCALTIMESTAMP, pg.SQLValueFunctionOp_SVFOP_LOCALTIMESTAMP_N,
	}
)

// IsPresentTime reports whether an expression is the time or date of now. It ignores casts and time zones.
func IsPresentTime(value *pg.Node) bool {
	value = WithoutCast(value)
	function := UnqualifiedName(value.GetFuncCall().GetFuncname())
	if function == "timezone" {
		return slices.ContainsFunc(value.GetFuncCall().GetArgs(), IsPresentTime)
	}

	keyword := value.GetSqlvalueFunction().GetOp()
	return slices.Contains(timeFunctions, function) || slices.Contains(timeKeywords, keyword)
}
