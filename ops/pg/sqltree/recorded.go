package sqltree

import (
	"strings"

	"github.com/dbbot/dbbot/ops/lazyregexp"
)

var (
	typedParameter   = lazyregexp.New(`(?i)\b(interval|date|timestamp|timestamptz)\s+(\$\d+)`)
	extractParameter = lazyregexp.New(`(?i)\bextract\s*\((\$\d+)\s+FROM\b`)
	// requestBody matches the parameter in which PostgREST, Supabase's API, sends the values of a write or a call.
	requestBody = lazyregexp.New(`\(SELECT (\$\d+) AS json_data\)`)
)

// RepairRecordedSyntax rewrites the places where pg_stat_statements puts a parameter although PostgreSQL only accepts a
// constant. It also adds the type that PostgREST sends beside the text.
func RepairRecordedSyntax(text string) string {
	bodyType := "json"
	if strings.Contains(text, " jsonb_to_record") { // with `Prefer: missing=default`
		bodyType = "jsonb"
	}

	text = requestBody.ReplaceAllString(text, "(SELECT ${1}::"+bodyType+" AS json_data)")
	text = typedParameter.ReplaceAllString(text, "${2}::${1}")
	return extractParameter.ReplaceAllString(text, "pg_catalog.extract(${1},")
}

// HasRequestBody reports whether PostgREST has written a statement for a write or a call.
func HasRequestBody(text string) bool { return requestBody.MatchString(text) }
