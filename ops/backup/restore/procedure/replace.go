package procedure

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup"
	"github.com/dbbot/dbbot/ops/backup/restore"
	"github.com/dbbot/dbbot/ops/backup/restore/dbserver"
	"github.com/dbbot/dbbot/ops/backup/restore/load"
	"github.com/dbbot/dbbot/ops/backup/restore/preflight"
	"github.com/dbbot/dbbot/ops/pg/connect"
)

// checkMayReplace returns an error if an object that protects data is incomplete, or if rows are missing and the last
// verification did not report that. In the second case, the approvers could not know about the missing rows.
func checkMayReplace(r *restore.Report, b backup.Backup) error {
	unprotected := ops.Filter(r.IncompleteObjects, func(o backup.IncompleteObject) bool { return o.ProtectsData })
	if len(unprotected) > 0 {
		list := ops.Map(restore.TruncateList(unprotected),
			func(o backup.IncompleteObject) string { return ops.Capitalize(o.String()) })
		return &ops.Error{
			Message: "The live database was not replaced, because objects that protect data would be missing. " +
				strings.Join(list, " "),
			Hint: "Use a role in restore_url that can create them, " +
				"or restore into a new database and create them there.",
		}
	}
	for _, sentence := range r.IncompleteTables {
		isKnown := b.LastVerification != nil && slices.Contains(b.LastVerification.ListIncompleteTables(), sentence)
		if sentence != r.ExcludedRows && !isKnown {
			return &ops.Error{
				Message: "The live database was not replaced, because rows would be missing. " +
					strings.Join(r.IncompleteTables, " "),
				Hint: "Run /db backup verify " + string(b.ID) + ", so that approvers see what is missing. " +
					"Or restore into a new database, and copy the rows.",
			}
		}
	}
	return nil
}

// replaceLive restores into a scratch database and then exchanges it for the live database.
func replaceLive(
	ctx context.Context, s *dbserver.Server, source restore.Source, plan preflight.Plan, report *restore.Report,
	progress ops.Progress,
) error {
	live := s.Target.Name
	guard, err := s.LockLiveDatabase(ctx, live, progress)
	if err != nil {
		return err
	}
	defer connect.Close(guard)
	err = load.IntoScratch(ctx, s, source, plan, plan.Properties, report, progress, func(d *dbserver.Scratch) error {
		if err := checkMayReplace(report, source.Backup); err != nil {
			return err
		}
		d.Mark.Unsaved = slices.Concat(plan.Current.DataLoss.ListUnsavedTables(),
			restore.NewUnsavedTables(report.ExcludedTables))
		d.Mark.HasUnsavedList = true
		retainedName, err := swapWithLive(ctx, d, guard, plan.ReplacedDatabase.RetainedName, restore.PurposeReplaced,
			report, progress)
		report.Name = live
		report.RetainedName = retainedName
		if report.ExcludedRows != "" {
			const note = "The rows that the backup lacks are still in %s. " +
				"To copy them: ALTER DATABASE %s ALLOW_CONNECTIONS true."
			report.Notes = append(report.Notes,
				fmt.Sprintf(note, ops.PrintableName(retainedName), connect.QuoteIdent(retainedName)))
		}
		return err
	})
	if err != nil {
		report.Name = ""
		report.RetainedName = ""
	}
	return err
}
