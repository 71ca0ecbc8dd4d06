package load

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/jackc/pgerrcode"
	"github.com/jackc/pgx/v5"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup"
	"github.com/dbbot/dbbot/ops/backup/restore"
	"github.com/dbbot/dbbot/ops/lazyregexp"
	"github.com/dbbot/dbbot/ops/pg/connect"
)

var (
	// UndefinedNameCodes are errors that can mean that a name lacks its schema. pg_restore searches only pg_catalog.
	UndefinedNameCodes = []string{
		pgerrcode.UndefinedFunction, pgerrcode.UndefinedTable, pgerrcode.UndefinedColumn,
		pgerrcode.UndefinedObject, pgerrcode.InvalidSchemaName,
	}
	// alreadyExistsCodes mean that the object exists already. An earlier attempt has created it, and only another part
	// of the entry failed.
	alreadyExistsCodes = []string{
		pgerrcode.DuplicateTable, pgerrcode.DuplicateFunction, pgerrcode.DuplicateObject,
		pgerrcode.DuplicateSchema, pgerrcode.InvalidTableDefinition,
	}
	// serverFailureCodes mean a problem of the server: resources, an operator's intervention, the system, or damaged
	// data. Connection errors (08) and internal errors (XX000) are not among them, because functions of extensions
	// raise them, too.
	serverFailureCodes = []string{"53", "57", "58", "XX001", "XX002"}
)

// IsServerFailure reports whether the server or the connection failed, so that other statements would fail, too.
func IsServerFailure(err error) bool {
	if err == nil {
		return false
	}
	code := connect.SQLState(err)
	return code == "" || slices.ContainsFunc(serverFailureCodes, func(class string) bool { return strings.HasPrefix(code, class) })
}

// Outcome describes which parts of a restore are incomplete.
type Outcome struct {
	IncompleteTables  []string    // tables without all their rows, one sentence each
	refusedTables     [][2]string // schema and name of the tables in incompleteTables whose rows PostgreSQL refused
	IncompleteObjects []backup.IncompleteObject
	UncreatedTables   []backup.IncompleteObject // of the application, whose rows are missing for that reason
	otherObjects      []backup.IncompleteObject // tables outside the application whose rows PostgreSQL refused
	// those of otherObjects that have rows, with the sentences of incompleteTables
	IncompleteOthers []string
	// for example objects that needed the application's search path, one sentence each
	Notes        []string
	Differences  []string // other differences from the manifest, one sentence each
	ExcludedRows string   // rows that no dump contains, according to the manifest; may be empty

	ExcludedTables []string // the tables of ExcludedRows, with their schemas
}

// applicationSearchPathSQL builds a search path: first the schemas in the given settings, then public, then the schemas of
// extensions, then all others.
const applicationSearchPathSQL = `SELECT coalesce(string_agg(quote_ident(name), ', ' ORDER BY n), '') FROM (
	SELECT nspname AS name, row_number() OVER (ORDER BY array_position($1::text[], nspname::text) NULLS LAST, nspname <> 'public',
		NOT EXISTS (SELECT FROM pg_extension WHERE extnamespace = s.oid), nspname) AS n
	FROM pg_namespace s WHERE nspname NOT LIKE 'pg\_%' AND nspname <> 'information_schema') p WHERE n <= 16`

// readApplicationSearchPath returns the application's probable search path as SQL. It is empty if there are no schemas.
func readApplicationSearchPath(ctx context.Context, conn *pgx.Conn, properties backup.DatabaseProperties) (path string, err error) {
	settings := slices.Clone(properties.Settings)
	for _, roleSettings := range properties.RoleSettings {
		settings = append(settings, roleSettings...)
	}
	names := []string{}
	for _, setting := range settings {
		if list, isSearchPath := strings.CutPrefix(setting, "search_path="); isSearchPath {
			for name := range strings.SplitSeq(list, ",") {
				names = append(names, strings.Trim(strings.TrimSpace(name), `"`))
			}
		}
	}
	err = conn.QueryRow(ctx, applicationSearchPathSQL, names).Scan(&path)
	return path, err
}

