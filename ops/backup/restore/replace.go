package restore

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup"
	"github.com/dbbot/dbbot/ops/backup/inventory"
	"github.com/dbbot/dbbot/ops/catalog/ownership"
	"github.com/dbbot/dbbot/ops/postgres/connect"
)

type LiveDatabase struct {
	RetainedName string // the name under which the replaced database stays, closed for connections, until somebody drops it
	IsInPlace    bool   // the database stays, and only the replaced application is retained
	properties   backup.DatabaseProperties
}

// DataLoss describes the data in the live database that the backup lacks. After the restore, they exist only in the
// replaced database.
type DataLoss struct {
	Since time.Time // when the backup was started; later changes are not in it
	// WAL that the server wrote since then, for all databases; -1: unknown, since the backup comes from another server
	WALBytes      int64
	ChangedTables []TableChange // tables with other row counts than in the backup, largest difference first
	MissingTables []string      // tables that the backup lacks
	DroppedTables []string      // tables that only the backup has
	NewUsers      int64         // at Supabase: how many more logins there are than in the backup; the restore does not remove them
	Sessions      []string      // sessions that will be ended: "12 sessions of app"
}

// TableChange is the difference between the row counts of a table.
type TableChange struct {
	Name                 string
	BackupRows, LiveRows int64 // LiveRows is -1 if the table is too large to count and has no estimate
	IsEstimate           bool  // LiveRows is an estimate

	IsCascaded bool `json:"-"` // its rows are deleted with those of another table, which has lost rows too
}

func (s *server) previewReplacement(ctx context.Context, source Source, preview *Preview) error {
	if !preview.databaseExists {
		preview.addFault("The database %s does not exist. Restore into a new database with this name.", ops.PrintableName(s.target.Name))
		return nil
	}
	if err := s.checkCanRenameLive(ctx, preview); err != nil {
		return err
	}
	live, err := s.openSession(ctx, s.target.Name)
	if err != nil && len(preview.Faults) > 0 { // the faults explain the error
		return nil
	}
	if err != nil {
		return err
	}
	defer connect.Close(live)
	if err := s.checkOwnerChanges(ctx, live, preview); err != nil || len(preview.Faults) > 0 {
		return err
	}
	return s.readDataLoss(ctx, live, source.Backup, preview)
}

// checkOwnerChanges adds a fault if tables or schemas of the live database would get another owner, because their users
// might then lose access.
func (s *server) checkOwnerChanges(ctx context.Context, live *pgx.Conn, preview *Preview) error {
	if len(preview.foreignOwners) == 0 {
		return nil
	}
	var owners []string
	const ownersSQL = `SELECT coalesce(array_agg(DISTINCT owner::text), '{}') FROM (
			SELECT pg_get_userbyid(relowner), oid, 'pg_class'::regclass, relnamespace FROM pg_class WHERE relkind IN ('r', 'p', 'v', 'm', 'S', 'f')
			UNION ALL SELECT pg_get_userbyid(nspowner), oid, 'pg_namespace'::regclass, oid FROM pg_namespace WHERE nspname <> 'public'
				) o (owner, id, class, space)
		JOIN pg_namespace n ON n.oid = space AND nspname NOT LIKE 'pg\_%' AND nspname <> 'information_schema'
		WHERE owner = ANY ($1) AND NOT EXISTS (SELECT FROM pg_depend e WHERE e.deptype = 'e' AND (e.classid, e.objid) = (class, id))`
	err := live.QueryRow(ctx, ownersSQL, preview.foreignOwners).Scan(&owners)
	names := ops.RedactedExcerpt(strings.Join(owners, ", "))
	switch {
	case slices.ContainsFunc(owners, ownership.IsProviderRole):
		preview.addFault("dbbot could not restore the tables' owner %s, because the provider does not allow it. "+
			"Restore into a new database, and restore the rows from there.", names)
	case len(owners) > 0:
		preview.addFault("dbbot could not restore the tables' owner %s: %s, or use a superuser in restore_url.",
			names, s.formatGrantToSelf(ctx, owners))
	}
	return explainServerError(err)
}

