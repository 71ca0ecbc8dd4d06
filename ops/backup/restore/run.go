package restore

import (
	"context"
	"errors"
	"strings"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup"
	"github.com/dbbot/dbbot/ops/postgres/connect"
)

// Report describes what a restore did, even if it failed.
type Report struct {
	Name         string   // the restored database; empty if there is none
	RetainedName string   `json:"Kept"`  // the former live database, closed for connections; empty if there was none
	CreatedRoles []string `json:"Roles"` // roles that the restore has created and that still exist
	Problems     []string `json:"Found"` // damage of the backup, one sentence each; then there is no restored database
	// IncompleteTables describes tables without all their rows, one sentence each. It is the most important part of a
	// report.
	IncompleteTables  []string                  `json:"Missing,omitempty"`
	IncompleteObjects []backup.IncompleteObject `json:"LeftOut,omitempty"`
	Notes             []string                  // one sentence each
	Leftovers         []string                  `json:"Left"` // what a failed restore could not remove, one sentence each
	Took              time.Duration
	IsInPlace         bool `json:"RowsOnly,omitempty"` // the application was replaced inside the live database
	// CopiedTables has the only tables with rows in a partial copy.
	CopiedTables []string `json:",omitempty"`

	excludedRows string // the sentence in IncompleteTables about rows that no dump contains
}

// addLeftover reports that something could not be removed, if err is not nil. It returns err.
func (r *Report) addLeftover(subject string, err error) error {
	if err != nil {
		r.Leftovers = append(r.Leftovers, subject+" could not be deleted. dbbot tries again at its next start.")
	}
	return err
}

// connectLockAndCleanUp connects to the server, takes the run's lock and removes the remains of dead processes, which the
// report mentions. Its errors already contain the cause of ctx.
func connectLockAndCleanUp(ctx context.Context, t Target, id backup.ID) (*server, Report, error) {
	s, err := connectServer(ctx, t, t.applicationName(id))
	if err != nil {
		return nil, Report{}, withContextCause(ctx, err)
	}
	if err := s.lockRun(ctx); err != nil {
		s.close()
		return nil, Report{}, withContextCause(ctx, err)
	}
	return s, Report{Notes: s.tryCleanUpOrphanedRestores(ctx)}, nil
}

// Restore restores a backup, compares the result with the manifest, and analyses its tables. Errors are *ops.Error or
// the cause of ctx. If Restore fails, nothing remains.
//
// By default it makes a new database with the settings, owner and privileges of the original. The database gets its
// name only when everything else has succeeded.
//
// If t.ReplacesLive is set, the result replaces the live database and gets the properties of mergeProperties.
// Restore ends the sessions and renames both databases in one transaction. The old database stays closed
// under a name with the date until DropRetainedDatabase drops it or UndoReplacement brings it back. At Supabase,
// the application is replaced inside the live database (in_place.go).
func Restore(ctx context.Context, s Source, t Target, progress ops.Progress) (r Report, err error) {
	started := time.Now()
	server, r, err := connectLockAndCleanUp(ctx, t, s.Backup.ID)
	if err != nil {
		return r, err
	}
	defer server.close()
	defer func() {
		r.Took = time.Since(started)
		err = withContextCause(ctx, err)
	}()
	preview, err := server.previewRestore(ctx, s)
	err = errors.Join(err, preview.FaultsError())
	if err != nil {
		return r, err
	}
	switch {
	case server.restoresInPlace():
		err = server.restoreInPlace(ctx, s, preview, &r, progress)
	case t.ReplacesLive:
		err = server.replaceLiveDatabase(ctx, s, preview, &r, progress)
	default:
		r.CopiedTables = preview.CopiedTables
		finish := func(d *scratchDatabase) error {
			d.mark.IsPartial = len(preview.CopiedTables) > 0
			return d.renameToTargetAndOpen(ctx, originalComment(s.Backup.Comment), &r)
		}
		err = server.restoreIntoScratch(ctx, s, preview, s.Backup.DatabaseProperties, &r, progress, finish)
	}
	return r, err
}

