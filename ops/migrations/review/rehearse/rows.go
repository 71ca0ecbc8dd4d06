package rehearse

import (
	"context"
	"slices"
	"strings"
	"time"

	pg "github.com/pganalyze/pg_query_go/v6"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/apply"
	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/migrations/review/gap"
	"github.com/dbbot/dbbot/ops/migrations/review/lint"
	"github.com/dbbot/dbbot/ops/migrations/review/lint/schema"
	"github.com/dbbot/dbbot/ops/pg/connect"
	"github.com/dbbot/dbbot/ops/pg/effects"
	"github.com/dbbot/dbbot/ops/pg/scratchdb"
)

const (
	// rowRehearsalTimeout limits a rehearsal on rows, from the copy to the last statement.
	rowRehearsalTimeout = 15 * time.Minute
	// maxCopiedTableBytes limits the size of the tables that are copied. Copying and indexing 20 GB takes about ten minutes.
	maxCopiedTableBytes = 20 << 30
)

// RowSource makes copies of a database that have rows. The backups of the database are one.
type RowSource interface {
	// CopyTables makes a copy with the rows of at least some tables. findServer returns a server for it, if the source has none of its own.
	// selectTables gets the state of the database at the time of the rows.
	CopyTables(ctx context.Context, database string, findServer func(context.Context) (ops.Secret, error),
		selectTables func(scratchdb.RowOrigin) (scratchdb.TableSelection, error)) (scratchdb.Copy, error)
}

type tableSelector = func(scratchdb.RowOrigin) (scratchdb.TableSelection, error)

// RehearseOnRows runs the steps in a copy with the rows of the database. It returns when the copy is removed again. current is
// the state of the real database: migrations that have run there since the time of the rows also run in the copy, first.
func (r *Rehearser) RehearseOnRows(
	ctx context.Context, o Options, current planner.Status, steps []lint.ParsedStep,
) Observation {
	run := &rehearsalRun{rehearser: r, options: o, steps: steps, timeout: rowRehearsalTimeout, isOnCopiedRows: true}
	return r.runUntilClosed(ctx, run, func(ctx context.Context) error {
		return run.readAndRehearseOnRows(ctx, current)
	}).Observation
}

func (r *rehearsalRun) readAndRehearseOnRows(ctx context.Context, current planner.Status) (err error) {
	live, err := apply.Open(ctx, r.options.readerOptions(r.options.URL, r.options.Setting))
	if err != nil {
		return r.recordRefusal(err)
	}
	defer live.Close()
	if r.real, err = readRealDatabase(ctx, live); err != nil {
		return r.recordRefusal(err)
	}

	if r.options.Rows == nil {
		return r.rehearseOnBackup(ctx, current)
	}

	copyTables := func(selectTables tableSelector) (scratchdb.Copy, error) {
		return r.options.Rows.CopyTables(ctx, r.options.Alias, r.findServerForRows, selectTables)
	}
	return r.copyRowsAndRun(ctx, current, copyTables, maxCopiedTableBytes)
}

// copyRowsAndRun makes the copy, brings it to the state of the real database, and runs the steps there.
func (r *rehearsalRun) copyRowsAndRun(
	ctx context.Context, current planner.Status, copyTables func(tableSelector) (scratchdb.Copy, error), maxBytes int64,
) error {
	selectTables := func(origin scratchdb.RowOrigin) (scratchdb.TableSelection, error) {
		selection := selectUsedTables(slices.Concat(r.listLaterSteps(ctx, origin, current), r.steps))
		selection.MaxBytes = maxBytes
		return selection, nil
	}

	copied, err := copyTables(selectTables)
	if err != nil {
		return r.recordRefusal(ensureMessage(err, "The rows could not be copied.", "See dbbot's log."))
	}
	defer func() {
		if err := copied.Drop(ctx); err != nil {
			r.rehearser.log.Warn("rehearsal on rows: the copy stays behind", "database", r.options.Alias, "cause", ops.Redact(errorWithCause(err)))
		}
	}()
	r.isBranch, r.missing.emptyTables = copied.Origin.IsPresent, copied.EmptyTables
	if copied.OmittedTables != "" {
		r.trace.addDetail(gap.OmittedRows, copied.OmittedTables)
	}
	r.missing.omittedParts = copied.OmittedParts
	scratch, err := r.connectToCopy(ctx, copied)
	if err != nil {
		return r.recordRefusal(err)
	}
	r.scratch = scratch
	defer connect.Close(scratch.adminConn)
	defer r.closeSessions()
	if !copied.Origin.IsPresent {
		if err := r.catchUp(ctx, current); err != nil {
			return r.recordRefusal(err)
		}
	}
	r.workload = r.readWorkload(ctx)
	err = r.runFiles(ctx, scratch)
	if failure := r.trace.Failure; err == nil && failure != nil {
		failure.Rows = r.findOffendingRows(ctx, copied.URL, *failure)
	}
	return err
}