// execWithSearchPath runs statements in one transaction. A path that is not empty is the application's search path, in which
// functions of the backup may find names without a schema.
func (r *restoreRun) execWithSearchPath(ctx context.Context, sql, path string) error {
	_, err := r.mainSession.Exec(ctx, SetSearchPathSQL(path)+sql)
	return err
}

// SetSearchPathSQL returns a statement that sets the search path until the transaction ends, with its semicolon. It is
// empty for an empty path.
func SetSearchPathSQL(path string) string {
	if path == "" {
		return ""
	}
	return "SET LOCAL search_path = " + path + "; "
}

// retryEntries restores entries and repeats the failed ones until no more succeed, since one entry may need another.
func (r *restoreRun) retryEntries(ctx context.Context, scripts []EntryScript) (err error) {
	for len(scripts) > 0 {
		r.applicationSearchPath, err = readApplicationSearchPath(ctx, r.mainSession,
			r.archive.Source.Backup.DatabaseProperties)
		if err != nil {
			return err
		}
		var failedScripts []EntryScript
		var incomplete []backup.IncompleteObject
		for _, script := range scripts {
			ops.MarkCrashPoint(ctx, "filling")
			failed, err := r.restoreEntry(ctx, script)
			if err != nil {
				return err
			}
			if len(failed) == 0 {
				continue
			}
			script.statements = nil // only the failed statements are repeated
			for _, object := range failed {
				script.statements = append(script.statements, object.RepairSQL)
				if object.State == StateNotValidated {
					script.failedState = StateNotValidated
				}
			}
			failedScripts = append(failedScripts, script)
			incomplete = append(incomplete, failed...)
		}
		if len(failedScripts) == len(scripts) { // none can be created completely
			failedScripts = r.createBareTables(ctx, scripts)
		}
		if len(failedScripts) == len(scripts) {
			r.outcome.IncompleteObjects = append(r.outcome.IncompleteObjects, incomplete...)
			return nil
		}
		scripts = failedScripts
	}
	return nil
}

// ProtectingKinds are the kinds of entries that restrict access to data or keep wrong data out of tables.
var ProtectingKinds = []string{
	"ROW SECURITY", "POLICY", "ACL", "DEFAULT ACL", "SECURITY LABEL", "CONSTRAINT", "CHECK CONSTRAINT",
	"FK CONSTRAINT", KindDroppedConstraint,
}

// KindDroppedConstraint is the kind of a constraint that was dropped while the rows of its table were copied.
const KindDroppedConstraint = "constraint"

// StateNotValidated is the state of a constraint that applies only to new rows.
const StateNotValidated = "not validated"

// addConstraintPattern matches statements to which NOT VALID can be added, so that PostgreSQL does not check existing
// rows.
var addConstraintPattern = lazyregexp.New(`(?s)^ALTER (?:TABLE|DOMAIN) .* ADD CONSTRAINT .*;$`)

// restoreEntry restores one entry in any possible way, and returns the parts that are incomplete. It returns an error
// only if the server fails.
func (r *restoreRun) restoreEntry(
	ctx context.Context, script EntryScript,
) (incomplete []backup.IncompleteObject, err error) {
	for _, sql := range script.statements {
		object, err := r.runStatementWithFallbacks(ctx, script, sql)
		if err != nil {
			return nil, err
		}
		if object != nil {
			incomplete = append(incomplete, *object)
		}
	}
	isLeftOut := slices.ContainsFunc(incomplete, func(o backup.IncompleteObject) bool {
		return o.State == StateLeftOut
	})
	if script.ownerSQL == "" || isLeftOut {
		return incomplete, nil
	}
	ownerErr := r.changeOwner(ctx, script)
	if IsServerFailure(ownerErr) {
		return nil, ownerErr
	}
	if ownerErr != nil {
		state := "owned by " + ops.PrintableName(r.Role)
		object := restore.NewIncompleteObject(script.DisplayName(), state, script.ownerSQL, ownerErr)
		object.IsOutsideApplication = !r.belongsToApplication(script.Entry)
		r.outcome.IncompleteObjects = append(r.outcome.IncompleteObjects, object)
	}
	return incomplete, nil
}

