package connect

import (
	"cmp"
	"errors"
	"net"
	"slices"
	"strings"

	"github.com/jackc/pgerrcode"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/lazyregexp"
	"github.com/dbbot/dbbot/ops/pg/errorcause"
	"github.com/dbbot/dbbot/ops/text/hostvar"
)

// tokenRefused replaces the code of a refused login if dbbot has sent a token of IAM.
const tokenRefused = "token refused"

// These errors of pgconn are no refusals.
const (
	tlsNotOffered      = "TLS not offered"
	isReadOnly         = "read only"
	wantsClearPassword = "wants a password in clear"
)

// NoSlotLeftHint is the hint if a server accepts no more connections.
const NoSlotLeftHint = "End idle sessions, put a connection pooler in front of the applications, or raise max_connections. dbbot keeps its own connection open."

// ErrorTexts explains why there is no connection, by RefusalCode and ops.ConnectionFailureCode. The messages continue a sentence that
// begins with the name of the database. {role} stands for the role, and {url} for the setting with the URL.
var ErrorTexts = ops.ErrorTexts[string]{
	pgerrcode.InvalidPassword: {
		"refused dbbot's password",
		"Set the password of role {role} in {url}, or ALTER ROLE {role} PASSWORD …",
	},
	pgerrcode.InvalidAuthorizationSpecification: {
		"refuses dbbot's login",
		"Check that role {role} has LOGIN, and a line in pg_hba.conf for dbbot's address. Without TLS, try sslmode=require.",
	},
	pgerrcode.ObjectNotInPrerequisiteState: {
		"accepts no connections",
		"Unless a restore is running, connect to another database and run ALTER DATABASE … ALLOW_CONNECTIONS true.",
	},
	pgerrcode.InvalidCatalogName: {
		"has no database of the configured name",
		"Correct the name at the end of {url}, or CREATE DATABASE.",
	},
	pgerrcode.InsufficientPrivilege: {"does not let dbbot connect to this database", "GRANT CONNECT ON DATABASE … TO {role};"},
	pgerrcode.TooManyConnections:    {"has no free connections", NoSlotLeftHint},
	pgerrcode.AdminShutdown:         {"was shut down or ended dbbot's session", "Try again in a moment."},
	pgerrcode.CrashShutdown: {
		"is restarting after a crash",
		"PostgreSQL tries to recover by itself. Check the server's log.",
	},
	pgerrcode.DatabaseDropped: {
		"has been dropped",
		"If it was renamed or created again, correct the name at the end of {url}.",
	},
	pgerrcode.IdleSessionTimeout: {
		"ended dbbot's session because it was idle",
		"Try again. Role {role} has an idle_session_timeout.",
	},
	pgerrcode.CannotConnectNow: {
		"is starting up, shutting down or recovering",
		"Try again in a moment. The server's log shows a long recovery.",
	},
	pgerrcode.InvalidParameterValue: {
		"does not accept the value of a setting in its URL",
		"Correct the part after the ? in {url}. The server's log names the setting.",
	},
	pgerrcode.ProtocolViolation: {
		"does not understand the connection's settings",
		"With a pooler, remove options and unusual parameters from {url}.",
	},
	errorcause.UnknownRole: {
		"does not know dbbot's role",
		"Correct the user in {url}, or CREATE ROLE {role} LOGIN PASSWORD … A pooler has its own list of users.",
	},
	errorcause.PoolerLimitReached: {
		"has no free connections in its pooler",
		"End idle clients, or raise max_client_conn or the pool size in the pooler.",
	},
	errorcause.PoolerWithoutServer: {
		"has a pooler that cannot reach its server",
		"Is PostgreSQL up, and does the pooler have the right address and password? Check the pooler's log.",
	},
	tokenRefused: {
		"refused dbbot's login by IAM",
		"GRANT rds_iam TO {role}; and let dbbot's IAM policy allow rds-db:connect for the server's resource id and this role: " +
			"https://docs.aws.amazon.com/AmazonRDS/latest/UserGuide/UsingWithRDS.IAMDBAuth.IAMPolicy.html",
	},
	errorcause.RoleLimitReached: {
		"has no free connections for dbbot's role",
		"That role has its own limit: " +
			"end its idle sessions, or ALTER ROLE {role} CONNECTION LIMIT …;",
	},
	errorcause.DatabaseLimitReached: {
		"has reached its own connection limit",
		"This database has its own limit: " +
			"end its idle sessions, or ALTER DATABASE … CONNECTION LIMIT …;",
	},
	errorcause.QuotaExceeded: {
		"has used up its provider's quota",
		"Upgrade the plan, or wait for the next billing period: " +
			"until then nobody can connect, including the applications.",
	},
	errorcause.ComputeDisabled: {"is switched off at its provider", "Enable its compute in the provider's console."},
	errorcause.UnknownToProvider: {
		"is not known to its provider",
		"Its project or branch is paused or deleted, or {url} has a wrong host or user: " +
			"copy the address from the provider's console again.",
	},
	errorcause.TooManyFailedLogins: {
		"refuses all logins for some minutes, after too many failed ones",
		"Find the wrong password, here or in the applications, and wait.",
	},
	pgerrcode.DiskFull:    {"has no disk space left", "Free space on its disk first. Nothing else will help."},
	pgerrcode.OutOfMemory: {"has no memory left", "Find the session or the setting that uses it."},

	ops.UnknownAuthority: {"has a certificate from an unknown authority", "Set sslrootcert in the URL to the authority's certificate."},
	ops.OtherHostName:    {"has a certificate for another host name", "Use the host name in the certificate."},
	ops.InvalidDate:      {"has a certificate that is not valid today", "Renew the server's certificate, or set the clock."},
	ops.NoTLS:            {"does not use TLS at that port", "Correct the port, or the sslmode of the URL."},
	tlsNotOffered: {
		"does not offer TLS",
		"Turn on ssl at the server, and add sslmode=verify-full and sslrootcert to {url}. " +
			"To connect without encryption, set sslmode=disable.",
	},
	wantsClearPassword: {
		"asks for the password in clear, but its certificate is not verified",
		"dbbot has not sent it. Add sslmode=verify-full to {url}, and sslrootcert with the authority's certificate " +
			"unless that is a public one.",
	},
	ops.HostNotFound: {
		"cannot be found: the host in its URL has no address",
		"Correct the host name, or check DNS on dbbot's machine.",
	},
	ops.LookupFailed:      {"cannot be found: DNS does not answer", "Check DNS on dbbot's machine."},
	ops.ConnectionRefused: {"is unreachable: nothing listens at the address in its URL", "Start PostgreSQL, or correct host and port."},
	ops.SocketNotFound:    {"is unreachable: its socket file does not exist", "Start PostgreSQL, or correct the directory in the URL."},
	ops.NoRoute:           {"is unreachable: there is no route to it", "Check network and firewall between dbbot and the server."},
	ops.NoAnswer:          {"does not answer", "Is the machine up or overloaded, and do firewall and network allow dbbot?"},
	ops.ConnectionClosed:  {"closed the connection", "Did the server restart? Does another program use that port?"},
	isReadOnly:            {"is a replica, or read-only", "Set its URL to the primary."},
	"":                    {"could not be read", "dbbot's log has the cause."},
}

