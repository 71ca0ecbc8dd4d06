package restore

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/jackc/pgerrcode"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup"
	"github.com/dbbot/dbbot/ops/postgres/connect"
	"github.com/dbbot/dbbot/ops/postgres/scratchdb"
)

// scratchPrefix begins the names of scratch databases. If their process is dead, anybody may drop them.
const scratchPrefix = "dbbot_scratch_"

// databaseMark is stored as JSON in the comment of each database that a restore has made or renamed. It shows the
// database's purpose even after a crash.
type databaseMark struct {
	Purpose         purpose   `json:"dbbot"`
	Backup          backup.ID `json:"backup"`
	Request         int64     `json:"request,omitempty"`
	RequestedAt     time.Time `json:"asked,omitzero"`
	By              string    `json:"by,omitempty"`
	At              time.Time `json:"at"`
	LiveName        string    `json:"of,omitempty"`      // the live database
	OriginalComment string    `json:"was,omitempty"`     // the comment before the mark replaced it
	IsSwapping      bool      `json:"swap,omitempty"`    // the database is about to replace LiveName, which is closed meanwhile
	IncompleteCount int       `json:"left,omitempty"`    // number of incomplete objects and tables
	DropAt          time.Time `json:"until,omitzero"`    // when a copy that was made to inspect a backup is dropped
	IsPartial       bool      `json:"partial,omitempty"` // the copy has the rows of only some tables
}

type purpose string

const (
	purposeVerify    purpose = "verification"
	purposeRehearsal purpose = "rehearsal"
	purposeRestore   purpose = "restore"  // a restore in progress, under a scratch name
	purposeRestored  purpose = "restored" // a completed restore, under its final name
	purposeReplaced  purpose = "kept"     // the live database before a restore replaced it
	purposeUndone    purpose = "undone"   // the result of a restore that was undone
	purposeRole      purpose = "role"     // a role that a restore has created

	// A database with one of these purposes is a savedApplication, and can never become the live one.
	purposeReplacedInPlace purpose = "kept rows"
	purposeUndoneInPlace   purpose = "undone rows"
)

func (p purpose) isInPlace() bool { return p == purposeReplacedInPlace || p == purposeUndoneInPlace }

func (p purpose) isRetained() bool {
	return p == purposeReplaced || p == purposeUndone || p.isInPlace()
}

func (t Target) newMark(reason purpose, id backup.ID) databaseMark {
	return databaseMark{Purpose: reason, Backup: id, Request: t.Request, RequestedAt: t.RequestedAt, By: t.By, At: time.Now().UTC().Truncate(time.Second)}
}

func (d databaseMark) isOfRequest(t Target) bool {
	return d.Request == t.Request && d.RequestedAt.Equal(t.RequestedAt)
}

// String returns the comment with the mark. For a restored database, the original comment comes before the mark.
func (d databaseMark) String() string {
	if comment := d.OriginalComment; d.Purpose == purposeRestored && comment != "" {
		d.OriginalComment = ""
		return comment + "\n" + d.String()
	}
	text, _ := json.Marshal(d) // plain data cannot fail
	return string(text)
}

// parseMark reads the mark in a comment. In a restored database, the mark is the last line, after the original comment.
func parseMark(comment string) (m databaseMark, isMarked bool) {
	start := strings.LastIndex("\n"+comment, "\n"+`{"dbbot":`)
	if start < 0 || json.Unmarshal([]byte(comment[start:]), &m) != nil {
		return databaseMark{}, false
	}
	if start > 0 {
		m.OriginalComment = comment[:start-1]
	}
	return m, true
}

// originalComment returns the original comment of a database, without the mark.
func originalComment(comment string) string {
	if mark, isMarked := parseMark(comment); isMarked {
		return mark.OriginalComment
	}
	return comment
}

// scratchDatabase is a database under a temporary name that a restore or verification fills.
type scratchDatabase struct {
	*server
	name       string
	mark       databaseMark
	tablespace string // the database's tablespace; empty: the server's default
	localeNote string // how its locale differs from the backup's; empty if it does not
}

