package dbserver

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/jackc/pgerrcode"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup"
	"github.com/dbbot/dbbot/ops/backup/restore"
	"github.com/dbbot/dbbot/ops/backup/restore/fetch"
	"github.com/dbbot/dbbot/ops/pg/connect"
	"github.com/dbbot/dbbot/ops/pg/scratchdb"
)

// ScratchPrefix begins the names of scratch databases. If their process is dead, anybody may drop them.
const ScratchPrefix = "dbbot_scratch_"

// Scratch is a database under a temporary name that a restore or verification fills.
type Scratch struct {
	*Server
	Name       string
	Mark       restore.Mark
	Tablespace string // the database's tablespace; empty: the server's default
	LocaleNote string // how its locale differs from the backup's; empty if it does not
}

// CreateScratchDatabase creates an empty database with the encoding and locale of the backup. It uses the tablespace if
// the role may do so. It locks the name until the session ends.
func (s *Server) CreateScratchDatabase(
	ctx context.Context, b backup.Backup, tablespace string, reason restore.Purpose,
) (*Scratch, error) {
	d := &Scratch{Server: s, Name: ScratchPrefix + RandomSuffix(), Mark: s.Target.NewMark(reason, b.ID)}
	if reason == restore.PurposeRestore {
		d.Mark.LiveName = s.Target.Name
		d.Mark.DropAt = s.Target.DropAt
	}
	if _, err := s.Conn.Exec(ctx, scratchdb.OwnerLockSQL("pg_advisory_lock", d.Name)); err != nil {
		return nil, ExplainServerError(err)
	}
	ops.MarkCrashPoint(ctx, "scratch named")
	const tablespaceSQL = "SELECT coalesce((SELECT spcname::text FROM pg_tablespace WHERE spcname = $1 " +
		"AND has_tablespace_privilege(oid, 'CREATE')), '')"
	err := s.Conn.QueryRow(ctx, tablespaceSQL, tablespace).Scan(&d.Tablespace)
	if err == nil {
		err = d.createWithLocaleOrNearest(ctx, b.Server)
	}
	if err == nil {
		ops.MarkCrashPoint(ctx, "scratch made")
		err = d.WriteMark(ctx)
	}
	if err != nil {
		return nil, errors.Join(s.explainCreateError(err, b.Server), d.Drop(ctx))
	}
	return d, nil
}

// createWithLocaleOrNearest creates the database. If the server lacks the backup's locale, it uses the nearest one and
// sets LocaleNote.
func (s *Scratch) createWithLocaleOrNearest(ctx context.Context, source backup.Server) error {
	ctx, cancel := context.WithTimeout(ctx, createTimeout)
	defer cancel()
	options := ""
	if s.Tablespace != "" {
		options = " TABLESPACE " + connect.QuoteIdent(s.Tablespace)
	}
	otherLocale, err := scratchdb.CreateEmpty(ctx, s.Conn, s.Name, options, scratchdb.Locale{
		Encoding: source.Encoding, Collation: source.Collation, Ctype: source.Ctype, Provider: source.LocaleProvider,
		Locale: source.Locale,
	})
	if otherLocale != "" {
		s.LocaleNote = fmt.Sprintf("This server lacks the locale %s, so it sorts text like %s.",
			ops.PrintableName(cmp.Or(source.Locale, source.Collation)), ops.PrintableName(otherLocale))
	}
	return err
}

func (s *Server) explainCreateError(err error, source backup.Server) error {
	serverError, isServerError := errors.AsType[*pgconn.PgError](err)
	switch {
	case !isServerError:
		return ExplainServerError(err)
	case serverError.Code == pgerrcode.InsufficientPrivilege:
		return &ops.Error{
			Message: "The role " + ops.PrintableName(s.Role) + " cannot create databases on " + s.Address() + ".",
			Hint:    "Run ALTER ROLE … CREATEDB, or use another role in restore_url.", Cause: err,
		}
	case scratchdb.IsUnknownLocale(err):
		return &ops.Error{
			Message: fmt.Sprintf("The server has no collation %s for the encoding %s.",
				ops.PrintableName(source.Collation), source.Encoding),
			Hint: "Install this locale on the server, or restore on another server.", Cause: err,
		}
	}
	return ExplainServerError(err)
}

func (s *Scratch) WriteMark(ctx context.Context) error {
	return s.Exec(ctx, QueryTimeout, SetCommentSQL(s.Name, s.Mark.String()))
}

// SetCommentSQL returns the statement that sets the comment of a database. An empty comment removes it.
func SetCommentSQL(database, comment string) string {
	return "COMMENT ON DATABASE " + connect.QuoteIdent(database) + " IS " + ops.QuoteLiteral(comment)
}