// ambiguousCodes stand for several refusals, which only their texts tell apart. PgBouncer up to 1.18 uses 08P01 for everything,
// also for errors of the server behind it. Neon's proxy and Supabase's pooler use XX000. Poolers do not translate their messages.
var ambiguousCodes = []string{
	pgerrcode.InvalidAuthorizationSpecification, pgerrcode.ProtocolViolation, pgerrcode.TooManyConnections, pgerrcode.InternalError,
}

// limitsByRoutine tells the connection limits apart if the server translates its messages.
var limitsByRoutine = map[string]string{"InitializeSessionUserId": errorcause.RoleLimitReached, "CheckMyDatabase": errorcause.DatabaseLimitReached}

// RefusalCode returns the SQLSTATE of the server's or pooler's error, or the refusal that errorcause finds in its text. It is
// empty for all other errors.
func RefusalCode(err error) string {
	refusal, ok := errors.AsType[*pgconn.PgError](err)
	if !ok {
		return ""
	}
	if !slices.Contains(ambiguousCodes, refusal.Code) {
		return refusal.Code
	}

	if limit, isLimit := limitsByRoutine[refusal.Routine]; isLimit && refusal.Code == pgerrcode.TooManyConnections {
		return limit
	}
	if known, _ := errorcause.Find(refusal.Message); known.Kind != nil {
		return cmp.Or(known.Refusal, refusal.Code)
	}
	return refusal.Code
}

