package apply

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"strings"
	"time"

	"github.com/jackc/pgerrcode"
	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	pg_query "github.com/pganalyze/pg_query_go/v6"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/lazyregexp"
	"github.com/dbbot/dbbot/ops/migrations/rowcheck"
	"github.com/dbbot/dbbot/ops/pg/connect"
	"github.com/dbbot/dbbot/ops/pg/script"
)

// Failure says why a step failed. It has no row values and no secrets.
type Failure struct {
	Name             string // of the migration
	Path             string // of the file
	Statement        int    // index of the failed statement; the number of statements if the failure came after the last one
	InRecord         bool   // dbbot's own record failed, not a statement of the file
	Line             int    // in the file, from 1; 0 if unknown
	Column           int    // 0 if unknown
	Text             string // of the statement, redacted
	Code             string // SQLSTATE; empty without an answer from PostgreSQL
	Message          string
	Hint             string // PostgreSQL's, or dbbot's if IsDbbotHint is set
	IsDbbotHint      bool
	OffendingRowsSQL string `json:"Find,omitempty"` // the query that finds the rows because of which the statement failed; empty if there are none

	AppliedStatements int      // statements of this file that are committed
	NothingRemains    bool     // certainly nothing of this file remains
	InvalidIndexes    []string // that this file left
	IsEndedWait       bool     `json:"-"` // dbbot has stopped waiting for a table. Message and Hint are its own
	mayHaveCommitted  bool     // the failed statement commits while it runs
	onlyIndexesRemain bool     // certainly nothing but InvalidIndexes remains

	HasStages bool `json:",omitempty"` // of an undo. What they have committed remains for the next one
	IsInWork  bool `json:",omitempty"` // the observer's work has failed, before the file's transaction
}

// reportFailure completes the failure, adds it to the report, and returns the error for people.
func (r *run) reportFailure(ctx context.Context, p PreparedStep, f Failure, err error) error {
	f.Name, f.Path = p.Step.Migration.Name, p.Step.File().Path
	f.HasStages = p.Step.Down && r.hasWorked
	if ended, hasEnded := errors.AsType[*endedWaitError](err); hasEnded {
		return r.reportEndedWait(ctx, p, f, ended)
	}

	pgErr, _ := errors.AsType[*pgconn.PgError](err)
	if pgErr != nil {
		f.Code = pgErr.Code
		f.Message, f.Hint = RedactServerError(pgErr, string(p.Step.File().SQL))
	}
	dbbotErr, isDbbotError := errors.AsType[*ops.Error](err) // such as a lock held by somebody, or a missing right
	f.InRecord = f.InRecord || isDbbotError
	if !f.InRecord && f.Statement < len(p.Script.Statements) {
		s := p.Script.Statements[f.Statement]
		f.Line, f.Text = s.Line, s.DisplayText()
		f.mayHaveCommitted = s.MayCommitInside()
		if pgErr != nil {
			f.Line, f.Column = s.LineAndColumn(int(pgErr.Position))
		}
	}
	hasPosition := pgErr != nil && pgErr.Position > 0
	if p.Script.ParseError != "" && hasPosition && !f.InRecord { // The position is in the whole file, which was sent as it is.
		f.Line, f.Column = script.LineAndColumn(string(p.Step.File().SQL), int(pgErr.Position))
	}

	if check, hasFailed := errors.AsType[failedCheckError](err); hasFailed {
		f.Message = check.Error()
	}
	if f.Code == pgerrcode.LockNotAvailable && r.blocker != nil && !f.InRecord {
		r.report.Blocker = r.blocker
		f.Message = r.blocker.String() + ", is blocking the table"
		f.Hint = r.adviseOnBlocker(r.blocker)
	}
	if pgErr != nil && f.Text != "" && ctx.Err() == nil {
		f.OffendingRowsSQL = r.findOffendingRowsSQL(ctx, f.Code, p.Script.Statements[f.Statement])
	}
	if isDbbotError {
		f.Hint, f.IsDbbotHint = dbbotErr.Hint, true
	}
	r.report.Failure = &f
	wasCancelled := pgErr == nil || pgErr.Code == pgerrcode.QueryCanceled
	if ctx.Err() != nil && wasCancelled {
		return r.stoppedError(ctx, f.describeRemains())
	}
	return &ops.Error{Message: strings.TrimSpace(f.describe(err) + " " + f.describeRemains()), Hint: f.Hint, Cause: err}
}

