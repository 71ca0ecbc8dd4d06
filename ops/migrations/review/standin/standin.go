// Package standin replaces the extensions for webhooks and scheduled jobs in a scratch database. A stand-in has the
// documented functions, types and tables of its extension, and does nothing. So the code that calls it can be
// rehearsed, also `supabase_functions.http_request`, which only calls pg_net.
//
// The package only builds SQL. Read standin.go first, then rewrite.go and procedures.sql.
//
// Its tests are in ops/migrations/review.
package standin

import (
	_ "embed"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/lazyregexp"
)

var (
	//go:embed procedures.sql
	proceduresSQL string
	//go:embed sql/pg_net.sql
	netSQL string
	//go:embed sql/http.sql
	httpSQL string
	//go:embed sql/pg_cron.sql
	cronSQL string
	//go:embed sql/supabase_vault.sql
	vaultSQL string
)

var scripts = map[string]string{"pg_net": netSQL, "http": httpSQL, "pg_cron": cronSQL, "supabase_vault": vaultSQL}

// RequestNoticeCode is the SQLSTATE of the notice that a stand-in sends instead of an HTTP request.
const RequestNoticeCode = "DB001"

// ResponsesTable is where pg_net keeps responses for a few hours. Nobody loses data with it.
const ResponsesTable = "net._http_response"

// ListOmittedObjects returns the internal objects of the extensions, which the stand-ins lack.
func ListOmittedObjects() []string {
	return []string{
		"net.http_request_queue", "net.http_request_queue_id_seq", "net._await_response", "net._urlencode_string",
		"net._encode_url_with_params_array", "net.wake", "net.wait_until_running",
		"cron.jobid_seq", "cron.runid_seq", "cron.job_cache_invalidate",
	}
}

var changedSignature = lazyregexp.New(`\b(net\.http_delete|cron\.(un)?schedule)\(`)

// DependsOnVersion reports whether an error names a function whose exact signature differs between versions.
func DependsOnVersion(message string) bool { return changedSignature.MatchString(message) }

// Exists reports whether the extension has a stand-in.
func Exists(extension string) bool { return scripts[extension] != "" }

// ListNames returns the extensions that have a stand-in.
func ListNames() []string { return slices.Sorted(maps.Keys(scripts)) }

// Extension is a row of ExtensionsSQL.
type Extension struct {
	Name          string
	Schema        string
	Version       string
	IsRelocatable bool
}

// ExtensionsSQL reads the extensions with the names in $1 from the real database.
const ExtensionsSQL = `SELECT extname::text, nspname::text, extversion, extrelocatable
	FROM pg_extension JOIN pg_namespace n ON n.oid = extnamespace WHERE extname = ANY ($1) ORDER BY 1`

// Member is a row of MembersSQL.
type Member struct {
	Extension string
	Name      string // with its schema, and for a function with its argument types
}

// MembersSQL lists the objects of the stand-ins in a scratch database. It needs an empty search path.
const MembersSQL = `SELECT split_part(description, ' ', 2),
		CASE o.type WHEN 'function' THEN objoid::regprocedure::text ELSE o.identity END
	FROM pg_description, pg_identify_object(classoid, objoid, 0) o
	WHERE objoid >= 16384 AND starts_with(description, 'dbbot_stand_in ')`

// RealFunctionsSQL selects the functions that may really send a request or schedule a job. They have such a name, and
// are compiled or belong to an extension.
const RealFunctionsSQL = `SELECT p.oid
	FROM pg_catalog.pg_proc p JOIN pg_catalog.pg_namespace n ON n.oid = pronamespace
	WHERE p.oid >= 16384
		AND nspname || '.' || proname ~* '[.]http_(get|post|put|delete|request|head|patch)|^net[.]http|^cron[.]'
		AND (probin IS NOT NULL OR EXISTS (SELECT FROM pg_catalog.pg_depend
			WHERE classid = p.tableoid AND objid = p.oid AND deptype = 'e'))`

// BuildSessionSQL prepares a session for the statements of Rewrite. installed are the extensions of the real database.
func BuildSessionSQL(installed []Extension) string {
	var rows []string
	for _, name := range ListNames() {
		e, _ := ops.Find(installed, func(e Extension) bool { return e.Name == name })
		texts := ops.Map([]string{name, e.Version, scripts[name]}, ops.QuoteLiteral)
		rows = append(rows, fmt.Sprintf("(%s, %t)", strings.Join(texts, ", "), e.IsRelocatable))
	}

	const viewSQL = "CREATE OR REPLACE TEMP VIEW dbbot_stand_ins (extension, version, script, is_relocatable) AS "
	return viewSQL + "VALUES " + strings.Join(rows, ", ") + ";\n" + proceduresSQL
}

// BuildInstallSQL creates the stand-in, unless it exists. It drops the session's temporary objects.
func BuildInstallSQL(e Extension) string {
	const mayExist = true
	return BuildSessionSQL(nil) + formatCall("create", e.Name, mayExist, e.Schema) + "; DISCARD TEMP;"
}

// absentData has patterns of code that reads something that no copy has.
var absentData = []struct {
	matches     func(code string) bool
	description string
}{
	{WaitsForResponse, "the responses to HTTP requests"},
	{lazyregexp.New(`(?i)\bcron"?\."?job`).MatchString, "the jobs of pg_cron"},
	{lazyregexp.New(`(?i)\bdecrypted_secrets\b|\bvault"?\."?secrets\b`).MatchString, "the secrets in Vault"},
}

// DescribeAbsentData names what the code reads although no copy has it, or returns "".
func DescribeAbsentData(code string) string {
	for _, data := range absentData {
		if data.matches(code) {
			return data.description
		}
	}
	return ""
}

var (
	queuedRequest = lazyregexp.New(`(?i)\bnet"?\."?http_(get|post|delete)\b`)
	responseRead  = lazyregexp.New(`(?i)\bhttp(_(get|post|put|patch|delete|head))?"?\s*\(|` +
		`\b_http_response\b|http_collect_response\b`)
)

// WaitsForResponse reports whether code gets the response to a request. pg_net only queues a request.
func WaitsForResponse(code string) bool {
	return responseRead.MatchString(queuedRequest.ReplaceAllString(code, ""))
}

//go:embed sql/supabase.sql
var supabaseSQL string

// BuildSupabaseSQL gives an empty database the schemas of a new Supabase project.
func BuildSupabaseSQL() string {
	return supabaseSQL + BuildInstallSQL(Extension{Name: "supabase_vault", Schema: "vault"})
}
