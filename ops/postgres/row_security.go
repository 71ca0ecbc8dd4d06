package postgres

import (
	"slices"
	"strings"

	"github.com/dbbot/dbbot/ops"
)

// RowSecurity holds the use of row level security in tables. Every status reads it.
type RowSecurity struct {
	SecuredTables    int          `json:"secured"`       // number of tables with row security
	InactivePolicies NameList     `json:"idle_policies"` // tables with policies that are not in force
	ExposedTables    FixableNames `json:"exposed"`       // tables whose rows everybody may read or change
	APIWritesAllRows bool         `json:"api_writes"`    // the public key of the API is enough to change one of them
}

// RowSecurityBypasses holds the other ways around row security, and the faults of policies. Only the checklist reads it.
type RowSecurityBypasses struct {
	Views           FixableNames `json:"views"`     // views and materialized views that show rows that policies hide
	UnsafeFunctions FixableNames `json:"functions"` // they run with their owner's rights and the caller's search path

	HasAPI            bool         `json:"has_api"`       // the server has the roles of PostgREST, such as anon
	CallableFunctions FixableNames `json:"callable"`      // they run with their owner's rights for every visitor of the API
	TrustingPolicies  NameList     `json:"trusting"`      // they read what users can change; each is "policy ON table"
	RepeatingTables   NameList     `json:"repeating"`     // their policies ask for the user once for each row; the largest first
	RepeatedRows      int64        `json:"repeated_rows"` // in the first of these tables
	ClosedTables      NameList     `json:"closed"`        // tables of the API with row security, but without a policy
}

// visitorsSQL defines two tables for a query. visitor has PUBLIC, and the roles as which PostgREST runs requests at
// Supabase, at Neon and in its own tutorial. api_schema has the schemas that PostgREST serves. The database knows them
// only if they are a setting of a role.
const visitorsSQL = `visitor AS MATERIALIZED (
  SELECT oid, rolname AS name, rolname = 'authenticated' AS signed_in, rolbypassrls OR rolsuper AS bypasses FROM pg_roles
  WHERE rolname IN ('anon', 'anonymous', 'web_anon', 'authenticated')
  UNION ALL SELECT 0, 'public', false, false),
api_schema AS MATERIALIZED (
  SELECT btrim(name) AS name FROM string_to_table(coalesce((
    SELECT string_agg(split_part(line, '=', 2), ',') FROM pg_db_role_setting, unnest(setconfig) line
    WHERE line LIKE 'pgrst.db\_schemas=%' AND setdatabase IN (0, (SELECT oid FROM pg_database WHERE datname = current_database()))
  ), 'public,api'), ',') name)`

// rowSecurityFindings are the findings of the checklist on who can reach which rows.
func (r ReadinessReport) rowSecurityFindings() []ops.Finding {
	b, fault := r.Bypasses.Value, r.Bypasses.Fault

	findings := []ops.Finding{
		CheckReading(RowSecurityTopic, r.Rows, RowSecurity.checkPolicies),
		CheckReading(OpenTablesTopic, r.Rows, RowSecurity.checkOpenTables),
		checkCondition(viewSecurityTopic, fault, b.Views.Count == 0, "no view bypasses it", ops.Finding{
			Summary: "views show rows that policies hide: " + b.Views.String(),
			Why: "A view reads with its owner's rights, and the policies do not apply to this owner. " +
				"With security_invoker, callers also need rights on the tables.",
			Fix: b.Views.fixSQL(),
		}),
		checkCondition(definerFunctionsTopic, fault, b.UnsafeFunctions.Count == 0, "callers cannot change their search path", ops.Finding{
			Summary: "callers can change the search path of " + b.UnsafeFunctions.String(),
			Why: "Callers choose which tables and functions it uses, and so act as its owner. " +
				"Add the other schemas that its body uses.",
			Fix: b.UnsafeFunctions.fixSQL(),
		}),
	}
	if !b.HasAPI {
		return findings
	}

	return append(findings,
		checkCondition(apiFunctionsTopic, fault, b.CallableFunctions.Count == 0, "none has its owner's rights without asking who calls it", ops.Finding{
			Summary: "visitors of the API can call " + b.CallableFunctions.String(),
			Why:     "Such a function runs with its owner's rights, so no policy applies, and it does not ask who calls it.",
			Fix:     ops.Textf("%v\nOr check auth.uid() in the function.", b.CallableFunctions.fixSQL()),
		}),
		checkCondition(policyClaimsTopic, fault, b.TrustingPolicies.Count == 0, "no policy reads user_metadata", ops.Finding{
			Summary: "policies trust user_metadata: " + b.TrustingPolicies.String(),
			Why:     "Users can change their own user_metadata, and so give themselves these rights.",
			Fix:     ops.Words("Keep such values in app_metadata or in a table, and read them there."),
		}),
		CheckReading(policySpeedTopic, r.Bypasses, RowSecurityBypasses.checkRepeatedCalls),
		CheckReading(closedTablesTopic, r.Bypasses, RowSecurityBypasses.describeClosedTables))
}

