package postgres

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/jackc/pgerrcode"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/lazyregexp"
	"github.com/dbbot/dbbot/ops/postgres/ask"
	"github.com/dbbot/dbbot/ops/postgres/connect"
)

// diagnoseTimeout limits a whole diagnosis. The steps that were finished by then are shown.
const diagnoseTimeout = 1900 * time.Millisecond

type Diagnosis struct {
	Target ops.Target
	At     time.Time
	Took   time.Duration
	Steps  []DiagnosisStep // up to and including the first one that fails
	Cause  *ops.Error      // why the database cannot be reached, and the fix; nil if nothing is wrong
}

// DiagnosisStep is the finding of one step, such as DNS or Login.
type DiagnosisStep struct {
	ops.Finding
	Took time.Duration
}

// Diagnose connects to a database anew, step by step, and says which step fails. It never fails itself, and never takes longer
// than two seconds or ctx.
func (r *Reader) Diagnose(ctx context.Context, name string) Diagnosis {
	d, known := r.databases[name]
	if !known {
		return Diagnosis{Target: ops.Target{Database: name}, At: time.Now(), Cause: unknownDatabaseError(name)}
	}
	return runDiagnosis(ctx, d.Target, d.conns.Reader, func(ctx context.Context, run *diagnosisRun) {
		run.readsMigrations = d.MigrationTool != "" && d.conns.Owner == nil
		if run.checkNetwork(ctx) {
			run.checkLoginAndSession(ctx, d.Thresholds)
		}
	})
}

// runDiagnosis runs check with a new connection. A connection that is open already may work long after the server has
// stopped accepting new ones.
func runDiagnosis(ctx context.Context, target ops.Target, l *ask.Conn, check func(context.Context, *diagnosisRun)) Diagnosis {
	ctx, cancel := context.WithTimeout(ctx, diagnoseTimeout)
	defer cancel()
	start := time.Now()
	run := &diagnosisRun{Conn: l.CloneUnconnected()}
	check(ctx, run)
	return Diagnosis{Target: target, At: start, Took: time.Since(start), Steps: run.steps, Cause: run.cause}
}

type diagnosisRun struct {
	*ask.Conn
	readsMigrations bool // the connection must also be able to read the migration history
	steps           []DiagnosisStep
	cause           *ops.Error
}

// runStep runs one check, appends its finding to the steps and reports whether the diagnosis can go on. It explains the
// check's error in the same words as the rest of dbbot.
func (d *diagnosisRun) runStep(title string, check func(*ops.Finding) error) (succeeded bool) {
	start := time.Now()
	finding := ops.Finding{Title: title, Severity: ops.OK}
	err := check(&finding)
	if err != nil {
		fault, isExplained := errors.AsType[*ops.Error](err)
		if !isExplained {
			fault = d.ExplainError(err)
		}
		d.failStep(&finding, fault)
	}
	d.steps = append(d.steps, DiagnosisStep{Finding: finding, Took: time.Since(start)})
	return err == nil
}

func (d *diagnosisRun) failStep(f *ops.Finding, fault *ops.Error) {
	d.cause = fault
	f.Severity, f.Summary, f.Fix = ops.Critical, cmp.Or(f.Summary, "failed at this step"), fault.Hint
}

// stepByRefusal names the step that fails for each code with which a server refuses a connection. All other codes belong
// to the step Login.
var stepByRefusal = map[string]string{
	pgerrcode.InvalidCatalogName:    "Database",
	pgerrcode.InsufficientPrivilege: "Rights",
	pgerrcode.TooManyConnections:    "Connections",
	connect.PoolerLimitReached:      "Connections",
	connect.RoleLimitReached:        "Connections",
	connect.DatabaseLimitReached:    "Connections",
	connect.PoolerWithoutServer:     "Pooler",
	pgerrcode.AdminShutdown:         "Server",
	pgerrcode.CrashShutdown:         "Server",
	pgerrcode.CannotConnectNow:      "Server",
	pgerrcode.DiskFull:              "Server",
	pgerrcode.OutOfMemory:           "Server",
}

