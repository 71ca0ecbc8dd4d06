// Package load restores an archive into a scratch database with several sessions, and compares the result with the
// manifest. Read scratch.go first, then phases.go.
package load

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup"
	"github.com/dbbot/dbbot/ops/backup/restore"
	"github.com/dbbot/dbbot/ops/backup/restore/access"
	"github.com/dbbot/dbbot/ops/backup/restore/dbserver"
	"github.com/dbbot/dbbot/ops/backup/restore/fetch"
	"github.com/dbbot/dbbot/ops/backup/restore/preflight"
	"github.com/dbbot/dbbot/ops/pg/connect"
)

// IntoScratch creates the missing roles and restores the backup into a scratch database with the given
// properties. Then it calls finish, which gives the database its final name. If a step fails, IntoScratch
// removes the database and the roles.
func IntoScratch(
	ctx context.Context, s *dbserver.Server, source restore.Source, plan preflight.Plan,
	properties backup.DatabaseProperties,
	report *restore.Report, progress ops.Progress, finish func(*dbserver.Scratch) error,
) (err error) {
	a, err := fetch.StartArchive(ctx, source, progress)
	if err != nil {
		return report.RecordAndExplainDamage(err)
	}
	defer a.Close()
	plan.OwnerChange.ApplyToEntries(a.Entries)
	plan.Omissions.DetectForeignPublications(a.Entries)
	if s.IsSupabaseProject(dbserver.DefaultDatabase) && !s.Target.ReplacesLive {
		plan.Omissions.SupabaseCopy = new(fetch.NewIndex(a.Entries))
	}
	report.Notes = append(append(report.Notes, plan.LastingNotes...), RestoreNotes(a, plan.Omissions)...)
	report.CreatedRoles, err = s.CreateRoles(ctx, plan.MissingRoles, source.Backup.ID)
	if err != nil {
		return errors.Join(err, report.AddLeftover("The new roles", s.DropCreatedRoles(ctx, report)))
	}
	ops.MarkCrashPoint(ctx, "roles made")
	d, err := s.CreateScratchDatabase(ctx, source.Backup, properties.Tablespace, restore.PurposeRestore)
	if err != nil {
		return errors.Join(err, report.AddLeftover("The new roles", s.DropCreatedRoles(ctx, report)))
	}
	err = fillAndConfigure(ctx, d, a, plan, properties, report, progress)
	if err == nil {
		err = finish(d)
	}
	if errors.Is(err, dbserver.ErrLiveClosed) {
		return err // the database must stay: its mark says which live database is closed
	}
	if err != nil {
		dropDatabaseErr := report.AddLeftover("The unfinished database "+d.Name, d.Drop(ctx))
		dropRolesErr := report.AddLeftover("The new roles", s.DropCreatedRoles(ctx, report))
		return errors.Join(err, dropDatabaseErr, dropRolesErr)
	}
	s.UnmarkRoles(ctx, report.CreatedRoles, source.Backup.ID)
	return nil
}

