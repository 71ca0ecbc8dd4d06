package inplace

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/jackc/pgerrcode"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup/restore"
	"github.com/dbbot/dbbot/ops/backup/restore/access"
	"github.com/dbbot/dbbot/ops/backup/restore/fetch"
	"github.com/dbbot/dbbot/ops/backup/restore/load"
	"github.com/dbbot/dbbot/ops/pg/archive"
	"github.com/dbbot/dbbot/ops/pg/catalog/ownership"
	"github.com/dbbot/dbbot/ops/pg/connect"
)

// supabaseSearchPath is where the functions of an application find names without a schema.
const supabaseSearchPath = "public, extensions"

// maxBatchSteps limits what is sent again after a step has failed.
const maxBatchSteps = 1000

// step is SQL in the transaction of a restore in place. If it fails and has no entry, the restore fails.
type step struct {
	sql         string
	entry       *archive.Entry
	failedState string // of the entry's object if the step fails; empty: the failure does not matter
}

func newOptionalStep(sql string) step { return step{sql: sql, entry: &archive.Entry{}} }

const stateNotDropped = "not dropped"

// resetDefaultPrivilegesSQL keeps new objects from getting privileges that they did not have. An archive has only the differences
// from PostgreSQL's own defaults. The parameter is an array of schemas.
const resetDefaultPrivilegesSQL = `DECLARE statement text; BEGIN
	FOR statement IN SELECT format('ALTER DEFAULT PRIVILEGES FOR ROLE %%s %%s %%s ON %%s %%s %%s', defaclrole::regrole,
			'IN SCHEMA ' || quote_ident(nspname), action,
			CASE defaclobjtype WHEN 'r' THEN 'TABLES' WHEN 'S' THEN 'SEQUENCES' WHEN 'f' THEN 'FUNCTIONS' WHEN 'T' THEN 'TYPES'
				WHEN 'n' THEN 'SCHEMAS' ELSE 'LARGE OBJECTS' END,
			preposition, CASE grantee WHEN 0 THEN 'PUBLIC' ELSE grantee::regrole::text END)
		FROM pg_default_acl LEFT JOIN pg_namespace n ON n.oid = defaclnamespace,
			LATERAL (SELECT 1, 'REVOKE ALL', 'FROM', grantee FROM aclexplode(defaclacl)
				UNION SELECT 2, 'GRANT ALL', 'TO', grantee FROM aclexplode(acldefault(replace(defaclobjtype::text, 'S', 's')::"char", defaclrole))
					WHERE nspname IS NULL) changes (place, action, preposition, grantee)
		WHERE pg_has_role(defaclrole, 'USAGE') AND defaclrole NOT IN (` + ownership.ProviderRolesSQL + `)
			AND (nspname IS NULL OR nspname = ANY (%s)) ORDER BY place
	LOOP EXECUTE statement; END LOOP; END`

// resetSchemaPrivilegesSQL leaves an array of schemas with the privileges of new ones.
const resetSchemaPrivilegesSQL = `DECLARE statement text; BEGIN
	FOR statement IN SELECT format('REVOKE ALL ON SCHEMA %%I FROM %%s CASCADE; GRANT ALL ON SCHEMA %%1$I TO %%3$s', nspname,
			CASE grantee WHEN 0 THEN 'PUBLIC' ELSE grantee::regrole::text END, nspowner::regrole)
		FROM pg_namespace, aclexplode(nspacl) WHERE nspname = ANY (%s) AND pg_has_role(nspowner, 'USAGE')
	LOOP EXECUTE statement; END LOOP; END`

func buildSchemaLoopSQL(body string, schemas []string) string {
	return "DO " + ops.QuoteLiteral(fmt.Sprintf(body, "ARRAY["+joinSQL(ops.Map(schemas, ops.QuoteLiteral))+"]"))
}

func listSchemas(a fetch.Index) []string {
	return ops.Filter(slices.Sorted(maps.Keys(a.Schemas)), func(name string) bool { return a.Schemas[name] })
}

