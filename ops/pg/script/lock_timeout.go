package script

import (
	"strconv"
	"strings"
	"time"

	pg_query "github.com/pganalyze/pg_query_go/v6"
)

var timeUnits = map[string]time.Duration{
	"": time.Millisecond, "us": time.Microsecond, "ms": time.Millisecond, "s": time.Second, "min": time.Minute,
	"h": time.Hour, "d": 24 * time.Hour,
}

// LockTimeout returns the value to which the statement sets lock_timeout. It is 0 for no limit, and for the server's default.
func (s Statement) LockTimeout() (limit time.Duration, isSet bool) {
	set := s.Node.GetVariableSetStmt()
	if !strings.EqualFold(set.GetName(), "lock_timeout") {
		return 0, false
	}
	if set.GetKind() != pg_query.VariableSetKind_VAR_SET_VALUE {
		return 0, true
	}

	value := set.GetArgs()[0].GetAConst()
	if value.GetSval() == nil {
		return time.Duration(value.GetIval().GetIval()) * time.Millisecond, true
	}

	text := strings.TrimSpace(value.GetSval().GetSval())
	unit := strings.TrimLeft(text, "0123456789.")
	number, _ := strconv.ParseFloat(strings.TrimSuffix(text, unit), 64) // PostgreSQL refuses an invalid number itself
	return time.Duration(number * float64(timeUnits[strings.TrimSpace(unit)])), true
}
