package restore

import (
	"cmp"
	"context"
	"errors"
	"io"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/archive"
	"github.com/dbbot/dbbot/ops/backup"
	"github.com/dbbot/dbbot/ops/catalog/ownership"
	"github.com/dbbot/dbbot/ops/pgtools"
	"github.com/dbbot/dbbot/ops/postgres/connect"
	"github.com/dbbot/dbbot/ops/postgres/scratchdb"
)

// A restore in place drops the application's objects inside the live database and creates those of the backup, in one transaction.
// It first saves the schema and the rows in another database. An undo is the same operation, with that database as its source.

// inPlaceCopies is how many copies of the rows a restore in place adds for a while: the saved rows and the new rows.
const inPlaceCopies = 2

// isSupabaseProject reports whether Supabase's services use the database. A customer can neither end their sessions nor give them
// their objects back, so no other database can replace it.
func (s *server) isSupabaseProject(database string) bool {
	return s.IsSupabase && !s.IsSuperuser && database == defaultDatabase
}

func (s *server) restoresInPlace() bool {
	return s.target.ReplacesLive && s.isSupabaseProject(s.target.Name)
}

func (s *server) previewInPlace(ctx context.Context, source Source, preview *Preview) error {
	live, err := s.openSession(ctx, s.target.Name)
	if err != nil {
		return err
	}
	defer connect.Close(live)

	if err := s.checkReplaceableInPlace(ctx, live, preview); err != nil || len(preview.Faults) > 0 {
		return err
	}
	return s.readDataLoss(ctx, live, source.Backup, preview)
}

// inPlaceObstaclesSQL lists the application's tables that the role does not own, those with rows that it cannot see, and the
// schemas of others.
const inPlaceObstaclesSQL = `WITH own AS (SELECT * FROM pg_class WHERE relkind IN ('r', 'p') AND oid IN (` + ownership.RelationsSQL + `))
	SELECT ARRAY(SELECT oid::regclass::text FROM own WHERE NOT pg_has_role(relowner, 'USAGE') ORDER BY 1),
		ARRAY(SELECT oid::regclass::text FROM own WHERE pg_has_role(relowner, 'USAGE') AND row_security_active(oid) ORDER BY 1),
		ARRAY(SELECT nspname::text FROM pg_namespace WHERE oid NOT IN (` + ownership.SchemasSQL + `))`

func (s *server) checkReplaceableInPlace(ctx context.Context, live *pgx.Conn, preview *Preview) error {
	if _, err := pgtools.FindProgramsOrNewer(s.Major); err != nil {
		preview.addFault("dbbot needs pg_dump to keep the current schema. %s", ops.ErrorMessageWithHint(err, ""))
	}

	var notOwned, hidden []string
	err := live.QueryRow(ctx, inPlaceObstaclesSQL).Scan(&notOwned, &hidden, &preview.otherSchemas)
	if len(notOwned) > 0 {
		preview.addFault("dbbot's role does not own %s. Use the owner in restore_url.", ops.JoinNames(notOwned, len(notOwned)))
	}
	if len(hidden) > 0 {
		preview.addFault("Row security hides rows of %s from dbbot's role. Use the role postgres in restore_url.",
			ops.JoinNames(hidden, len(hidden)))
	}
	return explainServerError(err)
}

// omitProviderRoles returns the backup without the roles whose objects a restore in place does not touch.
func omitProviderRoles(b backup.Backup, omitted *omissions) backup.Backup {
	omitted.missingRoles = slices.DeleteFunc(omitted.missingRoles, ownership.IsProviderRole)
	b.Roles = slices.DeleteFunc(slices.Clone(b.Roles), ownership.IsProviderRole)
	b.Owners = slices.DeleteFunc(slices.Clone(b.Owners), ownership.IsProviderRole)
	return b
}