// restoreIntoScratch creates the missing roles and restores the backup into a scratch database with the given
// properties. Then it calls finish, which gives the database its final name. If a step fails, restoreIntoScratch
// removes the database and the roles.
func (s *server) restoreIntoScratch(
	ctx context.Context, source Source, preview Preview, properties backup.DatabaseProperties,
	report *Report, progress ops.Progress, finish func(*scratchDatabase) error,
) (err error) {
	a, err := source.startFetchingArchive(ctx, progress)
	if err != nil {
		return report.recordAndExplainDamage(err)
	}
	defer a.close()
	preview.omissions.detectForeignPublications(a.Entries)
	if s.isSupabaseProject(defaultDatabase) && !s.target.ReplacesLive {
		preview.omissions.supabaseCopy = new(indexArchive(a.Entries))
	}
	report.Notes = append(append(report.Notes, preview.lastingNotes...), a.restoreNotes(preview.omissions)...)
	if err := s.grantRolesToSelf(ctx, preview.rolesToJoin); err != nil {
		return err
	}
	report.CreatedRoles, err = s.createRoles(ctx, preview.MissingRoles, source.Backup.ID)
	if err != nil {
		return errors.Join(err, report.addLeftover("The new roles", s.dropCreatedRoles(ctx, report)))
	}
	ops.MarkCrashPoint(ctx, "roles made")
	d, err := s.createScratchDatabase(ctx, source.Backup, properties.Tablespace, purposeRestore)
	if err != nil {
		return errors.Join(err, report.addLeftover("The new roles", s.dropCreatedRoles(ctx, report)))
	}
	err = d.fillAndConfigure(ctx, a, preview, properties, report, progress)
	if err == nil {
		err = finish(d)
	}
	if errors.Is(err, ErrLiveClosed) {
		return err // the database must stay: its mark says which live database is closed
	}
	if err != nil {
		dropDatabaseErr := report.addLeftover("The unfinished database "+d.name, d.drop(ctx))
		dropRolesErr := report.addLeftover("The new roles", s.dropCreatedRoles(ctx, report))
		return errors.Join(err, dropDatabaseErr, dropRolesErr)
	}
	s.unmarkRoles(ctx, report.CreatedRoles, source.Backup.ID)
	return nil
}

func (s *scratchDatabase) fillAndConfigure(
	ctx context.Context, a *archiveInput, preview Preview, properties backup.DatabaseProperties,
	report *Report, progress ops.Progress,
) error {
	finalName := connect.QuoteIdent(s.target.Name)
	owner := connect.QuoteIdent(properties.Owner)
	err := s.exec(ctx, queryTimeout, "ALTER DATABASE "+connect.QuoteIdent(s.name)+" OWNER TO "+owner)
	if err != nil && connect.SQLState(err) == "" {
		return explainServerError(err)
	}
	if err != nil {
		state := "owned by " + ops.PrintableName(s.Role)
		repairSQL := "ALTER DATABASE " + finalName + " OWNER TO " + owner + ";"
		report.IncompleteObjects = append(report.IncompleteObjects, newIncompleteObject(databaseObject, state, repairSQL, err))
	}
	if s.tablespace != properties.Tablespace {
		report.IncompleteObjects = append(report.IncompleteObjects, backup.IncompleteObject{
			Object:    databaseObject,
			State:     "not in the tablespace " + ops.PrintableName(properties.Tablespace) + ", which " + ops.PrintableName(s.Role) + " cannot use",
			RepairSQL: "ALTER DATABASE " + finalName + " SET TABLESPACE " + connect.QuoteIdent(properties.Tablespace) + ";",
		})
	}
	outcome, err := s.restoreAndCompareArchive(ctx, a, preview.omissions, progress)
	if err != nil {
		return report.recordAndExplainDamage(err)
	}
	report.IncompleteTables = outcome.incompleteTables
	report.IncompleteObjects = append(report.IncompleteObjects, outcome.incompleteObjects...)
	report.excludedRows = outcome.excludedRows
	if outcome.excludedRows != "" {
		report.IncompleteTables = append(report.IncompleteTables, outcome.excludedRows)
	}
	report.Notes = append(report.Notes, outcome.notes...)
	jobs, err := a.listCronJobs(ctx)
	if err != nil {
		return report.recordAndExplainDamage(err)
	}
	if preview.omissions.supabaseCopy == nil { // otherwise the jobs still run in the live database
		report.IncompleteObjects = append(report.IncompleteObjects, jobs...)
	}
	for _, difference := range outcome.differences {
		report.IncompleteObjects = append(report.IncompleteObjects, backup.IncompleteObject{Object: strings.TrimSuffix(difference, ".")})
	}
	ops.MarkCrashPoint(ctx, "compared")
	err = s.applyAndCompareProperties(ctx, a, properties, report)
	s.mark.IncompleteCount = len(report.IncompleteTables) + len(report.IncompleteObjects)
	ops.MarkCrashPoint(ctx, "framed")
	return err
}