// IsLoginRefused reports whether the server answers, but does not accept dbbot's role. Applications may still work then.
func IsLoginRefused(err error) bool {
	refusal, ok := errors.AsType[*pgconn.PgError](err)
	isDeniedStatement := ok && refusal.Code == pgerrcode.InsufficientPrivilege && refusal.SeverityUnlocalized == "ERROR"
	if isDeniedStatement {
		return false
	}

	return slices.Contains([]string{
		pgerrcode.InvalidPassword, pgerrcode.InvalidAuthorizationSpecification, pgerrcode.InsufficientPrivilege, errorcause.UnknownRole,
	}, RefusalCode(err))
}

// IsLostConnection reports whether a statement has failed because its session has ended or does not answer.
func IsLostConnection(err error) bool {
	if refusal, ok := errors.AsType[*pgconn.PgError](err); ok {
		return refusal.SeverityUnlocalized == "FATAL" || refusal.SeverityUnlocalized == "PANIC"
	}
	_, isNetworkError := errors.AsType[net.Error](err)
	return isNetworkError || errors.Is(err, pgconn.ErrConnClosed) || ops.ConnectionFailureCode(err) != ""
}

func IsLockTimeout(err error) bool { return SQLState(err) == pgerrcode.LockNotAvailable }

// SQLState returns the SQLSTATE of a server's error, and an empty string for any other error.
func SQLState(err error) string {
	if refused, ok := errors.AsType[*pgconn.PgError](err); ok {
		return refused.Code
	}
	return ""
}

// placeholderPassword matches the placeholders of example addresses, also if somebody wrote the password between the brackets. A real
// password may look the same, so dbbot mentions it only after a refused login and never refuses the address because of it.
var placeholderPassword = lazyregexp.New(`(?i)^(?:\[.*\]|<.*>|your[ _-]?password|[*•]{3,}|\{+.*\}+|\$\{?[a-z_]+\}?)$`)

func (o Options) hasPlaceholderPassword() bool {
	a, fault := ParseAddress(o.URL)
	return fault == nil && placeholderPassword.MatchString(a.Password())
}

// ExplainError says why there is no connection or why it ended. An *ops.Error stays unchanged.
func (o Options) ExplainError(err error) *ops.Error {
	if explained, ok := errors.AsType[*ops.Error](err); ok {
		return explained
	}
	if errors.Is(err, ErrPooled) {
		return o.PooledError()
	}
	newError := func(means, fix string) *ops.Error {
		return &ops.Error{Message: ops.PrintableName(o.DisplayName) + " " + means + ".", Hint: fix, Cause: err}
	}
	if refused, ok := errors.AsType[*settingError](err); ok && SQLState(err) != "" {
		return newError("does not accept the setting "+ops.PrintableName(refused.name)+" of its URL", "Correct its value, or remove it.")
	}
	code := cmp.Or(RefusalCode(err), connectionFailureCode(err))
	if code == pgerrcode.InvalidPassword || code == pgerrcode.InvalidAuthorizationSpecification {
		if a, fault := ParseAddress(o.URL); fault == nil && a.UsesIAMToken() {
			code = tokenRefused
		}
	}
	text, isKnown := ErrorTexts[code]
	if !isKnown {
		return newError("refused the connection (SQLSTATE "+SQLState(err)+")", "Check dbbot's log for the server's message.")
	}
	fix := o.fillHint(text.Hint)
	switch {
	case code == pgerrcode.InvalidPassword && o.hasPlaceholderPassword():
		fix = "It looks like a placeholder, or still has its brackets: write only the password. Otherwise: " + fix
	case code == pgerrcode.InvalidPassword && o.isLoginOfConfiguredDatabase():
		fix = "To store a new password, run `dbbot init` on dbbot's server. At a host such as Fly, change " +
			hostvar.DatabaseURL + " or " + hostvar.StagingURL + ". Otherwise: " + fix
	case code == ops.UnknownAuthority, code == wantsClearPassword:
		fix += o.authorityHint()
	}
	return newError(text.Message, fix)
}