// StateLeftOut is the state of an object that could not be created.
const StateLeftOut = "left out"

// runStatementWithFallbacks runs one statement of an entry. If PostgreSQL rejects the statement, runStatementWithFallbacks tries it
// without the tablespace, with the application's search path, with another collation, and without checking existing
// rows. It returns nil if the object is complete.
func (r *restoreRun) runStatementWithFallbacks(
	ctx context.Context, script EntryScript, sql string,
) (*backup.IncompleteObject, error) {
	failure := r.execWithSearchPath(ctx, script.placementSQL+sql, "")
	if failure != nil && script.placementSQL != "" && !IsServerFailure(failure) {
		failure = r.execWithSearchPath(ctx, sql, "")
	}
	mayNeedPath := slices.Contains(UndefinedNameCodes, connect.SQLState(failure)) && r.applicationSearchPath != ""
	if mayNeedPath && r.execWithSearchPath(ctx, sql, r.applicationSearchPath) == nil {
		r.addSearchPathNote(ctx, script.DisplayName(), sql)
		return nil, nil
	}
	if r.createWithNearestCollation(ctx, sql, failure) || r.createWithImmutableFunctions(ctx, sql, failure) {
		return nil, nil
	}
	state := cmp.Or(script.failedState, StateLeftOut)
	code := connect.SQLState(failure)
	isViolated := code == pgerrcode.ForeignKeyViolation || code == pgerrcode.CheckViolation
	if isViolated && addConstraintPattern.MatchString(sql) && r.execWithSearchPath(ctx, strings.TrimSuffix(sql, ";")+" NOT VALID;", "") == nil {
		state = StateNotValidated
		sql = ValidateConstraintSQL(sql)
	}
	isGrant := script.Kind == "ACL" || script.Kind == "DEFAULT ACL"
	isColumnChange := slices.Contains(kindsWithColumns, script.Kind) && strings.HasPrefix(sql, "ALTER ")
	switch {
	case failure == nil, script.IsConsequenceOfMissingObject(failure), slices.Contains(alreadyExistsCodes, code):
		return nil, nil
	case IsServerFailure(failure):
		return nil, failure
	case script.Kind == "MATERIALIZED VIEW DATA":
		state = "not filled"
	case isGrant || isColumnChange:
		state = "not as it was"
	case strings.HasPrefix(sql, alterLargeObject):
		state = "owned by " + ops.PrintableName(r.Role)
	}
	object := restore.NewIncompleteObject(script.DisplayName(), state, sql, failure)
	if mayNeedPath {
		object.CauseFixSQL = r.buildFunctionFixSQL(ctx, sql)
	}
	object.IsExtension = script.Kind == "EXTENSION"
	object.IsOutsideApplication = !r.belongsToApplication(script.Entry)
	// A constraint that existing rows violate did not protect the data before either.
	object.ProtectsData = slices.Contains(ProtectingKinds, script.Kind) &&
		!pgerrcode.IsIntegrityConstraintViolation(object.SQLState)
	return &object, nil
}

// changeOwner gives an object to its owner. PostgreSQL allows that only if the owner may create objects in the schema,
// which may have changed since the object was created. changeOwner then grants this privilege for a moment.
func (r *restoreRun) changeOwner(ctx context.Context, script EntryScript) error {
	failure := r.execWithSearchPath(ctx, script.ownerSQL, "")
	const ownerClause = " OWNER TO "
	ownerIndex := strings.LastIndex(script.ownerSQL, ownerClause)
	if connect.SQLState(failure) != pgerrcode.InsufficientPrivilege || script.Schema == "" || ownerIndex < 0 {
		return failure
	}
	owner := strings.TrimSuffix(script.ownerSQL[ownerIndex+len(ownerClause):], ";")
	privilege := " CREATE ON SCHEMA " + connect.QuoteIdent(script.Schema)
	if r.execWithSearchPath(ctx, "GRANT"+privilege+" TO "+owner+"; "+script.ownerSQL+" REVOKE"+privilege+" FROM "+owner, "") == nil {
		return nil
	}
	return failure
}

