package causes

import (
	"cmp"
	"fmt"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/causes/errorfacts"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/errorcause"
	"github.com/dbbot/dbbot/ops/status/postgres"
	"github.com/dbbot/dbbot/ops/status/postgres/checks"
)

const (
	// recentStartAge is how long ago an error may be that somebody pastes. The value is dbbot's own choice.
	recentStartAge = ops.Duration(time.Hour)
	// maxWakeUpAge is the uptime of a compute that dbbot's own question may have started.
	maxWakeUpAge = ops.Duration(15 * time.Second)
)

// usesNamedHost reports whether dbbot connects to the host that the error names, or to its twin without Neon's pooler.
func (i inquiry) usesNamedHost() bool {
	withoutPooler := func(host string) string { return strings.Replace(strings.ToLower(host), "-pooler.", ".", 1) }
	host, _, _ := net.SplitHostPort(i.Status.ServerAddress)
	return !postgres.IsLocalHost(host) && withoutPooler(host) == withoutPooler(i.pasted.Names["host"])
}

func (i inquiry) describeOutage(down *ops.Error) evidence {
	outage := evidence{
		weight: fitsError, severity: ops.Critical, isIndirect: true,
		text:    down.MessageText(),
		buttons: []answer.Button{command.DiagnoseInfo.Button(i.target())},
	}

	isOtherHost := i.pasted.Names["host"] != "" && !i.usesNamedHost()
	if !isOtherHost {
		outage.title = "dbbot cannot connect to " + i.databaseName() + " either"
		outage.fix = down.HintText()
	}
	return outage
}

func (i inquiry) startMoment() answer.Span {
	start := i.Facts.At.Add(-time.Duration(i.Facts.Server.Value.Uptime))
	return answer.MomentSpan(start.Truncate(time.Minute))
}

func (i inquiry) judgeReachable() evidence {
	connects := "dbbot connects now."
	if i.pasted.Names["host"] != "" && !i.usesNamedHost() {
		connects = "dbbot connects now, at its own address."
	}

	if i.SuspendsWhenIdle && i.Facts.Server.Value.Uptime < maxWakeUpAge {
		return newEvidence(excluded, "%s The compute was asleep until a moment ago.", connects)
	}
	return newEvidence(excluded, "%s The server has been running since %v.", connects, i.startMoment())
}

func (i inquiry) judgeRestart() evidence {
	server := i.Facts.Server.Value
	switch {
	case checks.HasCrashed(server):
		crash := newEvidence(fitsError, "The crash ended all sessions. A lack of memory is a frequent reason.")
		crash.title = fmt.Sprintf("PostgreSQL of %s crashed %s ago", i.databaseName(), server.SinceCrash)
		crash.fix, crash.isIndirect = answer.PlainText("Look for the reason in the server's log."), true
		crash.buttons = []answer.Button{command.LogsInfo.Button(i.target())}
		return crash
	case server.Uptime < recentStartAge:
		return newEvidence(fitsError, "The server started at %v. A restart closes all connections.", i.startMoment())
	}

	timeouts := i.findSettings("idle_session_timeout", "idle_in_transaction_session_timeout")
	if len(timeouts) > 0 {
		return newEvidence(excluded, "No restart since %v. The server ends idle sessions: %v.", i.startMoment(), listItems(timeouts, formatSetting))
	}
	return newEvidence(excluded, "No restart since %v, and no timeout for idle sessions.", i.startMoment())
}

func (i inquiry) findSettings(names ...string) []errorfacts.Setting {
	return ops.Filter(i.catalogue.Settings, func(s errorfacts.Setting) bool { return slices.Contains(names, s.Name) })
}

func formatSetting(s errorfacts.Setting) answer.Text {
	text := answer.Text{answer.LiteralName(s.Name + " = " + s.Value)}
	if s.Role != "" {
		return answer.Textf("%v for %v", text, answer.LiteralName(s.Role))
	}
	return text
}

func (i inquiry) judgeTLS() evidence {
	encryption := cmp.Or(string(i.Status.LatentRisks.Encryption), "open")
	if provider := i.Facts.Server.Value.Provider; provider != "" {
		return newEvidence(excluded, "The server is at %s and answers. dbbot's own connection is %s.", provider, encryption)
	}
	return newEvidence(excluded, "The server answers. dbbot's own connection is %s.", encryption)
}

func (i inquiry) judgeRole() evidence {
	name, role := i.pasted.Names["role"], i.catalogue.Role
	if name == "" {
		return newEvidence(excluded, "dbbot's own login works.")
	}
	if role == nil {
		missing := newEvidence(lacksNames, "There is no role %v.", answer.LiteralName(name))
		missing.title = "The server has no role " + answer.ShortName(name)
		missing.fix = answer.PlainText("Correct the user in the application's DATABASE_URL, or create the role.")
		return missing
	}

	shown, quoted := answer.ShortName(role.Name), postgres.PrintableIdent(role.Name)
	newCause := func(title, text, sql string) evidence {
		return evidence{weight: provesCause, title: title, text: answer.PlainText(text), fix: answer.Text{answer.RecommendedStatement(sql)}}
	}
	switch {
	case !role.CanLogin:
		return newCause("The role "+shown+" may not log in", "It exists, but lacks LOGIN.", "ALTER ROLE "+quoted+" LOGIN;")
	case role.SinceExpiry > 0:
		return newCause("The password of "+shown+" expired "+role.SinceExpiry.String()+" ago",
			"The server refuses an expired password, even the right one.", "ALTER ROLE "+quoted+" VALID UNTIL 'infinity';")
	case !role.CanConnect:
		database := postgres.PrintableIdent(i.Facts.Server.Value.Database)
		denied := newCause("The role "+shown+" may not connect to "+i.databaseName(), "It lacks the privilege CONNECT.",
			"GRANT CONNECT ON DATABASE "+database+" TO "+quoted+";")
		denied.weight = excluded // a role of another database on the same server lacks it on purpose
		return denied
	}
	return newEvidence(hasNames, "The role %v exists and may log in. Its password has not expired.", answer.LiteralName(role.Name))
}