// createScratchDatabase creates an empty database with the encoding and locale of the backup. It uses the tablespace if
// the role may do so. It locks the name until the session ends.
func (s *server) createScratchDatabase(ctx context.Context, b backup.Backup, tablespace string, reason purpose) (*scratchDatabase, error) {
	d := &scratchDatabase{server: s, name: scratchPrefix + randomSuffix(), mark: s.target.newMark(reason, b.ID)}
	if reason == purposeRestore {
		d.mark.LiveName = s.target.Name
		d.mark.DropAt = s.target.DropAt
	}
	if _, err := s.conn.Exec(ctx, scratchdb.OwnerLockSQL("pg_advisory_lock", d.name)); err != nil {
		return nil, explainServerError(err)
	}
	ops.MarkCrashPoint(ctx, "scratch named")
	const tablespaceSQL = "SELECT coalesce((SELECT spcname::text FROM pg_tablespace WHERE spcname = $1 AND has_tablespace_privilege(oid, 'CREATE')), '')"
	err := s.conn.QueryRow(ctx, tablespaceSQL, tablespace).Scan(&d.tablespace)
	if err == nil {
		err = d.createWithLocaleOrNearest(ctx, b.Server)
	}
	if err == nil {
		ops.MarkCrashPoint(ctx, "scratch made")
		err = d.writeMark(ctx)
	}
	if err != nil {
		return nil, errors.Join(s.explainCreateError(err, b.Server), d.drop(ctx))
	}
	return d, nil
}

// createWithLocaleOrNearest creates the database. If the server lacks the backup's locale, it uses the nearest one and sets
// localeNote.
func (s *scratchDatabase) createWithLocaleOrNearest(ctx context.Context, source backup.Server) error {
	ctx, cancel := context.WithTimeout(ctx, createTimeout)
	defer cancel()
	options := ""
	if s.tablespace != "" {
		options = " TABLESPACE " + connect.QuoteIdent(s.tablespace)
	}
	otherLocale, err := scratchdb.CreateEmpty(ctx, s.conn, s.name, options, scratchdb.Locale{
		Encoding: source.Encoding, Collation: source.Collation, Ctype: source.Ctype, Provider: source.LocaleProvider, Locale: source.Locale,
	})
	if otherLocale != "" {
		s.localeNote = fmt.Sprintf("This server lacks the locale %s, so it sorts text like %s.",
			ops.PrintableName(cmp.Or(source.Locale, source.Collation)), ops.PrintableName(otherLocale))
	}
	return err
}

func (s *server) explainCreateError(err error, source backup.Server) error {
	serverError, isServerError := errors.AsType[*pgconn.PgError](err)
	switch {
	case !isServerError:
		return explainServerError(err)
	case serverError.Code == pgerrcode.InsufficientPrivilege:
		return &ops.Error{
			Message: "The role " + ops.PrintableName(s.Role) + " cannot create databases on " + s.address() + ".",
			Hint:    "Run ALTER ROLE … CREATEDB, or use another role in restore_url.", Cause: err,
		}
	case scratchdb.IsUnknownLocale(err):
		return &ops.Error{
			Message: fmt.Sprintf("The server has no collation %s for the encoding %s.", ops.PrintableName(source.Collation), source.Encoding),
			Hint:    "Install this locale on the server, or restore on another server.", Cause: err,
		}
	}
	return explainServerError(err)
}

func (s *scratchDatabase) writeMark(ctx context.Context) error {
	return s.exec(ctx, queryTimeout, setCommentSQL(s.name, s.mark.String()))
}

// setCommentSQL returns the statement that sets the comment of a database. An empty comment removes it.
func setCommentSQL(database, comment string) string {
	return "COMMENT ON DATABASE " + connect.QuoteIdent(database) + " IS " + ops.QuoteLiteral(comment)
}

// drop drops the database and ends its sessions. It works even if ctx has ended or the connection was lost.
func (s *scratchDatabase) drop(ctx context.Context) error {
	ctx = context.WithoutCancel(ctx)
	connectCtx, cancel := context.WithTimeout(ctx, queryTimeout)
	defer cancel()
	err := s.ensureConnected(connectCtx)
	if err == nil {
		ops.MarkCrashPoint(ctx, "dropping")
		err = s.exec(ctx, createTimeout, scratchdb.DropSQL(s.name))
	}
	if err != nil {
		return &ops.Error{
			Message: "The scratch database " + s.name + " could not be dropped.",
			Hint:    "dbbot tries again before its next backup or restore. You can also drop it yourself.", Cause: err,
		}
	}
	_ = s.exec(ctx, queryTimeout, scratchdb.OwnerLockSQL("pg_advisory_unlock", s.name)) // if this fails, the lock ends with the session
	return nil
}