func (s *scratchDatabase) applyAndCompareProperties(
	ctx context.Context, a *archiveInput, properties backup.DatabaseProperties, report *Report,
) error {
	conn, err := s.openSession(ctx, s.name) // first, because the properties may keep dbbot's role out
	if err != nil {
		return err
	}
	defer connect.Close(conn)

	refused, err := s.applyProperties(ctx, properties)
	if err != nil {
		return err
	}
	report.IncompleteObjects = append(report.IncompleteObjects, refused...)
	return s.compareAccessAndSettings(ctx, conn, a, report)
}

// recordAndExplainDamage adds the damage of the backup to the report and returns an error that explains it. It returns any other
// error unchanged.
func (r *Report) recordAndExplainDamage(err error) error {
	problems, other := splitDamage(err)
	if other != nil {
		return other
	}
	r.Problems = append(r.Problems, problems...)
	return &ops.Error{
		Message: "The backup cannot be restored. " + strings.Join(problems, " "),
		Hint:    "Try another backup. /db backup list shows the verified ones.", Cause: err,
	}
}

func (s *scratchDatabase) renameToTargetAndOpen(ctx context.Context, comment string, r *Report) error {
	s.mark.Purpose = purposeRestored
	s.mark.OriginalComment = comment
	if err := s.refuseConnections(ctx, s.name); err != nil {
		return explainServerError(err)
	}
	if err := s.endSessions(ctx, s.name); err != nil {
		return explainServerError(err)
	}
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	finalComment := s.mark.String()
	if s.target.Request == 0 && s.mark.DropAt.IsZero() { // nobody needs the mark
		finalComment = comment
	}
	scratchName := connect.QuoteIdent(s.name)
	err := s.exec(context.WithoutCancel(ctx), queryTimeout, setCommentSQL(s.name, finalComment)+
		"; ALTER DATABASE "+scratchName+" ALLOW_CONNECTIONS true"+
		"; ALTER DATABASE "+scratchName+" RENAME TO "+connect.QuoteIdent(s.target.Name))
	if err != nil && s.hasComment(ctx, s.target.Name, finalComment) { // the statements succeeded, and only the reply was lost
		err = nil
	}
	if err != nil {
		return explainServerError(err)
	}
	ops.MarkCrashPoint(ctx, "renamed")
	r.Name = s.target.Name
	return nil
}

// hasComment reports whether a database exists and has this comment, which may be empty.
func (s *server) hasComment(ctx context.Context, name, want string) bool {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), queryTimeout)
	defer cancel()
	var comment string
	return s.ensureConnected(ctx) == nil && s.conn.QueryRow(ctx, commentSQL, name).Scan(&comment) == nil && comment == want
}

const commentSQL = "SELECT coalesce(shobj_description(oid, 'pg_database'), '') FROM pg_database WHERE datname = $1"
