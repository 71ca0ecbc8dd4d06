package endpoint

import (
	"fmt"
	"strings"
	"time"

	"github.com/dbbot/dbbot/ops/lazyregexp"
)

// durationKeyPattern matches the keys under which health formats report how long a component took. The unit is milliseconds,
// unless the key or the value names another one.
var durationKeyPattern = lazyregexp.New(`(?i)^(?:(?:latency|response_?time|duration|took|elapsed|ping)` +
	`(?:[_-]?(?:ms|(s|seconds)))?|(?:time[_-]?)?ms)$`)

// componentDuration returns how long a component took, or 0 if the value does not say that.
func componentDuration(value any) time.Duration {
	if list, ok := value.([]any); ok && len(list) > 0 {
		value = list[0]
	}
	object, ok := value.(map[string]any)
	if !ok {
		return 0
	}
	if n, ok := object["observedValue"].(float64); ok { // the draft for application/health+json
		units := map[string]time.Duration{"ms": time.Millisecond, "s": time.Second, "us": time.Microsecond}
		unit, _ := object["observedUnit"].(string)
		return boundedDuration(n, units[unit])
	}
	for key, duration := range object {
		match := durationKeyPattern.FindStringSubmatch(key)
		if match == nil {
			continue
		}
		unit := time.Millisecond
		if match[1] != "" {
			unit = time.Second
		}
		switch v := duration.(type) {
		case float64:
			return boundedDuration(v, unit)
		case string:
			return parseDuration(v)
		}
	}
	return 0
}

// boundedDuration returns 0 for nonsense: a negative duration, or one of more than a day.
func boundedDuration(n float64, unit time.Duration) time.Duration {
	if d := n * float64(unit); d > 0 && d < float64(24*time.Hour) {
		return time.Duration(d)
	}
	return 0
}

// parseDuration parses "12ms", "12.5 ms" and the format of .NET, "00:00:00.0123456".
func parseDuration(text string) time.Duration {
	text = strings.ReplaceAll(text, " ", "")
	if d, err := time.ParseDuration(text); err == nil {
		return boundedDuration(float64(d), 1)
	}
	var hours, minutes, seconds float64
	if _, err := fmt.Sscanf(text, "%f:%f:%f", &hours, &minutes, &seconds); err != nil {
		return 0
	}
	return boundedDuration(hours*3600+minutes*60+seconds, time.Second)
}
