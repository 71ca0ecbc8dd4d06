package redis

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/redis/go-redis/v9/maintnotifications"

	"github.com/dbbot/dbbot/ops"
)

// LimitOptions sets the timeout of all operations, and the number of connections that a process has to one server, whatever
// the URL says. With the client's own defaults, each call takes 1.7 s while Redis refuses connections. That is more than half
// of the time that Slack allows for an answer.
func LimitOptions(o *redis.UniversalOptions, timeout time.Duration, maxConnections int) *redis.UniversalOptions {
	o.DialTimeout, o.ReadTimeout, o.WriteTimeout, o.PoolTimeout = timeout, timeout, timeout, timeout
	o.DialerRetries = 1
	o.MaxRetries = -1 // no retries; 0 would mean three
	o.ContextTimeoutEnabled = true
	o.MinIdleConns, o.PoolSize, o.PipelinePoolSize = 0, maxConnections, -1
	if o.Dialer == nil && o.TLSConfig == nil {
		o.Dialer = newPlainDialer(timeout)
	}
	o.OnConnect = func(ctx context.Context, conn *redis.Conn) error {
		_ = conn.ClientSetName(ctx, "dbbot").Err() // shown by CLIENT LIST; some services do not offer this command
		return nil
	}
	// dbbot needs neither RESP3 nor a provider's maintenance notices, and a proxy in front of Redis may not know them.
	o.Protocol, o.DisableIdentity = 2, true
	o.MaintNotificationsConfig = &maintnotifications.Config{Mode: maintnotifications.ModeDisabled}
	return o
}

// ClientLogger writes the messages of the Redis client to dbbot's log instead of stderr. They are debug messages, because most
// are about the client's own retries, and the caller reports the errors that matter.
type ClientLogger struct{ Logger *slog.Logger }

func (c ClientLogger) Printf(ctx context.Context, format string, v ...any) {
	c.Logger.DebugContext(ctx, "Redis client: "+ops.Redact(fmt.Sprintf(format, v...)))
}

var passwordSource = ops.TokenSource{Variable: "the Redis URL (REDIS_URL or redis.url)", Kind: "password"}

var loginHint = passwordSource.AdviseReplacement() +
	" With Sentinels, the part before @ is theirs. The parameters username and password are for Redis."

// errorTexts explains errors by replyWords and ops.ConnectionFailureCode.
var errorTexts = ops.ErrorTexts[string]{
	"WRONGPASS":          {"Redis did not accept the user name or the password.", loginHint},
	"NOAUTH":             {"Redis did not accept the user name or the password.", loginHint},
	errSpeaksTLS.Error(): {"Redis requires TLS at this port.", "Replace redis:// with rediss:// in its URL."},
	ops.NoTLS:            {"Redis does not speak TLS at this port.", "Replace rediss:// with redis://, or use the TLS port."},
	"DENIED": {
		"Redis refuses other machines: it has no password, and its protected mode is on.",
		"Set a password (requirepass), and add it to the Redis URL.",
	},
	"MISCONF": {
		"Redis refuses writes, because it could not save its last snapshot.",
		"Check its disk: is there free space, and can Redis write there?",
	},
	"MOVED ":              {"This Redis is a node of a cluster, and the key is on another one.", "Add ?cluster=true to the Redis URL."},
	"CLUSTERDOWN":         {"The Redis cluster is down: some of its keys have no node.", "For details, run redis-cli CLUSTER INFO."},
	"all sentinels":       {"No Sentinel knows the address of Redis.", "Check that they run, and the addresses and master_name in the Redis URL."},
	ops.ConnectionRefused: {"Redis is unreachable: nothing listens at the address in its URL.", "Start it, or correct host and port."},
	ops.HostNotFound:      {"Redis cannot be found: the host in its URL has no address.", "Correct the host name."},
	"":                    {"Redis did not answer within {timeout} ms.", "Check that it runs and that the Redis URL is right."},
}

// replyWords are parts of the errors of Redis and its client. The first one that an error has decides.
var replyWords = []string{"WRONGPASS", "NOAUTH", errSpeaksTLS.Error(), "DENIED", "MISCONF", "MOVED ", "CLUSTERDOWN", "all sentinels"}

