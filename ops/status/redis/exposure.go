package redis

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/dbbot/dbbot/ops"
)

// passwordFinding judges whether Redis accepts connections without a password. That is fine if only this machine can connect.
func (n *node) passwordFinding() ops.Finding {
	switch {
	case n.anonymousAccess == accessUnknown:
		return n.unknownFinding(PasswordTopic, context.DeadlineExceeded, "")
	case n.anonymousAccess == accessDenied:
		return ops.Finding{Topic: PasswordTopic, Severity: ops.OK, Summary: "it is required"}
	case n.isLocalOnly():
		return ops.Finding{Topic: PasswordTopic, Severity: ops.OK, Summary: "none, but only this machine can reach it"}
	case n.isExposureUnknown():
		return ops.Finding{
			Topic: PasswordTopic, Severity: ops.Unknown,
			Summary: "none is required, and it is unknown whether other machines can reach it",
			Why:     "Anyone who reaches it can read and delete everything.",
			Fix:     ops.Words("Set one, or make sure that it listens only on 127.0.0.1."),
		}
	}
	return ops.Finding{
		Topic: PasswordTopic, Severity: ops.Critical, Summary: "none is required",
		Why: "Anyone who reaches the port can read and delete everything, and may take over the machine.",
		Fix: ops.Words("Run `openssl rand -hex 32`, and set the result with CONFIG SET requirepass, in its file, and in redis.url."),
	}
}

// exposureFinding judges who can connect to Redis, and whether the connection is encrypted.
func (n *node) exposureFinding() ops.Finding {
	check := ops.Finding{Topic: ExposureTopic, Severity: ops.OK}
	remoteHosts := n.remoteHosts()
	listens := n.config["bind"]
	switch {
	case len(remoteHosts) > 0 && !n.address.IsEncrypted:
		check.Summary = "the connection is not encrypted"
		raiseSeverity(&check, ops.Warning, "Anyone on the network path can read the password and the data.",
			"Turn on TLS at the server (tls-port), and write rediss:// in redis.url.")
	case n.isLocalOnly():
		check.Summary = "listens only on this machine"
	case n.isExposureUnknown():
		return n.unknownFinding(ExposureTopic, n.configError, "+config|get")
	case n.config["protected-mode"] == "no" && n.anonymousAccess == accessAllowed:
		return ops.Finding{
			Topic: ExposureTopic, Severity: ops.Critical,
			Summary: "listens on " + describeBind(listens) + ", with its protected mode off",
			Why:     "Only the network protects it from strangers.",
			Fix:     ops.Words("CONFIG SET protected-mode yes, bind it to the addresses that need it, and set a password."),
		}
	case n.anonymousAccess == accessAllowed:
		check.Summary = "listens on " + describeBind(listens) + ", without a password"
		raiseSeverity(&check, ops.Warning, "Only its protected mode protects it from strangers.", "Bind it to 127.0.0.1, or set a password.")
	case len(remoteHosts) > 0:
		check.Summary = "the connection is encrypted"
	default:
		check.Summary = "listens on " + describeBind(listens) + ", and requires a password"
	}
	return check
}

// remoteHosts lists the hosts of the URL that are not this machine.
func (n *node) remoteHosts() []string {
	isLocal := func(host string) bool { return n.address.IsSocket || isLoopback(host) }
	return slices.DeleteFunc(slices.Clone(n.address.Hosts), isLocal)
}

// isExposureUnknown reports whether dbbot cannot tell if other machines can connect: dbbot itself connects from the same
// machine, and Redis does not show its bind setting.
func (n *node) isExposureUnknown() bool {
	_, known := n.config["bind"]
	return !known && len(n.remoteHosts()) == 0
}

// isLocalOnly reports whether certainly only this machine can connect.
func (n *node) isLocalOnly() bool {
	listens, known := n.config["bind"]
	if !known || strings.TrimSpace(listens) == "" {
		return n.address.IsSocket && known && n.info["tcp_port"] == "0"
	}
	isRemote := func(address string) bool { return !isLoopback(strings.TrimPrefix(address, "-")) }
	return !slices.ContainsFunc(strings.Fields(listens), isRemote)
}

func describeBind(listens string) string {
	listens = strings.TrimSpace(listens)
	if listens == "" || strings.ContainsAny(listens, "*") || strings.Contains(listens, "0.0.0.0") {
		return "every address"
	}
	return ops.PrintableName(listens)
}

// isLoopback reports whether a host is this machine. The host may have a port.
func isLoopback(host string) bool {
	if name, _, err := net.SplitHostPort(host); err == nil {
		host = name
	}
	return ops.IsLoopback(host)
}

// errSpeaksTLS means that the server expects TLS on a connection that was opened without it.
var errSpeaksTLS = errors.New("the server uses TLS at this port")

const (
	keepAliveInterval = 5 * time.Minute // between two keep-alive packets
	tlsProbeTimeout   = 500 * time.Millisecond
	tlsAlert          = 0x15 // first byte of the alert that a TLS server sends if the client does not speak TLS
)

// newPlainDialer returns a dialer for connections without encryption. The connections find out whether the server expects TLS.
// Most hosted servers do, and close the connection without a message.
func newPlainDialer(timeout time.Duration) func(ctx context.Context, network, address string) (net.Conn, error) {
	return func(ctx context.Context, network, address string) (net.Conn, error) {
		conn, err := (&net.Dialer{Timeout: timeout, KeepAlive: keepAliveInterval}).DialContext(ctx, network, address)
		if err != nil {
			return nil, err
		}
		return &tlsDetectingConn{Conn: conn, address: address}, nil
	}
}

type tlsDetectingConn struct {
	net.Conn
	address string
	hasRead bool
}

// Read checks the first answer of the server.
func (t *tlsDetectingConn) Read(p []byte) (int, error) {
	n, err := t.Conn.Read(p)
	if t.hasRead {
		return n, err
	}
	t.hasRead = n > 0 || err != nil
	isTLSAlert := n > 0 && p[0] == tlsAlert
	isClosed := n == 0 && (errors.Is(err, io.EOF) || errors.Is(err, syscall.ECONNRESET))
	if isTLSAlert || isClosed && speaksTLS(t.address) {
		return 0, errSpeaksTLS
	}
	return n, err
}

// SyscallConn lets the Redis client check whether the server has closed an idle connection.
func (t *tlsDetectingConn) SyscallConn() (syscall.RawConn, error) {
	raw, ok := t.Conn.(syscall.Conn)
	if !ok {
		return nil, errors.ErrUnsupported
	}
	return raw.SyscallConn()
}

// speaksTLS opens a TLS connection and closes it at once.
func speaksTLS(address string) bool {
	dialer := tls.Dialer{
		NetDialer: &net.Dialer{Timeout: tlsProbeTimeout},
		Config:    &tls.Config{InsecureSkipVerify: true}, // no data is sent, so the certificate does not matter
	}
	ctx, cancel := context.WithTimeout(context.Background(), tlsProbeTimeout)
	defer cancel()
	conn, err := dialer.DialContext(ctx, "tcp", address)
	if err == nil {
		conn.Close()
		return true
	}
	_, isTLSAlert := errors.AsType[tls.AlertError](err) // for example because the server wants a client certificate
	return isTLSAlert
}
