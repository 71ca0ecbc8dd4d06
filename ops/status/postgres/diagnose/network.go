package diagnose

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/connect"
	"github.com/dbbot/dbbot/ops/status/postgres"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgproto3"
)

// checkNetwork runs the steps that need no user name and no password: the address, DNS, TCP and TLS. It reports whether all
// of them succeeded.
func (d *diagnosisRun) checkNetwork(ctx context.Context) (succeeded bool) {
	address := ops.Finding{Topic: addressStep, Severity: ops.OK, Summary: d.describeAddress()}
	if unknown := connect.DescribeUnknownParameters(d.UnknownParameters); unknown != "" {
		address.Severity, address.Why, address.Fix = ops.Warning, unknown, ops.Words("Correct their names, or remove them.")
	}
	d.steps = append(d.steps, Step{Finding: address})
	var addresses []hostAddress
	isResolved := d.runStep(dnsStep, func(f *ops.Finding) (err error) {
		addresses, f.Summary, err = d.lookUpHosts(ctx)
		return err
	})
	if !isResolved {
		return false
	}
	var conn net.Conn
	var dialled hostAddress
	isConnected := d.runStep(tcpStep, func(f *ops.Finding) (err error) {
		conn, dialled, f.Summary, err = d.dialFirstReachable(ctx, addresses)
		return err
	})
	if !isConnected {
		return false
	}
	defer conn.Close()
	if dialled.network == "unix" {
		return true
	}
	return d.runStep(tlsStep, func(f *ops.Finding) error { return d.checkTLS(ctx, conn, dialled, f) })
}

// describeAddress shows the configured hosts, database and role, without secrets.
func (d *diagnosisRun) describeAddress() string {
	c := d.Driver
	hosts := ops.Map(d.listHosts(), func(h pgconn.FallbackConfig) string { return net.JoinHostPort(h.Host, strconv.Itoa(int(h.Port))) })
	description := strings.Join(hosts, ", ")
	if d.Config.URLSetting != typedAddressSetting {
		description += fmt.Sprintf(", database %s, role %s, from %s", c.Database, c.User, d.Config.URLSetting)
	}
	return ops.RedactedExcerpt(description)
}

// listHosts returns each host of the URL once. pgconn lists a host twice if it is tried with and without TLS.
func (d *diagnosisRun) listHosts() []pgconn.FallbackConfig {
	hosts := []pgconn.FallbackConfig{{Host: d.Driver.Host, Port: d.Driver.Port}}
	for _, fallback := range d.Driver.Fallbacks {
		if host := (pgconn.FallbackConfig{Host: fallback.Host, Port: fallback.Port}); !slices.Contains(hosts, host) {
			hosts = append(hosts, host)
		}
	}

	return hosts
}

// hostAddress is one network address of a server. A host can have several.
type hostAddress struct {
	host    string // as configured
	network string // tcp or unix
	address string // with the port
}

// lookUpHosts finds the addresses of every host in the URL. It fails only if no host has an address.
func (d *diagnosisRun) lookUpHosts(ctx context.Context) (addresses []hostAddress, summary string, err error) {
	var descriptions []string
	hosts := d.listHosts()
	for _, h := range hosts {
		if strings.HasPrefix(h.Host, "/") {
			network, address := pgconn.NetworkAddress(h.Host, h.Port)
			addresses = append(addresses, hostAddress{h.Host, network, address})
			descriptions = append(descriptions, "a socket on this machine")
			continue
		}
		ips, lookupErr := d.Driver.LookupFunc(ctx, h.Host)
		if lookupErr != nil {
			err = errors.Join(err, lookupErr)
			descriptions = append(descriptions, ops.PrintableName(h.Host)+" has no address")
			continue
		}
		for _, ip := range ips {
			network, address := pgconn.NetworkAddress(ip, h.Port)
			addresses = append(addresses, hostAddress{h.Host, network, address})
			descriptions = append(descriptions, ip+" "+describeIPFamily(ip))
		}
	}
	if len(addresses) > 0 {
		err = nil // one of several hosts is enough
	}
	if net.ParseIP(d.Driver.Host) != nil && len(hosts) == 1 {
		descriptions = []string{"not needed"}
	}
	return addresses, ops.RedactedExcerpt(strings.Join(descriptions, ", ")), err
}