func (r RowSecurity) checkPolicies() ops.Finding {
	switch {
	case r.InactivePolicies.Count > 0:
		return ops.Finding{
			Severity: ops.Critical, Summary: "off for tables that have policies (" + r.InactivePolicies.String() + ")",
			Why: "The policies have no effect: anyone with rights on the table sees all rows. " +
				"Once row security is on, roles without a policy see no rows.",
			Fix: r.InactivePolicies.formatEach("ALTER TABLE %s ENABLE ROW LEVEL SECURITY;"),
		}
	case r.SecuredTables == 0:
		return okFinding("no table uses it")
	}
	return okFinding("on for all tables with policies")
}

func (r RowSecurity) checkOpenTables() ops.Finding {
	if r.ExposedTables.Count == 0 {
		return okFinding("none")
	}

	// The query writes a gap as three dots, because not every encoding has the character for it.
	fixes := ops.Map(r.ExposedTables.Fixes, func(fix string) string {
		if start, hasGap := strings.CutSuffix(fix, "(...)"); hasGap {
			return start + "(…)"
		}
		return fix
	})
	f := ops.Finding{
		Severity: ops.Warning,
		Summary:  r.ExposedTables.String() + ": everyone can read or change all rows",
		Why:      "Any account can read or change these tables. First GRANT the needed rights to those who need them.",
		Fix:      ops.Textf("%v\nOr create policies, then ENABLE ROW LEVEL SECURITY.", ops.SQL(slices.Compact(fixes)...)),
	}
	if r.APIWritesAllRows {
		f.Severity, f.Summary = ops.Critical, r.ExposedTables.String()+": visitors of the API can read or change all rows"
		f.Why = "They need only the public key, or an account that they create themselves."
	}
	return f
}

// minRepeatedRows is the size of a table from which a call for each row slows queries down noticeably. The value is
// dbbot's own choice.
const minRepeatedRows = 10_000

func (r RowSecurityBypasses) checkRepeatedCalls() ops.Finding {
	if r.RepeatingTables.Count == 0 {
		return okFinding("no policy calls auth.uid() for each row")
	}

	f := ops.Finding{
		Severity: ops.Warning, Summary: "the policies of " + r.RepeatingTables.String() + " ask for the user once for each row",
		Why: "This slows down queries that read many rows.",
		Fix: ops.Words("In the policies, write `(SELECT auth.uid())` for `auth.uid()`. The same goes for auth.jwt()."),
	}
	if r.RepeatedRows < minRepeatedRows {
		f.Severity, f.Summary = ops.OK, f.Summary+", which costs little at this size"
	}
	return f
}

// describeClosedTables does not warn, because row security without a policy is the usual way to keep a table for the
// application's server.
func (r RowSecurityBypasses) describeClosedTables() ops.Finding {
	if r.ClosedTables.Count == 0 {
		return okFinding("none")
	}
	return ops.Finding{
		Severity: ops.OK, Summary: "the API sees no rows of " + r.ClosedTables.String(),
		Fix: ops.Words("If the application reads them through the API, create a policy."),
	}
}