// unclearError says that nobody knows whether a step was committed.
func (c *Conn) unclearError(err error) error {
	return &ops.Error{
		Message: "The connection was lost at the very end. It is not known whether the migration was applied.",
		Hint:    "See /db migrate status.",
		Cause:   errors.Join(ops.ErrOutcomeUnclear, err),
	}
}

func (f Failure) describe(err error) string {
	if userErr, ok := errors.AsType[*ops.Error](err); ok {
		return userErr.Message
	}
	where := ops.PrintableName(f.Path)
	if f.IsInWork {
		where = "The preparation of " + where
	} else if f.InRecord {
		where = "dbbot's record of " + where
	} else if f.Line > 0 {
		where = fmt.Sprintf("%s, line %d", where, f.Line)
	}
	switch {
	case f.Message != "":
		return where + ": " + strings.TrimSuffix(f.Message, ".") + "."
	case errors.Is(err, errTransactionLeftOpen), errors.Is(err, errHistoryChanged),
		errors.Is(err, errHistoryMoved), errors.Is(err, errIndexInvalid):
		return where + ": " + err.Error() + "."
	case f.Code != "":
		return where + " failed with " + f.Code + "."
	case connect.IsLostConnection(err):
		return where + " was interrupted: the connection was lost."
	}
	return where + " failed. dbbot's log has the cause."
}

// ContinuationText says what remains of an undo that has ended after some of its stages.
const ContinuationText = "The values that have returned stay, and the next Undo continues with the others."

// describeRemains says which changes of the file remain in the database.
func (f Failure) describeRemains() string {
	name := ops.PrintableName(f.Name)
	var text string
	switch {
	case f.HasStages:
		return name + " stays applied. " + ContinuationText
	case f.NothingRemains:
		return "No changes of " + name + " remain."
	case f.mayHaveCommitted:
		text = name + " commits while it runs, so some rows may have changed."
	case f.AppliedStatements > 0:
		text = fmt.Sprintf("%s of %s %s.",
			ops.FormatCount(f.AppliedStatements, "statement"), name, ops.Plural(f.AppliedStatements, "was applied and remains", "were applied and remain"))
	case f.onlyIndexesRemain:
		text = "No other changes of " + name + " remain."
	default:
		text = "It is not known whether " + name + " left changes."
	}
	for _, index := range f.InvalidIndexes {
		text = "The index " + ops.PrintableName(index) + " is unfinished. Remove it with DROP INDEX CONCURRENTLY. " + text
	}
	return text
}

// formatReason returns a colon and the server's message, or "" if the server did not answer.
func formatReason(err error) string {
	if errors.Is(err, errHistoryChanged) {
		return ": " + errHistoryChanged.Error()
	}
	if pgErr, ok := errors.AsType[*pgconn.PgError](err); ok {
		message, _ := RedactServerError(pgErr, "")
		return ": " + strings.TrimSuffix(message, ".")
	}
	return ""
}

// offendingRowsTimeout limits each query about the rows because of which a statement failed, but not the login.
const offendingRowsTimeout = time.Second

// findOffendingRowsSQL returns the query that finds the rows because of which a statement failed. It returns "" if the
// failure has another reason, or if the query finds nothing after the file's changes were rolled back.
func (c *Conn) findOffendingRowsSQL(ctx context.Context, code string, s script.Statement) string {
	readPrimaryKey := func(table *pg_query.RangeVar) []string { return c.readPrimaryKey(ctx, quoteTable(table)) }
	for _, requirement := range rowcheck.ListRequirements(s.Node, readPrimaryKey) {
		for _, query := range []string{requirement.OffendingRowsSQL, requirement.ValueCountsSQL} {
			if requirement.Code == code && query != "" && c.mayHaveRows(ctx, query) {
				return script.Redact(query) + ";"
			}
		}
	}
	return ""
}

// mayHaveRows reports whether a query finds a row. If a table is too large to tell in time, it returns true.
func (c *Conn) mayHaveRows(ctx context.Context, query string) (exists bool) {
	conn, err := c.openSecondSession(ctx)
	if err != nil {
		return false
	}
	defer connect.Close(conn)

	ctx, cancel := context.WithTimeout(ctx, offendingRowsTimeout)
	defer cancel()
	err = conn.QueryRow(ctx, "SELECT EXISTS ("+query+")").Scan(&exists)
	hasTimedOut := err != nil && ctx.Err() != nil
	return exists || hasTimedOut
}

