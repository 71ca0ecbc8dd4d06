package restore

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup"
	"github.com/dbbot/dbbot/ops/backup/liverows"
	"github.com/dbbot/dbbot/ops/postgres/connect"
	"github.com/dbbot/dbbot/ops/postgres/scratchdb"
)

// rowCopies is how many copies of the rows a replacement adds for a while: the restored backup, the saved rows and the new rows.
const rowCopies = 3

// isSupabaseProject reports whether Supabase's services use the database. A customer can neither end their sessions nor give them
// their objects back, so no other database can replace it.
func (s *server) isSupabaseProject(database string) bool {
	return s.IsSupabase && !s.IsSuperuser && database == defaultDatabase
}

func (s *server) replacesRowsOnly() bool {
	return s.target.ReplacesLive && s.isSupabaseProject(s.target.Name)
}

func (s *server) previewRowReplacement(ctx context.Context, source Source, preview *Preview) error {
	live, err := s.openSession(ctx, s.target.Name)
	if err != nil {
		return err
	}
	defer connect.Close(live)

	if err := s.checkRowsReplaceable(ctx, live, preview); err != nil || len(preview.Faults) > 0 {
		return err
	}
	return s.readDataLoss(ctx, live, source.Backup, preview)
}

func (s *server) checkRowsReplaceable(ctx context.Context, live *pgx.Conn, preview *Preview) error {
	var err error
	preview.replacedTables, err = liverows.ReadSelection(ctx, live, s.target.HistoryTable)
	if err != nil {
		return explainServerError(err)
	}

	obstacles, err := preview.replacedTables.FindObstacles(ctx, live)
	preview.Faults = append(preview.Faults, obstacles...)
	return explainServerError(err)
}

// compareApplicationTables is compareTablesWithBackup for the tables whose rows are replaced. A table that one side lacks is a fault.
func (s *server) compareApplicationTables(saved, live backup.Inventory, exactlyCounted int, loss *DataLoss, preview *Preview) {
	loss.NewUsers = max(0, countSupabaseUsers(live)-countSupabaseUsers(saved))

	isReplaced := func(t backup.Table) bool { return preview.replacedTables.Includes(t.Schema, t.Name) }
	exactlyCounted = len(ops.Filter(live.Tables[:exactlyCounted], isReplaced))
	saved.Tables, live.Tables = ops.Filter(saved.Tables, isReplaced), ops.Filter(live.Tables, isReplaced)
	loss.compareTablesWithBackup(saved, live, exactlyCounted)

	isPartition := map[string]bool{} // partitions may differ, because rows are copied through their parent
	for _, t := range slices.Concat(saved.Tables, live.Tables) {
		isPartition[ops.PrintableName(t.Schema)+"."+ops.PrintableName(t.Name)] = t.PartitionRoot != ""
	}
	isWholeTable := func(name string) bool { return !isPartition[name] }
	differences := liverows.Differences{
		OnlyLive: ops.Filter(loss.MissingTables, isWholeTable), OnlySaved: ops.Filter(loss.DroppedTables, isWholeTable),
	}
	preview.Faults = append(preview.Faults, differences.Describe()...)
	loss.DroppedTables = nil
}

func countSupabaseUsers(contents backup.Inventory) int64 {
	users, _ := ops.Find(contents.Tables, func(t backup.Table) bool { return t.Schema == "auth" && t.Name == "users" })
	return users.Rows
}

// replaceLiveRows restores the backup into a scratch database, compares it, and copies the rows of the application's tables from there.
func (s *server) replaceLiveRows(ctx context.Context, source Source, preview Preview, report *Report, progress ops.Progress) error {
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
	preview.omissions.isScratch = true

	d, err := s.createScratchDatabase(ctx, source.Backup, "", purposeRestore)
	if err != nil {
		return err
	}
	defer d.dropOrReport(ctx, report)

	outcome, err := d.restoreAndCompareArchive(ctx, a, preview.omissions, progress)
	if err != nil {
		return report.recordAndExplainDamage(err)
	}
	report.IncompleteTables = outcome.incompleteTables
	if err := report.checkMayReplace(source.Backup); err != nil {
		return err
	}

	restored, err := s.openSession(ctx, d.name)
	if err != nil {
		return err
	}
	defer connect.Close(restored)

	exchange := rowExchange{
		Replacement:  liverows.Replacement{Live: live, Source: restored, Progress: progress},
		retainedName: preview.ReplacedDatabase.RetainedName, purpose: purposeReplacedRows, backupID: source.Backup.ID,
		beforeCommit: func() error { return continueSequences(ctx, restored, live) }, // a new project is behind the backup
	}
	return s.exchangeRows(ctx, exchange, report)
}