// ExplainError turns an error of the Redis client into a message for people. timeout is the time limit of the failed call.
func ExplainError(err error, timeout time.Duration) *ops.Error {
	if unverified, ok := errors.AsType[*tls.CertificateVerificationError](err); ok {
		return explainCertificateError(unverified, err)
	}
	code := ops.ConnectionFailureCode(err)
	word := slices.IndexFunc(replyWords, func(word string) bool { return strings.Contains(err.Error(), word) })
	reply, isReply := errors.AsType[redis.Error](err)
	switch {
	case word >= 0 && code != ops.NoTLS:
		code = replyWords[word]
	case isReply:
		return &ops.Error{
			Message: "Redis refused: " + strings.TrimSuffix(ops.RedactedExcerpt(reply.Error()), ".") + ".",
			Hint:    "A hosted Redis may not support every command. Check its documentation and its log.", Cause: err,
		}
	}
	return errorTexts.Explain(code, err, "{timeout}", strconv.FormatInt(timeout.Milliseconds(), 10))
}

func explainCertificateError(err *tls.CertificateVerificationError, cause error) *ops.Error {
	explain := func(why, hint string) *ops.Error {
		return &ops.Error{Message: "Redis' certificate could not be verified: " + why, Hint: hint, Cause: cause}
	}
	var wrongHost x509.HostnameError
	var invalid x509.CertificateInvalidError
	chain := err.UnverifiedCertificates
	isSelfSigned := len(chain) > 0 && bytes.Equal(chain[0].RawIssuer, chain[0].RawSubject)
	switch {
	case errors.As(err.Err, &wrongHost):
		return explain("it is not for the host "+ops.PrintableName(wrongHost.Host)+".", "Use the host name in the certificate.")
	case errors.As(err.Err, &invalid) && invalid.Reason == x509.Expired:
		return explain("it has expired, or is not valid yet.", "Renew it, and check this machine's clock.")
	case isSelfSigned:
		return explain("it is self-signed.",
			"Save it to a file, and set SSL_CERT_FILE to its path: openssl s_client -showcerts -connect host:port prints it. "+
				"Some services offer another port, or a proxy, with one of a known authority.")
	}
	return explain("its authority is unknown here.", "Set SSL_CERT_FILE to the certificate of the authority, which the service offers for download.")
}

// Address is the content of a Redis URL, without its secrets. A URL has one of these forms, with rediss:// for TLS:
//
//	redis://user:password@host:6379/0                         one server
//	unix:///run/redis.sock                                    one server on this machine
//	redis://host1:26379/0?addr=host2:26379&master_name=shop   Sentinels; user and password before @ are those of the
//	    &username=…&password=…                                Sentinels, and those after the question mark are Redis'
//	redis://user:password@host1:6379?addr=host2:6379          a cluster: any of its nodes
//	redis://user:password@host:6379?cluster=true              a cluster, found through one node
type Address struct {
	Hosts       []string // host:port each, or the path of a socket
	IsSentinel  bool     // Hosts are Sentinels
	IsCluster   bool
	IsSocket    bool // a socket on this machine
	IsEncrypted bool
	HasPassword bool // the URL has a password for Redis
}

// errInvalidURL does not quote the URL, because a part that looks like a port may be half of a password.
var errInvalidURL = &ops.Error{
	Message: "The Redis URL is not a valid address of a Redis server.",
	Hint: "Write redis://user:password@host:6379/0, or rediss:// for TLS, and percent-encode special characters in the password. " +
		"Add more cluster nodes or Sentinels as ?addr=host:port&addr=…, with &master_name=… for Sentinels.",
}

// errWebURL and errCommandLine are for texts that Upstash's console shows next to the URL.
var (
	errWebURL = &ops.Error{
		Message: "The Redis URL is that of a web interface, such as Upstash's REST API.",
		Hint:    "Use the one that begins with rediss:// or redis://. The console shows it, too.",
	}
	errCommandLine = &ops.Error{
		Message: "The Redis URL is a command, not an address.",
		Hint:    "Use the part that begins with redis://. If the command has --tls, write rediss:// instead.",
	}
)

// errSkipsVerification refuses URLs that turn the verification of certificates off.
var errSkipsVerification = &ops.Error{
	Message: "The Redis URL disables the certificate check, so anyone could pretend to be Redis.",
	Hint:    "Remove skip_verify. If you have your own authority, set SSL_CERT_FILE to its certificate.",
}