// readPrimaryKey returns the columns of a table's primary key, or nil if they cannot be read. It uses a second session,
// because the first one may still be inside the failed transaction.
func (c *Conn) readPrimaryKey(ctx context.Context, table string) (columns []string) {
	conn, err := c.openSecondSession(ctx)
	if err != nil {
		return nil
	}
	defer connect.Close(conn)

	ctx, cancel := context.WithTimeout(ctx, offendingRowsTimeout)
	defer cancel()
	rows, _ := conn.Query(ctx, `SELECT a.attname
		FROM pg_catalog.pg_index i, unnest(i.indkey) WITH ORDINALITY k(column_number, place), pg_catalog.pg_attribute a
		WHERE i.indrelid = pg_catalog.to_regclass($1) AND i.indisprimary AND a.attrelid = i.indrelid AND a.attnum = k.column_number
		ORDER BY k.place`, table)
	columns, _ = pgx.CollectRows(rows, pgx.RowTo[string])
	return columns
}

// maxMessageRunes limits the length of a server's message that dbbot repeats.
const maxMessageRunes = 400

var (
	// quotedValue matches the quoted values and names in PostgreSQL's messages.
	quotedValue = lazyregexp.New(`"[^"]*("|$)`)
	// literalInMessage matches a string of the file at which the parser failed. It also matches a word with an apostrophe, which begins no string.
	literalInMessage = lazyregexp.New(`\pL{2}'\pL|\pLs' |'(?:[^']|'')*(?:'|$)|\$\w*\$(?s:.*)`)
	// raiseFormat matches the format strings of RAISE in the body of a function.
	raiseFormat = lazyregexp.New(`(?i)\braise\s+(?:[a-z]+\s+)?'((?:[^']|'')+)'`)
)

// RedactServerError returns PostgreSQL's message and hint without row values. It does not use the error's Detail and
// Where, which often have such values, except for names of dependent objects. sql is the migration file.
func RedactServerError(e *pgconn.PgError, sql string) (message, hint string) {
	message, hint = e.Message, e.Hint
	switch class := e.Code[:min(2, len(e.Code))]; {
	case e.Routine == "exec_stmt_raise" || class == "P0":
		return ops.Printable(ops.Redact(redactRaised(e, sql)), maxMessageRunes), ""
	case class == "22", class == "38", class == "39", class == "HV", class == "XX":
		message, hint = quotedValue.ReplaceAllString(message, `"***"`), ""
	}
	if e.Code == pgerrcode.DependentObjectsStillExist { // names of what depends on it
		message += ": " + strings.ReplaceAll(e.Detail, "\n", "; ")
	}
	return redactMessage(message), redactMessage(hint)
}

func redactMessage(text string) string {
	text = literalInMessage.ReplaceAllStringFunc(text, func(match string) string {
		if match[0] == '\'' || match[0] == '$' {
			return "'***'"
		}
		return match
	})
	return ops.Printable(ops.Redact(text), maxMessageRunes)
}

// redactRaised returns the format string of the RAISE that caused the message. The values that were inserted at run
// time may come from rows, so *** replaces them. A message that does not come from the file is not shown.
func redactRaised(e *pgconn.PgError, sql string) string {
	for _, found := range raiseFormat.FindAllStringSubmatch(sql, -1) {
		format := strings.ReplaceAll(found[1], "''", "'")
		parts := strings.Split(strings.ReplaceAll(format, "%%", "\x00"), "%")
		for i := range parts {
			parts[i] = regexp.QuoteMeta(strings.ReplaceAll(parts[i], "\x00", "%"))
		}
		pattern, err := regexp.Compile(`(?s)^` + strings.Join(parts, ".*") + `$`)
		if err == nil && pattern.MatchString(e.Message) {
			return strings.NewReplacer("%%", "%", "%", "***").Replace(format)
		}
	}
	if e.SeverityUnlocalized == "WARNING" {
		return "a function raised a warning. Its text may contain row values, so read it in PostgreSQL's log"
	}
	return "a function raised an error. The error text may contain row values, so read it in PostgreSQL's log"
}
