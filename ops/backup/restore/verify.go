package restore

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup"
)

// verifyByRestoring restores the backup into a scratch database and compares it with the manifest. It always removes
// the scratch database. If the server cannot restore the backup, it only reads it.
func (s Source) verifyByRestoring(ctx context.Context, t Target, v *backup.Verification, progress ops.Progress) (err error) {
	server, report, err := connectLockAndCleanUp(ctx, t, s.Backup.ID)
	if err != nil {
		return err
	}
	defer server.close()
	v.Server, v.Notes = server.address(), report.Notes
	omitted, err := server.findOmissions(ctx, s.Backup)
	if err != nil {
		return err
	}
	obstacles, err := server.findVerifyObstacles(ctx, s.Backup, omitted)
	if err != nil || len(obstacles) > 0 {
		v.Method, v.NotRestoredReason = backup.VerifyByReading, strings.Join(obstacles, " ")
		v.Notes = append(append(v.Notes, "The backup was read completely, but not restored."), obstacles...)
		if err == nil {
			v.Problems, err = VerifyByReading(ctx, s, progress)
		}
		return err
	}
	v.Problems, err = s.verifyGlobals(ctx, progress)
	if err != nil {
		return err
	}
	a, err := s.startFetchingArchive(ctx, progress)
	if err != nil {
		return addDamageToVerification(v, err)
	}
	defer a.close()
	omitted.isScratch = true
	v.Notes = append(v.Notes, a.restoreNotes(omitted)...)
	d, err := server.createScratchDatabase(ctx, s.Backup, s.Backup.Tablespace, purposeVerify)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, d.drop(ctx)) }()
	outcome, err := d.restoreAndCompareArchive(ctx, a, omitted, progress)
	if err != nil {
		return addDamageToVerification(v, err)
	}
	isExtension := func(o backup.IncompleteObject) bool { return o.IsExtension }
	if len(outcome.incompleteTables) > 0 && slices.ContainsFunc(outcome.incompleteObjects, isExtension) {
		// Rows are missing because dbbot's role could not create an extension, which says nothing about the backup.
		v.Method, v.NotRestoredReason = backup.VerifyByReading, capitalize(outcome.incompleteObjects[0].String())
		v.Notes = append(v.Notes, "The backup was read completely, but not restored: "+outcome.incompleteObjects[0].String())
		v.Problems, err = VerifyByReading(ctx, s, progress)
		return err
	}
	v.IncompleteTables = outcome.incompleteTables
	v.IncompleteOtherTables = outcome.incompleteOthers
	v.IncompleteObjects = outcome.incompleteObjects
	v.Problems = append(append(v.Problems, outcome.incompleteTables...), outcome.differences...)
	for _, object := range outcome.incompleteObjects {
		v.Notes = append(v.Notes, "A restore has all rows, but some objects differ. "+capitalize(object.String()))
	}
	v.Notes = append(v.Notes, outcome.notes...)
	if outcome.excludedRows != "" {
		v.Notes = append(v.Notes, outcome.excludedRows)
	}
	ops.MarkCrashPoint(ctx, "compared")
	return nil
}

// findVerifyObstacles returns the reasons why this server cannot restore the backup for a verification. They say
// nothing about the backup itself.
func (s *server) findVerifyObstacles(ctx context.Context, b backup.Backup, omitted omissions) ([]string, error) {
	var preview Preview
	if older := s.describeOlderVersion(b); older != "" { // what it cannot create says nothing about the backup
		preview.addFault("%s", older)
	}
	if missing := omitted.missingExtensions(); len(missing) > 0 {
		preview.addFault("The server has no extension %s.", joinNames(missing))
	}
	if err := s.checkConnectionsAndReadSpace(ctx, b, &preview); err != nil {
		return nil, err
	}

	if found, reason := preview.room.checkSpace("A test restore", b.Server.Bytes); found != noShortage { // nobody has asked for this risk
		preview.addFault("%s To restore it for a verification, set restore_url to another server.", reason)
	}
	return preview.Faults, nil
}

func addDamageToVerification(v *backup.Verification, err error) (errIfNotDamage error) {
	problems, err := splitDamage(err)
	v.Problems = append(v.Problems, problems...)
	return err
}

// restoreNotes returns sentences about omissions and about a restore from a stream.
func (a *archiveInput) restoreNotes(omitted omissions) (notes []string) {
	if a.stream != nil {
		notes = append(notes, fmt.Sprintf("No disk on dbbot's machine has %d MB free for the unpacked archive, so only one session restores it.",
			a.source.Backup.Archive.UncompressedSize>>20))
	}
	return append(notes, omitted.omissionNotes(a.Entries)...)
}

// missingPartsSQL returns four lists of names: extensions that only a superuser may create, extensions that are not
// installed, missing roles, and roles that dbbot's role is not a member of.
const missingPartsSQL = `WITH wanted AS (SELECT w.name, v.superuser AND NOT v.trusted AS super, e.name IS NOT NULL AS installed
	FROM unnest($1::text[]) w (name)
		LEFT JOIN pg_available_extensions e ON e.name = w.name
		LEFT JOIN pg_available_extension_versions v ON v.name = e.name AND v.version = e.default_version
		WHERE w.name <> 'plpgsql')
	SELECT (SELECT coalesce(array_agg(name), '{}') FROM wanted WHERE installed AND super AND NOT $3),
		(SELECT coalesce(array_agg(name), '{}') FROM wanted WHERE NOT installed),
		(SELECT coalesce(array_agg(name ORDER BY name COLLATE "C"), '{}') FROM unnest($2::text[]) name
			WHERE NOT EXISTS (SELECT FROM pg_roles WHERE rolname = name)),
		(SELECT coalesce(array_agg(rolname::text), '{}') FROM pg_roles WHERE NOT pg_has_role(oid, $4))`

// findOmissions finds the parts of a backup that dbbot's role cannot create on this server, according to the system
// catalogue.
func (s *server) findOmissions(ctx context.Context, b backup.Backup) (omissions, error) {
	omitted := omissions{isSuperuser: s.IsSuperuser, extensions: map[string]bool{}}
	names := ops.Map(b.Contents.Extensions, func(e backup.Extension) string { return e.Name })
	var restricted, notInstalled []string
	err := s.conn.QueryRow(ctx, missingPartsSQL, names, b.Roles, s.IsSuperuser, s.requiredMembership()).
		Scan(&restricted, &notInstalled, &omitted.missingRoles, &omitted.foreignRoles)

	for _, name := range names {
		if singleDatabaseExtensions[name] != "" || slices.Contains(restricted, name) {
			omitted.extensions[name] = true
		} else if slices.Contains(notInstalled, name) {
			omitted.extensions[name] = false
		}
	}
	return omitted, explainServerError(err)
}

// missingExtensions returns the extensions that are not installed and that data may need.
func (o omissions) missingExtensions() (missing []string) {
	for name, isInstalled := range o.extensions {
		if !isInstalled && !slices.Contains(monitoringExtensions, name) {
			missing = append(missing, name)
		}
	}
	return missing
}

func joinNames(names []string) string {
	return strings.Join(ops.Map(slices.Sorted(slices.Values(names)), ops.PrintableName), ", ")
}
