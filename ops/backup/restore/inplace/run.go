package inplace

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/jackc/pgerrcode"
	"github.com/jackc/pgx/v5"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup"
	"github.com/dbbot/dbbot/ops/backup/restore"
	"github.com/dbbot/dbbot/ops/backup/restore/access"
	"github.com/dbbot/dbbot/ops/backup/restore/dbserver"
	"github.com/dbbot/dbbot/ops/backup/restore/fetch"
	"github.com/dbbot/dbbot/ops/backup/restore/load"
	"github.com/dbbot/dbbot/ops/backup/restore/preflight"
	"github.com/dbbot/dbbot/ops/pg/archive"
	"github.com/dbbot/dbbot/ops/pg/connect"
)

const (
	// lockAttempts limits the attempts to lock the application's tables. The application runs between them.
	lockAttempts     = 3
	lockAttemptDelay = time.Second
)

// inPlaceSessionSQL gives all sessions one text format for values. Row security causes an error instead of hiding rows. The live
// session is idle in its transaction while the other databases work.
const inPlaceSessionSQL = `SET datestyle = 'ISO, YMD'; SET intervalstyle = postgres; SET timezone = 'UTC'; SET extra_float_digits = 3;
	SET bytea_output = hex; SET xmloption = content; SET lc_monetary = 'C'; SET array_nulls = on; SET row_security = off;
	SET quote_all_identifiers = off; SET lock_timeout = '2s'; SET idle_in_transaction_session_timeout = '5min';
	SET check_function_bodies = off; SET client_min_messages = error; SET jit = off;
	SELECT set_config(name, '0', false) FROM pg_settings WHERE name = 'transaction_timeout'`

// replacementRun is a restore in place, or its undo.
type replacementRun struct {
	*dbserver.Server
	live     *pgx.Conn
	report   *restore.Report
	progress ops.Progress

	currentDump     []byte         // the live database's schema
	current         *fetch.Archive // of currentDump, with a manifest that has the privileges and settings
	serviceTables   []savedTable   // the tables of Supabase's services whose rows the role may change
	maySkipTriggers bool           // the role may set session_replication_role

	wanted               *fetch.Archive
	wantedProperties     backup.DatabaseProperties // only its settings are applied
	changedServiceTables []savedTable
	replacesUsers        bool         // auth.users has accounts, but none of the backup
	fillsUsers           bool         // auth.users gets the rows of the backup
	loadRows             func() error // fills the new tables and changedServiceTables

	unsavedTables  []restore.UnsavedTable // for the mark, without their partitions
	hasUnsavedList bool                   // see restore.Mark

	plan      inPlacePlan
	savedConn *pgx.Conn // in the database that keeps what the run replaces
	saved     savedApplication
}

// prepareReplacementRun reads the live database's schema. It blocks nobody.
func prepareReplacementRun(
	ctx context.Context, s *dbserver.Server, live *pgx.Conn, report *restore.Report, progress ops.Progress,
) (*replacementRun, error) {
	progress("saving the schema", 0, 0)
	r := &replacementRun{Server: s, live: live, report: report, progress: progress}
	if err := r.dumpCurrentSchema(ctx); err != nil {
		return nil, err
	}

	// Supabase allows the setting with a library, so no catalogue says whether the role may set it.
	r.maySkipTriggers = connect.ExecScript(ctx, live, "SET session_replication_role = origin") == nil
	err := connect.ExecScript(ctx, live, inPlaceSessionSQL)
	if err == nil {
		r.serviceTables, err = readTables(ctx, live, preflight.ServiceTablesSQL)
	}
	return r, err
}