func describeIPFamily(ip string) string {
	if strings.Contains(ip, ":") {
		return "(IPv6)"
	}
	return "(IPv4)"
}

// dialFirstReachable connects to the first address that accepts a connection, as PostgreSQL's clients do.
func (d *diagnosisRun) dialFirstReachable(ctx context.Context, addresses []hostAddress) (conn net.Conn, dialled hostAddress, summary string, err error) {
	var tried []string
	for _, a := range addresses {
		conn, dialErr := d.Driver.DialFunc(ctx, a.network, a.address)
		if dialErr == nil {
			return conn, a, ops.PrintableName(a.address) + " accepts the connection", nil
		}
		tried = append(tried, a.address)
		err = errors.Join(err, dialErr)
	}
	summary = "nothing accepts it at " + ops.RedactedExcerpt(strings.Join(tried, ", "))
	hasIPv4 := slices.ContainsFunc(addresses, func(a hostAddress) bool { return !strings.HasPrefix(a.address, "[") })
	hasNoRoute := errors.Is(err, syscall.ENETUNREACH) || errors.Is(err, syscall.EHOSTUNREACH) || errors.Is(err, syscall.EADDRNOTAVAIL)
	if !hasIPv4 && hasNoRoute {
		err = &ops.Error{
			Message: d.PrintableName() + " has only IPv6 addresses, and this machine cannot reach them.",
			Hint:    "Use an address with IPv4, such as the provider's pooler, or enable IPv6 on this machine.", Cause: err,
		}
	}
	return nil, hostAddress{}, summary, err
}

// sslRequest is the code with which a client asks the server for TLS (PostgreSQL manual, 54.7: SSLRequest).
const sslRequest = 80877103

// checkTLS asks the server for TLS as a client does, and verifies the certificate as far as the URL demands. If the URL
// demands less than full verification, the finding also says what full verification would find.
func (d *diagnosisRun) checkTLS(ctx context.Context, conn net.Conn, dialled hostAddress, f *ops.Finding) error {
	encryption, isLocal := postgres.EncryptionByTLS(d.Driver), postgres.IsLocalHost(d.Driver.Host)
	stop := context.AfterFunc(ctx, func() { _ = conn.SetDeadline(time.Unix(1, 0)) }) // interrupts a blocked read
	defer stop()
	isOffered, err := d.requestTLS(conn)
	if err != nil {
		return cmp.Or(ctx.Err(), err)
	}
	if !isOffered {
		f.Summary = "not offered"
		switch {
		case encryption != postgres.NotEncrypted && encryption != postgres.MaybeEncrypted:
			return errors.New("server refused TLS connection") // the text of pgconn's own error
		case !isLocal:
			f.Severity, f.Why, f.Fix = ops.Warning,
				"Anyone on the network path can read the password's hash and all data.", ops.Words("Turn on ssl at the server.")
		}
		return nil
	}
	config := d.Driver.TLSConfig.Clone()
	if config == nil {
		config = &tls.Config{ServerName: dialled.host}
	}
	roots := config.RootCAs
	// The handshake accepts every certificate, so that judgeEncryption can also describe a bad one.
	config.InsecureSkipVerify, config.VerifyPeerCertificate, config.VerifyConnection = true, nil, nil
	tlsConn := tls.Client(conn, config)
	if err := tlsConn.HandshakeContext(ctx); err != nil {
		return err
	}
	chain, name := tlsConn.ConnectionState().PeerCertificates, dialled.host
	if encryption == postgres.NameNotVerified {
		name = ""
	}
	return judgeEncryption(f, encryption, isLocal, chain, verifyCertificate(chain, roots, name))
}

