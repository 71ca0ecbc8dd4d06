package checks

import (
	"slices"
	"strings"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/status/postgres"
)

// checkDbbotEncryption judges dbbot's own connection. SessionEncrypted describes only the last part of the way if there is a
// pooler.
func checkDbbotEncryption(r postgres.ReadinessReport) ops.Finding {
	f := ops.Finding{
		Topic: connectionTLSTopic, Severity: ops.Warning, Summary: string(r.Encryption),
		Why: "Anyone on the network path can pretend to be the server, and read its answers.",
		Fix: ops.Words("Add sslmode=verify-full to its url, and sslrootcert=… if you have your own certificate authority."),
	}
	switch r.Encryption {
	case postgres.SameMachine, postgres.FullyVerified:
		return ops.Finding{Topic: f.Topic, Severity: ops.OK, Summary: f.Summary}
	case postgres.NotEncrypted:
		f.Severity, f.Why = ops.Critical, "Anyone on the network path can read and change its answers."
	case postgres.MaybeEncrypted:
		mayBeEncrypted := r.Settings.Fault != nil || r.Settings.Value.SessionEncrypted || r.Server.Value.Pooled
		if !mayBeEncrypted {
			f.Severity, f.Why = ops.Critical, "Anyone on the network path can read and change its answers."
			f.Summary = string(postgres.NotEncrypted)
		}
	}
	return f
}

func checkTLS(s postgres.SafetySettings) ops.Finding {
	switch {
	case s.SSL:
		return okFinding("on")
	case listensLocally(s):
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

func listensLocally(s postgres.SafetySettings) bool {
	isRemote := func(address string) bool { return !postgres.IsLocalHost(strings.TrimSpace(address)) }
	return !slices.ContainsFunc(strings.Split(s.ListenAddresses, ","), isRemote)
}

func checkSuperusers(l postgres.LoginRoles) ops.Finding {
	switch {
	case l.Superusers.Count > 0:
		return ops.Finding{
			Severity: ops.Warning, Summary: "other superusers with login: " + l.Superusers.String(),
			Why: "Anyone with one of their passwords controls all databases and the machine.",
			Fix: formatSQLForEach(l.Superusers, "ALTER ROLE %s NOSUPERUSER;"),
		}
	case l.ServerAccess.Count > 0:
		return ops.Finding{
			Severity: ops.Warning, Summary: l.ServerAccess.String() + " can run programs or write files on the server",
			Why: "This equals superuser rights.",
			Fix: joinFixes(l.ServerAccess),
		}
	}
	return okFinding("only the first one")
}

func checkPasswordExpiry(l postgres.LoginRoles) ops.Finding {
	switch {
	case l.ExpiringPasswords.Count > 0:
		return ops.Finding{
			Severity: ops.Warning, Summary: "within two weeks that of " + l.ExpiringPasswords.String() + " ends",
			Why: "After that, the role cannot log in.",
			Fix: ops.JoinLines(formatSQLForEach(l.ExpiringPasswords, "ALTER ROLE %s VALID UNTIL 'infinity';"),
				ops.Words("Or set a new password with a later expiry.")),
		}
	case l.ExpiredPasswords.Count > 0:
		return ops.Finding{
			Severity: ops.Warning, Summary: "that of " + l.ExpiredPasswords.String() + " has ended",
			Why: "Either the role is unused, or someone cannot log in and needs a later expiry.",
			Fix: ops.JoinLines(formatSQLForEach(l.ExpiredPasswords, "ALTER ROLE %s NOLOGIN;"),
				ops.Words("Or VALID UNTIL 'infinity', if someone needs the role.")),
		}
	case l.NeverExpiringCount > 0:
		return okFinding("none has expired, and %s never will", ops.FormatCount(l.NeverExpiringCount, "role"))
	}
	return okFinding("none has expired")
}

// checkPasswordHashes judges the stored passwords if dbbot's role may see them, otherwise the setting for new passwords. The title
// says which of them.
func checkPasswordHashes(passwords postgres.Reading[postgres.NameList], settings postgres.Reading[postgres.SafetySettings]) ops.Finding {
	fix := AlterSystem("password_encryption = 'scram-sha-256'")
	const why = "Anyone who gets such a hash can log in with it."
	if passwords.Fault == nil && passwords.Value.Count > 0 {
		return ops.Finding{
			Topic: storedPasswordsTopic, Severity: ops.Warning, Summary: "MD5 for " + passwords.Value.String(), Why: why,
			Fix: ops.Textf("%v\nThen give each a new password: \\password in psql.", fix),
		}
	}
	return CheckReading(passwordHashesTopic, settings, func(v postgres.SafetySettings) ops.Finding {
		if v.PasswordEncryption == "scram-sha-256" {
			return okFinding("%s", v.PasswordEncryption)
		}
		return ops.Finding{Severity: ops.Warning, Summary: "MD5", Why: why, Fix: fix}
	})
}

func checkExcessRights(r postgres.ReaderRole, user, database string) ops.Finding {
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
		Severity: ops.Warning,
		Summary:  "dbbot reads as " + ops.PrintableName(user) + ", which " + strings.Join(rights, ", "),
		Why:      "For reading, pg_monitor is enough.", Fix: ops.Code("/db setup " + database),
		FixCall: &ops.CommandCall{Path: "setup", Args: ops.Args{"database": database}},
	}
}
