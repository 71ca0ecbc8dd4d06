package check

import (
	"context"

	"github.com/dbbot/dbbot/cmd/dbbot/config"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/rows/query"
	"github.com/dbbot/dbbot/ops/rules/policy"
	"github.com/dbbot/dbbot/ops/status/postgres"
)

// checkQueryRole reports nothing for a database without queries.
func (ic installationChecker) checkQueryRole(ctx context.Context, report checkReport, d config.Database) {
	if d.QueryURL == "" {
		return
	}
	if len(ic.EffectivePolicy().Rule(policy.QueryRows, d.Target()).Allow) == 0 {
		report.addNote("the policy allows nobody to query", "Add query: {allow: [engineers]} to its entry for "+d.Environment+".")
	} else if disabled := ic.ChangesDisabledError(); disabled != nil {
		report.addWarning("queries are off, because dbbot has an audit log only if it can make changes", disabled.Hint)
	}

	rights, err := query.NewService(ic.QueryDatabases()).ReadRoleRights(ctx, d.Name)
	if err != nil {
		report.addError(err)
		return
	}
	reportQueryRoleRights(report, rights, d.Name)
}

func reportQueryRoleRights(report checkReport, rights query.RoleRights, database string) {
	role, requestGrants := ops.PrintableName(rights.Role), "Type /db columns grant "+database+" in Slack."
	for _, pattern := range rights.UnusedPatterns {
		report.addWarning("hide names "+ops.PrintableName(pattern.String())+", but there is no such column", "Correct or remove it.")
	}

	removeLimit := "ALTER ROLE " + postgres.PrintableIdent(rights.Role) + " CONNECTION LIMIT -1;"
	switch {
	case rights.MaxConnections == 1:
		report.addWarning("the role "+role+" may have only one connection, so queries fail while a pooler keeps it",
			removeLimit)
	case rights.MaxConnections > 1:
		report.addNote("the role "+role+" has a connection limit, so queries fail if a pooler reaches it", removeLimit)
	}

	if closed := rights.ClosedTables; len(closed) > 0 {
		*report.findings = append(*report.findings, ops.Finding{
			Topic: ops.Topic{Title: report.title}, Severity: ops.Warning, Fix: query.ShowAllRowsAdvice(rights.Role, closed[0]),
			Summary: "queries cannot read " + ops.JoinNames(closed[:min(len(closed), 3)], len(closed)) + ", because of row security",
		})
	}

	if granted := rights.HiddenGrants; len(granted) > 0 {
		const maxNames = 50
		names := ops.JoinNames(granted[:min(len(granted), maxNames)], len(granted))
		report.addWarning("the role "+role+" still has grants on hidden columns: "+names,
			"Queries already refuse them. To revoke the grants, type /db columns grant "+database+" in Slack. "+
				"If a column is harmless, list it in show.")
	}

	otherExposed := ops.Subtract(rights.ExposedColumns, rights.HiddenGrants)
	const useOwnRole = "Use a role that only reads granted columns. The manual's page on queries has the SQL."
	switch {
	case rights.CanWrite:
		report.addWarning("the role "+role+" can write, so only dbbot's own guards prevent that", useOwnRole)
	case rights.IsPrivileged:
		report.addWarning("the role "+role+" has more rights than queries need", useOwnRole)
	case len(otherExposed) > 0:
		exposed := ops.JoinNames(otherExposed[:min(len(otherExposed), 3)], len(otherExposed))
		report.addWarning("the role "+role+" can read hidden columns: "+exposed,
			requestGrants+" Revoke grants on views, and grants to PUBLIC, yourself.")
	case len(rights.HiddenGrants) > 0: // reported above
	case rights.VisibleCount == 0:
		report.addNote("the role "+role+" can read no column yet", requestGrants)
	default:
		report.addOK("the role " + role + " can only read " + ops.FormatCount(rights.VisibleCount, "column"))
	}
}