func (i inquiry) judgeDatabaseName() evidence {
	name, databases := i.pasted.Names["database"], i.catalogue.Databases
	switch {
	case name == "":
		return newEvidence(excluded, "dbbot connects to the database %v.", answer.LiteralName(i.Facts.Server.Value.Database))
	case slices.Contains(databases, name):
		return newEvidence(hasNames, "This server has %v, so check the host.", answer.LiteralName(name))
	}
	return newEvidence(lacksNames, "This server has %v.", listNames(databases))
}

func (i inquiry) judgeConnectionLimits() evidence {
	if fault := i.Status.Connections.Fault; fault != nil {
		return newUnreadEvidence(fault)
	}

	c := i.Status.Connections.Value
	usage := answer.Textf("%d of %d connections are in use now, %d of them idle.", c.Used, c.UsableSlots(), c.Idle)
	if c.DatabaseLimit > 0 {
		usage = answer.Textf("%v The database uses %d of its %d.", usage, c.InThisDatabase, c.DatabaseLimit)
	}
	for _, limit := range c.RoleLimits {
		if limit.User == i.pasted.Names["role"] {
			return newEvidence(hasNames, "%v uses %d of its %d connections now.", answer.LiteralName(limit.User), limit.Sessions, limit.Limit)
		}
	}

	if problem, found := i.findProblem(checks.ConnectionsTopic); found && len(c.TopClients) > 0 {
		top := c.TopClients[0]
		problem.text = answer.Textf("%v %v has %d.", usage, answer.LiteralName(cmp.Or(top.Application, top.User)), top.Sessions)
		problem.lines = nil
		return problem
	}
	return evidence{weight: excluded, text: usage}
}

func (i inquiry) judgeFreeConnections() evidence {
	if fault := i.Status.Connections.Fault; fault != nil {
		return newUnreadEvidence(fault)
	}

	c := i.Status.Connections.Value
	return newEvidence(excluded, "PostgreSQL itself uses %d of %d connections, %d of them idle.", c.Used, c.UsableSlots(), c.Idle)
}

func (i inquiry) judgeReadOnly() evidence {
	if i.Facts.Server.Value.Replica {
		replica := newEvidence(fitsError, "This server is a replica, which accepts no writes.")
		replica.fix = answer.PlainText("Send writes to the primary. After a failover, correct the application's DATABASE_URL.")
		return replica
	}
	if problem, found := i.findProblem(checks.WritesTopic); found {
		problem.weight, problem.title = provesCause, i.databaseName()+" is set to read-only"
		return problem
	}

	settings := i.findSettings("default_transaction_read_only")
	if len(settings) > 0 {
		readOnly := newEvidence(fitsError, "This is the primary, but it has %v.", listItems(settings, formatSetting))
		if s := settings[0]; s.Role != "" {
			role := postgres.PrintableIdent(s.Role)
			if s.IsLocal {
				role += " IN DATABASE " + postgres.PrintableIdent(i.Facts.Server.Value.Database)
			}
			reset := answer.LiteralSpan("ALTER ROLE " + role + " RESET default_transaction_read_only;")
			readOnly.fix = answer.Textf("If the application must write with this role: %v", reset)
		}
		return readOnly
	}
	return newEvidence(excluded, "This is the primary, and it accepts writes. No role is set to read-only.")
}

func (i inquiry) judgeStorageLimit() evidence {
	size := i.Status.Size
	switch {
	case size.Fault != nil:
		return newUnreadEvidence(size.Fault)
	case size.Value.BranchLimit == 0:
		return newEvidence(lacksNames, "The database has %s, and the server reports no limit.", size.Value.Bytes)
	}

	usage := newEvidence(hasNames, "Its branch uses %s of %s.", size.Value.BranchBytes, size.Value.BranchLimit)
	if _, isNearLimit := i.findProblem(checks.SizeTopic); isNearLimit {
		usage.weight = fitsError
	}
	return usage
}

func (i inquiry) judgeDamage() evidence {
	damage := newEvidence(provesCause, "The error names one of its files.")
	damage.severity = ops.Critical

	switch c := i.catalogue; {
	case c.DamagedIndex != "":
		damage.title = "The index " + plainName(c.DamagedIndex) + " is damaged on the server's disk"
		damage.fix = answer.Textf("%s %v", errorcause.DamagedIndexFix,
			answer.RecommendedStatement("REINDEX INDEX "+c.DamagedIndex+";"))
	case c.DamagedTable != "":
		damage.title = plainName(c.DamagedTable) + " is damaged on the server's disk"
	case c.DamagedDatabase != "":
		damage.weight = fitsError
		damage.title = "A table of the database " + answer.ShortName(c.DamagedDatabase) + " is damaged on the server's disk"
	case i.pasted.Names["file"] != "":
		return newEvidence(lacksNames, "No table here has this file now.")
	default:
		return evidence{}
	}
	return damage
}