// partKinds are dropped with their table or function. Only its owner could drop them directly.
var partKinds = []string{"INDEX", "TRIGGER", "POLICY", "RULE", "STATISTICS", "EVENT TRIGGER"}

// buildDropSteps drops objects one by one. Dropping their schemas would take extensions and the provider's objects with them.
func (r *replacementRun) buildDropSteps() (steps []step) {
	for _, e := range slices.Backward(r.plan.dropped) {
		name, hasOwnStatement := strings.CutPrefix(strings.TrimSpace(e.DropSQL), "DROP "+e.Kind+" ")
		if !hasOwnStatement || slices.Contains(partKinds, e.Kind) && r.plan.isDroppedByCascade(e) {
			continue
		}
		name = strings.TrimSuffix(strings.TrimSuffix(name, ";"), " CASCADE")
		steps = append(steps, step{sql: "DROP " + e.Kind + " IF EXISTS " + name + " CASCADE;", entry: e, failedState: stateNotDropped})
	}

	currentSchemas := listSchemas(r.plan.current)
	steps = append(steps, step{sql: buildSchemaLoopSQL(resetDefaultPrivilegesSQL, currentSchemas)})
	for _, name := range currentSchemas {
		if !r.plan.wanted.Schemas[name] { // it stays if it still has objects of others
			steps = append(steps, newOptionalStep("DROP SCHEMA "+connect.QuoteIdent(name)))
		}
	}
	return steps
}

// buildSchemaSteps creates the schemas as an archive expects them. It says nothing about public if that has its defaults.
func (r *replacementRun) buildSchemaSteps() (steps []step) {
	schemas := listSchemas(r.plan.wanted)
	for _, name := range schemas {
		steps = append(steps, step{sql: "CREATE SCHEMA IF NOT EXISTS " + connect.QuoteIdent(name)})
	}

	publicSQL := "GRANT USAGE ON SCHEMA public TO PUBLIC; ALTER SCHEMA public OWNER TO pg_database_owner"
	if r.Major < 15 {
		publicSQL = "GRANT ALL ON SCHEMA public TO PUBLIC"
	}
	return append(steps, step{sql: buildSchemaLoopSQL(resetSchemaPrivilegesSQL, schemas)}, newOptionalStep(publicSQL))
}

// buildCreateSteps lets the provider's event triggers run, because they complete extensions and tell the API about the new schema.
func (r *replacementRun) buildCreateSteps() (beforeRows, afterRows []step) {
	var phases [load.PhaseCount][]step
	isAfterRows := false
	for _, e := range r.plan.created {
		isAfterRows = isAfterRows || e.IsAfterSchema
		phase := load.PhaseOf(e, isAfterRows)
		phases[phase] = append(phases[phase], r.buildEntrySteps(e)...)
	}

	start := []step{{sql: r.wanted.SessionSQL}, {sql: r.buildSkipTriggersSQL(false)}}
	startRows := []step{{sql: load.SetSearchPathSQL(supabaseSearchPath) + r.buildSkipTriggersSQL(true)}}
	beforeRows = slices.Concat(start, r.buildSchemaSteps(), phases[load.PhaseBeforeRows], startRows)
	end := []step{{sql: "NOTIFY pgrst, 'reload schema'; SET LOCAL search_path = ''"}}
	return beforeRows, slices.Concat(start, slices.Concat(phases[load.PhaseIndexes:]...), r.buildSettingSteps(), end)
}