// saveAndReplace saves the live application in a scratch database and replaces it. The transaction that replaces it also gives the
// scratch database its lasting name. So after a crash, either the application is replaced and can be brought back, or nothing has changed.
func (r *replacementRun) saveAndReplace(
	ctx context.Context, retainedName string, reason restore.Purpose, id backup.ID,
) error {
	r.plan = planInPlace(r.current.Entries, r.wanted.Entries)

	manifest := backup.Manifest{ID: id}
	manifest.Server = backup.Server{
		Encoding: r.current.Source.Backup.Server.Encoding, Collation: "C", Ctype: "C", LocaleProvider: "libc",
	}
	retained, err := r.CreateScratchDatabase(ctx, backup.Backup{Manifest: manifest}, "", restore.PurposeRestore)
	if err != nil {
		return err
	}
	defer dropOrReport(ctx, retained, r.report) // after the commit, no database has the scratch name

	r.savedConn, err = r.OpenOnlySession(ctx, retained.Name)
	if err != nil {
		return dbserver.ExplainServerError(err)
	}
	defer connect.Close(r.savedConn)

	mark := retained.Mark
	mark.Joined = retained.JoinedRoles()
	err = r.replaceInTransaction(ctx)
	if err == nil {
		connect.Close(r.savedConn)
		mark.Unsaved = ops.Map(r.unsavedTables, r.saved.addPartitions)
		mark.HasUnsavedList = r.hasUnsavedList
		mark.Purpose, mark.IncompleteCount, mark.At = reason, len(r.report.IncompleteObjects), time.Now().UTC().Truncate(time.Millisecond)
		err = renameInTransaction(ctx, retained, r.live, retainedName, mark)
	}
	if err = errors.Join(err, context.Cause(ctx)); err != nil {
		_ = r.finishTransaction(ctx, "ROLLBACK") // if this fails, the transaction ends with the session
		return dbserver.ExplainServerError(err)
	}

	ops.MarkCrashPoint(ctx, "committing")
	if err := r.finishTransaction(ctx, "COMMIT"); err != nil && !r.HasComment(ctx, retainedName, mark.String()) {
		return &ops.Error{
			Message: "The server did not confirm that the data is replaced.", Hint: "Check the data before you try again.",
			Cause: errors.Join(restore.ErrCommitUnconfirmed, err),
		}
	}
	ops.MarkCrashPoint(ctx, "swapped")
	r.report.Name, r.report.RetainedName, r.report.IsInPlace = r.Target.Name, retainedName, true

	r.analyseNewTables(ctx)
	return nil
}

// finishTransaction sends a commit or rollback even if ctx has ended.
func (r *replacementRun) finishTransaction(ctx context.Context, sql string) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), dbserver.QueryTimeout)
	defer cancel()
	return connect.ExecScript(ctx, r.live, sql)
}

// replaceInTransaction leaves the transaction open. Its number of round trips does not depend on the number of tables.
func (r *replacementRun) replaceInTransaction(ctx context.Context) error {
	if err := r.saveSchema(ctx); err != nil {
		return err
	}
	if err := r.beginAndLock(ctx); err != nil {
		return err
	}

	r.progress("saving the current rows", 0, 0)
	if err := r.saveRows(ctx); err != nil {
		return err
	}
	issued, err := dbserver.ReadIssuedNumbers(ctx, r.live)
	if err != nil {
		return err
	}
	ops.MarkCrashPoint(ctx, "rows saved")

	r.progress("replacing the schema", 0, 0)
	beforeRows, afterRows := r.buildCreateSteps()
	if err := r.runSteps(ctx, slices.Concat(r.buildDropSteps(), beforeRows)); err != nil {
		return err
	}
	ops.MarkCrashPoint(ctx, "schema replaced")

	r.progress("copying rows", 0, 0)
	checks, err := r.suspendChangingChecks(ctx)
	if err == nil {
		err = r.loadRows()
	}
	if err != nil {
		return err
	}

	r.progress("building indexes and constraints", 0, 0)
	if err := r.runSteps(ctx, slices.Concat(checks, afterRows)); err != nil {
		return err
	}
	if err := dbserver.AdvanceSequences(ctx, r.live, issued); err != nil {
		return err
	}
	return access.Compare(ctx, r.Server, r.live, r.wanted, r.report)
}