// judgeEncryption describes the certificate of an encrypted connection. verifyErr is the result of its full verification.
// judgeEncryption returns verifyErr if a client with this URL would refuse the connection because of it.
func judgeEncryption(f *ops.Finding, encryption postgres.Encryption, isLocal bool, chain []*x509.Certificate, verifyErr error) (clientRefusal error) {
	*f = ops.SummarizeCertificate(chain, verifyErr).Finding(f.Topic, time.Now())
	f.Summary = string(encryption) + "; " + f.Summary
	switch {
	case encryption == postgres.FullyVerified, encryption == postgres.NameNotVerified:
		return verifyErr
	case isLocal:
		f.Severity, f.Why, f.Fix = ops.OK, "", nil
	case encryption == postgres.NotEncrypted:
		f.Severity = ops.Warning
		f.Why = "The server offers TLS, but the URL does not require it. Anyone on the network path can read everything."
		f.Fix = ops.Words("Add sslmode=verify-full to the URL.")
	case verifyErr != nil:
		f.Severity, f.Why = ops.Warning, "The URL does not verify the certificate, so anyone on the network path can pretend to be the server."
		f.Fix = ops.Words("Add sslmode=verify-full, and sslrootcert if you have your own authority.")
	}
	return nil
}

func (d *diagnosisRun) requestTLS(conn net.Conn) (isTLSAccepted bool, _ error) {
	if d.Driver.SSLNegotiation == "direct" {
		return true, nil
	}
	const requestBytes = 8
	request := binary.BigEndian.AppendUint32(nil, requestBytes)
	request = binary.BigEndian.AppendUint32(request, sslRequest)
	if _, err := conn.Write(request); err != nil {
		return false, err
	}
	answer := make([]byte, 1)
	if _, err := io.ReadFull(conn, answer); err != nil {
		return false, err
	}
	switch answer[0] {
	case 'S':
		return true, nil
	case 'N':
		return false, nil
	}
	return false, &ops.Error{
		Message: d.PrintableName() + " is unreachable: another program answers at that port.",
		Hint:    "Correct the port in the URL.",
	}
}

// verifyCertificate verifies a certificate as sslmode=verify-full does. With an empty host it verifies no name, as
// sslmode=verify-ca does.
func verifyCertificate(chain []*x509.Certificate, roots *x509.CertPool, host string) error {
	if len(chain) == 0 {
		return errors.New("no certificate")
	}
	options := x509.VerifyOptions{Roots: roots, Intermediates: x509.NewCertPool(), DNSName: host}
	for _, c := range chain[1:] {
		options.Intermediates.AddCert(c)
	}
	_, err := chain[0].Verify(options)
	return err
}

// authenticationOK is the message with which a server accepts a login (PostgreSQL manual, 54.7: AuthenticationOk).
var authenticationOK = [...]byte{'R', 0, 0, 0, 8, 0, 0, 0, 0}

// recordLoginTime returns a pointer that will hold the time at which the server accepts the login. A later refusal is not about
// the role or its password.
func (d *diagnosisRun) recordLoginTime() (futureLoginTime *atomic.Pointer[time.Time]) {
	loggedInAt := new(atomic.Pointer[time.Time])
	build := d.Driver.BuildFrontend
	d.Driver.BuildFrontend = func(reader io.Reader, writer io.Writer) *pgproto3.Frontend {
		return build(&loginDetector{Reader: reader, loggedInAt: loggedInAt}, writer)
	}
	return loggedInAt
}

// loginDetector looks for authenticationOK in the bytes that the server sends.
type loginDetector struct {
	io.Reader
	loggedInAt   *atomic.Pointer[time.Time]
	matchedBytes int // how much of authenticationOK the last bytes match
}

func (l *loginDetector) Read(b []byte) (n int, err error) {
	n, err = l.Reader.Read(b)
	for i := 0; i < n && l.loggedInAt.Load() == nil; i++ {
		switch {
		case b[i] == authenticationOK[l.matchedBytes]:
			l.matchedBytes++
		case b[i] == authenticationOK[0]:
			l.matchedBytes = 1
		default:
			l.matchedBytes = 0
		}
		if l.matchedBytes == len(authenticationOK) {
			l.loggedInAt.Store(new(time.Now()))
		}
	}
	return n, err
}
