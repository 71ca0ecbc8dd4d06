package verify

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup"
	"github.com/dbbot/dbbot/ops/backup/restore"
	"github.com/dbbot/dbbot/ops/backup/restore/dbserver"
	"github.com/dbbot/dbbot/ops/backup/restore/fetch"
	"github.com/dbbot/dbbot/ops/backup/restore/load"
	"github.com/dbbot/dbbot/ops/backup/restore/preflight"
)

// verifyByRestoring restores the backup into a scratch database and compares it with the manifest. It always removes
// the scratch database. If the server cannot restore the backup, it only reads it.
func verifyByRestoring(
	ctx context.Context, s restore.Source, t restore.Target, v *backup.Verification, progress ops.Progress,
) error {
	if t.URL == "" {
		return readInsteadOfRestoring(ctx, s, v, progress, "No server for a test restore is named.")
	}
	server, report, err := dbserver.ConnectLockAndCleanUp(ctx, t, s.Backup.ID)
	if err != nil {
		return err
	}
	defer server.Close()
	v.Server, v.Notes = server.Address(), report.Notes
	omitted, err := preflight.FindOmissions(ctx, server, s.Backup)
	if err != nil {
		return err
	}
	obstacles, err := preflight.FindVerifyObstacles(ctx, server, s.Backup, omitted)
	if err != nil {
		return err
	}
	if len(obstacles) > 0 {
		return readInsteadOfRestoring(ctx, s, v, progress, obstacles...)
	}

	firstSession := server.Conn
	err = restoreAndJudge(ctx, server, s, omitted, v, progress)
	if t.IsTemporary() && (err != nil || len(v.Problems) > 0) {
		hasCrashed := firstSession.Ping(ctx) != nil // a crash ends all sessions
		return blameTemporaryServer(ctx, hasCrashed, err)
	}
	return err
}

func readInsteadOfRestoring(
	ctx context.Context, s restore.Source, v *backup.Verification, progress ops.Progress, reasons ...string,
) (err error) {
	v.Method, v.NotRestoredReason = backup.VerifyByReading, strings.Join(reasons, " ")
	v.Notes = append(append(v.Notes, "The backup was read completely, but not restored."), reasons...)
	v.Problems, err = ByReading(ctx, s, progress)
	return err
}

func restoreAndJudge(
	ctx context.Context, server *dbserver.Server, s restore.Source, omitted preflight.Omissions,
	v *backup.Verification, progress ops.Progress,
) (err error) {
	v.Problems, err = verifyGlobals(ctx, s, progress)
	if err != nil {
		return err
	}
	a, err := fetch.StartArchive(ctx, s, progress)
	if err != nil {
		return addDamageToVerification(v, err)
	}
	defer a.Close()
	omitted.IsScratch = true
	v.Notes = append(v.Notes, load.RestoreNotes(a, omitted)...)
	d, err := server.CreateScratchDatabase(ctx, s.Backup, s.Backup.Tablespace, restore.PurposeVerify)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, d.Drop(ctx)) }()
	outcome, err := load.RestoreAndCompare(ctx, d, a, omitted, progress)
	if err != nil {
		return addDamageToVerification(v, err)
	}
	if server.Target.IsTemporary() {
		if err := checkTemporaryResult(outcome, omitted, d); err != nil {
			return err
		}
		v.Untested = moveUntestedObjectsToNotes(ctx, &outcome, omitted, server.Target.RealRestoreURL)
		addRestoreWarning(ctx, v, s.Backup, omitted, server.Target.RealRestoreURL)
	}
	if d.LocaleNote != "" {
		locale := cmp.Or(s.Backup.Server.Locale, s.Backup.Server.Collation)
		v.Untested = append(v.Untested, "the sort order of the locale "+ops.PrintableName(locale))
	}
	if len(outcome.IncompleteTables) > 0 && slices.ContainsFunc(outcome.IncompleteObjects, isExtension) {
		// Rows are missing because dbbot's role could not create an extension, which says nothing about the backup.
		v.Method = backup.VerifyByReading
		v.NotRestoredReason = ops.Capitalize(outcome.IncompleteObjects[0].String())
		v.Notes = append(v.Notes,
			"The backup was read completely, but not restored: "+outcome.IncompleteObjects[0].String())
		v.Problems, err = ByReading(ctx, s, progress)
		return err
	}
	v.IncompleteTables = outcome.IncompleteTables
	v.IncompleteOtherTables = outcome.IncompleteOthers
	v.IncompleteObjects = outcome.IncompleteObjects
	v.Problems = append(append(v.Problems, outcome.IncompleteTables...), outcome.Differences...)
	for _, object := range outcome.IncompleteObjects {
		v.Notes = append(v.Notes,
			"A restore has all rows, but some objects differ. "+ops.Capitalize(object.String()))
	}
	v.Notes = append(v.Notes, outcome.Notes...)
	if outcome.ExcludedRows != "" {
		v.Notes = append(v.Notes, outcome.ExcludedRows)
	}
	ops.MarkCrashPoint(ctx, "compared")
	return nil
}

func addDamageToVerification(v *backup.Verification, err error) (errIfNotDamage error) {
	problems, err := restore.SplitDamage(err)
	v.Problems = append(v.Problems, problems...)
	return err
}