// beginAndLock waits two seconds for all locks together, because the application already waits for those that come first.
func (r *replacementRun) beginAndLock(ctx context.Context) error {
	lockSQL := "DO " + ops.QuoteLiteral("BEGIN "+strings.Join(r.buildLockStatements(), " ")+" END")
	for attempt := 1; ; attempt++ {
		err := connect.ExecScript(ctx, r.live, connect.BeginSQL, "SET LOCAL statement_timeout = '2s'",
			r.buildSkipTriggersSQL(true), lockSQL, "SET LOCAL statement_timeout = 0")
		if !isLockFailure(err) || ctx.Err() != nil {
			return err
		}

		if attempt == lockAttempts || r.finishTransaction(ctx, "ROLLBACK") != nil || !ops.Sleep(ctx, lockAttemptDelay) {
			return explainLockFailure(err)
		}
	}
}

// buildLockStatements locks in the order of the application's statements, to avoid deadlocks: a view before what it reads, and
// auth.users before the tables that its triggers fill. ALTER locks only the relation itself, and accepts every kind.
func (r *replacementRun) buildLockStatements() []string {
	var views, tables, sequences []string
	for _, t := range r.serviceTables {
		if slices.Contains(r.plan.extendedTables, [2]string{t.Schema, t.Name}) || slices.ContainsFunc(r.changedServiceTables, t.isSame) {
			tables = append(tables, "LOCK "+t.QuotedName+";")
		}
	}

	for _, e := range r.plan.dropped {
		keepOwnerSQL := "ALTER TABLE " + quoteEntryName(e) + " OWNER TO " + connect.QuoteIdent(e.Owner) + ";"
		switch e.Kind {
		case "VIEW", "MATERIALIZED VIEW":
			views = slices.Insert(views, 0, keepOwnerSQL)
		case "TABLE":
			tables = append(tables, "LOCK "+quoteEntryName(e)+";")
		case "SEQUENCE":
			sequences = append(sequences, keepOwnerSQL)
		}
	}
	return slices.Concat(views, tables, sequences)
}

// buildSkipTriggersSQL switches triggers and event triggers off or on. Without the right to do so, only the provider's own
// triggers fire, because those of the application do not exist while rows are copied.
func (r *replacementRun) buildSkipTriggersSQL(skips bool) string {
	switch {
	case !r.maySkipTriggers:
		return ""
	case skips:
		return "SET LOCAL session_replication_role = replica"
	}
	return "SET LOCAL session_replication_role = origin"
}

func isLockFailure(err error) bool {
	return slices.Contains([]string{pgerrcode.LockNotAvailable, pgerrcode.DeadlockDetected, pgerrcode.QueryCanceled}, connect.SQLState(err))
}

func explainLockFailure(err error) error {
	return &ops.Error{
		Message: "dbbot could not lock the tables, because other transactions use them.",
		Hint:    "Nothing was changed. Try again when they have ended. /db activity lists them.", Cause: err,
	}
}

// analyseNewTables runs after the commit, so that the application does not wait for it.
func (r *replacementRun) analyseNewTables(ctx context.Context) {
	tables := ops.Filter(r.plan.created, func(e *archive.Entry) bool {
		return e.Kind == "TABLE" || e.Kind == "MATERIALIZED VIEW"
	})
	if len(tables) == 0 {
		return
	}

	r.progress("analysing", 0, 0)
	err := connect.ExecScript(ctx, r.live,
		load.SetSearchPathSQL(supabaseSearchPath)+"ANALYZE "+joinSQL(ops.Map(tables, quoteEntryName)))
	if err != nil {
		r.report.Notes = append(r.report.Notes,
			"Queries may be slow until ANALYZE succeeds, which failed: "+restore.FormatReason(err)+".")
	}
}
