package databases

import (
	"slices"
	"strings"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/status/postgres"
)

// addRequiredSteps judges the setup. It adds the SQL that is required, and the short answer, which also says what to write into
// the configuration. duties has a section for each duty of dbbot.
func addRequiredSteps(view *answer.View, target ops.Target, missing postgres.MissingSetup, duties []answer.Section) {
	name := answer.ShortName(target.Database)
	short := answer.NewShort(ops.Warning, "The roles are ready, but the configuration does not use them")
	short.Notes = answer.NonEmptyLines(answer.FormatTarget(target))

	configurationSteps := slices.Concat(ops.Map(duties, func(duty answer.Section) []answer.Text { return duty.Lines })...)
	configurationSteps = slices.CompactFunc(configurationSteps, slices.Equal) // reading and cancelling share url
	superuserSteps := superuserSection(missing)
	switch script := missing.Script(); {
	case script != "":
		short.Title, short.Lead = "dbbot lacks rights in "+name, answer.PlainText(describeScript(missing)+":")
		view.Lead = answer.PlainText("Rights are missing. " + describeScript(missing) + ". Then run this command again.")
		if wrongOwners := missing.DescribeWrongOwners(); wrongOwners != "" {
			short.Title = "Objects in " + name + " have the wrong owner"
			short.Lead = answer.PlainText(wrongOwners + ". " + describeScript(missing) + ":")
			view.Lead = short.Lead
		}
		view.AddCode("Still to do", script)
		short.AddCode("", script)
		for _, level := range []*answer.View{view, short} {
			level.AddCode("Then set a password for each new role. psql asks for it", missing.PasswordCommands())
		}
	case superuserSteps.Severity == ops.Warning:
		short.Title = "dbbot lacks rights that only a superuser can give"
		view.Lead = answer.PlainText("All that " + answer.ShortName(missing.Admin) + " may run is done.")
	case len(configurationSteps) > 0:
		view.Lead = command.TitleSentence(short)
	default:
		short.Severity, short.Title, view.Lead = ops.OK, "dbbot has all needed rights in "+name, answer.PlainText("Nothing is missing.")
		short.AddParagraph(ops.NoSeverity, ops.Map(duties, func(duty answer.Section) answer.Text { return answer.Figure(duty.Title, duty.Summary) })...)
	}

	if superuserSteps.Severity == ops.Warning {
		heading := answer.Textf("Only a superuser can run this, %v:", superuserSteps.Summary)
		short.AddParagraph(ops.NoSeverity, heading)
		short.AddCode("", superuserScript(missing))
	}
	short.AddParagraph(ops.NoSeverity, configurationSteps...)
	view.Severity, view.Short = short.Severity, short
}

func describeScript(m postgres.MissingSetup) string {
	if m.Admin == "" {
		return "A superuser must run this in psql"
	}
	return answer.ShortName(m.Admin) + " must run this in the database " + answer.ShortName(m.Database)
}

// superuserScript can be pasted: a comment above each statement says what does not work without it.
func superuserScript(m postgres.MissingSetup) string {
	return strings.Join(ops.Map(m.SuperuserStatements(), func(statement string) string {
		return "-- " + explainMissingStep(findStep(m, statement)) + "\n" + statement
	}), "\n")
}

func findStep(m postgres.MissingSetup, statement string) postgres.SetupStep {
	return m.Steps[slices.IndexFunc(m.Steps, func(s postgres.SetupStep) bool { return s.SQL+";" == statement })]
}

// superuserSection lists the statements that the admin role may not run, and what does not work without them.
func superuserSection(m postgres.MissingSetup) answer.Section {
	section := answer.Section{
		ID: "superuser_steps", Title: "Only a superuser can run this",
		Summary: answer.PlainText("unless the provider also allows " + answer.ShortName(m.Admin)),
	}
	for _, statement := range m.SuperuserStatements() {
		step := findStep(m, statement)
		section.Lines = append(section.Lines, answer.Textf("%v -- %s", answer.LiteralSpan(statement), explainMissingStep(step)))
		if !isOptionalSuperuserStep(step) {
			section.Severity = ops.Warning
		}
	}
	return section
}

// isOptionalSuperuserStep reports whether a step needs a superuser and only one command needs the step.
func isOptionalSuperuserStep(step postgres.SetupStep) bool {
	return step.NeedsSuperuser && strings.HasPrefix(step.SQL, "CREATE EXTENSION")
}

// explainMissingStep says what does not work without a step, and the alternative if there is one.
func explainMissingStep(step postgres.SetupStep) string {
	switch {
	case strings.HasPrefix(step.SQL, "CREATE EXTENSION"):
		return "Without it, /db slow cannot show which statements take the most time."
	case strings.HasSuffix(step.SQL, "BYPASSRLS") && step.Duty == "backup":
		return "Without it, dbbot cannot take backups: row security hides rows from their owner, too. " +
			"Alternatively, use ALTER TABLE … NO FORCE ROW LEVEL SECURITY."
	case strings.HasSuffix(step.SQL, "BYPASSRLS"):
		return "Without it, a restore skips foreign keys to tables with FORCE ROW LEVEL SECURITY, and reports them."
	case step.Duty == "read":
		return "Without it, dbbot cannot see what other roles do. Or set url to the admin's address."
	case step.Duty == "cancel":
		return "Without it, dbbot cannot end sessions of other roles."
	}
	lacking := map[string]string{"migrate": "migrations", "backup": "backups", "restore": "restores"}[step.Duty]
	return "Without it, " + lacking + " may fail. dbbot check shows where."
}
