package postgres

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/lazyregexp"
	"github.com/dbbot/dbbot/ops/postgres/connect"
)

// checkDbbotEncryption judges dbbot's own connection. SessionEncrypted describes only the last part of the way if there is a
// pooler.
func (r ReadinessReport) checkDbbotEncryption() ops.Finding {
	f := ops.Finding{
		Topic: connectionTLSTopic, Severity: ops.Warning, Summary: string(r.Encryption),
		Why: "Anyone on the network path can pretend to be the server, and read its answers.",
		Fix: ops.Words("Add sslmode=verify-full to its url, and sslrootcert=… if you have your own certificate authority."),
	}
	switch r.Encryption {
	case SameMachine, FullyVerified:
		return ops.Finding{Topic: f.Topic, Severity: ops.OK, Summary: f.Summary}
	case NotEncrypted:
		f.Severity, f.Why = ops.Critical, "Anyone on the network path can read and change its answers."
	case MaybeEncrypted:
		mayBeEncrypted := r.Settings.Fault != nil || r.Settings.Value.SessionEncrypted || r.Server.Value.Pooled
		if !mayBeEncrypted {
			f.Severity, f.Why = ops.Critical, "Anyone on the network path can read and change its answers."
			f.Summary = string(NotEncrypted)
		}
	}
	return f
}

func checkDurability(s Reading[SafetySettings]) ops.Finding {
	return checkCondition(durabilityTopic, s.Fault, s.Value.Durable, "fsync and full_page_writes are on", ops.Finding{
		Severity: ops.Critical,
		Summary:  "fsync or full_page_writes is off",
		Why:      "After a power failure, the database may be unreadable.",
		Fix: ops.Textf("%v\nThen run sync on its machine, to save what was written before.",
			AlterSystem("fsync = on", "full_page_writes = on")),
	})
}

// checkChecksums reports damage that the server has found, and settings that hide damage.
func (s SafetySettings) checkChecksums() ops.Finding {
	const findDamageFix = "Keep your old backups. Then find the damaged tables with pg_amcheck, and restore them from a backup."
	switch failures := s.ChecksumFailures; {
	case failures.Count > 0:
		databases := NameList{Count: len(failures.Databases), First: failures.Databases}
		return ops.Finding{
			Severity: ops.Critical, StopsCustomers: true,
			Summary: fmt.Sprintf("%s in %s%s", ops.FormatCount(failures.Count, "damaged page"), databases,
				formatAgo(failures.SinceLast, ", the last ")),
			Why: "A disk or memory fault has damaged data. Queries that read it fail.", Fix: ops.Words(findDamageFix),
		}
	case s.ZeroesDamagedPages:
		return ops.Finding{
			Severity: ops.Critical, Summary: "zero_damaged_pages is on",
			Why: "PostgreSQL deletes the rows of damaged pages without an error.", Fix: AlterSystem("zero_damaged_pages = off"),
		}
	case s.Checksums:
		return okFinding("on, no failures counted")
	}
	return ops.Finding{
		Severity: ops.Warning, Summary: "off", Why: "Without checksums, disk damage is found too late or never.",
		Fix: ops.Words("Stop the server, run pg_checksums --enable, which reads every file, and start the server."),
	}
}

func (s SafetySettings) checkTLS() ops.Finding {
	switch {
	case s.SSL:
		return okFinding("on")
	case s.listensLocally():
		return okFinding("off, but it listens only on its own machine")
	}
	return ops.Finding{
		Severity: ops.Warning,
		Summary:  "off, although it listens on " + ops.PrintableName(s.ListenAddresses),
		Why:      "Passwords and rows cross the network unencrypted.",
		Fix: ops.JoinLines(
			ops.Words("First put server.crt and server.key into its data directory. Without them, it does not start again."),
			AlterSystem("ssl = on"),
			ops.Words("Then replace host with hostssl in pg_hba.conf.")),
	}
}

func (s SafetySettings) listensLocally() bool {
	isRemote := func(address string) bool { return !IsLocalHost(strings.TrimSpace(address)) }
	return !slices.ContainsFunc(strings.Split(s.ListenAddresses, ","), isRemote)
}

