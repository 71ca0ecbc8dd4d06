package checks

import (
	"fmt"
	"slices"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/connect"
	"github.com/dbbot/dbbot/ops/status/postgres"
)

// ConnectionFindings judges how close the server, the database and its roles are to their connection limits.
func ConnectionFindings(c postgres.ConnectionReport) []ops.Finding {
	return findingsForTopics(c.Status, ConnectionsTopic)
}

func judgeConnections(f *ops.Finding, c postgres.Connections, t postgres.Thresholds, grantSQL string) {
	fix := ops.Words("End idle sessions, or put a connection pooler in front of the applications.")
	addProblemIfAbove(f, ops.Percent(int64(c.Used), int64(c.UsableSlots())), t.ConnectionsWarning, t.ConnectionsCritical, fix,
		"%d of %d usable connections are in use%s", c.Used, c.UsableSlots(),
		describeFillingClient(findTopClient(c), c.Used))
	if c.DatabaseLimit > 0 {
		addProblemIfAbove(f, ops.Percent(int64(c.InThisDatabase), int64(c.DatabaseLimit)), t.ConnectionsWarning, t.ConnectionsCritical, fix,
			"this database uses %d of its %d connections%s", c.InThisDatabase, c.DatabaseLimit,
			describeFillingClient(c.TopClientHere, c.InThisDatabase))
	}
	for _, r := range c.RoleLimits {
		if r.Sessions > 0 {
			addProblemIfAbove(f, ops.Percent(int64(r.Sessions), int64(max(r.Limit, 1))), t.ConnectionsWarning, t.ConnectionsCritical,
				ops.Textf("End its idle sessions, or raise its limit: %v", alterRole(r.User, "CONNECTION LIMIT …")),
				"role %s uses %d of its %d connections", ops.Printable(r.User, maxNameLength), r.Sessions, r.Limit)
		}
	}
	judgeHiddenSessions(f, c.Hidden, grantSQL)
}

// These shares of the used connections are dbbot's own choice.
const (
	minFillingPercent = 25 // a client with fewer is not the reason why connections are scarce
	minFreedPercent   = 10 // for the largest client, whose sessions may come from several machines
)

func findTopClient(c postgres.Connections) postgres.ClientSessions {
	if len(c.TopClients) == 0 {
		return postgres.ClientSessions{}
	}
	return c.TopClients[0]
}

// describeFillingClient is empty if no client stands out.
func describeFillingClient(top postgres.ClientSessions, used int) string {
	if ops.Percent(int64(top.Sessions), int64(used)) < minFillingPercent {
		return ""
	}

	name := ops.Printable(top.User, maxNameLength)
	if top.Application != top.User {
		name += wrapName(" via ", top.Application, "")
	}
	return fmt.Sprintf(", %d by %s", top.Sessions, name)
}

// FreesEnoughSlots reports whether ending count sessions of one client frees a useful share of a limit that is almost
// reached. session is one of them.
func FreesEnoughSlots(s postgres.Status, session postgres.Session, count int) bool {
	relieves := func(used, limit int, top postgres.ClientSessions) bool {
		isScarce := limit > 0 && ops.Percent(int64(used), int64(limit)) >= s.Thresholds.ConnectionsWarning
		isTopClient := top.User == session.User && top.Application == session.Application
		freed := ops.Percent(int64(count), int64(used))
		return isScarce && (freed >= minFillingPercent || isTopClient && freed >= minFreedPercent)
	}

	c := s.Connections.Value
	relievesRole := slices.ContainsFunc(c.RoleLimits, func(role postgres.RoleLimit) bool {
		return role.User == session.User && relieves(role.Sessions, role.Limit, c.TopClientHere)
	})
	relievesDatabase := relieves(c.InThisDatabase, c.DatabaseLimit, c.TopClientHere)
	return relievesRole || relievesDatabase || relieves(c.Used, c.UsableSlots(), findTopClient(c))
}

// JudgeNewLogins says in f how many slots are used, and warns if few are left or if some roles cannot log in.
func JudgeNewLogins(f *ops.Finding, c postgres.Connections, t postgres.Thresholds) {
	f.Summary = fmt.Sprintf("%d of %d used", c.Used, c.UsableSlots())
	if share := ops.Percent(int64(c.Used), int64(c.UsableSlots())); share >= t.ConnectionsWarning {
		f.Severity, f.Why, f.Fix = ops.Warning, "When none is free, nobody else can connect.", ops.Words(connect.NoSlotLeftHint)
	}
	judgeExpiredLogins(f, c.ExpiredLogins)
	judgeShutOutLogins(f, c)
}

// findOtherExpiredLogins leaves out unused roles, and those of the application, which have a finding of their own.
func findOtherExpiredLogins(c postgres.Connections, application postgres.Logins) []postgres.ExpiredLogin {
	return ops.Filter(c.ExpiredLogins, func(e postgres.ExpiredLogin) bool {
		return !e.IsUnused && !slices.ContainsFunc(application.Roles, func(role postgres.Login) bool { return role.Name == e.User })
	})
}

func judgeExpiredLogins(f *ops.Finding, logins []postgres.ExpiredLogin) {
	for _, e := range logins {
		addProblem(f, ops.Warning, ifRoleIsUsed(alterRole(e.User, "VALID UNTIL 'infinity'")),
			"the password of %s expired %s ago, so its logins fail", ops.Printable(e.User, maxNameLength), e.ExpiredFor)
	}
}

func judgeShutOutLogins(f *ops.Finding, c postgres.Connections) {
	for _, login := range c.ShutOutLogins {
		reason, fix := "lacks the privilege CONNECT", ops.SQL("GRANT CONNECT ON DATABASE … TO "+postgres.PrintableIdent(login.User))
		if login.HasNoSlots {
			reason, fix = "has the connection limit 0", alterRole(login.User, "CONNECTION LIMIT -1")
		}
		addProblem(f, ops.Warning, ifRoleIsUsed(fix), "%s %s, so its logins fail",
			ops.Printable(login.User, maxNameLength), reason)
	}
}

func ifRoleIsUsed(fix ops.Text) ops.Text {
	return ops.Textf("If an application uses the role: %v", fix)
}

// alterRole recommends a change of a role.
func alterRole(role, change string) ops.Text {
	return ops.SQL("ALTER ROLE " + postgres.PrintableIdent(role) + " " + change)
}

// maxUnpooledConnections is the number of sessions from which a server needs a pooler, because the sessions themselves use up
// its resources. The value is PgHero's.
const maxUnpooledConnections = 500

func checkPoolerNeed(c postgres.Connections, t postgres.Thresholds, isPooled bool) ops.Finding {
	usedPercent := ops.Percent(int64(c.Used), int64(c.UsableSlots()))
	summary := fmt.Sprintf("%d of %d connections are in use", c.Used, c.UsableSlots())
	switch {
	case isPooled:
		return okFinding("dbbot uses a pooler, and %s", summary)
	case usedPercent < t.ConnectionsWarning && c.Used < maxUnpooledConnections:
		return okFinding("%s, so no pooler is needed yet", summary)
	}
	return ops.Finding{
		Severity: ops.Warning, Summary: summary,
		Why: "When none is free, nobody else can connect. Idle connections use memory, too.",
		Fix: ops.Words("Put a connection pooler, such as PgBouncer, in front of the applications."),
	}
}