func fillAndConfigure(
	ctx context.Context, s *dbserver.Scratch, a *fetch.Archive, plan preflight.Plan,
	properties backup.DatabaseProperties,
	report *restore.Report, progress ops.Progress,
) error {
	finalName := connect.QuoteIdent(s.Target.Name)
	owner := connect.QuoteIdent(properties.Owner)
	err := s.Exec(ctx, dbserver.QueryTimeout, "ALTER DATABASE "+connect.QuoteIdent(s.Name)+" OWNER TO "+owner)
	if err != nil && connect.SQLState(err) == "" {
		return dbserver.ExplainServerError(err)
	}
	if err != nil {
		state := "owned by " + ops.PrintableName(s.Role)
		repairSQL := "ALTER DATABASE " + finalName + " OWNER TO " + owner + ";"
		report.IncompleteObjects = append(report.IncompleteObjects,
			restore.NewIncompleteObject(access.DatabaseObject, state, repairSQL, err))
	}
	if s.Target.IsCopy() {
		if err := access.CloseCopy(ctx, s); err != nil {
			return err
		}
	}
	if s.Tablespace != properties.Tablespace {
		report.IncompleteObjects = append(report.IncompleteObjects, backup.IncompleteObject{
			Object: access.DatabaseObject,
			State: "not in the tablespace " + ops.PrintableName(properties.Tablespace) + ", which " +
				ops.PrintableName(s.Role) + " cannot use",
			RepairSQL: "ALTER DATABASE " + finalName + " SET TABLESPACE " + connect.QuoteIdent(properties.Tablespace) +
				";",
		})
	}
	outcome, err := RestoreAndCompare(ctx, s, a, plan.Omissions, progress)
	if err != nil {
		return report.RecordAndExplainDamage(err)
	}
	report.IncompleteTables = outcome.IncompleteTables
	report.IncompleteObjects = append(report.IncompleteObjects, outcome.IncompleteObjects...)
	report.ExcludedRows = outcome.ExcludedRows
	report.ExcludedTables = outcome.ExcludedTables
	if outcome.ExcludedRows != "" {
		report.IncompleteTables = append(report.IncompleteTables, outcome.ExcludedRows)
	}
	report.Notes = append(report.Notes, outcome.Notes...)
	jobs, err := a.ListCronJobs(ctx)
	if err != nil {
		return report.RecordAndExplainDamage(err)
	}
	if plan.Omissions.SupabaseCopy == nil { // otherwise the jobs still run in the live database
		report.IncompleteObjects = append(report.IncompleteObjects, jobs...)
	}
	for _, difference := range outcome.Differences {
		report.IncompleteObjects = append(report.IncompleteObjects,
			backup.IncompleteObject{Object: strings.TrimSuffix(difference, ".")})
	}
	ops.MarkCrashPoint(ctx, "compared")
	err = applyAndCompareProperties(ctx, s, a, properties, report)
	s.Mark.IncompleteCount = len(report.IncompleteTables) + len(report.IncompleteObjects)
	ops.MarkCrashPoint(ctx, "framed")
	return err
}

func applyAndCompareProperties(
	ctx context.Context, s *dbserver.Scratch, a *fetch.Archive, properties backup.DatabaseProperties,
	report *restore.Report,
) error {
	conn, err := s.OpenSession(ctx, s.Name) // first, because the properties may keep dbbot's role out
	if err != nil {
		return err
	}
	defer connect.Close(conn)

	refused, err := access.ApplyProperties(ctx, s, properties)
	if err != nil {
		return err
	}
	report.IncompleteObjects = append(report.IncompleteObjects, refused...)
	return access.Compare(ctx, s.Server, conn, a, report)
}

func RenameToTargetAndOpen(ctx context.Context, s *dbserver.Scratch, comment string, r *restore.Report) error {
	s.Mark.Purpose = restore.PurposeRestored
	s.Mark.OriginalComment = comment
	if err := s.RefuseConnections(ctx, s.Name); err != nil {
		return dbserver.ExplainServerError(err)
	}
	if err := s.EndSessions(ctx, s.Name); err != nil {
		return dbserver.ExplainServerError(err)
	}
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	finalComment := s.Mark.String()
	if s.Target.Request == 0 && s.Mark.DropAt.IsZero() { // nobody needs the mark
		finalComment = comment
	}
	scratchName := connect.QuoteIdent(s.Name)
	err := s.Exec(context.WithoutCancel(ctx), dbserver.QueryTimeout, dbserver.SetCommentSQL(s.Name, finalComment)+
		"; ALTER DATABASE "+scratchName+" ALLOW_CONNECTIONS true"+
		"; ALTER DATABASE "+scratchName+" RENAME TO "+connect.QuoteIdent(s.Target.Name))
	// The statements may have succeeded, and only the reply was lost.
	if err != nil && s.HasComment(ctx, s.Target.Name, finalComment) {
		err = nil
	}
	if err != nil {
		return dbserver.ExplainServerError(err)
	}
	ops.MarkCrashPoint(ctx, "renamed")
	r.Name = s.Target.Name
	return nil
}

// RestoreNotes returns sentences about omissions and about a restore from a stream.
func RestoreNotes(a *fetch.Archive, omitted preflight.Omissions) (notes []string) {
	if a.Stream != nil {
		notes = append(notes,
			fmt.Sprintf("No disk on dbbot's machine has %d MB free for the unpacked archive, "+
				"so only one session restores it.",
				a.Source.Backup.Archive.UncompressedSize>>20))
	}
	return append(notes, omitted.OmissionNotes(a.Entries)...)
}