// buildSettingSteps changes the settings of the database and of its roles. The final comparison reports those that fail.
func (r *replacementRun) buildSettingSteps() (steps []step) {
	addScope := func(role string, current, wanted []string) {
		scope := access.SettingScope{Database: r.Target.Name, Role: role}
		have, want := access.IndexSettings(current), access.IndexSettings(wanted)
		for _, key := range access.ListKeysOfBoth(have, want) {
			sql, _ := access.BuildSetSQL(scope.SubjectSQL(), want[key])
			if want[key] == "" {
				sql = "ALTER " + scope.SubjectSQL() + " RESET " + connect.QuoteIdent(key)
			}
			if have[key] != want[key] && !scope.IsProviders(key) {
				steps = append(steps, newOptionalStep(sql))
			}
		}
	}

	current := r.current.Source.Backup.DatabaseProperties
	addScope("", current.Settings, r.wantedProperties.Settings)
	for _, role := range access.ListKeysOfBoth(current.RoleSettings, r.wantedProperties.RoleSettings) {
		addScope(role, current.RoleSettings[role], r.wantedProperties.RoleSettings[role])
	}
	return steps
}

func (r *replacementRun) buildEntrySteps(e *archive.Entry) (steps []step) {
	if e.Kind != "SCHEMA" && e.CreateSQL != "" {
		sql := strings.TrimSpace(e.CreateSQL)
		if e.AccessMethod != "" {
			sql = "SET LOCAL default_table_access_method = " + connect.QuoteIdent(e.AccessMethod) + "; " + sql
		}
		steps = append(steps, step{sql: sql, entry: e, failedState: load.StateLeftOut})
	}

	needsOwner := (e.Owner != r.Role || e.Kind == "SCHEMA") && !ownership.IsProviderRole(e.Owner)
	if sql := e.ChangeOwnerSQL(connect.QuoteIdent(e.Owner)); sql != "" && needsOwner {
		steps = append(steps, step{sql: sql, entry: e, failedState: "owned by " + ops.PrintableName(r.Role)})
	}
	return steps
}

// changingChecksSQL builds statements that drop and add those checks of the tables in $1 whose result can depend on the time or on
// other rows.
const changingChecksSQL = `SELECT format('ALTER TABLE %s DROP CONSTRAINT %I', conrelid::regclass, conname),
		format('ALTER TABLE %s ADD CONSTRAINT %I %s;', conrelid::regclass, conname, pg_get_constraintdef(c.oid))
	FROM pg_constraint c WHERE contype = 'c' AND coninhcount = 0 AND conrelid = ANY ($1::text[]::regclass[])
		AND (conbin::text LIKE '%SQLVALUEFUNCTION%' OR EXISTS (SELECT FROM regexp_matches(conbin::text, 'funcid ([0-9]+)', 'g') id
			JOIN pg_proc p ON p.oid = id[1]::oid WHERE provolatile <> 'i' OR p.oid >= 16384))`

// suspendChangingChecks drops the checks that may refuse rows which they once accepted. It returns the steps that add them again.
func (r *replacementRun) suspendChangingChecks(ctx context.Context) (steps []step, _ error) {
	tables := ops.Filter(r.plan.created, func(e *archive.Entry) bool { return e.Kind == "TABLE" })
	rows, _ := r.live.Query(ctx, changingChecksSQL, ops.Map(tables, quoteEntryName)) // CollectMap has the error
	statements, err := connect.CollectMap[string, string](rows)
	if err != nil {
		return nil, err
	}

	for _, sql := range slices.Sorted(maps.Values(statements)) {
		entry := &archive.Entry{Kind: load.KindDroppedConstraint, Name: load.DescribeRecreateStatement(sql)}
		steps = append(steps, step{sql: sql, entry: entry, failedState: load.StateLeftOut})
	}
	return steps, connect.ExecScript(ctx, r.live, slices.Collect(maps.Keys(statements))...)
}

// runSteps sends many steps in one round trip. After a failure, PostgreSQL skips the rest, so no further step waits for a lock.
func (r *replacementRun) runSteps(ctx context.Context, steps []step) error {
	if err := connect.ExecScript(ctx, r.live, "SAVEPOINT step"); err != nil {
		return err
	}

	for len(steps) > 0 {
		batch := steps[:min(len(steps), maxBatchSteps)]
		scripts := ops.Map(batch, func(s step) string { return s.sql + keepStepSQL })
		failures, err := archive.ExecBatch(ctx, r.live, scripts)
		if err != nil {
			return err
		}

		doneCount := len(batch)
		if i := slices.IndexFunc(failures, func(failure error) bool { return failure != nil }); i >= 0 {
			doneCount = i + 1
			if err := r.retryOrReportStep(ctx, batch[i], failures[i]); err != nil {
				return err
			}
		}
		steps = steps[doneCount:]
	}
	return nil
}

