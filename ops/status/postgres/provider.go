package postgres

import (
	"cmp"
	"context"
	"strings"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/connect"
	"github.com/dbbot/dbbot/ops/status/postgres/ask"
)

// Provider is the company that operates the server, such as "Neon". Its customers are not superusers. dbbot recognizes a
// provider by the administration role that it gives to its customers, and Neon by a setting, because other servers also have a
// role of that name to restore dumps from Neon. Provider is empty for a server of one's own, and for a provider without such a
// role.
type Provider string

// poolerByAddress recognizes poolers in transaction mode by the host names of providers or by their usual port. It returns an
// empty string if it knows none.
func poolerByAddress(host string, port uint16) string {
	switch {
	case strings.HasSuffix(host, ".neon.tech") && strings.Contains(host, "-pooler."):
		return "Neon's pooler"
	case strings.HasSuffix(host, ".pooler.supabase.com") && port != 5432,
		strings.HasSuffix(host, ".supabase.co") && port == 6543:
		return "Supabase's pooler, a transaction at a time"
	case port == 6432:
		return "PgBouncer, by its port"
	}
	return ""
}

// isPooled reports whether a pooler is between dbbot and the server, as far as one session can tell. A pooler reports its own
// pid at login, and so do the proxies of Neon and Supabase, which give each client a session of its own.
func isPooled(conn *ask.Conn, server Server) bool {
	if poolerByAddress(conn.Driver.Host, conn.Driver.Port) != "" {
		return true
	}
	return server.BackendPID != conn.Session().PID() && server.Provider != "Neon" && server.Provider != "Supabase"
}

// DescribePooler says whether there is a pooler, and opens another connection to test whether a client keeps its session.
func DescribePooler(ctx context.Context, through *ask.Conn, server Server) (description string) {
	pooler := poolerByAddress(through.Driver.Host, through.Driver.Port)
	if pooler == "" && server.BackendPID == through.Session().PID() {
		return "none: dbbot is connected directly"
	}
	conn, err := connect.Open(ctx, through.Config.Options)
	if err == nil {
		defer connect.Close(conn)
		isDedicated, err := connect.IsDedicatedSession(ctx, conn)
		if err == nil && isDedicated {
			return "a pooler in session mode: suitable for migrations and backups"
		}
	}
	return cmp.Or(pooler, "a pooler is in use") + ". Migrations and backups need the direct address"
}

type Encryption string

// The kinds of encryption, from the worst to the best.
const (
	NotEncrypted    Encryption = "not encrypted"
	MaybeEncrypted  Encryption = "encrypted only if the server requires it"
	NotVerified     Encryption = "encrypted, but the server is not verified"
	NameNotVerified Encryption = "encrypted, but the server's name is not verified"
	FullyVerified   Encryption = "encrypted and verified"
	SameMachine     Encryption = "on the same machine"
)

func encryptionOf(c *pgconn.Config) Encryption {
	if IsLocalHost(c.Host) {
		return SameMachine
	}
	return EncryptionByTLS(c)
}

// EncryptionByTLS returns the encryption of a connection to another machine. pgconn turns sslmode into one TLS configuration
// for each attempt to connect.
func EncryptionByTLS(c *pgconn.Config) Encryption {
	attempts := append([]*pgconn.FallbackConfig{{TLSConfig: c.TLSConfig}}, c.Fallbacks...)
	encrypted := ops.Filter(attempts, func(a *pgconn.FallbackConfig) bool { return a.TLSConfig != nil })
	switch {
	case len(encrypted) == 0:
		return NotEncrypted
	case len(encrypted) < len(attempts):
		return MaybeEncrypted
	case !c.TLSConfig.InsecureSkipVerify:
		return FullyVerified
	case c.TLSConfig.VerifyPeerCertificate != nil && c.TLSConfig.RootCAs == nil: // verify-ca then checks the name too
		return FullyVerified
	case c.TLSConfig.VerifyPeerCertificate != nil || c.TLSConfig.VerifyConnection != nil:
		return NameNotVerified
	}
	return NotVerified
}

// IsLocalHost reports whether a host is on this machine: the directory of a socket, or a loopback address.
func IsLocalHost(host string) bool {
	return host == "" || host[0] == '/' || ops.IsLoopback(host)
}