// compareApplicationTables is compareTablesWithBackup for the tables that a restore in place replaces.
func (d *DataLoss) compareApplicationTables(saved, live backup.Inventory, exactlyCounted int, otherSchemas []string) {
	d.NewUsers = max(0, countSupabaseUsers(live)-countSupabaseUsers(saved))

	isReplaced := func(t backup.Table) bool {
		isOther := slices.Contains(otherSchemas, t.Schema) || !ownership.IsApplicationObject(t.Schema, "", "")
		return !isOther || ownership.IsHistorySchema(t.Schema)
	}
	exactlyCounted = len(ops.Filter(live.Tables[:exactlyCounted], isReplaced))
	saved.Tables, live.Tables = ops.Filter(saved.Tables, isReplaced), ops.Filter(live.Tables, isReplaced)
	d.compareTablesWithBackup(saved, live, exactlyCounted)
}

func countSupabaseUsers(contents backup.Inventory) int64 {
	users, _ := ops.Find(contents.Tables, func(t backup.Table) bool { return t.Schema == "auth" && t.Name == "users" })
	return users.Rows
}

// restoreInPlace replaces the application in the live database with that of the backup.
func (s *server) restoreInPlace(ctx context.Context, source Source, preview Preview, report *Report, progress ops.Progress) error {
	live, err := s.lockLiveDatabase(ctx, s.target.Name, progress)
	if err != nil {
		return err
	}
	defer connect.Close(live)

	a, err := source.startFetchingArchive(ctx, progress)
	if err != nil {
		return report.recordAndExplainDamage(err)
	}
	defer a.close()
	if err := a.locateAllData(); err != nil {
		return report.recordAndExplainDamage(err)
	}

	run, err := s.prepareReplacementRun(ctx, live, report, progress)
	if err != nil {
		return explainServerError(err)
	}
	fillSQL, err := run.stageServiceRows(ctx, a)
	if err == nil {
		err = run.listRemainingWork(ctx, a)
	}
	if err != nil {
		return explainServerError(err)
	}

	report.Notes = append(report.Notes, preview.lastingNotes...)
	if err := s.grantRolesToSelf(ctx, preview.rolesToJoin); err != nil {
		return err
	}
	report.CreatedRoles, err = s.createRoles(ctx, preview.MissingRoles, source.Backup.ID)
	if err == nil {
		run.wanted, run.wantedProperties = a, preview.ReplacedDatabase.properties
		run.loadRows = func() error { return run.loadArchiveRows(ctx, a, fillSQL) }
		err = run.saveAndReplace(ctx, preview.ReplacedDatabase.RetainedName, purposeReplacedInPlace, source.Backup.ID)
	}
	if err != nil {
		report.IncompleteObjects = nil
		return errors.Join(err, report.addLeftover("The new roles", s.dropCreatedRoles(ctx, report)))
	}
	s.unmarkRoles(ctx, report.CreatedRoles, source.Backup.ID)
	return nil
}

// locateAllData reads the archive to its end, so that no damage is found while the application waits.
func (a *archiveInput) locateAllData() error {
	for {
		_, err := a.nextData()
		if errors.Is(err, io.EOF) {
			return a.waitUntilFetched()
		}
		if err != nil {
			return a.explainReadError(err)
		}
	}
}

// copyData copies the rows of data entries, and returns how many each table has got.
func (a *archiveInput) copyData(ctx context.Context, to *pgx.Conn, entries []*archive.Entry) ([]int64, error) {
	statements := ops.Map(entries, func(e *archive.Entry) string { return e.CopySQL })
	counts, err := connect.CopyIntoTables(ctx, to, statements, func(i int, w io.Writer) error {
		data, closeData, err := a.reopenData(ctx, entries[i])
		if err != nil {
			return err
		}
		defer closeData()

		return a.ReadRows(data, func(rows io.Reader) error {
			_, err := io.Copy(w, rows)
			return err
		})
	})
	return counts, explainRefusedRows(err)
}