// keepStepSQL follows each step, so that a rollback to the savepoint undoes only the step that failed.
const keepStepSQL = "\n; RELEASE step; SAVEPOINT step"

// retryOrReportStep returns an error if the application would lack a table or a protection of its data.
func (r *replacementRun) retryOrReportStep(ctx context.Context, s step, failure error) error {
	if isLockFailure(failure) {
		return explainLockFailure(failure)
	}
	if s.entry == nil || load.IsServerFailure(failure) {
		return failure
	}

	script := load.EntryScript{Entry: s.entry}
	object := restore.NewIncompleteObject(script.DisplayName(), s.failedState, s.sql, failure)
	fallbackSQL := s.buildFallbackSQL(failure)
	isRepaired := fallbackSQL != "" && connect.ExecScript(ctx, r.live, "ROLLBACK TO step", fallbackSQL+keepStepSQL) == nil
	switch {
	case isRepaired && pgerrcode.IsIntegrityConstraintViolation(object.SQLState):
		object.State, object.RepairSQL = load.StateNotValidated, load.ValidateConstraintSQL(s.sql)
		r.report.IncompleteObjects = append(r.report.IncompleteObjects, object)
	case isRepaired, s.failedState == "", script.IsConsequenceOfMissingObject(failure):
	case s.isEssential():
		return &ops.Error{
			Message: "dbbot did not replace the live data, because of this difference. " +
				ops.Capitalize(object.String()),
			Hint: "Nothing was changed. Correct the cause, and try again.", Cause: failure,
		}
	case s.entry.Kind == "EXTENSION": // whatever needs it fails too
		r.report.Notes = append(r.report.Notes, ops.Capitalize(object.String()))
	default:
		r.report.IncompleteObjects = append(r.report.IncompleteObjects, object)
	}
	return connect.ExecScript(ctx, r.live, "ROLLBACK TO step")
}

// buildFallbackSQL returns another way to do a step that has failed, or nothing.
func (s step) buildFallbackSQL(failure error) string {
	switch code := connect.SQLState(failure); {
	case slices.Contains(load.UndefinedNameCodes, code):
		return load.SetSearchPathSQL(supabaseSearchPath) + s.sql + "; SET LOCAL search_path = ''"
	case code == pgerrcode.ForeignKeyViolation, code == pgerrcode.CheckViolation:
		return strings.TrimSuffix(s.sql, ";") + " NOT VALID"
	case code == pgerrcode.InsufficientPrivilege && s.sql == s.entry.ChangeOwnerSQL(connect.QuoteIdent(s.entry.Owner)):
		privilege := " CREATE ON SCHEMA " + connect.QuoteIdent(cmp.Or(s.entry.Schema, s.entry.Name)) // a new owner needs it
		owner := connect.QuoteIdent(s.entry.Owner)
		return "GRANT" + privilege + " TO " + owner + "; " + s.sql + " REVOKE" + privilege + " FROM " + owner
	}
	return ""
}

// isEssential reports whether the restore must fail with the step. Without a permissive policy, users of a service can do less
// than before, but not more.
func (s step) isEssential() bool {
	if ownership.IsServiceSchema(s.entry.Schema) {
		return s.failedState == load.StateLeftOut && strings.Contains(s.sql, " AS RESTRICTIVE ")
	}
	protectsOrHasData := s.entry.Kind == "TABLE" || slices.Contains(load.ProtectingKinds, s.entry.Kind)
	return s.failedState == stateNotDropped || s.failedState == load.StateLeftOut && protectsOrHasData
}