func (s SafetySettings) checkStatStatements() ops.Finding {
	f := ops.Finding{
		Severity: ops.Warning, Why: "Without it, nobody can see which statements take the most time.",
		Fix: ops.SQL("CREATE EXTENSION pg_stat_statements;"),
	}
	switch {
	case s.HasStatStatements && s.LoadsStatStatements:
		return okFinding("pg_stat_statements is on")
	case s.LoadsStatStatements:
		f.Summary = "pg_stat_statements is loaded, but not created in this database"
	default:
		f.Summary = "pg_stat_statements is not loaded"
		f.Fix = ops.Textf("Add pg_stat_statements to shared_preload_libraries, and restart the server.\n%v", f.Fix)
	}
	return f
}

// checkTimeouts checks that the roles that work in this database have timeouts. A timeout for the whole server would also end
// backups, which may take hours. lock_timeout is not checked: it matters only for schema changes, dbbot's migrations set their own,
// and statement_timeout ends all others.
func (s SafetySettings) checkTimeouts() ops.Finding {
	var fixes []string
	hiddenTimeout := ""
	timeoutsByRoles := map[string][]string{} // the missing timeouts, by the names of the roles that lack them
	for _, t := range s.Timeouts {
		if t.HiddenRoles > 0 {
			hiddenTimeout = t.Name
		}
		if t.RolesWithout.Count > 0 {
			roles := t.RolesWithout.String()
			timeoutsByRoles[roles] = append(timeoutsByRoles[roles], timeoutSubjects[t.Name])
		}
		for _, role := range t.RolesWithout.First {
			fixes = append(fixes, fmt.Sprintf("ALTER ROLE %s IN DATABASE %s SET %s = '%s';", role, s.Database, t.Name, suggestedTimeouts[t.Name]))
		}
	}
	var missing []string
	for _, roles := range slices.Sorted(maps.Keys(timeoutsByRoles)) {
		missing = append(missing, "none for "+strings.Join(timeoutsByRoles[roles], " and ")+" of "+roles)
	}
	switch {
	case len(missing) > 0:
		return ops.Finding{
			Severity: ops.Warning, Summary: strings.Join(missing, ", "), Fix: ops.SQL(fixes...),
			Why: "One forgotten transaction or endless query can block everyone. Start longer jobs with SET statement_timeout = 0.",
		}
	case hiddenTimeout != "":
		return ops.Finding{
			Severity: ops.Unknown, Summary: "dbbot has a " + hiddenTimeout + " of its own, which hides the server's",
			Fix: ops.Words("Remove it from dbbot's url and role. dbbot limits its own queries anyway."),
		}
	}
	return okFinding("set for all roles here")
}

var timeoutSubjects = map[string]string{"statement_timeout": "statements", "idle_in_transaction_session_timeout": "idle transactions"}

// suggestedTimeouts are reasonable first values. They are dbbot's own choice.
var suggestedTimeouts = map[string]string{"statement_timeout": "60s", "idle_in_transaction_session_timeout": "60s"}

// maxUnpooledConnections is the number of sessions from which a server needs a pooler, because the sessions themselves use up
// its resources. The value is PgHero's.
const maxUnpooledConnections = 500

