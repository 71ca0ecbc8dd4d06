package overview

import (
	"slices"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/status/postgres"
	"github.com/dbbot/dbbot/ops/status/problem"
)

// omitRecordedPrivileges leaves a lost privilege to its problem, once a background check has opened that.
func (t Tools) omitRecordedPrivileges(status *postgres.Status) {
	p, isOpen := t.readRecords().FindProblem(status.Target.Database, problem.PrivilegeLost)
	if !isOpen {
		return
	}

	logins := &status.LatentRisks.Logins.Value
	logins.Roles = ops.Map(logins.Roles, func(role postgres.Login) postgres.Login {
		if role.Name == p.Culprit {
			role.LostPrivileges = nil
		}
		return role
	})
}

// hasRegainedPrivileges shows the usual repair before the next background check.
func (t Tools) hasRegainedPrivileges(status postgres.Status) bool {
	p, isOpen := t.readRecords().FindProblem(status.Target.Database, problem.PrivilegeLost)
	logins := status.LatentRisks.Logins.Value
	roles := slices.Concat(logins.Roles, logins.OtherRoles)

	return isOpen && slices.ContainsFunc(roles, func(role postgres.Login) bool {
		return role.Name == p.Culprit && !role.LacksWrites && len(role.DeniedPrivileges) == 0
	})
}

func isWiped(r command.Report) bool {
	return slices.ContainsFunc(r.Problems, func(item command.Item) bool { return item.Kind == problem.DataWiped })
}

// removeMigrationButtons is for a wiped database, where migrations would only open an empty application.
func removeMigrationButtons(view answer.View) answer.View {
	view.Buttons = slices.DeleteFunc(slices.Clone(view.Buttons), func(button answer.Button) bool {
		return button.Call.Path == command.MigrateUpInfo.Path || button.Call.Path == command.MigratePlanInfo.Path
	})
	if view.Short != nil {
		view.Short = new(removeMigrationButtons(*view.Short))
	}

	return view
}
