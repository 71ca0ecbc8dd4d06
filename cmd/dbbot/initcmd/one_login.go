package initcmd

import (
	"context"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/connect"
)

// keepsOneLogin reports whether somebody has already chosen the owner's login for all duties: in the summary, with the
// flag, or in an earlier run. A login that can create roles is never used in that way.
func (s *setupRun) keepsOneLogin(ctx context.Context, d databaseSetup) bool {
	if d.roleDecision == rolesWrittenToScript {
		return false
	}

	isChosen := d.roleDecision == rolesOmitted || s.OneLogin || d.isConfiguredWithOneLogin()
	return isChosen && d.lacksRightToCreateRoles(ctx)
}

func (ds databaseSetup) isConfiguredWithOneLogin() bool {
	if ds.isNew() || ds.MigrateURL != ds.URL {
		return false
	}

	configured, fault := connect.ParseAddress(ds.URL)
	return fault == nil && configured.RoleName() == ds.owner.RoleName()
}

// planOneLogin gives the owner's login to each duty. The plan has no statements.
func (s *setupRun) planOneLogin(d databaseSetup, roles ownRoles) rolePlan {
	plan := rolePlan{addresses: map[string]string{}, roles: roles}
	configured := listAddressesByDuty(d.Database)
	newAddresses := map[string]string{}

	for _, duty := range duties {
		plan.addresses[duty] = d.urlForRole(d.owner.RoleName(), d.owner.Password())
		if configured[duty] == "" {
			newAddresses[duty] = plan.addresses[duty]
		}
	}

	plan.variables, plan.secrets = s.assignVariables(d.Database, newAddresses)
	return plan
}

// describeOneLogin names the protections that dbbot's own roles would give.
func describeOneLogin(owner *connect.Address) string {
	return "dbbot uses " + ops.PrintableName(owner.RoleName()) + " for everything, and keeps its password. " +
		"So PostgreSQL does not limit the status and backups to reading, " +
		"and you cannot lock dbbot out without changing that password. " +
		"Queries stay off, because only a separate role can hide columns."
}
