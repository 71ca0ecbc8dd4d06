package errorcause

import (
	"strings"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/lazyregexp"
)

// maxNameBytes is enough for a host, and for a column with its table and schema.
const maxNameBytes = 250

// hint finds a name that stands beside the message: in a property of the error, or in the call that failed.
type hint struct {
	name     string
	patterns []*lazyregexp.Regexp // the most reliable first
}

// property matches a property with a name as its value. Error.Text has its hints in this form, too.
func property(keys string) *lazyregexp.Regexp {
	return message(`\b(?:` + keys + `)"?: ?"(?P<value>[\w$-][\w$. -]*)"`)
}

const hostPattern = `"?(?P<value>localhost\b|::1\b|[\w-]+(?:\.[\w-]+)+)`

var (
	hostHint = hint{"host", []*lazyregexp.Regexp{
		message(`\b(?:server at|host name|ECONNREFUSED|ENOTFOUND|EAI_AGAIN|ETIMEDOUT|CONNECT_TIMEOUT) ` + hostPattern),
		message(`\b(?:host|hostname|address)"?: ?` + hostPattern),
	}}
	tableHint = hint{"table", []*lazyregexp.Regexp{
		property("table|table_name"),
		message(`failed query: (?:insert into|update|delete from) (?P<value>` + namePattern + `)`),
	}}
	modelHint = hint{"model", []*lazyregexp.Regexp{
		property("modelName|model"),
		message(`\.(?P<value>\w+)\.\w+\(\)"? invocation`),
	}}
	constraintHint = hint{"constraint", []*lazyregexp.Regexp{property("constraint|constraint_name")}}
	columnHint     = hint{"column", []*lazyregexp.Regexp{property("column|column_name")}}
	migrationHint  = hint{"migration", []*lazyregexp.Regexp{
		property("migration"),
		message(`the "?(?P<value>[\w-]+)"? migration started at`, `migration name: "?(?P<value>[\w-]+)`),
	}}
)

// hintsOfCheck has the names that each check can use. No other part of an error is kept.
var hintsOfCheck = map[Check][]hint{
	CheckReachable:       {hostHint},
	CheckUniqueKey:       {constraintHint, tableHint, modelHint},
	CheckConstraint:      {constraintHint, tableHint, modelHint},
	CheckNullable:        {columnHint, tableHint, modelHint},
	CheckLengthLimits:    {tableHint, modelHint},
	CheckColumn:          {columnHint, tableHint, modelHint},
	CheckTable:           {tableHint},
	CheckPolicies:        {tableHint, modelHint},
	CheckFailedMigration: {migrationHint},
}

// addHints adds the names that the message lacks, and keeps them in the text.
func (e *Error) addHints(text string) {
	for _, h := range hintsOfCheck[e.Check] {
		for _, pattern := range h.patterns {
			if e.Names[h.name] != "" {
				break
			}

			_, names := matchMessage(pattern, text)
			if value := names["value"]; value != "" {
				e.Names[h.name] = value
				e.Text += ", " + h.name + `: "` + value + `"`
			}
		}
	}
}

// matchMessage returns the part of a text that matches, with its names. Drivers often print a message twice, in their own
// words and in PostgreSQL's, so the match with the most names counts.
func matchMessage(pattern *lazyregexp.Regexp, text string) (matched string, names map[string]string) {
	const maxMatches = 8

	for _, match := range pattern.FindAllStringSubmatchIndex(text, maxMatches) {
		found, isPlausible := readNames(pattern, text, match)
		if isPlausible && (names == nil || len(found) > len(names)) {
			matched, names = text[match[0]:match[1]], found
		}
	}
	return matched, names
}

// readNames returns the groups of a match. A name that is too long or has a secret is other text that follows a lone quote.
func readNames(pattern *lazyregexp.Regexp, text string, match []int) (names map[string]string, isPlausible bool) {
	names = map[string]string{}
	for group, key := range pattern.SubexpNames() {
		start, end := match[2*group], match[2*group+1]
		if key == "" || start < 0 {
			continue
		}

		name := strings.ReplaceAll(text[start:end], `"`, "")
		if len(name) > maxNameBytes || ops.Redact(name) != name {
			return nil, false
		}
		if name != "" && !strings.Contains(name, "not available") { // Prisma's word for an unknown name
			names[key] = name
		}
	}

	if dot := strings.LastIndex(names["column"], "."); dot > 0 && names["table"] == "" {
		names["table"], names["column"] = names["column"][:dot], names["column"][dot+1:]
	}
	return names, true
}

// SplitNames splits a list of names from a message: "email, team_id".
func SplitNames(list string) []string {
	return strings.FieldsFunc(list, func(r rune) bool { return r == ',' || r == ' ' })
}