func (c Connections) checkPoolerNeed(t Thresholds, isPooled bool) ops.Finding {
	usedPercent := percent(int64(c.Used), int64(c.UsableSlots()))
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

func (l LoginRoles) checkSuperusers() ops.Finding {
	switch {
	case l.Superusers.Count > 0:
		return ops.Finding{
			Severity: ops.Warning, Summary: "other superusers with login: " + l.Superusers.String(),
			Why: "Anyone with one of their passwords controls all databases and the machine.",
			Fix: l.Superusers.formatEach("ALTER ROLE %s NOSUPERUSER;"),
		}
	case l.ServerAccess.Count > 0:
		return ops.Finding{
			Severity: ops.Warning, Summary: l.ServerAccess.String() + " can run programs or write files on the server",
			Why: "This equals superuser rights.",
			Fix: l.ServerAccess.fixSQL(),
		}
	}
	return okFinding("only the first one")
}

func (l LoginRoles) checkPasswordExpiry() ops.Finding {
	switch {
	case l.ExpiringPasswords.Count > 0:
		return ops.Finding{
			Severity: ops.Warning, Summary: "within two weeks that of " + l.ExpiringPasswords.String() + " ends",
			Why: "After that, the role cannot log in.",
			Fix: ops.JoinLines(l.ExpiringPasswords.formatEach("ALTER ROLE %s VALID UNTIL 'infinity';"),
				ops.Words("Or set a new password with a later expiry.")),
		}
	case l.ExpiredPasswords.Count > 0:
		return ops.Finding{
			Severity: ops.Warning, Summary: "that of " + l.ExpiredPasswords.String() + " has ended",
			Why: "Either the role is unused, or someone cannot log in and needs a later expiry.",
			Fix: ops.JoinLines(l.ExpiredPasswords.formatEach("ALTER ROLE %s NOLOGIN;"),
				ops.Words("Or VALID UNTIL 'infinity', if someone needs the role.")),
		}
	case l.NeverExpiringCount > 0:
		return okFinding("none has expired, and %s never will", ops.FormatCount(l.NeverExpiringCount, "role"))
	}
	return okFinding("none has expired")
}

// checkPasswordHashes judges the stored passwords if dbbot's role may see them, otherwise the setting for new passwords. The title
// says which of them.
func checkPasswordHashes(passwords Reading[NameList], settings Reading[SafetySettings]) ops.Finding {
	fix := AlterSystem("password_encryption = 'scram-sha-256'")
	const why = "Anyone who gets such a hash can log in with it."
	if passwords.Fault == nil && passwords.Value.Count > 0 {
		return ops.Finding{
			Topic: storedPasswordsTopic, Severity: ops.Warning, Summary: "MD5 for " + passwords.Value.String(), Why: why,
			Fix: ops.Textf("%v\nThen give each a new password: \\password in psql.", fix),
		}
	}
	return CheckReading(passwordHashesTopic, settings, func(v SafetySettings) ops.Finding {
		if v.PasswordEncryption == "scram-sha-256" {
			return okFinding("%s", v.PasswordEncryption)
		}
		return ops.Finding{Severity: ops.Warning, Summary: "MD5", Why: why, Fix: fix}
	})
}

func (r ReaderRole) checkExcessRights(user, database string) ops.Finding {
	var rights []string
	if r.IsSuperuser {
		rights = []string{"is a superuser"}
	} else {
		if len(r.Attributes) > 0 {
			rights = append(rights, "has "+strings.Join(r.Attributes, ", "))
		}
		if r.OwnsObjects {
			rights = append(rights, "owns objects here")
		} else if r.CanWrite {
			rights = append(rights, "can write to tables")
		}
	}
	if len(rights) == 0 {
		return okFinding("%s can only read", ops.PrintableName(user))
	}
	return ops.Finding{
		Severity: ops.Warning, Summary: "the monitoring role " + ops.PrintableName(user) + " " + strings.Join(rights, ", "),
		Why: "For reading, pg_monitor is enough.", Fix: ops.Code("/db setup " + database),
		FixCall: &ops.CommandCall{Path: "setup", Args: ops.Args{"database": database}},
	}
}

// repairIndexSQL returns the statement that repairs an invalid index. name must be quoted for SQL.
func repairIndexSQL(name string) string {
	if isReindexLeftover(name) {
		return "DROP INDEX CONCURRENTLY " + name + ";"
	}
	return "REINDEX INDEX CONCURRENTLY " + name + ";"
}

// isReindexLeftover reports whether a failed REINDEX CONCURRENTLY left the index behind. The original index is still there
// (PostgreSQL manual, REINDEX).
func isReindexLeftover(name string) bool {
	name = strings.TrimRight(name, `0123456789"`)
	return strings.HasSuffix(name, "_ccnew") || strings.HasSuffix(name, "_ccold")
}

// releasesKnownAsOf is the date of the list below. Each answer shows it, because an old dbbot does not know the newest
// releases.
const releasesKnownAsOf = "December 2026"

// majorRelease is a major version, with its newest minor release and the day on which its support ends.
type majorRelease struct {
	newestMinor int
	supportEnd  time.Time
}

// releases are the major versions. The ends of support are from postgresql.org/support/versioning. The minor releases are
// those of 12 November 2026, when all major versions up to 18 got one (18 had skipped one), and 19.0.
var releases = map[int]majorRelease{
	10: {23, utcDate(2022, time.November, 10)},
	11: {22, utcDate(2023, time.November, 9)},
	12: {22, utcDate(2024, time.November, 21)},
	13: {23, utcDate(2025, time.November, 13)},
	14: {25, utcDate(2026, time.November, 12)},
	15: {20, utcDate(2027, time.November, 11)},
	16: {16, utcDate(2028, time.November, 9)},
	17: {12, utcDate(2029, time.November, 8)},
	18: {7, utcDate(2030, time.November, 14)},
	19: {0, utcDate(2031, time.November, 13)},
}

func utcDate(year int, month time.Month, day int) time.Time {
	return time.Date(year, month, day, 0, 0, 0, 0, time.UTC)
}

// upgradeNoticePeriod is how long before the end of support dbbot advises to upgrade. The value is dbbot's own choice.
const upgradeNoticePeriod = 183 * 24 * time.Hour

// versionNumber matches "15.18", or a test version such as "19rc1", which has no minor number.
var versionNumber = lazyregexp.New(`^\d+(?:\.(\d+)|beta\d+|rc\d+)`)

// checkVersion compares a version such as "15.18 (Debian …)" with the known releases.
func checkVersion(version string, now time.Time) ops.Finding {
	const upgradeFix = "Plan the upgrade to a newer major version: pg_upgrade, or a dump and a restore."
	f := ops.Finding{Topic: versionTopic, Severity: ops.OK}
	major := majorVersion(version)
	match := versionNumber.FindStringSubmatch(version)
	release, isKnown := releases[major]
	if !isKnown || match == nil {
		f.Severity = ops.Unknown
		f.Summary = fmt.Sprintf("PostgreSQL %s is newer than dbbot's list of %s", ops.PrintableName(version), releasesKnownAsOf)
		f.Fix = ops.Words("Check https://www.postgresql.org/support/versioning/, and update dbbot.")
		return f
	}
	minor, _ := strconv.Atoi(match[1]) // fails only for a test version
	name, isTestVersion := "PostgreSQL "+match[0], match[1] == ""
	supportEnd := release.supportEnd.Format("January 2006")
	f.Summary = name + ", supported until " + supportEnd
	switch {
	case now.After(release.supportEnd):
		f.Severity, f.Summary = ops.Critical, name+" has had no support since "+supportEnd
		f.Fix = ops.Words(upgradeFix)
		f.Why = "New bugs and security holes are no longer fixed in this version."
	case isTestVersion:
		f.Severity, f.Summary = ops.Warning, name+" is a test version"
		f.Why = "Betas and release candidates are not meant for production."
		f.Fix = ops.Textf("Upgrade to the newest %d.x. This may need pg_upgrade, or a dump and a restore.", major)
	case minor < release.newestMinor:
		f.Severity = ops.Warning
		f.Summary = fmt.Sprintf("%s is old: %d.%d is available (%s)", name, major, release.newestMinor, releasesKnownAsOf)
		f.Why = "Minor releases only fix bugs, such as security holes and data loss."
		f.Fix = ops.Textf("Install the newest %d.x and restart the server. No dump is needed.", major)
	case now.Add(upgradeNoticePeriod).After(release.supportEnd):
		f.Severity, f.Fix = ops.Warning, ops.Words(upgradeFix)
		f.Why = "After that, security holes are no longer fixed."
	default:
		f.Summary += ", the newest of " + releasesKnownAsOf
	}
	return f
}

// CheckNewLogins says in f how many slots are used, and warns if few are left or if some roles cannot log in.
func (c Connections) CheckNewLogins(f *ops.Finding, t Thresholds) {
	f.Summary = fmt.Sprintf("%d of %d used", c.Used, c.UsableSlots())
	if share := percent(int64(c.Used), int64(c.UsableSlots())); share >= t.ConnectionsWarning {
		f.Severity, f.Why, f.Fix = ops.Warning, "When none is free, nobody else can connect.", ops.Words(connect.NoSlotLeftHint)
	}
	c.judgeExpiredLogins(f)
	c.judgeShutOutLogins(f)
}