// findServerForRows returns the address of a server for the copy, and creates the roles there. It refuses the real server: a
// copy there would slow down the application.
func (r *rehearsalRun) findServerForRows(ctx context.Context) (ops.Secret, error) {
	options := r.options.scratchServerOptions(r.applicationName())
	conn, err := connect.Open(ctx, options)
	if err != nil {
		return "", err
	}
	server := scratchServer{connectOptions: options, adminConn: conn}
	defer connect.Close(server.adminConn)
	info, err := server.readInfo(ctx, r.options, r.real)
	if err == nil && !server.isRealServer {
		err = server.checkCanRehearseSafely(r.options, r.real, info)
	}
	if err != nil {
		return "", err
	}
	if server.isRealServer {
		return "", &ops.Error{
			Message: options.URLSetting + " is on the server of " + ops.PrintableName(r.options.Alias) + ", and dbbot does not rehearse with rows there.",
			Hint:    "Set migrations.rehearsal_url to another server.",
		}
	}
	return options.URL, r.createMissingRoles(ctx, conn) // a restore omits the policies if a role is missing
}

// connectToCopy opens the sessions for the files and for checks of the size. It refuses a copy that is the real database after all.
func (r *rehearsalRun) connectToCopy(ctx context.Context, copied scratchdb.Copy) (_ *scratchDatabase, err error) {
	options := r.options.scratchServerOptions(r.applicationName())
	options.URL, options.Settings = copied.URL, map[string]string{"statement_timeout": milliseconds(readTimeout)}
	scratch := &scratchDatabase{connectOptions: options}
	scratch.adminConn, err = connect.Open(ctx, options)
	if err != nil {
		return nil, err
	}
	defer func() {
		if err != nil {
			connect.Close(scratch.adminConn)
		}
	}()
	r.scratchServer = &scratchServer{connectOptions: options, adminConn: scratch.adminConn}
	r.scratchServer.isTemporary = r.isOnTemporaryServer
	r.usesOtherRole = r.scratchServer.isTemporary && r.real.canActBeyond
	info, err := r.scratchServer.readInfo(ctx, r.options, r.real)
	if err == nil && r.scratchServer.isRealServer {
		err = &ops.Error{Message: "The copy is on the real server.", Hint: "Set migrations.rehearsal_url to another server."}
	}
	if err != nil {
		return nil, err
	}
	scratch.name, r.scratchServer.templateDatabase = info.database, info.database
	r.trace.Copy = r.scratchServer.describeCopy()
	r.trace.Copy.RowsAt = copied.Origin.At
	r.conn, err = r.openSession(ctx, scratch)
	if err == nil {
		err = dropExternalObjects(ctx, r.conn, &r.missing)
	}
	return scratch, err
}

// selectUsedTables selects the tables that the steps name, for a database that is too large to copy. In text that the
// parser does not see, such as functions, every word counts.
func selectUsedTables(steps []lint.ParsedStep) scratchdb.TableSelection {
	names := lint.MentionedNames(steps)
	unparsedText, mayViolateOtherTables := "", false
	for _, step := range steps {
		if len(step.Script.Statements) == 0 {
			unparsedText += strings.ToLower(string(step.Step.File().SQL))
		}
		for _, s := range step.Script.Statements {
			if runsUnparsedSQL(s.Node) {
				unparsedText += strings.ToLower(s.Text)
			}
			mayViolateOtherTables = mayViolateOtherTables || mayRemoveReferencedKeys(s.Node)
		}
	}
	return scratchdb.TableSelection{
		MaxBytes: maxCopiedTableBytes, WithReferringTables: mayViolateOtherTables || unparsedText != "",
		IsUsed: func(schemaName, name string) bool {
			isNamed := func(n schema.RelationName) bool { return n.Name == name && (n.Schema == "" || n.Schema == schemaName) }
			return slices.ContainsFunc(names, isNamed) || strings.Contains(unparsedText, strings.ToLower(name))
		},
	}
}

// mayRemoveReferencedKeys reports whether PostgreSQL checks the tables that refer to the statement's table.
func mayRemoveReferencedKeys(n *pg.Node) bool {
	return slices.ContainsFunc(effects.OfTree(n), func(e effects.Effect) bool {
		return e.Is(effects.Delete, effects.Truncate, effects.Retype) || n.GetMergeStmt() != nil
	})
}