// isLoginOfConfiguredDatabase reports whether `dbbot init` can have written the URL.
func (o Options) isLoginOfConfiguredDatabase() bool {
	settings := []string{"url", "migrate_url", "backup_url", "restore_url", "query_url"}
	return slices.Contains(settings, o.URLSetting)
}

func connectionFailureCode(err error) string {
	code := cmp.Or(TLSRefusalCode(err), ops.ConnectionFailureCode(err))
	if code == "" && errors.Is(err, pgconn.ErrReadOnlyConnection) {
		return isReadOnly
	}
	return code
}

// TLSRefusalCode returns a code of ErrorTexts if dbbot has refused a server that lacks TLS or a verified certificate.
func TLSRefusalCode(err error) string {
	switch text := err.Error(); { // pgconn has no types for these errors
	case strings.Contains(text, `requirement "`+noClearPassword+`" failed`):
		return wantsClearPassword
	case strings.Contains(text, "server refused TLS connection"):
		return tlsNotOffered
	case errors.Is(err, errUnencrypted) && ops.ConnectionFailureCode(err) == "":
		return tlsNotOffered
	}
	return ""
}

const supabaseAuthoritySource = "Download Supabase's certificate under SSL configuration: https://supabase.com/dashboard/project/_/database/settings"

// authoritySources has managed services that use their own certificate authority, and says where to find its certificate.
var authoritySources = map[string]string{
	".rds.amazonaws.com": "Amazon's certificate: https://truststore.pki.rds.amazonaws.com/global/global-bundle.pem",
	".supabase.com":      supabaseAuthoritySource,
	".supabase.co":       supabaseAuthoritySource,
}

func (o Options) authorityHint() string {
	if address, fault := ParseAddress(o.URL); fault == nil {
		for host, source := range authoritySources {
			if strings.HasSuffix(strings.ToLower(address.Host), host) {
				return " " + source + "."
			}
		}
	}
	return ""
}

// fillHint replaces {role} by the role and {url} by the name of the setting.
func (o Options) fillHint(hint string) string {
	role := "of the URL"
	if address, fault := ParseAddress(o.URL); fault == nil {
		role = ops.PrintableName(QuoteIdent(address.User))
	}
	return strings.NewReplacer("{role}", role, "{url}", cmp.Or(o.URLSetting, "the URL")).Replace(hint)
}

// AddressFault says why a text is not the address of a PostgreSQL database. It never quotes the text, because every part of it may belong
// to the password.
type AddressFault struct {
	Problem string // continues a sentence that begins with the name of the setting: "is in quotation marks"
	Fix     string
}

// ErrorFor returns the fault as an error about a setting, such as "The url of orders".
func (a *AddressFault) ErrorFor(setting string) *ops.Error {
	return &ops.Error{Message: setting + " " + a.Problem + ".", Hint: a.Fix}
}

// addressFormHint explains the form of an address.
const addressFormHint = "Write postgres://user:password@host:5432/name. In user and password, write special characters as % and two hex digits: " +
	"%40 for @, %2F for /, %3A for :."

var (
	notAnAddress   = &AddressFault{"is not the address of a PostgreSQL database", addressFormHint}
	semicolonForm  = &AddressFault{"has the form of .NET or PDO, with semicolons", addressFormHint}
	invalidPercent = &AddressFault{"has a % that is not followed by two hex digits", "In the user or password, write %25 for %."}
)
