package rehearse

import (
	"cmp"
	"context"
	"crypto/rand"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/apply"
	"github.com/dbbot/dbbot/ops/pg/connect"
	"github.com/dbbot/dbbot/ops/pg/scratchdb"
)

// scratchPrefix begins the name of every database that a rehearsal creates. Other databases with the prefix
// dbbot_scratch_ do not belong to rehearsals.
const scratchPrefix = "dbbot_scratch_rehearsal_"

const (
	removeTimeout    = 15 * time.Second // for dropping a scratch database, for which the server writes a checkpoint
	removeRetryDelay = 200 * time.Millisecond

	orphanRemovalTimeout = time.Minute
)

func newID() string { return strings.ToLower(rand.Text()[:12]) }

// create makes the database as a copy of the template, or, without one, empty with the encoding and locale of the real
// one. It returns the locale that the server lacks, or "". The caller has locked the name.
func (s *scratchServer) create(ctx context.Context, o Options, locale scratchdb.Locale) (missing string, err error) {
	name := connect.QuoteIdent(s.database)
	if s.templateDatabase != "" {
		_, err = s.adminConn.Exec(ctx, "CREATE DATABASE "+name+" TEMPLATE "+connect.QuoteIdent(s.templateDatabase))
	} else if missing, err = scratchdb.CreateEmpty(ctx, s.adminConn, s.database, "", locale); missing != "" {
		missing = cmp.Or(locale.Locale, locale.Collation)
	}
	if err != nil {
		return "", err
	}

	const format = "dbbot rehearsal of migrations of %s, begun %s. It may be dropped when nobody is connected to it."
	purpose := fmt.Sprintf(format, ops.PrintableName(o.Alias), time.Now().UTC().Format("2006-01-02 15:04 UTC"))
	comment := "COMMENT ON DATABASE " + name + " IS " + ops.QuoteLiteral(purpose)
	sql := comment + "; REVOKE ALL ON DATABASE " + name + " FROM PUBLIC"
	_, err = s.adminConn.Exec(ctx, sql, pgx.QueryExecModeSimpleProtocol)
	return missing, err
}

// dropWithRetries drops the database. It retries after a refusal, for example because a session has not ended yet.
func (s *scratchServer) dropWithRetries(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), removeTimeout)
	defer cancel()
	defer func() { connect.Close(s.adminConn) }()
	for {
		err := s.drop(ctx)
		if connect.SQLState(err) == "" || !ops.Sleep(ctx, removeRetryDelay) {
			return err
		}
	}
}

// drop tries once to drop the database, over a new connection if the old one is closed.
func (s *scratchServer) drop(ctx context.Context) error {
	if s.adminConn.IsClosed() {
		conn, err := connect.Open(ctx, withDatabase(s.connectOptions, s.connectOptions.Database))
		if err != nil {
			return err
		}
		s.adminConn = conn
	}
	_, err := s.adminConn.Exec(ctx, scratchdb.DropSQL(s.database))
	return err
}

const (
	// readTimeout limits each query to a server, and lockTimeout the wait for a lock within it.
	readTimeout = 5 * time.Second
	lockTimeout = time.Second
	// cancelTimeout is how long a server may take to stop a statement. After that dbbot gives the connection up.
	cancelTimeout = 3 * time.Second
	// idleTimeout ends the sessions of a process that hangs.
	idleTimeout = 30 * time.Second
	// maxCommandRunes limits the part of each statement that a list shows.
	maxCommandRunes = 60
)

// realServerOptions returns the options for a session of the role that runs the migrations.
func (o Options) realServerOptions(application string) connect.Options {
	return connect.Options{
		URL: o.URL, DisplayName: o.Alias, URLSetting: cmp.Or(o.Setting, "migrate_url"), Application: application,
		CancelTimeout: cancelTimeout,
	}
}

// readerOptions returns the options for reading the real database or a copy of it.
func (o Options) readerOptions(url ops.Secret, setting string) apply.Options {
	return apply.Options{Alias: o.Alias, URL: url, Setting: setting, Tool: o.Tool, Table: o.Table}
}

// scratchServerOptions returns the options for a session that creates and drops scratch databases.
func (o Options) scratchServerOptions(application string) connect.Options {
	options := connect.Options{
		URL: o.ScratchServerURL, DisplayName: "The rehearsal server", URLSetting: "rehearsal_url", Application: application,
		DedicatedSession: true, CancelTimeout: cancelTimeout,
		Settings: map[string]string{"statement_timeout": "0", "lock_timeout": milliseconds(readTimeout)},
	}
	switch {
	case o.ScratchServerURL != "":
	case o.SameServerURL != "":
		options.URL, options.URLSetting = o.SameServerURL, "restore_url"
	default:
		options.URL, options.URLSetting = o.URL, o.realServerOptions("").URLSetting
	}
	return options
}

func withDatabase(o connect.Options, database string) connect.Options {
	o.Database = database
	o.DedicatedSession = false // The first session has proved that already.
	return o
}

func milliseconds(d time.Duration) string { return strconv.FormatInt(d.Milliseconds(), 10) }

// canActBeyondSQL is true if the session's role can act outside of a database: on files, programs and everything else
// of the server.
const canActBeyondSQL = `(rolsuper OR EXISTS (SELECT FROM pg_roles strong WHERE pg_has_role(me.oid, strong.oid, 'MEMBER')
	AND (strong.rolsuper OR strong.rolname IN ('pg_execute_server_program', 'pg_write_server_files', 'pg_read_server_files'))))`
