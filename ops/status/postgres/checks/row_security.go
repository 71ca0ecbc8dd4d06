package checks

import (
	"slices"
	"strings"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/status/postgres"
)

// rowSecurityFindings are the findings of the checklist on who can reach which rows.
func rowSecurityFindings(r postgres.ReadinessReport) []ops.Finding {
	b, fault := r.Bypasses.Value, r.Bypasses.Fault

	findings := []ops.Finding{
		CheckReading(rowSecurityTopic, r.Rows, checkPolicies),
		CheckReading(openTablesTopic, r.Rows, checkOpenTables),
		checkCondition(viewSecurityTopic, fault, b.Views.Count == 0, "no view bypasses it", ops.Finding{
			Summary: "views show rows that policies hide: " + b.Views.String(),
			Why: "A view reads with its owner's rights, and the policies do not apply to this owner. " +
				"With security_invoker, callers also need rights on the tables.",
			Fix: joinFixes(b.Views),
		}),
		checkCondition(definerFunctionsTopic, fault, b.UnsafeFunctions.Count == 0, "callers cannot change their search path", ops.Finding{
			Summary: "callers can change the search path of " + b.UnsafeFunctions.String(),
			Why: "Callers choose which tables and functions it uses, and so act as its owner. " +
				"Add the other schemas that its body uses.",
			Fix: joinFixes(b.UnsafeFunctions),
		}),
	}
	if !b.HasAPI {
		return findings
	}

	return append(findings,
		checkCondition(apiFunctionsTopic, fault, b.CallableFunctions.Count == 0, "none has its owner's rights without asking who calls it", ops.Finding{
			Summary: "visitors of the API can call " + b.CallableFunctions.String(),
			Why:     "Such a function runs with its owner's rights, so no policy applies, and it does not ask who calls it.",
			Fix:     ops.Textf("%v\nOr check auth.uid() in the function.", joinFixes(b.CallableFunctions)),
		}),
		checkCondition(policyClaimsTopic, fault, b.TrustingPolicies.Count == 0, "no policy reads user_metadata", ops.Finding{
			Summary: "policies trust user_metadata: " + b.TrustingPolicies.String(),
			Why:     "Users can change their own user_metadata, and so give themselves these rights.",
			Fix:     ops.Words("Keep such values in app_metadata or in a table, and read them there."),
		}),
		CheckReading(policySpeedTopic, r.Bypasses, checkRepeatedCalls),
		CheckReading(closedTablesTopic, r.Bypasses, describeClosedTables))
}

func checkPolicies(r postgres.RowSecurity) ops.Finding {
	switch {
	case r.InactivePolicies.Count > 0:
		return ops.Finding{
			Severity: ops.Critical, Summary: "off for tables that have policies (" + r.InactivePolicies.String() + ")",
			Why: "The policies have no effect: anyone with rights on the table sees all rows. " +
				"Once row security is on, roles without a policy see no rows.",
			Fix: formatSQLForEach(r.InactivePolicies, "ALTER TABLE %s ENABLE ROW LEVEL SECURITY;"),
		}
	case r.SecuredTables == 0:
		return okFinding("no table uses it")
	}
	return okFinding("on for all tables with policies")
}

func checkOpenTables(r postgres.RowSecurity) ops.Finding {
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

func checkRepeatedCalls(r postgres.RowSecurityBypasses) ops.Finding {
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
func describeClosedTables(r postgres.RowSecurityBypasses) ops.Finding {
	if r.ClosedTables.Count == 0 {
		return okFinding("none")
	}
	return ops.Finding{
		Severity: ops.OK, Summary: "the API sees no rows of " + r.ClosedTables.String(),
		Fix: ops.Words("If the application reads them through the API, create a policy."),
	}
}
