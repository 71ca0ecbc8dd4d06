package checks

import (
	"maps"
	"slices"
	"strings"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/status/postgres"
)

func checkWritable(l postgres.Logins) ops.Finding {
	return findingFromJudge("allowed", "Every INSERT, UPDATE and DELETE fails.", func(f *ops.Finding) {
		f.StopsCustomers = true
		if l.IsReplica && l.MustBePrimary {
			addProblem(f, ops.Critical, ops.Words("After a failover, give the application and dbbot the address of the new primary."),
				"a read-only replica answers at the address of the primary")
		}
		if l.IsReplica {
			return
		}

		for _, role := range ops.Filter(l.Roles, postgres.Login.IsReadOnly) {
			subject, sql := locateSetting(l, role, postgres.ReadOnlySetting)
			fix := adviseAdministrator("BEGIN READ WRITE", sql, "COMMIT")
			if role.Settings[postgres.ReadOnlySetting].Level == "server" {
				fix = ops.Textf("First check whether the disk is full: some providers set this then.\n%v",
					AlterSystem(postgres.ReadOnlySetting+" = off"))
			}
			addLoginProblem(f, role, fix, subject+" is set to read-only")
		}
	})
}

func checkNewSessions(l postgres.Logins) ops.Finding {
	const why = "This affects every new connection."
	return findingFromJudge("no setting of roles or of the database stops them", why, func(f *ops.Finding) {
		f.StopsCustomers = true
		alterDatabase := "ALTER DATABASE " + postgres.PrintableIdent(l.Database)
		if l.IsClosed {
			addProblem(f, ops.Critical, adviseAdministrator(alterDatabase+" ALLOW_CONNECTIONS true"),
				"the database allows no new connections")
		}

		for _, role := range l.Roles {
			if l.HasNoSlots && !role.IsSuperuser {
				addLoginProblem(f, role, adviseAdministrator(alterDatabase+" CONNECTION LIMIT -1"),
					"logins fail, because the database has the connection limit 0")
			}
			judgeLoginRights(f, l, role)
			judgeLoginSettings(f, l, role)
		}
	})
}

func judgeLoginRights(f *ops.Finding, l postgres.Logins, role postgres.Login) {
	name := postgres.PrintableIdent(role.Name)
	add := func(problem, sql string) {
		addLoginProblem(f, role, adviseAdministrator(sql), nameRole(role)+" "+problem)
	}

	switch {
	case role.LacksLogin:
		add("cannot log in: it is set to NOLOGIN", "ALTER ROLE "+name+" LOGIN")
	case role.IsExpired:
		add("cannot log in: its password has expired", "ALTER ROLE "+name+" VALID UNTIL 'infinity'")
	case role.HasNoSlots:
		add("cannot log in: its connection limit is 0", "ALTER ROLE "+name+" CONNECTION LIMIT -1")
	case role.LacksConnect:
		add("cannot log in: it lacks the privilege CONNECT", "GRANT CONNECT ON DATABASE "+postgres.PrintableIdent(l.Database)+" TO "+name)
	case role.LacksWrites:
		add("has no privilege to write to any table", "GRANT SELECT, INSERT, UPDATE, DELETE ON … TO "+name)
	case role.LacksUsage:
		add("lacks the privilege USAGE on the schema "+ops.Printable(role.Schemas[0], maxNameLength),
			"GRANT USAGE ON SCHEMA "+postgres.PrintableIdent(role.Schemas[0])+" TO "+name)
	case len(role.LostPrivileges) > 0:
		addLostPrivileges(f, role)
	}
}

// addLostPrivileges names those of the first table.
func addLostPrivileges(f *ops.Finding, role postgres.Login) {
	first := role.LostPrivileges[0]
	lost := ops.Filter(role.LostPrivileges, func(p postgres.TablePrivilege) bool { return p.OID == first.OID })
	privileges := strings.Join(ops.Map(lost, func(p postgres.TablePrivilege) string { return p.Privilege }), ", ")
	table := ops.Printable(first.Table, 2*maxNameLength)

	fix := ops.JoinLines(ops.Words("Open connections fail too. Ignore this if the application needs no such privilege."),
		adviseAdministrator("GRANT "+privileges+" ON "+table+" TO "+postgres.PrintableIdent(role.Name)))
	addProblem(f, ops.Warning, fix, "%s has lost %s on %s", nameRole(role), privileges, table)
}

func judgeLoginSettings(f *ops.Finding, l postgres.Logins, role postgres.Login) {
	timeouts := role.UnusableTimeouts()
	for _, name := range slices.Sorted(maps.Keys(timeouts)) {
		subject, sql := locateSetting(l, role, name)
		fix := adviseAdministrator(sql)
		if role.Settings[name].Level == "server" {
			fix = AlterSystem(name + " = 0")
		}
		addLoginProblem(f, role, fix, name+" is only "+ops.Duration(timeouts[name]).String()+" for "+subject)
	}

	hidesDefaultSchema := len(role.SchemasOnPath) == 0 && slices.Contains(role.Schemas, "public")
	if !role.HasLostPath && !hidesDefaultSchema {
		return
	}
	problem := "the search_path of " + nameRole(role) + " lacks its tables in " + ops.Printable(role.Schemas[0], maxNameLength)
	fix := ops.JoinLines(ops.Words("Statements fail unless they name the schema."),
		adviseAdministrator(alterRoleInDatabase(l, role)+" SET search_path = "+postgres.PrintableIdent(role.Schemas[0])))
	if role.HasLostPath {
		addLoginProblem(f, role, fix, problem)
	} else { // it may always have been so
		addProblem(f, ops.Warning, fix, "%s", problem)
	}
}

// locateSetting says who has a setting, and returns the statement that removes it from the catalogue.
func locateSetting(l postgres.Logins, role postgres.Login, name string) (subject, resetSQL string) {
	switch role.Settings[name].Level {
	case "role in database":
		return nameRole(role), alterRoleInDatabase(l, role) + " RESET " + name
	case "role":
		return nameRole(role), "ALTER ROLE " + postgres.PrintableIdent(role.Name) + " RESET " + name
	case "database":
		return "the database", "ALTER DATABASE " + postgres.PrintableIdent(l.Database) + " RESET " + name
	}
	return "the server", "ALTER ROLE ALL RESET " + name
}

func alterRoleInDatabase(l postgres.Logins, role postgres.Login) string {
	return "ALTER ROLE " + postgres.PrintableIdent(role.Name) + " IN DATABASE " + postgres.PrintableIdent(l.Database)
}

func nameRole(role postgres.Login) string {
	return "the role " + ops.Printable(role.Name, maxNameLength)
}

// addLoginProblem names a problem once, even if several roles have it.
func addLoginProblem(f *ops.Finding, role postgres.Login, fix ops.Text, summary string) {
	switch {
	case strings.Contains(f.Summary, summary):
	case role.MayBeRetired:
		addProblem(f, ops.Warning, ops.JoinLines(ops.Words("Ignore this if no application uses the role any more."), fix), "%s", summary)
	default:
		addProblem(f, ops.Critical, fix, "%s", summary)
	}
}

// adviseAdministrator shows statements without a button. The same fault would stop dbbot's session, or its role may not run them.
func adviseAdministrator(statements ...string) ops.Text {
	return ops.Textf("As an administrator, run %v", ops.Span{Kind: ops.LiteralKind, Text: strings.Join(statements, "; ") + ";"})
}