// ownDatabasesSQL is the condition for scratch databases of restores, and for databases in the middle of a swap.
const ownDatabasesSQL = `(datname ~ '^dbbot_scratch_[a-z0-9]{10}$' OR shobj_description(d.oid, 'pg_database') LIKE '{"dbbot":"%"swap":true}')
	AND pg_has_role(datdba, 'MEMBER')`

// cleanUpOrphanedRestores removes the databases and roles of dead processes on the server, and reopens live databases that they
// had closed. It returns a sentence for each repair.
func (s *server) cleanUpOrphanedRestores(ctx context.Context) (allRepairs []string, err error) {
	databases, err := scratchdb.FindOrphaned(ctx, s.conn, ownDatabasesSQL)
	if err != nil {
		return nil, explainServerError(err)
	}
	for _, database := range databases {
		repairs, err := s.dropOrphanAndReopenLive(ctx, &scratchDatabase{server: s, name: database.Name}, database.Comment)
		allRepairs = append(allRepairs, repairs...)
		if err != nil {
			return allRepairs, err
		}
	}
	roles, err := s.dropOrphanedRoles(ctx)
	if err == nil {
		err = s.removeOldMarks(ctx)
	}
	return append(allRepairs, roles...), err
}

// restoredMarkTTL is how long a restored database keeps its mark. Until then, dbbot may need it to find out how an interrupted request ended.
const restoredMarkTTL = time.Hour

// removeOldMarks gives restored databases their original comment back.
func (s *server) removeOldMarks(ctx context.Context) error {
	marks, err := s.readMarks(ctx)
	for name, mark := range marks {
		if mark.Purpose == purposeRestored && mark.DropAt.IsZero() && time.Since(mark.At) > restoredMarkTTL {
			_ = s.exec(ctx, queryTimeout, setCommentSQL(name, mark.OriginalComment)) // only the owner may, and the mark does no harm
		}
	}
	return err
}

// tryCleanUpOrphanedRestores calls cleanUpOrphanedRestores before another operation. An error must not prevent that operation, so it is
// returned among the sentences.
func (s *server) tryCleanUpOrphanedRestores(ctx context.Context) []string {
	repairs, err := s.cleanUpOrphanedRestores(ctx)
	if shown, isShown := errors.AsType[*ops.Error](err); isShown {
		repairs = append(repairs, shown.Message)
	}
	return repairs
}

// dropOrphanAndReopenLive repairs the work of one dead process. It reopens the live database first.
func (s *server) dropOrphanAndReopenLive(ctx context.Context, d *scratchDatabase, comment string) (repairs []string, err error) {
	d.mark, _ = parseMark(comment)
	if d.mark.IsSwapping {
		repairs, err = s.reopenLiveDatabase(ctx, d.mark.LiveName)
		if err != nil {
			return repairs, err
		}
	}
	if !strings.HasPrefix(d.name, scratchPrefix) { // a retained database that somebody wanted to bring back; it stays
		d.mark.IsSwapping = false
		return repairs, explainServerError(d.writeMark(ctx))
	}
	if err := d.drop(ctx); err != nil {
		return repairs, err
	}
	return append(repairs, "Dropped the database "+d.name+" of "+d.mark.describeWork()+"."), nil
}

func (d databaseMark) describeWork() string {
	switch d.Purpose {
	case "":
		return "an interrupted process"
	case purposeVerify:
		return "an interrupted verification of " + ops.PrintableName(string(d.Backup))
	case purposeRehearsal:
		return "an interrupted rehearsal with rows of " + ops.PrintableName(string(d.Backup))
	}
	return "an interrupted restore of " + ops.PrintableName(string(d.Backup))
}

// CleanUpOrphanedRestores removes the remains of dead processes on a server and in this machine's temporary folders, and reopens
// live databases that they had closed. It returns a sentence for each repair. It never touches the work of a living
// process.
func CleanUpOrphanedRestores(ctx context.Context, url ops.Secret) (repairs []string, err error) {
	repairs = removeOrphanedFolders()
	s, err := connectServer(ctx, Target{URL: url}, "dbbot sweep")
	if err != nil {
		return repairs, err
	}
	defer s.close()
	removed, err := s.cleanUpOrphanedRestores(ctx)
	return append(repairs, removed...), err
}
