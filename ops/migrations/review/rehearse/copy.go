package rehearse

import (
	"context"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/dbbot/dbbot/ops/migrations/review/gap"
	"github.com/dbbot/dbbot/ops/migrations/review/lint"
	"github.com/dbbot/dbbot/ops/migrations/snapshot"
	"github.com/dbbot/dbbot/ops/pg/connect"
)

// scratchCopy is a database in which files may run. A site makes it.
type scratchCopy struct {
	job         *rehearsal
	server      *scratchServer
	source      copySource
	rowsAt      time.Time       // see Copy
	smallTables *selectedTables // nil unless it has their rows

	login         connect.Options // of the next two sessions
	conn          *pgx.Conn       // the files run here
	helperConn    *pgx.Conn       // restores and examines the copy, because that leaves settings in a session
	actsAsOwner   bool            // the login sets the real role, as it does for a migration
	usesOtherRole bool            // the files run as another role than in the real database

	missing        missingObjects
	gaps           gap.List     // with the Part Detail
	standInMembers []string     // before or after the files
	httpRequests   atomic.Int64 // calls of the stand-ins

	isSizeLimited    bool // limitSize is running
	hasNoViewsToFill bool // the dump has no materialized view
}

// copySource says from what a copy was made.
type copySource int

const (
	fromDump     copySource = iota // of the schema; it may also get small tables
	fromTemplate                   // the database of rehearsal_url
	fromBackup
	fromBranch // a provider has copied the database as it is now, with its roles and privileges
)

// hasRealRows is true for the copies of RehearseOnRows.
func (c copySource) hasRealRows() bool { return c == fromBackup || c == fromBranch }

func (r *rehearsal) newCopy(server *scratchServer, source copySource) *scratchCopy {
	db := &scratchCopy{job: r, server: server, source: source, login: server.connectOptions}
	db.usesOtherRole = server.place == TemporaryServer && r.real.canActBeyond
	return db
}

func (s *scratchCopy) describe() Copy {
	c := Copy{Place: s.server.place, Server: s.server.describe(), Version: s.server.version, RowsAt: s.rowsAt}
	if s.smallTables != nil {
		c.Rows = SmallTables
	} else if s.source != fromDump {
		c.Rows = AllRows
	}

	hasRealRole := s.server.hasRealRoles() && !s.usesOtherRole
	c.HadRealRights = s.source == fromBranch || (hasRealRole && s.missing.hasAllRights)
	return c
}

func (s *scratchCopy) closeSessions() {
	for _, conn := range []*pgx.Conn{s.conn, s.helperConn} {
		if conn != nil {
			connect.Close(conn)
		}
	}
}

// close is for a copy that goes with its server, or that its source drops.
func (s *scratchCopy) close() {
	s.closeSessions()
	connect.Close(s.server.adminConn)
}

// complete makes the scratch database as similar to the real one as is safe, and records the remaining differences.
// It returns the schema before the files.
func (s *scratchCopy) complete(ctx context.Context) (snapshot.Schema, error) {
	if err := dropExternalObjects(ctx, s.conn, &s.missing); err != nil {
		return nil, fmt.Errorf("what reaches beyond the scratch database: %w", err)
	}
	if err := s.addStandIns(ctx, nil); err != nil {
		return nil, fmt.Errorf("stand-ins: %w", err)
	}
	if err := s.fillNeededViews(ctx); err != nil {
		return nil, fmt.Errorf("materialized views: %w", err)
	}

	var names, roles []string
	var batch pgx.Batch
	before := s.queueSchema(&batch)
	queueStrings(&batch, &names, namesSQL)
	queueStrings(&batch, &roles, "SELECT rolname::text FROM pg_roles")
	if s.source != fromBranch {
		queueCommands(&batch, s.job.real.rightsCommands, &s.missing.hasAllRights)
	}
	err := s.conn.SendBatch(ctx, &batch).Close()
	if err != nil {
		return nil, fmt.Errorf("the schema, its owners and privileges: %w", err)
	}
	ignored := s.missing.extensions
	s.missing.hasSameSchema = before.Fingerprint(ignored) == s.job.real.schema.Fingerprint(ignored)

	err = s.missing.findNames(ctx, s.job.real, before, names, roles)
	if err == nil && len(s.missing.emptyTables) > 0 {
		s.missing.tablesWithTriggers, err = readStrings(ctx, s.conn, tablesWithTriggersSQL)
	}
	if err != nil {
		return nil, fmt.Errorf("missing objects: %w", err)
	}

	if s.server.place == TemporaryServer {
		for _, e := range s.job.real.need.Extensions {
			if !e.IsRequired {
				s.missing.unusedExtensions = append(s.missing.unusedExtensions, e.Name)
			}
		}
	}
	missing := s.missing.describe()
	if s.server.noRowsReason != "" {
		missing = append(missing, "the rows of rehearsal_url, because "+s.server.noRowsReason)
	}
	s.gaps.SetDetail(gap.MissingObjects, missing...)
	return before, nil
}

// runStep runs a file that no observation covers, and says how that ended.
func (s *scratchCopy) runStep(ctx context.Context, step lint.ParsedStep) (result Observation, _ error) {
	runner, err := s.newFileRunner(ctx, &result)
	if err == nil {
		err = s.limitSize(ctx, func(ctx context.Context) error { return runner.runSteps(ctx, []lint.ParsedStep{step}) })
	}
	return result, err
}

// switchToRealRoleIfPossible lets the role of the real migrations work in a copy that another role has created on the
// live server. If that is impossible, or if the real role can act outside of a database, the files run as the creator.
func (s *scratchCopy) switchToRealRoleIfPossible(ctx context.Context) {
	if s.server.place != LiveServer {
		return
	}

	s.usesOtherRole = s.server.adminConn.Config().User != s.job.real.role
	if !s.usesOtherRole || s.job.real.canActBeyond {
		return
	}
	role := connect.QuoteIdent(s.job.real.role)
	_, err := s.server.adminConn.Exec(ctx, "GRANT ALL ON DATABASE "+connect.QuoteIdent(s.server.database)+" TO "+role)
	if err != nil {
		return
	}
	conn, err := connect.Open(ctx, withDatabase(s.server.connectOptions, s.server.database))
	if err != nil {
		return
	}
	defer connect.Close(conn)
	if _, err := conn.Exec(ctx, "GRANT ALL ON SCHEMA public TO "+role+" WITH GRANT OPTION"); err != nil {
		return
	}
	realRoleOptions := withDatabase(s.job.options.realServerOptions(s.job.applicationName()), s.server.database)
	if connect.TryLogin(ctx, realRoleOptions) != nil {
		return
	}
	s.login = realRoleOptions
	s.usesOtherRole = false
	s.actsAsOwner = s.job.real.isRoleOfOwner
	s.server.tryTransferDatabase(ctx, s.job.real.role)
}

// tryTransferDatabase makes the role of the real migrations the owner of the copy, which it needs to act for the
// application's roles. The creator must remain able to drop the database, so it must have that role's privileges.
func (s *scratchServer) tryTransferDatabase(ctx context.Context, role string) {
	var inheritsRole bool
	err := s.adminConn.QueryRow(ctx, "SELECT pg_catalog.pg_has_role($1, 'USAGE')", role).Scan(&inheritsRole)
	if err == nil && inheritsRole { // after an error, the comparison names the roles that it could not try
		sql := "ALTER DATABASE " + connect.QuoteIdent(s.database) + " OWNER TO " + connect.QuoteIdent(role)
		_, _ = s.adminConn.Exec(ctx, sql)
	}
}
