package connect

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"net"
	"net/netip"
	"os"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/lazyregexp"
)

var (
	// hostWithPublicAuthority matches the services whose certificates every operating system can verify. Azure's
	// private host names have more parts, and may differ from the certificate.
	// https://neon.com/docs/connect/connect-securely
	// https://learn.microsoft.com/en-us/azure/postgresql/flexible-server/concepts-networking-ssl-tls
	hostWithPublicAuthority = lazyregexp.New(`(?i)^(?:[^,]+\.neon\.tech|[^.]+\.postgres\.database\.azure\.com)\.?$`)

	// supabaseHost matches a service with a private authority, whose pooler asks for the password in clear over TLS
	// (https://github.com/supabase/supavisor/pull/905).
	supabaseHost = lazyregexp.New(`(?i)\.supabase\.com?\.?$`)

	// iamTokenPattern matches the tokens of Amazon and Google, which expire within an hour and work only in clear.
	iamTokenPattern = lazyregexp.New(`X-Amz-Signature=|^ya29\.`)
)

// optionalTLSModes are the values of sslmode that allow connections with and without TLS.
var optionalTLSModes = []string{"", "allow", "prefer"}

// noClearPassword is the value of require_auth that allows all other methods.
const noClearPassword = "!password"

var errUnencrypted = errors.New("no connection without TLS to a public address")

func (a *Address) sslMode() string { return cmp.Or(a.Parameter("sslmode"), os.Getenv("PGSSLMODE")) }

// verifyKnownProvider turns on the verification of the certificate, unless the URL has turned it off.
func (a *Address) verifyKnownProvider() *AddressFault {
	isUndecided := slices.Contains(optionalTLSModes, a.sslMode()) || a.sslMode() == "require"
	hosts, _ := a.HostsAndPorts()
	if !isUndecided || a.parameters["sslrootcert"] == missingFile || !hostWithPublicAuthority.MatchString(hosts) {
		return nil
	}
	a.addedParameters = map[string]string{"sslmode": "verify-full"}
	return a.parseWithDriver()
}

// listPublicParameters returns the parameters that the URL lacks for a server at a public address.
func (a *Address) listPublicParameters() map[string]string {
	added := map[string]string{}
	if a.sslMode() == "disable" || a.parameters["sslrootcert"] == "system" { // the second implies verify-full
		return added
	}
	if slices.Contains(optionalTLSModes, a.sslMode()) {
		added["sslmode"] = "require"
	}

	settings := a.config.TLSConfig
	isVerified := settings != nil && (!settings.InsecureSkipVerify || settings.VerifyPeerCertificate != nil)
	needsClearPassword := a.UsesIAMToken() || iamTokenPattern.MatchString(a.Password()) ||
		supabaseHost.MatchString(a.Host)
	if !isVerified && !needsClearPassword && a.config.RequireAuth == "" {
		added["require_auth"] = noClearPassword
	}
	return added
}

// prepareLogin runs in each attempt to connect, after the TLS handshake and before the driver sends anything else.
func (a *Address) prepareLogin(ctx context.Context, config *pgconn.Config, conn net.Conn) (net.Conn, error) {
	config.RequireAuth = a.config.RequireAuth // an earlier attempt may have had another address
	if remote, isTCP := conn.RemoteAddr().(*net.TCPAddr); isTCP && ops.IsPublicAddress(remote.AddrPort().Addr()) {
		added := a.listPublicParameters()
		if _, isEncrypted := conn.(*tls.Conn); !isEncrypted && added["sslmode"] != "" {
			return conn, errUnencrypted
		}
		config.RequireAuth = cmp.Or(added["require_auth"], config.RequireAuth)
	}

	if a.UsesIAMToken() {
		return setIAMToken(ctx, config, conn)
	}
	return conn, nil
}

// ProtectIfPublic adds parameters for PostgreSQL's programs, unless all addresses of the server are private.
// The endpoint may be zero.
func (a *Address) ProtectIfPublic(ctx context.Context, endpoint Endpoint) {
	if added := a.listPublicParameters(); len(added) > 0 && a.mayBePublic(ctx, endpoint) {
		a.addedParameters = added
	}
}

func (a *Address) mayBePublic(ctx context.Context, endpoint Endpoint) bool {
	isPublic := func(address string) bool {
		ip, err := netip.ParseAddr(address)
		return err != nil || ops.IsPublicAddress(ip)
	}
	if endpoint.Address != "" {
		return isPublic(endpoint.Address)
	}

	ctx, cancel := context.WithTimeout(ctx, LoginTimeout)
	defer cancel()
	hosts, _ := a.HostsAndPorts()
	return slices.ContainsFunc(strings.Split(hosts, ","), func(host string) bool {
		if host == "" || strings.HasPrefix(host, "/") { // a socket
			return false
		}
		addresses, err := a.DriverConfig("").LookupFunc(ctx, host)
		return err != nil || slices.ContainsFunc(addresses, isPublic)
	})
}