// checkLoginAndSession logs in as dbbot does and then checks the session. The time until the server has accepted the password counts for
// the step Login, the rest for the step Database.
func (d *diagnosisRun) checkLoginAndSession(ctx context.Context, t Thresholds) {
	start := time.Now()
	loggedInAt := d.recordLoginTime()
	_, err := d.Connect(ctx)
	took := time.Since(start)
	if at := loggedInAt.Load(); at != nil {
		login := ops.Finding{Title: "Login", Severity: ops.OK, Summary: "as " + ops.PrintableName(d.Driver.User)}
		loginTook := at.Sub(start)
		d.steps = append(d.steps, DiagnosisStep{Finding: login, Took: loginTook})
		took -= loginTook
	}
	if err != nil {
		failed := ops.Finding{Title: cmp.Or(stepByRefusal[connect.RefusalCode(err)], "Login")}
		d.failStep(&failed, d.ExplainError(err))
		d.steps = append(d.steps, DiagnosisStep{Finding: failed, Took: took})
		return
	}
	defer d.Close()
	database := ops.Finding{Title: "Database", Severity: ops.OK, Summary: ops.PrintableName(d.Driver.Database)}
	d.steps = append(d.steps, DiagnosisStep{Finding: database, Took: took})
	d.checkRightsPoolerAndSlots(ctx, t)
}

type sessionReadings struct {
	Server            Reading[Server]
	Connections       Reading[Connections]
	WriteMode         Reading[writeMode]
	MissingPrivileges Reading[[]SetupStep] // grants that dbbot's role would need to see everything
}

type writeMode struct {
	ReadOnly bool   `json:"read_only"`
	Source   string `json:"source"` // source of the setting default_transaction_read_only: default, user, client …
}

func (d *diagnosisRun) checkRightsPoolerAndSlots(ctx context.Context, t Thresholds) {
	var readings sessionReadings
	queries := toAskDirectly(&readings.Server.Value,
		queryInto(serverQueryFile, &readings.Server),
		queryInto("connections", &readings.Connections),
		queryInto("diagnose", &readings.WriteMode),
		queryInto("rights", &readings.MissingPrivileges).withArgs(strconv.FormatBool(d.readsMigrations)))
	start := time.Now()
	err := d.Run(ctx, queries)
	took := time.Since(start)
	if err != nil {
		d.runStep("Questions", func(*ops.Finding) error { return err })
		return
	}
	describePooler := func(f *ops.Finding) { f.Summary = d.testAndDescribePooler(ctx, readings.Server.Value) }
	checkSlots := func(f *ops.Finding) { readings.checkConnectionSlots(f, t) }
	for _, finding := range []ops.Finding{
		checkUnlessReadFailed("Rights", readings.checkPrivileges, readings.Server.Fault, readings.MissingPrivileges.Fault),
		checkUnlessReadFailed("Pooler", describePooler, readings.Server.Fault),
		checkUnlessReadFailed("Writing", readings.checkWriting, readings.Server.Fault, readings.WriteMode.Fault),
		checkUnlessReadFailed("Connections", checkSlots, readings.Connections.Fault),
	} {
		d.steps = append(d.steps, DiagnosisStep{Finding: finding, Took: took})
		took = 0 // one round trip read them all, and the first step shows its time
	}
}

func (s sessionReadings) checkPrivileges(f *ops.Finding) {
	var hidden, grants []string
	for _, step := range s.MissingPrivileges.Value {
		grants = append(grants, step.SQL+";")
		if !slices.Contains(hidden, step.Reveals) {
			hidden = append(hidden, step.Reveals)
		}
	}
	f.Summary = "sufficient to read everything"
	if len(hidden) > 0 {
		f.Summary = "sufficient to see all but " + strings.Join(hidden, ", and ")
		f.Fix = strings.Join(grants, "\n")
	}
	if !s.Server.Value.SeesAllSessions {
		f.Severity, f.Summary, f.Why = ops.Warning, "without pg_monitor", "dbbot cannot see what other roles do."
	}
}

func (s sessionReadings) checkWriting(f *ops.Finding) {
	source := s.WriteMode.Value.Source
	switch {
	case s.Server.Value.Replica:
		f.Severity, f.Summary, f.Why = ops.Warning, "a replica: it is read-only", "Applications that write need the primary."
		f.Fix = "If this should be the primary, a failover has happened, or the URL names the wrong host."
	case !s.WriteMode.Value.ReadOnly:
		f.Summary = "possible"
	case source == "user", source == "database user", source == "client":
		f.Summary = "possible, but dbbot's own sessions are read-only"
	default:
		f.Severity, f.Summary = ops.Warning, "refused: default_transaction_read_only is on"
		f.Why = "Some providers turn it on when the disk is almost full."
		f.Fix = "Free disk space first, then ALTER DATABASE … SET default_transaction_read_only = off."
	}
}