// Drop drops the database and ends its sessions. It works even if ctx has ended or the connection was lost.
func (s *Scratch) Drop(ctx context.Context) error {
	ctx = context.WithoutCancel(ctx)
	connectCtx, cancel := context.WithTimeout(ctx, QueryTimeout)
	defer cancel()
	err := s.ensureConnected(connectCtx)
	if err == nil {
		ops.MarkCrashPoint(ctx, "dropping")
		err = s.Exec(ctx, createTimeout, scratchdb.DropSQL(s.Name))
	}
	if err != nil {
		return &ops.Error{
			Message: "The scratch database " + s.Name + " could not be dropped.",
			Hint:    "dbbot tries again before its next backup or restore. You can also drop it yourself.", Cause: err,
		}
	}
	// if this fails, the lock ends with the session
	_ = s.Exec(ctx, QueryTimeout, scratchdb.OwnerLockSQL("pg_advisory_unlock", s.Name))
	return nil
}

// ownDatabasesSQL is the condition for scratch databases of restores, and for databases in the middle of a swap.
const ownDatabasesSQL = `(datname ~ '^dbbot_scratch_[a-z0-9]{10}$'
	OR shobj_description(d.oid, 'pg_database') LIKE '{"dbbot":"%"swap":true%')
	AND pg_has_role(datdba, 'MEMBER')`

// cleanUpOrphanedRestores removes the databases and roles of dead processes on the server, and reopens live databases
// that they had closed. It returns a sentence for each repair.
func (s *Server) cleanUpOrphanedRestores(ctx context.Context) (allRepairs []string, err error) {
	databases, err := scratchdb.FindOrphaned(ctx, s.Conn, ownDatabasesSQL)
	if err != nil {
		return nil, ExplainServerError(err)
	}
	var dropErr error // a database that stays must not keep the memberships of other restores alive
	for _, database := range databases {
		orphan := &Scratch{Server: s, Name: database.Name}
		repairs, err := s.dropOrphanAndReopenLive(ctx, orphan, database.Comment)
		allRepairs = append(allRepairs, repairs...)
		if err != nil && orphan.Mark.IsSwapping { // the next attempt may need a membership to reopen the live database
			return allRepairs, err
		}
		dropErr = cmp.Or(dropErr, err)
	}
	roles, err := s.dropOrphanedRoles(ctx)
	if err == nil {
		err = s.removeOldMarks(ctx)
	}
	return append(allRepairs, roles...), cmp.Or(dropErr, err)
}

// restoredMarkTTL is how long a restored database keeps its mark. Until then, dbbot may need it to find out how an
// interrupted request ended.
const restoredMarkTTL = time.Hour

// removeOldMarks gives restored databases their original comment back.
func (s *Server) removeOldMarks(ctx context.Context) error {
	marks, err := s.readMarks(ctx)
	for name, mark := range marks {
		if mark.Purpose == restore.PurposeRestored && mark.DropAt.IsZero() && time.Since(mark.At) > restoredMarkTTL {
			// only the owner may, and the mark does no harm
			_ = s.Exec(ctx, QueryTimeout, SetCommentSQL(name, mark.OriginalComment))
		}
	}
	return err
}

// TryCleanUpOrphanedRestores calls cleanUpOrphanedRestores before another operation. An error must not prevent that
// operation, so it is returned among the sentences.
func (s *Server) TryCleanUpOrphanedRestores(ctx context.Context) []string {
	repairs, err := s.cleanUpOrphanedRestores(ctx)
	if shown, isShown := errors.AsType[*ops.Error](err); isShown {
		repairs = append(repairs, shown.Message)
	}
	return repairs
}

// dropOrphanAndReopenLive repairs the work of one dead process. It reopens the live database first.
func (s *Server) dropOrphanAndReopenLive(
	ctx context.Context, d *Scratch, comment string,
) (repairs []string, err error) {
	d.Mark, _ = restore.ParseMark(comment)
	if d.Mark.IsSwapping {
		repairs, err = s.ReopenLiveDatabase(ctx, d.Mark.LiveName)
		if err != nil {
			return repairs, err
		}
	}
	if !strings.HasPrefix(d.Name, ScratchPrefix) { // a retained database that somebody wanted to bring back; it stays
		d.Mark.IsSwapping = false
		return repairs, ExplainServerError(d.WriteMark(ctx))
	}
	if err := d.Drop(ctx); err != nil {
		return repairs, err
	}
	return append(repairs, "Dropped the database "+d.Name+" of "+describeWork(d.Mark)+"."), nil
}

func describeWork(d restore.Mark) string {
	switch d.Purpose {
	case "":
		return "an interrupted process"
	case restore.PurposeVerify:
		return "an interrupted verification of " + ops.PrintableName(string(d.Backup))
	case restore.PurposeRehearsal:
		return "an interrupted rehearsal with rows of " + ops.PrintableName(string(d.Backup))
	}
	return "an interrupted restore of " + ops.PrintableName(string(d.Backup))
}

// CleanUpOrphanedRestores removes the remains of dead processes on a server and in this machine's temporary folders,
// and reopens live databases that they had closed. It returns a sentence for each repair. It never touches the work of
// a living process.
func CleanUpOrphanedRestores(ctx context.Context, url ops.Secret) (repairs []string, err error) {
	repairs = fetch.RemoveOrphanedFolders()
	s, err := Connect(ctx, restore.Target{URL: url}, "dbbot sweep")
	if err != nil {
		return repairs, err
	}
	defer s.Close()
	removed, err := s.cleanUpOrphanedRestores(ctx)
	return append(repairs, removed...), err
}
