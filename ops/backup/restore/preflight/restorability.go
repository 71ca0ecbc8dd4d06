package preflight

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup"
	"github.com/dbbot/dbbot/ops/backup/restore"
	"github.com/dbbot/dbbot/ops/backup/restore/dbserver"
	"github.com/dbbot/dbbot/ops/pg/connect"
)

// futureDatabaseName is the name of a new database in checks before there is a backup.
const futureDatabaseName = "dbbot_restored"

// CheckRestorability checks whether a backup that is taken now could be restored, so that people learn about problems
// before they need the backup. It makes the same checks as a restore, over the same connection. It tries to create
// doubtful extensions in a scratch database. The findings have no title. An error means that the server cannot be used
// at all.
func CheckRestorability(
	ctx context.Context, manifest backup.Manifest, t restore.Target,
) (findings []ops.Finding, err error) {
	t.Name = futureDatabaseName
	s, err := dbserver.Connect(ctx, t, dbserver.ApplicationName(t, "foreseen"))
	if err != nil {
		return nil, restore.WithContextCause(ctx, err)
	}
	defer s.Close()
	source := restore.Source{Backup: backup.Backup{Manifest: manifest}}
	plan, err := previewWithoutExtensionsOrReplacement(ctx, s, source)
	if err != nil {
		return nil, restore.WithContextCause(ctx, err)
	}
	if len(plan.Faults) == 0 {
		findings = append(findings, judgeRoom(s, plan))
	}
	if len(plan.Faults) == 0 && !plan.room.IsShortOf(dbserver.EmptyDatabaseBytes) {
		extensionFindings, err := tryCreateRestrictedExtensions(ctx, s, source.Backup, plan.Omissions.extensions)
		if err != nil {
			return nil, restore.WithContextCause(ctx, err)
		}
		findings = append(findings, extensionFindings...)
	}
	plan.addExtensionNotes()
	for _, fault := range plan.Faults {
		finding := ops.Finding{Severity: ops.Critical, Summary: fault}
		if fault == plan.createDBFault { // CheckVerifiability says whether verifications need it
			finding = ops.Finding{Severity: ops.Warning, Summary: "no restore or copy is possible yet. " + fault}
		}
		findings = append(findings, finding)
	}
	for _, note := range plan.Notes {
		severity := ops.Warning
		if slices.Contains(plan.LastingNotes, note) {
			severity = ops.NoSeverity
		}
		findings = append(findings, ops.Finding{Severity: severity, Summary: note})
	}
	if s.SystemID != manifest.Server.SystemID {
		return findings, nil
	}
	replaceFindings, err := checkReplacingLive(ctx, s, manifest.Server.DatabaseName, plan)
	return append(findings, replaceFindings...), restore.WithContextCause(ctx, err)
}

// judgeRoom finds a full server not critical, because backups still work, and fit on another server or after a loss.
func judgeRoom(s *dbserver.Server, plan Plan) ops.Finding {
	found, reason := plan.room.CheckSpace("A second database", plan.Current.NeededBytes)
	if found < dbserver.ProbableShortage {
		return ops.Finding{
			Severity: ops.OK, Summary: "can be restored on " + plan.ServerAddress + " as " + ops.PrintableName(s.Role),
		}
	}
	return ops.Finding{
		Severity: ops.Warning, Summary: reason + " So copies have only some tables",
		Fix: ops.Words("Free some space, or set restore_url to another server."),
	}
}

// CheckReplaceability is CheckRestorability for a connection that only replaces the live database.
func CheckReplaceability(ctx context.Context, manifest backup.Manifest, t restore.Target) ([]ops.Finding, error) {
	t.Name, t.ReplacesLive = manifest.Server.DatabaseName, true
	s, err := dbserver.Connect(ctx, t, dbserver.ApplicationName(t, "foreseen"))
	if err != nil {
		return nil, restore.WithContextCause(ctx, err)
	}
	defer s.Close()

	plan, err := previewWithoutExtensionsOrReplacement(ctx, s,
		restore.Source{Backup: backup.Backup{Manifest: manifest}})
	if err != nil {
		return nil, restore.WithContextCause(ctx, err)
	}
	findings, err := checkReplacingLive(ctx, s, t.Name, plan)
	return append(warnOfReplacementFaults(plan.Faults), findings...), restore.WithContextCause(ctx, err)
}