func (s sessionReadings) checkConnectionSlots(f *ops.Finding, t Thresholds) {
	c := s.Connections.Value
	f.Summary = fmt.Sprintf("%d of %d used", c.Used, c.UsableSlots())
	if share := percent(int64(c.Used), int64(c.UsableSlots())); share >= t.ConnectionsWarning {
		f.Severity, f.Why, f.Fix = ops.Warning, "When none is free, nobody else can connect.", connect.NoSlotLeftHint
	}
	c.judgeExpiredLogins(f)
	c.judgeShutOutLogins(f)
}

// checkUnlessReadFailed runs a check of readings, or returns a finding of severity Unknown if one of them has a fault.
func checkUnlessReadFailed(title string, check func(*ops.Finding), faults ...*ops.Error) ops.Finding {
	fault := cmp.Or(faults...)
	if fault != nil {
		return ops.Finding{Title: title, Severity: ops.Unknown, Summary: fault.Message, Why: "It could not be read.", Fix: fault.Hint}
	}
	f := ops.Finding{Title: title, Severity: ops.OK}
	check(&f)
	return f
}

// TypedAddress is the address of a server that a person typed. It has no field for a password, so that none is kept.
type TypedAddress struct {
	Host    string
	Port    uint16
	SSLMode string // empty for the default of PostgreSQL's clients
}

// typedAddressSetting is the URLSetting of a connection to a typed address, which has no field in the configuration.
const typedAddressSetting = "address"

var (
	// ErrPasswordTyped refuses an address that contained a password. dbbot neither uses nor keeps such an address.
	ErrPasswordTyped = &ops.Error{
		Message: "That address contains a password. dbbot did not use or store it, but anyone who can read your message has it now.",
		Hint:    "Change it: ALTER ROLE … PASSWORD …. Then run this again with *** instead.",
		Cause:   ops.ErrSecretTyped,
	}
	errNoAddressTyped = &ops.Error{
		Message: "This is not an address of a PostgreSQL server.",
		Hint:    "Usage: /db diagnose host=db.example.com port=5432 sslmode=require, or postgres://user:***@db.example.com:5432/name",
	}
)

var (
	hostName = lazyregexp.New(`^[A-Za-z0-9][A-Za-z0-9._-]{0,252}$`)
	// maskedPassword matches what people write instead of a password: stars, dots, a placeholder in brackets or a shell
	// variable.
	maskedPassword = lazyregexp.New(`^(?:[*•.…_xX-]*|<[^<>]*>|\[[^\[\]]*\]|\{[^{}]*\}|\$\w+|\$\{\w+\}|REDACTED|redacted)$`)
	sslModes       = []string{"", "disable", "allow", "prefer", "require", "verify-ca", "verify-full"}
)

// ParseTypedAddress accepts "host=… port=… sslmode=…", db.example.com:5432 and postgres://user:***@host:5432/name?sslmode=….
// It ignores all other parameters, and refuses an address with a password.
func ParseTypedAddress(text string) (TypedAddress, error) {
	params := parseTypedParameters(text)
	if !maskedPassword.MatchString(params["password"]) || !maskedPassword.MatchString(params["sslpassword"]) {
		return TypedAddress{}, ErrPasswordTyped
	}
	port, err := strconv.ParseUint(cmp.Or(params["port"], "5432"), 10, 16)
	if err != nil || port == 0 {
		return TypedAddress{}, errNoAddressTyped
	}
	typed := TypedAddress{Host: cmp.Or(params["host"], params["hostaddr"]), Port: uint16(port), SSLMode: params["sslmode"]}
	ip, err := netip.ParseAddr(typed.Host)
	isIP := err == nil && ip.Zone() == "" // a zone could contain anything
	isHostName := err != nil && hostName.MatchString(typed.Host)
	if !isIP && !isHostName || !slices.Contains(sslModes, typed.SSLMode) {
		return TypedAddress{}, errNoAddressTyped
	}
	return typed, nil
}

// parseTypedParameters returns connection parameters by their libpq names, unchecked.
func parseTypedParameters(text string) map[string]string {
	scheme, rest, hasScheme := strings.Cut(text, "://")
	if hasScheme && !strings.ContainsAny(scheme, " =") {
		return parseTypedURL(rest)
	}
	params := map[string]string{}
	for i, field := range strings.Fields(text) {
		host, port, err := net.SplitHostPort(field)
		if i == 0 && err == nil && !strings.Contains(field, "=") {
			params["host"], params["port"] = host, port
			continue
		}
		name, value, _ := strings.Cut(field, "=")
		params[strings.ToLower(name)] = strings.Trim(value, `'"`)
	}
	return params
}

