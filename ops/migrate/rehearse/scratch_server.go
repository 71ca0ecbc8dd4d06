package rehearse

import (
	"context"
	"crypto/rand"
	"encoding/binary"
	"errors"

	"github.com/jackc/pgx/v5"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/postgres/connect"
	"github.com/dbbot/dbbot/ops/postgres/scratchdb"
)

// realDatabase is a read-only session in the database for which dbbot rehearses, and what dbbot has read about that
// database.
type realDatabase struct {
	*pgx.Conn
	database       string
	version        int
	role           string
	canActBeyond   bool   // the role can act outside of the database
	currentSchemas string // the existing schemas of the role's search path, as SET accepts them
	searchPath     string // the setting itself, which may contain "$user"
	timeZone       string
	locale         scratchdb.Locale
	schema         schemaChecksums
	rightsCommands []string // give a copy of the schema its owners and privileges
	exemptRoles    []string // row security never applies to them
}

func openRealDatabase(ctx context.Context, o Options, application string) (*realDatabase, error) {
	c, err := connect.Open(ctx, o.realServerOptions(application))
	if err != nil {
		return nil, err
	}
	r := &realDatabase{Conn: c}
	var schemas []string
	const searchPathSQL = "SELECT pg_catalog.current_schemas(false)::pg_catalog.text[], pg_catalog.current_setting('search_path')"
	var batch pgx.Batch
	batch.Queue(searchPathSQL).QueryRow(func(row pgx.Row) error { return row.Scan(&schemas, &r.searchPath) })
	// With the role's own path, dbbot could run functions that others have created there, as the owner of everything.
	batch.Queue("SET search_path = pg_catalog")
	err = r.SendBatch(ctx, &batch).Close()
	if err == nil {
		err = r.QueryRow(ctx, `SELECT current_database()::text, current_setting('server_version_num')::int, current_user::text,
			(SELECT `+canActBeyondSQL+` FROM pg_roles me WHERE rolname = current_user), current_setting('TimeZone'),
			coalesce((SELECT string_agg(quote_ident(s), ', ') FROM unnest($1::text[]) s), '""'),
			pg_encoding_to_char(encoding), datcollate::text, datctype::text
			FROM pg_database WHERE datname = current_database()`, schemas).Scan(&r.database, &r.version, &r.role,
			&r.canActBeyond, &r.timeZone, &r.currentSchemas, &r.locale.Encoding, &r.locale.Collation, &r.locale.Ctype)
	}
	if err == nil {
		r.schema, err = readSchemaAndClearSearchPath(ctx, c)
	}
	if err == nil {
		r.rightsCommands, err = readStrings(ctx, c, rightsSQL, r.role)
	}
	if err == nil {
		r.exemptRoles, err = readStrings(ctx, c, "SELECT rolname::text FROM pg_roles WHERE rolsuper OR rolbypassrls")
	}
	if err != nil {
		connect.Close(c)
		return nil, err
	}
	return r, nil
}

type scratchServer struct {
	connectOptions   connect.Options // for the session in which the files run
	adminConn        *pgx.Conn       // creates and drops the scratch database; connected to another database
	version          int
	isRealServer     bool
	templateDatabase string // the database that is copied with its rows; if empty, the scratch database gets the schema without rows
	noRowsReason     string // why existing rows are not copied
}

// maxCopiedBytes limits the size of a database that is copied. Copying 1 GB takes about 5 s.
const maxCopiedBytes = 1 << 30

// openScratchServer connects to the server for rehearsals, and refuses one on which a rehearsal could harm the real
// database. It returns an *ops.Error.
func openScratchServer(ctx context.Context, o Options, r *realDatabase, application string) (*scratchServer, error) {
	p := &scratchServer{connectOptions: o.scratchServerOptions(application)}
	var err error
	p.adminConn, err = connect.Open(ctx, p.connectOptions)
	if err != nil {
		return nil, err
	}
	if err := p.checkSafetyAndChooseTemplate(ctx, o, r); err != nil {
		connect.Close(p.adminConn)
		return nil, err
	}
	return p, nil
}

type serverInfo struct {
	database           string
	bytes              int64
	canCreateDatabases bool
	canActBeyond       bool // the role can act on files, programs and everything else of the server
	isReplica          bool
}

// readInfo reads the properties of the server, and whether it is the real one.
func (s *scratchServer) readInfo(ctx context.Context, r *realDatabase) (info serverInfo, err error) {
	err = s.adminConn.QueryRow(ctx, `SELECT rolcreatedb OR rolsuper, `+canActBeyondSQL+`,
		pg_is_in_recovery(), current_setting('server_version_num')::int, current_database()::text, pg_database_size(current_database())
		FROM pg_roles me WHERE rolname = current_user`,
	).Scan(&info.canCreateDatabases, &info.canActBeyond, &info.isReplica, &s.version, &info.database, &info.bytes)
	if err == nil {
		s.isRealServer, err = r.isSameServer(ctx, s.adminConn)
	}
	if err != nil {
		err = serverReadError(err)
	}
	return info, err
}

