// Package dbserver has the session on the server of a restore. It creates and drops scratch databases and roles, ends
// sessions, and removes what dead processes have left. Read server.go first, then scratch.go.
package dbserver

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/jackc/pgerrcode"
	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup"
	"github.com/dbbot/dbbot/ops/backup/restore"
	"github.com/dbbot/dbbot/ops/pg/connect"
	"github.com/dbbot/dbbot/ops/pg/scratchserver"
)

const (
	closeTimeout = time.Second
	// QueryTimeout limits a query of the system catalogue, or a statement that changes one of its rows.
	QueryTimeout = 30 * time.Second
	// createTimeout limits the creation or deletion of a database, for which the server copies or deletes files after a
	// checkpoint.
	createTimeout = 5 * time.Minute
)

// Server is a session on the server, outside of the databases that a restore creates and renames.
type Server struct {
	Conn    *pgx.Conn
	Options connect.Options // for further sessions
	Target  restore.Target

	Major              int
	SystemID           string
	NeonTimeline       string
	Role               string
	IsSuperuser        bool
	CanCreateDatabases bool
	CanCreateRoles     bool
	IsSupabase         bool

	temporaryRole string   // see membership.go; empty if the session has joined no role
	joinedRoles   []string // through temporaryRole
}

// SessionSettings apply to all sessions, whatever role and database have set. The search path prevents that dbbot,
// whose role has many privileges, runs functions that others have created. Synchronous commits make sure that a
// reported result survives a crash.
var SessionSettings = map[string]string{
	"search_path": "pg_catalog", "statement_timeout": "0", "idle_session_timeout": "0",
	"default_transaction_read_only": "off", "lock_timeout": "10s", "synchronous_commit": "on",
}

// DefaultDatabase exists on nearly every server. Supabase and the official Docker image put the application's tables
// there.
const DefaultDatabase = "postgres"

// Connect opens a session in a maintenance database. That is not a target database which may be renamed, because a
// database with sessions cannot be renamed.
func Connect(ctx context.Context, t restore.Target, application string) (*Server, error) {
	s := &Server{Target: t, Options: connect.Options{
		URL: t.URL, DisplayName: "the restore server", URLSetting: "restore_url",
		Application: application, Settings: SessionSettings, DedicatedSession: true,
	}}
	address, fault := connect.ParseAddress(t.URL)
	if fault != nil {
		return nil, fault.ErrorFor("The address of the restore server")
	}
	others := ops.Filter([]string{address.Database, "template1"},
		func(database string) bool { return database != t.Name })
	if err := s.connectToFirstUsable(ctx, append([]string{DefaultDatabase}, others...)); err != nil {
		return nil, err
	}
	s.Options.DedicatedSession = false // the first connection has checked it
	if err := s.checkPrimaryAndReadRights(ctx); err != nil {
		s.Close()
		return nil, err
	}

	if s.Options.Database == t.Name && !s.IsSupabaseProject(t.Name) {
		s.Close()
		if err := s.connectToFirstUsable(ctx, others); err != nil {
			return nil, err
		}
	}
	return s, nil
}

// UnusableDatabaseCodes mean that a database does not exist, that the role may not use it, or that a restore has closed
// it.
var UnusableDatabaseCodes = []string{
	pgerrcode.InvalidCatalogName, pgerrcode.InsufficientPrivilege, pgerrcode.ObjectNotInPrerequisiteState,
}

func (s *Server) connectToFirstUsable(ctx context.Context, databases []string) (err error) {
	for _, database := range databases {
		s.Options.Database = database
		s.Conn, err = connect.Open(ctx, s.Options)
		if err == nil || !slices.Contains(UnusableDatabaseCodes, connect.RefusalCode(err)) {
			break
		}
	}
	return err
}

// checkPrimaryAndReadRights reads the version and identity of the server and the rights of dbbot's role. It refuses a
// replica.
func (s *Server) checkPrimaryAndReadRights(ctx context.Context) error {
	const identitySQL = `SELECT pg_is_in_recovery(), current_setting('server_version_num')::int / 10000,
		(SELECT system_identifier::text FROM pg_control_system()), rolname::text, rolsuper, rolcreatedb OR rolsuper,
			rolcreaterole OR rolsuper,
		to_regrole('supabase_admin') IS NOT NULL, ` + connect.NeonTimelineSQL + `
		FROM pg_roles WHERE rolname = current_user`
	var isReplica bool
	err := s.Conn.QueryRow(ctx, identitySQL).Scan(
		&isReplica, &s.Major, &s.SystemID, &s.Role, &s.IsSuperuser, &s.CanCreateDatabases, &s.CanCreateRoles,
		&s.IsSupabase, &s.NeonTimeline)
	switch {
	case err != nil:
		return ExplainServerError(err)
	case isReplica:
		return &ops.Error{
			Message: "The restore server is a replica, so dbbot cannot write to it.",
			Hint:    "Set restore_url to a primary.",
		}
	}
	return nil
}

// Close ends the session. It releases the locks first, because the server may notice the end of the session only later.
func (s *Server) Close() {
	ctx, cancel := context.WithTimeout(context.Background(), closeTimeout)
	defer cancel()
	if !s.Conn.IsClosed() {
		_, _ = s.Conn.Exec(ctx, "SELECT pg_advisory_unlock_all()") // if this fails, the locks end with the session
	}
	connect.Close(s.Conn)
}

