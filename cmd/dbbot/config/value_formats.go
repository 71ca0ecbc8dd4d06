package config

import (
	"reflect"
	"strconv"
	"strings"
	"time"

	"github.com/docker/go-units"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/lazyregexp"
)

// valueFormat parses the values of one type, and has the message for invalid ones.
type valueFormat struct {
	parse        func(text string, target reflect.Value) bool // nil for types that are no single value
	problem, fix string
}

// valueFormatOf returns the format of a setting. It accepts units as in PostgreSQL, numbers in quotation marks, and links
// instead of Slack's ids.
func valueFormatOf(path string, t reflect.Type) valueFormat {
	switch kind := t.Kind(); {
	case t == reflect.TypeFor[time.Duration]():
		return valueFormat{func(text string, target reflect.Value) bool {
			duration, ok := ops.ParseDuration(text)
			return (ok || text == "0") && setValue(target, int64(duration))
		}, "is not a duration", "Write a number with its unit: 90s, 30m, 1h30m or 1d."}
	case t == reflect.TypeFor[Rehearsal]():
		return valueFormat{func(text string, target reflect.Value) bool {
			if strings.EqualFold(text, string(RehearseRows)) {
				return setValue(target, RehearseRows)
			}
			isOn, isKnown := booleanWords[strings.ToLower(text)]
			if isOn {
				return setValue(target, RehearseSchema)
			}
			return isKnown && setValue(target, RehearseNever)
		}, "is not true, false or rows", "Write true, false or rows."}
	case kind == reflect.String:
		return valueFormat{func(text string, target reflect.Value) bool {
			return setValue(target, extractSlackID(path, text))
		}, "is not a single value", "Write one value after the colon."}
	case kind == reflect.Int64 && isSizeSetting(path):
		return valueFormat{func(text string, target reflect.Value) bool {
			size, err := units.RAMInBytes(strings.TrimSpace(text)) // as in PostgreSQL, 1kB is 1024 bytes
			return err == nil && size >= 0 && setValue(target, size)
		}, "is not a size", "Write a number with its unit, such as 512MB or 10GB, or a number of bytes."}
	case kind == reflect.Int, kind == reflect.Int64:
		return valueFormat{func(text string, target reflect.Value) bool {
			number, err := strconv.ParseInt(strings.TrimSuffix(text, ".0"), 0, 64)
			return err == nil && setValue(target, number)
		}, "is not a whole number", "Write only digits, without a unit."}
	case kind == reflect.Float64: // all numbers with fractions are percentages
		return valueFormat{func(text string, target reflect.Value) bool {
			percentage, err := strconv.ParseFloat(strings.TrimSpace(strings.TrimSuffix(text, "%")), 64)
			return err == nil && percentage >= 0 && percentage <= 100 && setValue(target, percentage)
		}, "is not a percentage", "Write a number from 0 to 100."}
	case kind == reflect.Bool:
		return valueFormat{func(text string, target reflect.Value) bool {
			value, isKnown := booleanWords[strings.ToLower(text)]
			return isKnown && setValue(target, value)
		}, "is not true or false", "Write true or false."}
	case kind == reflect.Slice:
		return valueFormat{nil, "is not a list", "Write [one, two], or write each item on its own line after a dash."}
	}
	return valueFormat{nil, "is a single value, but must be a section with settings", "Compare it with what `dbbot example` prints."}
}

func isSizeSetting(path string) bool {
	isThreshold := strings.Contains(path, "_bytes") || strings.HasSuffix(path, "size_bad")
	return isThreshold || strings.HasSuffix(path, ".disk_size")
}

// setValue sets target and returns true, so that parse functions can end with it.
func setValue(target reflect.Value, value any) bool {
	target.Set(reflect.ValueOf(value).Convert(target.Type()))
	return true
}

var booleanWords = map[string]bool{
	"true": true, "yes": true, "on": true, "y": true, "false": false, "no": false, "off": false, "n": false,
}

// slackIDPatterns find the id in a link or a mention, depending on the kind of id that a setting needs.
var slackIDPatterns = []struct {
	path *lazyregexp.Regexp
	id   *lazyregexp.Regexp
}{
	{lazyregexp.New(`(^|\.)channel$`), lazyregexp.New(`^(?:https://\S+?/(?:archives|client/[TE]\w+)/|<?#)([CG][A-Z0-9]{2,})(?:[/?|>].*)?$`)},
	{lazyregexp.New(`^slack\.team$`), lazyregexp.New(`^https://\S+?/client/([TE][A-Z0-9]{2,})(?:[/?].*)?$`)},
	{lazyregexp.New(`^groups\..*\.users\[\d+\]$`), lazyregexp.New(`^(?:https://\S+?/team/|<?@)([UW][A-Z0-9]{2,})(?:[/?|>].*)?$`)},
	{lazyregexp.New(`^groups\..*\.usergroups\[\d+\]$`), lazyregexp.New(`^(?:https://\S+?/|<!subteam\^)(S[A-Z0-9]{2,})(?:[/?|>].*)?$`)},
}

// extractSlackID returns the id in a link or mention that somebody copied from Slack, else the value itself.
func extractSlackID(path, value string) string {
	for _, pattern := range slackIDPatterns {
		if match := pattern.id.FindStringSubmatch(value); match != nil && pattern.path.MatchString(path) {
			return match[1]
		}
	}
	return value
}