// checkCanRenameLive adds faults for everything that prevents closing and renaming the live database.
func (s *server) checkCanRenameLive(ctx context.Context, preview *Preview) error {
	var isOwner, allowsConnections, canEndSessions bool
	var preparedTransactions, subscriptions int
	var superuserSessions int
	var slots []string
	err := s.conn.QueryRow(ctx, `SELECT pg_has_role(datdba, 'MEMBER'), datallowconn, pg_has_role('pg_signal_backend', 'MEMBER'),
		(SELECT count(*) FROM pg_prepared_xacts WHERE database = datname), (SELECT count(*) FROM pg_subscription WHERE subdbid = d.oid),
		(SELECT count(*) FROM pg_stat_activity a JOIN pg_roles r ON r.oid = a.usesysid WHERE a.datid = d.oid AND rolsuper),
		(SELECT coalesce(array_agg(slot_name::text), '{}') FROM pg_replication_slots WHERE database = datname)
		FROM pg_database d WHERE datname = $1`, s.target.Name).
		Scan(&isOwner, &allowsConnections, &canEndSessions, &preparedTransactions, &subscriptions, &superuserSessions, &slots)
	if err != nil {
		return explainServerError(err)
	}
	name := ops.PrintableName(s.target.Name)
	if !s.IsSuperuser {
		if !isOwner {
			preview.addFault("The role %s cannot rename %s, because it is not the owner. Grant it the owner's role.", ops.PrintableName(s.Role), name)
		}
		if !canEndSessions {
			preview.addFault("The role %s cannot terminate sessions of others. Grant it pg_signal_backend.", ops.PrintableName(s.Role))
		}
		if superuserSessions > 0 {
			preview.addFault("%s of superusers in %s must end first. Only a superuser can terminate them.", ops.FormatCount(superuserSessions, "session"), name)
		}
	}
	if !allowsConnections {
		preview.addFault("%s does not accept connections. To change that: ALTER DATABASE … ALLOW_CONNECTIONS true.", name)
	}
	if preparedTransactions > 0 {
		transactions := ops.FormatCount(preparedTransactions, "prepared transaction")
		preview.addFault("%s in %s must end first, with COMMIT PREPARED or ROLLBACK PREPARED.", transactions, name)
	}
	if subscriptions > 0 {
		preview.addFault("%s has %s, which would continue to write to the previous database. Drop them first.",
			name, ops.FormatCount(subscriptions, "subscription"))
	}
	for _, slot := range slots {
		preview.addLastingNote("The replication slot %s stays with the previous database. Create it again after the restore.", ops.PrintableName(slot))
	}
	return nil
}

// readDataLoss compares the live database with the backup, and reads the live database's properties.
func (s *server) readDataLoss(ctx context.Context, live *pgx.Conn, b backup.Backup, preview *Preview) error {
	loss := &DataLoss{Since: b.Started, WALBytes: -1}
	replaced := &LiveDatabase{IsInPlace: s.restoresInPlace()}
	err := pgx.BeginTxFunc(ctx, live, pgx.TxOptions{IsoLevel: pgx.RepeatableRead, AccessMode: pgx.ReadOnly}, func(tx pgx.Tx) error {
		if _, err := tx.Exec(ctx, "SET LOCAL lock_timeout = '2s'"); err != nil {
			return err
		}
		contents, err := inventory.Read(ctx, tx)
		if err == nil {
			replaced.properties, err = inventory.ReadDatabaseProperties(ctx, tx)
		}
		counted := 0
		if err == nil {
			counted, err = countSmallEstimateLargeTables(ctx, tx, contents.Tables)
		}
		if replaced.IsInPlace {
			loss.compareApplicationTables(b.Contents, contents, counted, preview.otherSchemas)
		} else {
			loss.compareTablesWithBackup(b.Contents, contents, counted)
		}
		isNewDatabase := b.Server.SystemID != s.SystemID || len(contents.Tables) == 0
		replaced.properties = preview.mergeProperties(b.DatabaseProperties, replaced.properties, isNewDatabase)
		if err != nil {
			return err
		}
		return loss.markCascadedTables(ctx, tx)
	})
	if err != nil {
		return explainServerError(err)
	}
	if b.Server.SystemID == s.SystemID && b.LSN != "" {
		// Some managed servers refuse this. The number only adds to the list of changed tables.
		_ = s.conn.QueryRow(ctx, "SELECT pg_wal_lsn_diff(pg_current_wal_lsn(), $1::text::pg_lsn)::bigint", b.LSN).Scan(&loss.WALBytes)
	}
	if !replaced.IsInPlace {
		loss.Sessions, err = s.describeLiveSessionsByRole(ctx)
	}
	if err == nil {
		replaced.RetainedName, err = s.findFreeDatabaseName(ctx, s.target.Name+"_before_"+time.Now().UTC().Format("20060102"))
	}
	preview.ReplacedDatabase = replaced
	preview.Current.DataLoss = loss
	return explainServerError(err)
}