// Address returns the server's address without secrets.
func (s *Server) Address() string {
	if s.Target.IsTemporary() {
		return "a temporary server"
	}

	config := s.Conn.Config()
	if strings.HasPrefix(config.Host, "/") {
		return config.Host
	}
	return net.JoinHostPort(config.Host, strconv.Itoa(int(config.Port)))
}

func (s *Server) OpenSession(ctx context.Context, database string) (*pgx.Conn, error) {
	options := s.Options
	options.Database = database
	return connect.Open(ctx, options)
}

// Exec runs statements with a timeout. Several statements are one transaction.
func (s *Server) Exec(ctx context.Context, timeout time.Duration, sql string) error {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	_, err := s.Conn.Exec(ctx, sql, pgx.QueryExecModeSimpleProtocol)
	return err
}

func (s *Server) ensureConnected(ctx context.Context) error {
	if !s.Conn.IsClosed() && s.Conn.Ping(ctx) == nil {
		return nil
	}
	s.Close()
	conn, err := connect.Open(ctx, s.Options)
	if err == nil {
		s.Conn = conn
	}
	return err
}

// ExplainServerError explains an error of an open connection. It returns nil and *ops.Error unchanged.
func ExplainServerError(err error) error {
	if err == nil {
		return nil
	}
	if _, isExplained := errors.AsType[*ops.Error](err); isExplained {
		return err
	}
	explained := &ops.Error{Message: "The restore server did not answer.", Hint: "Try again in a moment.", Cause: err}
	if serverError, isServerError := errors.AsType[*pgconn.PgError](err); isServerError {
		explained.Message = "The restore server reported an error: " + ops.RedactedExcerpt(serverError.Message) + "."
		explained.Hint = ""
	}
	return explained
}

func RandomSuffix() string { return strings.ToLower(rand.Text()[:10]) }

// DescribeOlderVersion returns a sentence if the server is older than the backup's server. It is empty otherwise.
func (s *Server) DescribeOlderVersion(b backup.Backup) string {
	if s.Major >= b.Server.Major {
		return ""
	}
	return fmt.Sprintf("The backup comes from PostgreSQL %d, and the restore server has the older version %d.",
		b.Server.Major, s.Major)
}

// IsLiveServerOf reports whether the server has the database that the backup was taken from.
func (s *Server) IsLiveServerOf(b backup.Backup) bool {
	if s.Target.ServerKind == 0 {
		return s.SystemID == b.Server.SystemID
	}
	return s.Target.ServerKind == scratchserver.Live
}

// IsSupabaseProject reports whether Supabase's services use the database. A customer can neither end their sessions nor
// give them their objects back, so no other database can replace it.
func (s *Server) IsSupabaseProject(database string) bool {
	return s.IsSupabase && !s.IsSuperuser && database == DefaultDatabase
}

func (s *Server) RestoresInPlace() bool {
	return s.Target.ReplacesLive && s.IsSupabaseProject(s.Target.Name)
}

// RequiredMembership returns the kind of membership that a role needs to give objects to another role. Since PostgreSQL
// 16, the right to grant a role does not include it.
func (s *Server) RequiredMembership() string {
	if s.Major >= 16 {
		return "SET"
	}
	return "MEMBER"
}

// CountFreeConnections returns how many connections dbbot's role can still open.
func (s *Server) CountFreeConnections(ctx context.Context) (n int, err error) {
	const freeSQL = `SELECT current_setting('max_connections')::int - (SELECT count(*) FROM pg_stat_activity
			WHERE usesysid IS NOT NULL AND coalesce(backend_type = 'client backend', true))::int
		- CASE WHEN $1 THEN 0 ELSE current_setting('superuser_reserved_connections')::int +
			coalesce(current_setting('reserved_connections', true)::int, 0) END`
	err = s.Conn.QueryRow(ctx, freeSQL, s.IsSuperuser).Scan(&n)
	return n, ExplainServerError(err)
}

// IsLocal reports whether the server runs on this machine, so that dbbot can check its disk.
func (s *Server) IsLocal() bool {
	if strings.HasPrefix(s.Conn.Config().Host, "/") {
		return true
	}
	address, ok := s.Conn.PgConn().Conn().RemoteAddr().(*net.TCPAddr)
	return ok && address.IP.IsLoopback()
}

func ApplicationName(t restore.Target, id backup.ID) string {
	name := "dbbot restore " + string(id)
	return name[:min(len(name), 63)] // PostgreSQL's limit
}

// ConnectLockAndCleanUp connects to the server, takes the run's lock and removes the remains of dead processes, which
// the report mentions. Its errors already contain the cause of ctx.
func ConnectLockAndCleanUp(ctx context.Context, t restore.Target, id backup.ID) (*Server, restore.Report, error) {
	s, err := Connect(ctx, t, ApplicationName(t, id))
	if err != nil {
		return nil, restore.Report{}, restore.WithContextCause(ctx, err)
	}
	if err := s.lockRun(ctx); err != nil {
		s.Close()
		return nil, restore.Report{}, restore.WithContextCause(ctx, err)
	}
	return s, restore.Report{Notes: s.TryCleanUpOrphanedRestores(ctx)}, nil
}

// HasComment reports whether a database exists and has this comment, which may be empty.
func (s *Server) HasComment(ctx context.Context, name, want string) bool {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), QueryTimeout)
	defer cancel()
	var comment string
	return s.ensureConnected(ctx) == nil && s.Conn.QueryRow(ctx, CommentSQL, name).Scan(&comment) == nil &&
		comment == want
}

const CommentSQL = "SELECT coalesce(shobj_description(oid, 'pg_database'), '') FROM pg_database WHERE datname = $1"