// checkSafetyAndChooseTemplate checks that rehearsals are safe on the server, and decides whether its database can be copied.
func (s *scratchServer) checkSafetyAndChooseTemplate(ctx context.Context, o Options, r *realDatabase) error {
	info, err := s.readInfo(ctx, r)
	if err == nil {
		err = s.checkCanRehearseSafely(o, r, info)
	}
	if err != nil {
		return err
	}
	if o.ScratchServerURL == "" || s.isRealServer {
		return nil
	}
	schema, err := readSchemaAndClearSearchPath(ctx, s.adminConn)
	switch {
	case err != nil:
		return serverReadError(err)
	case schema.fingerprint(nil) != r.schema.fingerprint(nil): // not a branch of the real database, or an outdated one
	case info.bytes > maxCopiedBytes:
		s.noRowsReason = "its database is too large to copy each time"
	default:
		s.templateDatabase = info.database
		return s.reconnectToOtherDatabaseOrSkipCopy(ctx)
	}
	return nil
}

// checkCanRehearseSafely refuses a server on which a rehearsal could harm the real database, or cannot run.
func (s *scratchServer) checkCanRehearseSafely(o Options, r *realDatabase, info serverInfo) error {
	name, role := ops.PrintableName(o.Alias), connect.QuoteIdent(s.adminConn.Config().User)
	const otherServerHint = "Set rehearsal_url to another server or a branch."
	switch {
	case s.isRealServer && o.ScratchServerURL != "" && info.database == r.database:
		return &ops.Error{Message: "rehearsal_url is " + name + " itself.", Hint: otherServerHint}
	case s.isRealServer && info.canActBeyond:
		return &ops.Error{
			Message: "dbbot does not rehearse on the server of " + name + " as " + ops.PrintableName(role) +
				", because this role can act outside a scratch database.",
			Hint: "Set restore_url to a role with CREATEDB that is not a superuser, or rehearsal_url to another server.",
		}
	case info.isReplica:
		return &ops.Error{Message: "The rehearsal server is a read-only replica.", Hint: otherServerHint}
	case !info.canCreateDatabases:
		return &ops.Error{
			Message: "dbbot's role " + ops.PrintableName(role) + " may not create databases on the rehearsal server.",
			Hint:    "ALTER ROLE " + ops.PrintableName(role) + " CREATEDB; -- there, or set rehearsal_url to another server",
		}
	}
	return nil
}

// isSameServer reports whether another session is on the same server, whatever the addresses are. It takes a lock in
// the real database and looks for it through the other session. The system identifier is not enough, because a branch
// or clone has the same one.
func (r *realDatabase) isSameServer(ctx context.Context, other *pgx.Conn) (bool, error) {
	var random [8]byte
	rand.Read(random[:])                                              // never fails (crypto/rand, Go 1.24)
	key := int64(binary.LittleEndian.Uint64(random[:]) & (1<<63 - 1)) // not negative
	if _, err := r.Exec(ctx, "SELECT pg_advisory_lock($1)", key); err != nil {
		return false, err
	}
	isSame, err := isLockHeld(ctx, other, key)
	_, unlockErr := r.Exec(ctx, "SELECT pg_advisory_unlock($1)", key)
	return isSame, errors.Join(err, unlockErr)
}

// isLockHeld reports whether any session of the server holds an advisory lock with this key, in any database.
func isLockHeld(ctx context.Context, c *pgx.Conn, key int64) (bool, error) {
	var isHeld bool
	err := c.QueryRow(ctx, `SELECT EXISTS (SELECT FROM pg_locks WHERE locktype = 'advisory' AND granted AND objsubid = 1
		AND (classid::bigint << 32) | objid::bigint = $1)`, key).Scan(&isHeld)
	return isHeld, err
}

// reconnectToOtherDatabaseOrSkipCopy connects adminConn to another database, because nobody may be connected to a database that is copied.
// If other clients use the database, dbbot does not copy it: PostgreSQL would wait for them for five seconds and then
// refuse.
func (s *scratchServer) reconnectToOtherDatabaseOrSkipCopy(ctx context.Context) error {
	var hasOtherClients bool
	err := s.adminConn.QueryRow(ctx, `SELECT EXISTS (SELECT FROM pg_stat_activity
		WHERE datname = $1 AND pid <> pg_backend_pid() AND backend_type = 'client backend')`, s.templateDatabase).Scan(&hasOtherClients)
	switch {
	case err != nil:
		return err
	case hasOtherClients:
		s.templateDatabase, s.noRowsReason = "", templateInUse
		return nil
	}
	for _, database := range []string{"postgres", "template1"} {
		options := withDatabase(s.connectOptions, database)
		conn, err := connect.Open(ctx, options)
		if err == nil {
			connect.Close(s.adminConn)
			s.adminConn, s.connectOptions = conn, options
			return nil
		}
	}
	s.templateDatabase, s.noRowsReason = "", "its server has no other database to connect to"
	return nil
}

const templateInUse = "its database is in use or belongs to another role"

// serverReadError explains to people that the server for rehearsals did not answer a query.
func serverReadError(err error) error {
	return ensureMessage(err, "The rehearsal server did not answer.", "See dbbot's log.")
}
