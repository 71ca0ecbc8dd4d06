package diagnose

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"net/netip"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/lazyregexp"
	"github.com/dbbot/dbbot/ops/pg/connect"
	"github.com/dbbot/dbbot/ops/status/postgres/ask"
)

// TypedAddress is the address of a server that a person typed. It has no field for a password, so that none is kept.
type TypedAddress struct {
	Host    string
	Port    uint16
	SSLMode string // empty for the default of PostgreSQL's clients
}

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
func (d *Diagnoser) DiagnoseAddressNetwork(ctx context.Context, person ops.PersonID, typed TypedAddress, isOperator bool) Diagnosis {
	target := ops.Target{Database: typed.Host}
	allowedPorts := slices.Concat(postgresPorts, d.reader.Ports())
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
	d.log.Info("checking an address that a person typed", "team", person.Team, "user", person.User, "host", typed.Host, "port", typed.Port)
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
