// Package inplace replaces the application inside a live database that cannot be renamed, as at Supabase.
// Read restore.go first, then run.go.
//
// Its tests are in ops/backup/restore/procedure.
package inplace

import (
	"cmp"
	"context"
	"errors"
	"io"
	"strings"

	"github.com/jackc/pgx/v5"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup/restore"
	"github.com/dbbot/dbbot/ops/backup/restore/dbserver"
	"github.com/dbbot/dbbot/ops/backup/restore/fetch"
	"github.com/dbbot/dbbot/ops/backup/restore/load"
	"github.com/dbbot/dbbot/ops/backup/restore/preflight"
	"github.com/dbbot/dbbot/ops/pg/archive"
	"github.com/dbbot/dbbot/ops/pg/connect"
	"github.com/dbbot/dbbot/ops/pg/scratchdb"
)

// A restore in place drops the application's objects inside the live database and creates those of the backup, in one
// transaction. It first saves the schema and the rows in another database. An undo is the same operation, with that
// database as its source.

// Restore replaces the application in the live database with that of the backup.
func Restore(
	ctx context.Context, s *dbserver.Server, source restore.Source, plan preflight.Plan, report *restore.Report,
	progress ops.Progress,
) error {
	live, err := s.LockLiveDatabase(ctx, s.Target.Name, progress)
	if err != nil {
		return err
	}
	defer connect.Close(live)

	a, err := fetch.StartArchive(ctx, source, progress)
	if err != nil {
		return report.RecordAndExplainDamage(err)
	}
	defer a.Close()
	if err := a.LocateAllData(); err != nil {
		return report.RecordAndExplainDamage(err)
	}

	run, err := prepareReplacementRun(ctx, s, live, report, progress)
	if err != nil {
		return dbserver.ExplainServerError(err)
	}
	run.replacesUsers = plan.Current.DataLoss.RemovedUsers > 0
	run.unsavedTables = plan.Current.DataLoss.ListUnsavedTables()
	run.hasUnsavedList = true
	fillSQL, err := run.stageServiceRows(ctx, a)
	if err == nil {
		err = run.listRemainingWork(ctx, a)
	}
	if err != nil {
		return dbserver.ExplainServerError(err)
	}

	report.Notes = append(report.Notes, plan.LastingNotes...)
	report.CreatedRoles, err = s.CreateRoles(ctx, plan.MissingRoles, source.Backup.ID)
	if err == nil {
		run.wanted, run.wantedProperties = a, plan.Properties
		run.loadRows = func() error { return run.loadArchiveRows(ctx, a, fillSQL) }
		err = run.saveAndReplace(ctx, plan.ReplacedDatabase.RetainedName, restore.PurposeReplacedInPlace,
			source.Backup.ID)
	}
	if err != nil {
		report.IncompleteObjects, report.RemovedUsers = nil, 0
		return errors.Join(err, report.AddLeftover("The new roles", s.DropCreatedRoles(ctx, report)))
	}
	s.UnmarkRoles(ctx, report.CreatedRoles, source.Backup.ID)
	return nil
}

// copyData copies the rows of data entries, and returns how many each table has got.
func copyData(ctx context.Context, a *fetch.Archive, to *pgx.Conn, entries []*archive.Entry) ([]int64, error) {
	statements := ops.Map(entries, func(e *archive.Entry) string { return e.CopySQL })
	counts, err := connect.CopyIntoTables(ctx, to, statements, func(i int, w io.Writer) error {
		data, closeData, err := a.ReopenData(ctx, entries[i])
		if err != nil {
			return err
		}
		defer closeData()

		return a.ReadRows(data, func(rows io.Reader) error {
			_, err := io.Copy(w, rows)
			return err
		})
	})
	return counts, load.ExplainRefusedRows(err)
}