// describeLiveSessionsByRole counts the sessions in the live database by role, without dbbot's own. PostgreSQL hides application name
// and type of sessions whose role dbbot's role may not read, so a NULL must not exclude them.
func (s *server) describeLiveSessionsByRole(ctx context.Context) (sessions []string, err error) {
	rows, _ := s.conn.Query(ctx, `SELECT coalesce(usename::text, ''), count(*) FROM pg_stat_activity
		WHERE datname = $1 AND usesysid IS NOT NULL AND coalesce(backend_type IN ('client backend', 'walsender'), true)
			AND coalesce(application_name !~ '^dbbot($|[ :/])', true)
		GROUP BY 1 ORDER BY 2 DESC, 1 LIMIT $2`, s.target.Name, maxListed) // ForEachRow has its error
	var role string
	var n int
	_, err = pgx.ForEachRow(rows, []any{&role, &n}, func() error {
		sessions = append(sessions, ops.FormatCount(n, "session")+" of "+ops.PrintableName(role))
		return nil
	})
	return sessions, err
}

// findFreeDatabaseName returns a name that no database has, with at most 63 bytes. wanted must end in a date, which
// findFreeDatabaseName never truncates.
func (s *server) findFreeDatabaseName(ctx context.Context, wanted string) (string, error) {
	if excess := len(wanted) - maxBaseName; excess > 0 {
		dateStart := len(wanted) - dateSuffixLength
		wanted = strings.ToValidUTF8(wanted[:dateStart-excess], "") + wanted[dateStart:] // without half a character
	}
	for n := 1; ; n++ {
		name := wanted
		if n > 1 {
			name = fmt.Sprintf("%s_%d", wanted, n)
		}
		var isTaken bool
		err := s.conn.QueryRow(ctx, "SELECT EXISTS (SELECT FROM pg_database WHERE datname = $1)", name).Scan(&isTaken)
		if err != nil || !isTaken {
			return name, err
		}
	}
}

const (
	// dateSuffixLength is the length of "_before_20261123" and "_undone_20261123".
	dateSuffixLength = 16
	// maxBaseName leaves space for a number after the date.
	maxBaseName = 63 - 3
)

// checkMayReplace returns an error if an object that protects data is incomplete, or if rows are missing and the last
// verification did not report that. In the second case, the approvers could not know about the missing rows.
func (r *Report) checkMayReplace(b backup.Backup) error {
	unprotected := ops.Filter(r.IncompleteObjects, func(o backup.IncompleteObject) bool { return o.ProtectsData })
	if len(unprotected) > 0 {
		list := ops.Map(truncateList(unprotected), func(o backup.IncompleteObject) string { return capitalize(o.String()) })
		return &ops.Error{
			Message: "The live database was not replaced, because objects that protect data would be missing. " + strings.Join(list, " "),
			Hint:    "Use a role in restore_url that can create them, or restore into a new database and create them there.",
		}
	}
	for _, sentence := range r.IncompleteTables {
		isKnown := b.LastVerification != nil && slices.Contains(b.LastVerification.ListIncompleteTables(), sentence)
		if sentence != r.excludedRows && !isKnown {
			return &ops.Error{
				Message: "The live database was not replaced, because rows would be missing. " + strings.Join(r.IncompleteTables, " "),
				Hint: "Run /db backup verify " + string(b.ID) + ", so that approvers see what is missing. " +
					"Or restore into a new database, and copy the rows.",
			}
		}
	}
	return nil
}

// replaceLiveDatabase restores into a scratch database and then exchanges it for the live database.
func (s *server) replaceLiveDatabase(ctx context.Context, source Source, preview Preview, report *Report, progress ops.Progress) error {
	live := s.target.Name
	guard, err := s.lockLiveDatabase(ctx, live, progress)
	if err != nil {
		return err
	}
	defer connect.Close(guard)
	err = s.restoreIntoScratch(ctx, source, preview, preview.ReplacedDatabase.properties, report, progress, func(d *scratchDatabase) error {
		if err := report.checkMayReplace(source.Backup); err != nil {
			return err
		}
		retainedName, err := d.swapWithLiveDatabase(ctx, guard, preview.ReplacedDatabase.RetainedName, purposeReplaced, report, progress)
		report.Name = live
		report.RetainedName = retainedName
		if report.excludedRows != "" {
			const note = "The rows that the backup lacks are still in %s. To copy them: ALTER DATABASE %s ALLOW_CONNECTIONS true."
			report.Notes = append(report.Notes, fmt.Sprintf(note, ops.PrintableName(retainedName), connect.QuoteIdent(retainedName)))
		}
		return err
	})
	if err != nil {
		report.Name = ""
		report.RetainedName = ""
	}
	return err
}