// loadArchiveRows fills the application's tables, and compares their numbers of rows with the manifest.
func (r *replacementRun) loadArchiveRows(ctx context.Context, a *archiveInput, fillSQL []string) error {
	if err := connect.ExecScript(ctx, r.live, fillSQL...); err != nil {
		return err
	}

	entries := ops.Filter(r.plan.created, func(e *archive.Entry) bool { return e.Kind == archive.KindTableData })
	counts, err := a.copyData(ctx, r.live, entries)
	if err != nil {
		return err
	}

	copied := map[[2]string]int64{}
	for i, e := range entries {
		copied[[2]string{e.Schema, e.Name}] = counts[i]
	}
	var problems []string
	for _, t := range a.source.Backup.Contents.Tables {
		if rows, isCopied := copied[[2]string{t.Schema, t.Name}]; isCopied && t.CountError == "" && rows != t.Rows {
			problems = append(problems, "The archive has "+ops.FormatCount(int(rows), "row")+" of "+ops.PrintableName(t.NameWithRowCount())+".")
		}
	}
	if len(problems) > 0 {
		return r.report.recordAndExplainDamage(&damageError{problems})
	}
	return nil
}

// undoInPlace brings back what this retained database has. The database is dropped if that succeeds.
func (s *scratchDatabase) undoInPlace(ctx context.Context, live *pgx.Conn, newName string, report *Report, progress ops.Progress) error {
	source, err := s.openOnlySession(ctx, s.name)
	if err != nil {
		return explainServerError(err)
	}
	defer connect.Close(source)

	// DROP DATABASE cannot be part of the transaction. Under a scratch name, the database is dropped even if this process dies.
	used := &scratchDatabase{server: s.server, name: scratchPrefix + randomSuffix()}
	used.mark = databaseMark{Purpose: purposeRestore, Backup: s.mark.Backup}
	if _, err := s.conn.Exec(ctx, scratchdb.OwnerLockSQL("pg_advisory_lock", used.name)); err != nil {
		return explainServerError(err)
	}
	defer used.dropOrReport(ctx, report)

	run, err := s.prepareReplacementRun(ctx, live, report, progress)
	if err != nil {
		return explainServerError(err)
	}
	saved, err := readSavedApplication(ctx, source)
	if err != nil {
		return explainServerError(err)
	}

	run.wanted = cmp.Or(saved.schema, run.current)
	run.wantedProperties = run.wanted.source.Backup.DatabaseProperties
	run.changedServiceTables = ops.Filter(run.serviceTables, saved.hasTable)
	run.loadRows = func() error {
		if err := run.loadSavedRows(ctx, source, saved); err != nil {
			return err
		}
		connect.Close(source)
		return s.renameInTransaction(ctx, live, used.name, used.mark)
	}

	newPurpose := purposeUndoneInPlace
	if s.mark.Purpose == purposeUndoneInPlace {
		newPurpose = purposeReplacedInPlace
	}
	return run.saveAndReplace(ctx, newName, newPurpose, s.mark.Backup)
}

// renameInTransaction renames and marks this closed database. tx is a session in another database, with an open transaction.
func (s *scratchDatabase) renameInTransaction(ctx context.Context, tx *pgx.Conn, newName string, mark databaseMark) error {
	if err := s.endSessions(ctx, s.name); err != nil {
		return err
	}

	renameSQL := "ALTER DATABASE " + connect.QuoteIdent(s.name) + " RENAME TO " + connect.QuoteIdent(newName)
	return connect.ExecScript(ctx, tx, renameSQL, setCommentSQL(newName, mark.String()))
}

// dropOrReport drops a database that is no longer needed. If that fails, the result of the restore stays the same.
func (s *scratchDatabase) dropOrReport(ctx context.Context, report *Report) {
	if err := report.addLeftover("The scratch database "+s.name, s.drop(ctx)); err != nil && report.Name != "" {
		report.Notes = append(report.Notes, report.Leftovers[len(report.Leftovers)-1])
	}
}

func quoteEntryName(e *archive.Entry) string {
	return connect.QuoteIdent(e.Schema) + "." + connect.QuoteIdent(e.Name)
}

func joinSQL(parts []string) string { return strings.Join(parts, ", ") }
