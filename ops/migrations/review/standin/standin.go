// Package standin replaces the extensions for webhooks and scheduled jobs in a scratch database. A stand-in has the
// documented functions, types and tables of its extension, and does nothing. So the code that calls it can be
// rehearsed, also `supabase_functions.http_request`, which only calls pg_net.
//
// The package only builds SQL. Read standin.go first, then procedures.sql.
//
// Its tests are in ops/migrations/review.
package standin

import (
	_ "embed"
	"encoding/hex"
	"fmt"
	"maps"
	"slices"
	"strings"

	pg "github.com/pganalyze/pg_query_go/v6"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/lazyregexp"
	"github.com/dbbot/dbbot/ops/pg/script"
	"github.com/dbbot/dbbot/ops/pg/sqltree"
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

var (
	// extensionStatement matches a statement in a body, up to its end or to the end of the string that contains it.
	extensionStatement = lazyregexp.New(`(?i)\b(create|alter|drop)\s+extension\b[^;'$]*`)
	extensionCatalogue = lazyregexp.New(`(?i)\b(pg_catalog\.)?pg_extension\b`)
)

// Rewrite returns SQL that does with the stand-ins what the statement does with their extensions. It returns the
// statement's own text if that needs no change. Otherwise the session needs BuildSessionSQL.
func Rewrite(s script.Statement) string {
	text := strings.ToLower(s.Text)
	if !slices.ContainsFunc(ListNames(), func(name string) bool { return strings.Contains(text, name) }) {
		return s.Text
	}

	if call := buildCall(s.Node); call != "" {
		return call
	}
	if s.Node.GetSelectStmt() != nil {
		return replaceCatalogue(s.Text)
	}

	options := s.Node.GetDoStmt().GetArgs()
	language := findOptionText(options, "language")
	body := blankComments(findOptionText(options, "as"))
	rewritten := RewriteBlock(body)
	if rewritten == body || (language != "" && language != "plpgsql") {
		return s.Text
	}
	return "DO " + ops.QuoteLiteral(rewritten)
}

// RewriteBlock is Rewrite for the body of a DO block, without its comments.
func RewriteBlock(body string) string {
	return extensionStatement.ReplaceAllStringFunc(replaceCatalogue(body), func(statement string) string {
		if call := buildCall(parseStatement(statement)); call != "" {
			return call
		}
		return statement
	})
}

// MayCreateRealExtension reports whether code creates an extension that has a stand-in, or one whose name is unknown.
func MayCreateRealExtension(code string) bool {
	return slices.ContainsFunc(extensionStatement.FindAllStringSubmatch(code, -1), func(found []string) bool {
		if !strings.EqualFold(found[1], "create") {
			return false
		}

		created := parseStatement(found[0]).GetCreateExtensionStmt()
		return created == nil || Exists(created.GetExtname())
	})
}

// ListExtensions returns those that a statement creates, changes, describes or drops.
func ListExtensions(n *pg.Node) []string {
	const extension = pg.ObjectType_OBJECT_EXTENSION
	switch {
	case n.GetCreateExtensionStmt() != nil:
		return []string{n.GetCreateExtensionStmt().GetExtname()}
	case n.GetAlterExtensionStmt() != nil:
		return []string{n.GetAlterExtensionStmt().GetExtname()}
	case n.GetAlterObjectSchemaStmt().GetObjectType() == extension:
		return []string{n.GetAlterObjectSchemaStmt().GetObject().GetString_().GetSval()}
	case n.GetCommentStmt().GetObjtype() == extension:
		return []string{n.GetCommentStmt().GetObject().GetString_().GetSval()}
	case n.GetDropStmt().GetRemoveType() == extension:
		return sqltree.StringValues(n.GetDropStmt().GetObjects())
	}
	return nil
}

// buildCall returns "" unless the statement is about an extension with a stand-in.
func buildCall(n *pg.Node) string {
	names := ListExtensions(n)
	if !slices.ContainsFunc(names, Exists) {
		return ""
	}

	if create := n.GetCreateExtensionStmt(); create != nil {
		if home := findOptionText(create.GetOptions(), "schema"); home != "" {
			return formatCall("create", names[0], create.GetIfNotExists(), home)
		}
		return formatCall("create", names[0], create.GetIfNotExists())
	}

	if drop := n.GetDropStmt(); drop != nil {
		cascades := drop.GetBehavior() == pg.DropBehavior_DROP_CASCADE
		formatDrop := func(name string) string { return formatCall("drop", name, drop.GetMissingOk(), cascades) }
		return strings.Join(ops.Map(names, formatDrop), "; ")
	}

	if move := n.GetAlterObjectSchemaStmt(); move != nil {
		return formatCall("move", names[0], move.GetNewschema())
	}
	return formatCall("require", names[0])
}

// formatCall calls one of procedures.sql. It uses no quotation marks, because the call may be part of a string.
func formatCall(verb string, arguments ...any) string {
	literals := ops.Map(arguments, func(argument any) string {
		text := fmt.Sprint(argument)
		tag := "$dbbot_" + hex.EncodeToString([]byte(text)) + "$" // longer than the text, which so cannot contain it
		return tag + text + tag
	})
	return "CALL pg_temp.dbbot_" + verb + "_extension(" + strings.Join(literals, ", ") + ")"
}

func replaceCatalogue(code string) string {
	return extensionCatalogue.ReplaceAllString(code, "pg_temp.dbbot_extensions")
}

// blankComments keeps line breaks, which join two strings.
func blankComments(code string) string {
	return sqltree.ReplaceTokens(code, func(kind ops.SQLTokenKind, token string) string {
		if kind == ops.SQLBlank && strings.TrimSpace(token) != "" {
			return "\n"
		}
		return token
	})
}

func findOptionText(options []*pg.Node, name string) string {
	return script.FindOption(options, name).GetArg().GetString_().GetSval()
}

// parseStatement returns nil unless the text is one valid statement.
func parseStatement(text string) *pg.Node {
	statements := script.Parse([]byte(text)).Statements
	if len(statements) != 1 {
		return nil
	}
	return statements[0].Node
}