// IsConsequenceOfMissingObject reports whether a comment or privilege failed only because its object is missing. The
// outcome names that object already.
func (e EntryScript) IsConsequenceOfMissingObject(failure error) bool {
	missingObjectCodes := []string{pgerrcode.UndefinedTable, pgerrcode.UndefinedFunction, pgerrcode.InvalidSchemaName}
	return (e.Kind == "ACL" || e.Kind == "COMMENT") && slices.Contains(missingObjectCodes, connect.SQLState(failure))
}

// namedConstraintPattern matches the beginning of a statement that adds a constraint. Its groups are the ALTER
// statement with the table, and the constraint's name.
var namedConstraintPattern = lazyregexp.New(`(?s)^(ALTER (?:TABLE|DOMAIN) .*?)\s+ADD (CONSTRAINT (?:"(?:[^"]|"")*"|\S+)) `)

// ValidateConstraintSQL returns the statement that validates a constraint later. sql is the statement that added it.
func ValidateConstraintSQL(sql string) string {
	if groups := namedConstraintPattern.FindStringSubmatch(sql); groups != nil {
		return strings.Replace(groups[1], "ALTER TABLE ONLY ", "ALTER TABLE ", 1) + " VALIDATE " + groups[2] + ";"
	}
	return sql
}

// fixFunctionsSQL finds functions without their own search path that are named in a text or in the materialized view
// that it refreshes. Such functions fail if they use names without a schema and the session has another search path.
// The result is SQL that gives the functions a search path.
const fixFunctionsSQL = `SELECT coalesce(string_agg(format('ALTER FUNCTION %s SET search_path = %s;', p.oid::regprocedure, $2::text), E'\n'), '')
	FROM pg_proc p JOIN pg_namespace n ON n.oid = pronamespace JOIN pg_language l ON l.oid = prolang
	WHERE prokind = 'f' AND lanname NOT IN ('c', 'internal') AND nspname NOT LIKE 'pg\_%' AND nspname <> 'information_schema'
		AND NOT EXISTS (SELECT FROM unnest(proconfig) c WHERE c LIKE 'search_path=%')
		AND position(quote_ident(nspname) || '.' || quote_ident(proname) || '(' IN (SELECT $1::text || coalesce(string_agg(pg_get_viewdef(v.oid), ' '), '')
			FROM pg_class v WHERE relkind = 'm' AND $1 LIKE 'REFRESH MATERIALIZED VIEW %' || v.oid::regclass || '%')) > 0`

// buildFunctionFixSQL returns the SQL that fixes the functions of an object that failed because of names without a schema.
func (r *restoreRun) buildFunctionFixSQL(ctx context.Context, sql string) (fix string) {
	// An error is ignored: the object is then reported without a fix.
	_ = r.mainSession.QueryRow(ctx, fixFunctionsSQL, sql, r.applicationSearchPath).Scan(&fix)
	return fix
}

// addSearchPathNote adds a note about an object that pg_restore could not create, with a fix.
func (r *restoreRun) addSearchPathNote(ctx context.Context, object, sql string) {
	note := fmt.Sprintf("The %s needs the application's search path, which pg_restore does not have. "+
		"A function uses a name without its schema.", object)
	if fix := r.buildFunctionFixSQL(ctx, sql); fix != "" {
		note += " Run this in the live database: " + fix
	}
	if !slices.Contains(r.outcome.Notes, note) { // a table can need it for its columns and for its rows
		r.outcome.Notes = append(r.outcome.Notes, note)
	}
}