// parseTypedURL returns the parameters of a URL without its scheme. It does not use url.Parse, which refuses many URLs that
// people type with stars or brackets in them.
func parseTypedURL(rest string) map[string]string {
	params := map[string]string{}
	address, query, _ := strings.Cut(rest, "?")
	if strings.Contains(query, "@") { // most likely a password with a question mark in it
		params["password"] = query
		return params
	}
	if i := strings.LastIndex(address, "@"); i >= 0 {
		_, params["password"], _ = strings.Cut(address[:i], ":")
		address = address[i+1:]
	} else {
		_, port, _ := strings.Cut(address, ":")
		if port != "" && address[0] != '[' && port[0] > '9' {
			params["password"] = port // a URL that was cut off before its host
		}
	}
	host, _, _ := strings.Cut(address, "/")
	params["host"] = strings.Trim(host, "[]")
	if name, port, err := net.SplitHostPort(host); err == nil {
		params["host"], params["port"] = name, port
	}
	if values, err := url.ParseQuery(query); err == nil {
		for _, name := range []string{"sslmode", "password", "sslpassword"} {
			params[name] = cmp.Or(values.Get(name), params[name])
		}
	}
	return params
}

// postgresPorts are the usual ports of PostgreSQL and of its poolers.
var postgresPorts = []uint16{5432, 5433, 6432, 6543}

// DiagnoseAddressNetwork checks DNS, TCP and TLS of an address that a person typed. It never sends a user name or a password. So that
// nobody can scan a network with it, it connects only to ports that PostgreSQL, its poolers or configured databases use, unless
// isOperator is true: the person works on dbbot's own machine. It never connects to link-local and cloud metadata addresses.
func (r *Reader) DiagnoseAddressNetwork(ctx context.Context, person ops.PersonID, typed TypedAddress, isOperator bool) Diagnosis {
	target := ops.Target{Database: typed.Host}
	allowedPorts := slices.Clone(postgresPorts)
	for _, d := range r.databases {
		allowedPorts = append(allowedPorts, d.conns.Reader.Driver.Port)
	}
	if !isOperator && !slices.Contains(allowedPorts, typed.Port) {
		return Diagnosis{Target: target, Cause: &ops.Error{
			Message: fmt.Sprintf("dbbot does not check port %d: no PostgreSQL server or pooler here uses it.", typed.Port),
			Hint:    "dbbot's operator can check it on dbbot's machine: dbbot ask diagnose …",
		}}
	}
	dsn := fmt.Sprintf("host='%s' port=%d user=nobody dbname=none sslmode=%s", typed.Host, typed.Port, cmp.Or(typed.SSLMode, "prefer"))
	l, err := ask.NewConn(ask.ConnConfig{Options: connect.Options{URL: ops.Secret(dsn), DisplayName: typed.Host, URLSetting: typedAddressSetting}})
	if err != nil {
		return Diagnosis{Target: target, Cause: errNoAddressTyped}
	}
	if l.Driver.TLSConfig != nil {
		l.Driver.TLSConfig.Certificates = nil // a client certificate would tell the server who we are
	}
	r.log.Info("checking an address that a person typed", "team", person.Team, "user", person.User, "host", typed.Host, "port", typed.Port)
	l.Driver.LookupFunc = refuseForbiddenAddresses(l.Driver.LookupFunc)
	return runDiagnosis(ctx, target, l, func(ctx context.Context, run *diagnosisRun) { run.checkNetwork(ctx) })
}

// refuseForbiddenAddresses wraps a DNS lookup so that it fails if a host has a forbidden address.
func refuseForbiddenAddresses(lookup pgconn.LookupFunc) pgconn.LookupFunc {
	return func(ctx context.Context, host string) ([]string, error) {
		addresses, err := lookup(ctx, host)
		if slices.ContainsFunc(addresses, isForbiddenAddress) {
			return nil, &ops.Error{
				Message: ops.PrintableName(host) + " has an address that dbbot does not check.",
				Hint:    "It belongs to the machine itself or its hosting provider. No database is there.",
			}
		}
		return addresses, err
	}
}

// cloudMetadataAddresses are the addresses outside the link-local ranges at which clouds give machines their secrets.
var cloudMetadataAddresses = []netip.Addr{
	netip.MustParseAddr("fd00:ec2::254"), netip.MustParseAddr("100.100.100.200"), netip.MustParseAddr("168.63.129.16"),
}

func isForbiddenAddress(address string) bool {
	ip, err := netip.ParseAddr(address)
	if err != nil {
		return true
	}
	ip = ip.Unmap().WithZone("")
	isSpecial := ip.IsLinkLocalUnicast() || ip.IsMulticast() || ip.IsUnspecified()
	return isSpecial || slices.Contains(cloudMetadataAddresses, ip)
}