// undoRowReplacement copies the rows of this retained database back. The database is dropped if that succeeds.
func (s *scratchDatabase) undoRowReplacement(ctx context.Context, live *pgx.Conn, newName string, report *Report, progress ops.Progress) error {
	saved, err := s.openOnlySession(ctx, s.name)
	if err != nil {
		return explainServerError(err)
	}
	defer connect.Close(saved)

	// DROP DATABASE cannot be part of the transaction. Under a scratch name, the database is dropped even if this process dies.
	used := &scratchDatabase{server: s.server, name: scratchPrefix + randomSuffix()}
	used.mark = databaseMark{Purpose: purposeRestore, Backup: s.mark.Backup}
	if _, err := s.conn.Exec(ctx, scratchdb.OwnerLockSQL("pg_advisory_lock", used.name)); err != nil {
		return explainServerError(err)
	}
	defer used.dropOrReport(ctx, report)

	exchange := rowExchange{
		Replacement:  liverows.Replacement{Live: live, Source: saved, IsUndo: true, Progress: progress},
		retainedName: newName, purpose: purposeUndoneRows, backupID: s.mark.Backup,
		beforeCommit: func() error {
			connect.Close(saved)
			return s.renameInTransaction(ctx, live, used.name, used.mark)
		},
	}
	if s.mark.Purpose == purposeUndoneRows {
		exchange.purpose = purposeReplacedRows
	}
	return s.exchangeRows(ctx, exchange, report)
}

// rowExchange is a replacement of rows, and the database that will retain the replaced ones.
type rowExchange struct {
	liverows.Replacement
	retainedName string
	purpose      purpose
	backupID     backup.ID
	beforeCommit func() error
}

// exchangeRows saves the live rows in a scratch database and replaces them. The transaction that replaces them also gives the scratch
// database its lasting name. So after a crash, either the rows are replaced and can be brought back, or nothing has changed.
func (s *server) exchangeRows(ctx context.Context, exchange rowExchange, report *Report) error {
	saved := backup.Backup{Manifest: backup.Manifest{ID: exchange.backupID}}
	const localeSQL = "SELECT pg_encoding_to_char(encoding), 'C', 'C', 'libc' FROM pg_database WHERE datname = $1"
	locale := &saved.Server
	err := s.conn.QueryRow(ctx, localeSQL, s.target.Name).Scan(&locale.Encoding, &locale.Collation, &locale.Ctype, &locale.LocaleProvider)
	if err != nil {
		return explainServerError(err)
	}

	exchange.Selection, err = liverows.ReadSelection(ctx, exchange.Live, s.target.HistoryTable)
	if err != nil {
		return explainServerError(err)
	}

	retained, err := s.createScratchDatabase(ctx, saved, "", purposeRestore)
	if err != nil {
		return err
	}
	defer retained.dropOrReport(ctx, report) // after the commit, no database has the scratch name

	exchange.Saved, err = s.openOnlySession(ctx, retained.name)
	if err != nil {
		return explainServerError(err)
	}
	defer connect.Close(exchange.Saved)

	mark := retained.mark
	mark.Purpose, mark.IncompleteCount = exchange.purpose, len(report.IncompleteTables)
	notes, err := exchange.Run(ctx, func() error {
		connect.Close(exchange.Saved)
		mark.At = time.Now().UTC().Truncate(time.Millisecond)
		if err := retained.renameInTransaction(ctx, exchange.Live, exchange.retainedName, mark); err != nil {
			return err
		}
		return exchange.beforeCommit()
	})
	onlyReplyIsLost := errors.Is(err, liverows.ErrCommitUnconfirmed) && s.hasComment(ctx, exchange.retainedName, mark.String())
	if err != nil && !onlyReplyIsLost {
		return explainServerError(err)
	}

	ops.MarkCrashPoint(ctx, "swapped")
	report.Name, report.RetainedName, report.IsRowsOnly = s.target.Name, exchange.retainedName, true
	report.Notes = append(report.Notes, notes...)
	return nil
}

// renameInTransaction renames and marks this closed database. tx is a session in another database, with an open transaction.
func (s *scratchDatabase) renameInTransaction(ctx context.Context, tx *pgx.Conn, newName string, mark databaseMark) error {
	if err := s.endSessions(ctx, s.name); err != nil {
		return err
	}

	sql := "ALTER DATABASE " + connect.QuoteIdent(s.name) + " RENAME TO " + connect.QuoteIdent(newName) + "; " + setCommentSQL(newName, mark.String())
	_, err := tx.Exec(ctx, sql, pgx.QueryExecModeSimpleProtocol)
	return err
}

// dropOrReport drops a database that is no longer needed. If that fails, the result of the restore stays the same.
func (s *scratchDatabase) dropOrReport(ctx context.Context, report *Report) {
	if err := report.addLeftover("The scratch database "+s.name, s.drop(ctx)); err != nil && report.Name != "" {
		report.Notes = append(report.Notes, report.Leftovers[len(report.Leftovers)-1])
	}
}
