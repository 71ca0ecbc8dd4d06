package databases

import (
	"cmp"
	"context"
	"slices"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/status/postgres"
)

func SetupCommand(
	check func(ctx context.Context, database string, duties []postgres.Duty) postgres.SetupReport,
	databases map[string]command.Database,
) command.Command {
	return command.DatabasesQuestion(command.SetupInfo, func(ctx context.Context, _ command.Asker, targets []ops.Target) (answer.View, error) {
		duties := databases[targets[0].Database].Duties
		return setupView(targets[0], duties, check(ctx, targets[0].Database, duties)), nil
	})
}

// dutyTitles are the titles of dbbot's duties, and the fields of the configuration file that name their roles.
var dutyTitles = []struct{ duty, id, title, field string }{
	{duty: "read", id: "read_role", title: "Reading", field: "url"},
	{duty: "cancel", id: "cancel_role", title: "Cancelling and terminating", field: "url"},
	{duty: "migrate", id: "migrate_role", title: "Migrating", field: "migrate_url"},
	{duty: "backup", id: "backup_role", title: "Backing up", field: "backup_url"},
	{duty: "restore", id: "restore_role", title: "Restoring", field: "restore_url"},
}

func setupView(target ops.Target, duties []postgres.Duty, s postgres.SetupReport) answer.View {
	view := answer.View{
		Title: "Setup of " + command.DatabaseTitle(target), Severity: ops.OK, Buttons: answer.RefreshAndShareButtons(),
		Notes: append([]answer.Text{command.ReadingNote(s.At, s.Took)}, command.AnsweringServerNotes(s.Server)...),
	}
	name := answer.ShortName(target.Database)
	if fault := cmp.Or(s.Down, s.Missing.Fault); fault != nil {
		view.Severity, view.Lead = ops.Unknown, answer.PlainText(fault.MessageWithHint())
		view.Short = answer.NewShort(ops.Unknown, "dbbot could not read its rights in "+name)
		if s.Down != nil {
			view.Short.Title = "dbbot cannot connect to " + name + " yet"
			addFirstRole(&view, duties)
		}
		view.Short.Lead, view.Short.Parts = view.Lead, view.Parts
		return view
	}

	missing := s.Missing.Value
	var roles []answer.Section
	for _, dutyTitle := range dutyTitles {
		if i := slices.IndexFunc(missing.Accounts, func(a postgres.DutyAccount) bool { return a.Duty == dutyTitle.duty }); i >= 0 {
			roles = append(roles, dutySection(missing, missing.Accounts[i], dutyTitle.id, dutyTitle.title, dutyTitle.field))
		}
	}
	addRequiredSteps(&view, target, missing, roles)

	if len(missing.SuperuserStatements()) > 0 {
		roles = append(roles, superuserSection(missing))
	}
	if len(missing.OptionalSteps) > 0 && s.Server.Value.Provider == "" && missing.Admin == "" { // no provider allows these steps
		roles = append(roles, optionalPrivilegesSection(missing.OptionalSteps))
	}
	if s.Server.Value.Provider == "" { // a provider's customers can often create what only a superuser can create elsewhere
		roles = append(roles, superuserObjectSections(missing)...)
	}
	if missing.OpenSchemas.Count > 0 {
		roles = append(roles, publicCreateRightsSection(missing.OpenSchemas))
	}
	view.Parts = append(view.Parts, ops.Map(roles, func(s answer.Section) answer.Part { return answer.Part{Section: &s} })...)
	return view
}

// addFirstRole shows how to create the first role, while dbbot cannot connect.
func addFirstRole(view *answer.View, duties []postgres.Duty) {
	if i := slices.IndexFunc(duties, func(d postgres.Duty) bool { return d.Name == "read" }); i >= 0 && duties[i].Role != "" {
		view.AddCode("If the role does not exist yet, a superuser creates it in psql", postgres.CreateReaderSQL(duties[i].Role))
		view.AddSection(answer.Section{ID: "next_step", Title: "Then", Summary: answer.Textf(
			"the password from url, with psql's %v. Then run this command again to see the rest", answer.LiteralSpan(`\password`))})
	}
}

// dutySection shows which role has a duty, what the role lacks, and what to change in the configuration file.
func dutySection(m postgres.MissingSetup, a postgres.DutyAccount, id, title, field string) answer.Section {
	section := answer.Section{
		ID: id, Title: title, Severity: ops.OK,
		Summary: answer.Textf("%v has all needed rights", answer.LiteralName(a.Role)),
	}
	isOptional := func(s postgres.SetupStep) bool { return s.Duty != a.Duty || isOptionalSuperuserStep(s) }
	missing := slices.DeleteFunc(slices.Clone(m.Steps), isOptional)
	if n := len(missing); n > 0 {
		section.Severity, section.Summary = ops.Warning, answer.Textf("%v lacks rights: %s", answer.LiteralName(a.Role), ops.FormatCount(n, "statement"))
	}
	if a.ConfiguredRole == a.Role {
		return section
	}
	comparison := answer.PlainText(", which the configuration does not have yet.")
	if a.Role == m.Admin {
		comparison = answer.PlainText(": without a superuser, no other role can get all needed rights.")
	} else if a.ConfiguredRole != "" {
		comparison = answer.Textf(" instead of %v, which has more rights than needed.", answer.LiteralName(a.ConfiguredRole))
	}
	section.Severity, section.Lines = ops.Warning, []answer.Text{answer.Textf("Write %v into %s%v", answer.LiteralName(a.Role), field, comparison)}
	return section
}

// optionalPrivilegesSection has the steps that the script omits, because they show dbbot more than most teams want.
func optionalPrivilegesSection(steps []postgres.SetupStep) answer.Section {
	return answer.Section{
		ID: "optional_privileges", Title: "Optional",
		Summary: answer.PlainText("to let dbbot see " + steps[0].Reveals + ", which may contain passwords:"),
		Lines:   ops.Map(steps, func(s postgres.SetupStep) answer.Text { return answer.Text{answer.RecommendedStatement(s.SQL + ";")} }),
	}
}

// superuserObjectSections warns about objects that only a superuser can restore, so that people know it before they need a restore.
func superuserObjectSections(m postgres.MissingSetup) []answer.Section {
	var lines []answer.Text
	if m.UntrustedExtensions.Count > 0 {
		lines = append(lines, answer.Textf("Only superusers can create the extensions %s. "+
			"They are skipped, with everything that needs them.", m.UntrustedExtensions.String()))
	}

	if m.SuperuserOnlyObjects.Count > 0 {
		lines = append(lines, answer.Textf("Only superusers can create these, so they are skipped: %s.",
			m.SuperuserOnlyObjects.String()))
	}

	if m.SuperuserObjects.Count > 0 {
		lines = append(lines, answer.Textf("These belong to a superuser, and after a restore to the restoring role: %s.",
			m.SuperuserObjects.String()))
	}

	if len(lines) > 0 {
		return []answer.Section{{
			ID: "restore_changes", Title: "What a restore changes",
			Summary: answer.PlainText("if restore_url is not a superuser's"), Lines: lines,
		}}
	}

	return nil
}

func publicCreateRightsSection(open postgres.NameList) answer.Section {
	return answer.Section{
		ID: "open_schemas", Title: "Also",
		Summary: answer.PlainText("everyone can create objects in " + open.String() + ". If no application needs this:"),
		Lines: ops.Map(open.First, func(schema string) answer.Text {
			return answer.Text{answer.RecommendedStatement("REVOKE CREATE ON SCHEMA " + schema + " FROM PUBLIC;")}
		}),
	}
}