// loadArchiveRows fills the application's tables, and compares their numbers of rows with the manifest.
func (r *replacementRun) loadArchiveRows(ctx context.Context, a *fetch.Archive, fillSQL []string) error {
	if err := r.removeNewUsers(ctx); err != nil {
		return err
	}
	if err := connect.ExecScript(ctx, r.live, fillSQL...); err != nil {
		return err
	}

	entries := ops.Filter(r.plan.created, func(e *archive.Entry) bool { return e.Kind == archive.KindTableData })
	counts, err := copyData(ctx, a, r.live, entries)
	if err != nil {
		return err
	}

	copied := map[[2]string]int64{}
	for i, e := range entries {
		copied[[2]string{e.Schema, e.Name}] = counts[i]
	}
	var problems []string
	for _, t := range a.Source.Backup.Contents.Tables {
		if rows, isCopied := copied[[2]string{t.Schema, t.Name}]; isCopied && t.CountError == "" && rows != t.Rows {
			count, table := ops.FormatCount(int(rows), "row"), ops.PrintableName(t.NameWithRowCount())
			problems = append(problems, "The archive has "+count+" of "+table+".")
		}
	}
	if len(problems) > 0 {
		return r.report.RecordAndExplainDamage(&restore.DamageError{Problems: problems})
	}
	return nil
}

// Undo brings back what this retained database has. The database is dropped if that succeeds.
func Undo(
	ctx context.Context, s *dbserver.Scratch, live *pgx.Conn, newName string, report *restore.Report,
	progress ops.Progress,
) error {
	source, err := s.OpenOnlySession(ctx, s.Name)
	if err != nil {
		return dbserver.ExplainServerError(err)
	}
	defer connect.Close(source)

	// DROP DATABASE cannot be part of the transaction. Under a scratch name, the database is dropped even if this
	// process dies.
	used := &dbserver.Scratch{Server: s.Server, Name: dbserver.ScratchPrefix + dbserver.RandomSuffix()}
	used.Mark = restore.Mark{Purpose: restore.PurposeRestore, Backup: s.Mark.Backup}
	if _, err := s.Conn.Exec(ctx, scratchdb.OwnerLockSQL("pg_advisory_lock", used.Name)); err != nil {
		return dbserver.ExplainServerError(err)
	}
	defer dropOrReport(ctx, used, report)

	run, err := prepareReplacementRun(ctx, s.Server, live, report, progress)
	if err != nil {
		return dbserver.ExplainServerError(err)
	}
	saved, err := readSavedApplication(ctx, source)
	if err != nil {
		return dbserver.ExplainServerError(err)
	}

	run.wanted = cmp.Or(saved.schema, run.current)
	run.wantedProperties = run.wanted.Source.Backup.DatabaseProperties
	run.unsavedTables = s.Mark.Unsaved
	run.hasUnsavedList = s.Mark.HasUnsavedList
	run.changedServiceTables = ops.Filter(run.serviceTables, saved.hasTable)
	run.loadRows = func() error {
		if err := run.loadSavedRows(ctx, source, saved); err != nil {
			return err
		}
		connect.Close(source)
		return renameInTransaction(ctx, s, live, used.Name, used.Mark)
	}

	newPurpose := restore.PurposeUndoneInPlace
	if s.Mark.Purpose == restore.PurposeUndoneInPlace {
		newPurpose = restore.PurposeReplacedInPlace
	}
	return run.saveAndReplace(ctx, newName, newPurpose, s.Mark.Backup)
}

// renameInTransaction renames and marks this closed database. tx is a session in another database, with an open
// transaction.
func renameInTransaction(
	ctx context.Context, s *dbserver.Scratch, tx *pgx.Conn, newName string, mark restore.Mark,
) error {
	if err := s.EndSessions(ctx, s.Name); err != nil {
		return err
	}

	renameSQL := "ALTER DATABASE " + connect.QuoteIdent(s.Name) + " RENAME TO " + connect.QuoteIdent(newName)
	return connect.ExecScript(ctx, tx, renameSQL, dbserver.SetCommentSQL(newName, mark.String()))
}

// dropOrReport drops a database that is no longer needed. If that fails, the result of the restore stays the same.
func dropOrReport(ctx context.Context, s *dbserver.Scratch, report *restore.Report) {
	if err := report.AddLeftover("The scratch database "+s.Name, s.Drop(ctx)); err != nil && report.Name != "" {
		report.Notes = append(report.Notes, report.Leftovers[len(report.Leftovers)-1])
	}
}

func quoteEntryName(e *archive.Entry) string {
	return connect.QuoteIdent(e.Schema) + "." + connect.QuoteIdent(e.Name)
}

func joinSQL(parts []string) string { return strings.Join(parts, ", ") }