// tryCreateRestrictedExtensions tries to create the extensions that PostgreSQL's catalogue reserves for superusers,
// since managed services allow some of them. It removes these extensions from the map.
func tryCreateRestrictedExtensions(
	ctx context.Context, s *dbserver.Server, b backup.Backup, extensions map[string]bool,
) (findings []ops.Finding, err error) {
	var restricted, refused, unneeded []string
	for name, isInstalled := range extensions {
		if isInstalled && singleDatabaseExtensions[name] == "" {
			restricted = append(restricted, name)
			delete(extensions, name)
		}
	}
	if len(restricted) == 0 {
		return nil, nil
	}
	slices.Sort(restricted)
	d, err := s.CreateScratchDatabase(ctx, b, "", restore.PurposeVerify)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, d.Drop(ctx)) }()
	conn, err := s.OpenSession(ctx, d.Name)
	if err != nil {
		return nil, err
	}
	defer connect.Close(conn)
	if _, err := conn.Exec(ctx, "SET search_path TO public"); err != nil {
		return nil, dbserver.ExplainServerError(err)
	}
	for _, name := range restricted {
		_, err := conn.Exec(ctx, "CREATE EXTENSION IF NOT EXISTS "+connect.QuoteIdent(name)+" CASCADE")
		switch {
		case err == nil:
		case connect.SQLState(err) == "":
			return nil, dbserver.ExplainServerError(err)
		case slices.Contains(MonitoringExtensions, name):
			unneeded = append(unneeded, ops.PrintableName(name))
		default:
			refused = append(refused, ops.PrintableName(name)+" ("+connect.SQLState(err)+")")
		}
	}
	if len(refused) > 0 {
		names, pronoun := nameExtensions(refused)
		findings = append(findings, ops.Finding{
			Severity: ops.Warning,
			Summary: "the role " + ops.PrintableName(s.Role) + " cannot create " + names +
				", so a restore skips " + pronoun + " and everything that needs " + pronoun,
			Fix: ops.Words("Use a role in restore_url that can create " + pronoun + "."),
		})
	}
	if len(unneeded) > 0 {
		names, pronoun := nameExtensions(unneeded)
		summary := "a restore skips " + names + ", which only a superuser can create. No data needs " + pronoun
		findings = append(findings, ops.Finding{Summary: summary})
	}
	return findings, nil
}

func nameExtensions(extensions []string) (names, pronoun string) {
	noun := ops.Plural(len(extensions), "the extension ", "the extensions ")
	return noun + strings.Join(extensions, ", "), ops.Plural(len(extensions), "it", "them")
}

func checkReplacingLive(
	ctx context.Context, s *dbserver.Server, live string, plan Plan,
) (findings []ops.Finding, err error) {
	s.Target.Name = live
	replacement := Plan{foreignOwners: plan.foreignOwners}
	checkLiveTables := checkOwnerChanges
	if s.IsSupabaseProject(live) {
		checkLiveTables = checkReplaceableInPlace
	} else if err := checkCanRenameLive(ctx, s, &replacement); err != nil {
		return nil, err
	}
	conn, err := s.OpenSession(ctx, live)
	if err == nil { // other checks of the live database report the error
		defer connect.Close(conn)
		if err := checkLiveTables(ctx, s, conn, &replacement); err != nil {
			return nil, err
		}
	}
	return warnOfReplacementFaults(replacement.Faults), nil
}

func warnOfReplacementFaults(faults []string) []ops.Finding {
	return ops.Map(faults, func(fault string) ops.Finding {
		return ops.Finding{Severity: ops.Warning, Summary: "cannot replace the live database: " + fault}
	})
}