// ParseAddress parses a Redis URL. It does no I/O. Errors are *ops.Error.
func ParseAddress(address ops.Secret) (Address, error) {
	o, err := ParseOptions(address)
	if err != nil {
		return Address{}, err
	}
	return Address{
		Hosts: o.Addrs, IsSentinel: o.MasterName != "", IsCluster: o.IsClusterMode, IsSocket: o.Dialer != nil,
		IsEncrypted: o.TLSConfig != nil, HasPassword: o.Password != "",
	}, nil
}

// otherClientParameters are parameters that only clients for Python and JavaScript know. ParseOptions ignores them.
var otherClientParameters = []string{
	"family", "ssl_cert_reqs", "ssl_check_hostname", "decode_responses", "encoding", "encoding_errors",
	"health_check_interval", "socket_timeout", "socket_connect_timeout",
	"socket_keepalive", "retry_on_timeout", "max_connections", "prefix",
	"keyPrefix", "enableReadyCheck", "maxRetriesPerRequest", "lazyConnect", "connectTimeout",
}

// ParseOptions returns the addresses and credentials in a Redis URL. It ignores all limits in the URL; LimitOptions sets them.
func ParseOptions(address ops.Secret) (*redis.UniversalOptions, error) {
	text := strings.TrimSpace(address.Reveal())
	if strings.HasPrefix(text, "redis-cli ") {
		return nil, errCommandLine
	}
	u, err := url.Parse(text)
	switch {
	case err != nil:
		return nil, errInvalidURL
	case u.Scheme == "https" || u.Scheme == "http":
		return nil, errWebURL
	}
	query := u.Query()
	if query.Has("skip_verify") || strings.EqualFold(query.Get("ssl_cert_reqs"), "none") {
		return nil, errSkipsVerification
	}
	for _, name := range otherClientParameters {
		query.Del(name)
	}
	isCluster := query.Get("cluster") == "true"
	query.Del("cluster")
	u.RawQuery = query.Encode()
	var o *redis.UniversalOptions
	switch {
	case query.Get("master_name") != "" && !isCluster:
		o, err = parseSentinelURL(u.String())
	case query.Has("master_name"):
		err = errInvalidURL
	case isCluster || query.Has("addr"):
		o, err = parseClusterURL(u)
	default:
		o, err = parseServerURL(u.String())
	}
	if err != nil {
		return nil, errInvalidURL
	}
	return o, nil
}

func parseServerURL(text string) (*redis.UniversalOptions, error) {
	parsed, err := redis.ParseURL(text)
	if err != nil {
		return nil, err
	}
	o := &redis.UniversalOptions{
		Addrs: []string{parsed.Addr}, DB: parsed.DB, Username: parsed.Username, Password: parsed.Password, TLSConfig: parsed.TLSConfig,
	}
	if parsed.Network == "unix" {
		o.Dialer = func(ctx context.Context, _, path string) (net.Conn, error) {
			return (&net.Dialer{}).DialContext(ctx, "unix", path)
		}
	}
	return o, nil
}

// parseSentinelURL leaves the server name for TLS empty. The certificate of each server is then verified for the name or
// address that the Sentinels report.
func parseSentinelURL(text string) (*redis.UniversalOptions, error) {
	parsed, err := redis.ParseFailoverURL(text)
	if err != nil {
		return nil, err
	}
	if parsed.TLSConfig != nil {
		parsed.TLSConfig.ServerName = ""
	}
	return &redis.UniversalOptions{
		Addrs: parsed.SentinelAddrs, MasterName: parsed.MasterName, DB: parsed.DB, Username: parsed.Username, Password: parsed.Password,
		SentinelUsername: parsed.SentinelUsername, SentinelPassword: parsed.SentinelPassword, TLSConfig: parsed.TLSConfig,
	}, nil
}

// parseClusterURL parses the URL of a cluster, which has only the database 0. The certificate of every node is verified for
// the first host in the URL: many clusters report only IP addresses of their nodes, and have one certificate for all of them.
func parseClusterURL(u *url.URL) (*redis.UniversalOptions, error) {
	parsed, err := redis.ParseClusterURL(u.String())
	if err != nil {
		return nil, err
	}
	if database := strings.Trim(u.Path, "/"); database != "" && database != "0" {
		return nil, errors.New("a cluster only has database 0")
	}
	return &redis.UniversalOptions{
		Addrs: parsed.Addrs, Username: parsed.Username, Password: parsed.Password, TLSConfig: parsed.TLSConfig, IsClusterMode: true,
	}, nil
}
