// Package preflight finds out what a restore would do and lose, what it must omit, and what prevents it.
// Read plan.go first.
package preflight

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup"
	"github.com/dbbot/dbbot/ops/backup/restore"
	"github.com/dbbot/dbbot/ops/backup/restore/access"
	"github.com/dbbot/dbbot/ops/backup/restore/dbserver"
	"github.com/dbbot/dbbot/ops/pg/archive"
	"github.com/dbbot/dbbot/ops/pg/catalog/ownership"
)

// Plan is the preview that people see, and what the restore needs to carry it out.
type Plan struct {
	restore.Preview
	room           dbserver.Room
	Properties     backup.DatabaseProperties // those that a replaced live database gets
	Omissions      Omissions
	otherSchemas   []string // those that a restore in place leaves as they are
	foreignOwners  []string // owners that dbbot's role is not a member of
	RolesToJoin    []string // owners that dbbot's role joins for the duration of the restore
	RolesToKeep    []string // owners that the restore creates, and of which dbbot's role stays a member
	LastingNotes   []string // those of Notes that still apply after the restore
	databaseExists bool     // on the server, under the name of the target
	createDBFault  string   // the one of Faults that says that the role cannot create databases; may be empty

	OwnerChange access.OwnerChange
	// joinsLiveOwner means that dbbot's role may join the live database's owner if that is among RolesToJoin. On a new
	// server, an earlier restore has given the database to that role.
	joinsLiveOwner bool
}

func (p *Plan) addFault(format string, args ...any) {
	p.Faults = append(p.Faults, fmt.Sprintf(format, args...))
}

// addLastingNote adds a note that still applies after the restore.
func (p *Plan) addLastingNote(format string, args ...any) {
	p.Notes = append(p.Notes, fmt.Sprintf(format, args...))
	p.LastingNotes = append(p.LastingNotes, p.Notes[len(p.Notes)-1])
}

// addNote adds a note that applies only before the restore. The report of the restore will show what really happened.
func (p *Plan) addNote(format string, args ...any) {
	p.Notes = append(p.Notes, fmt.Sprintf(format, args...))
}

func PlanRestore(ctx context.Context, s *dbserver.Server, source restore.Source) (Plan, error) {
	other, err := planOtherDatabase(ctx, s, source.Backup)
	if err != nil {
		return Plan{}, err
	}
	source.Backup = other.ownerChange.ApplyToBackup(source.Backup)

	plan, err := previewWithoutExtensionsOrReplacement(ctx, s, source)
	plan.OwnerChange = other.ownerChange
	plan.ReplacesOtherDatabase = other.isUnrelated
	plan.joinsLiveOwner = s.SystemID != source.Backup.Server.SystemID && other.ownerChange.IsZero()
	for _, note := range other.notes {
		plan.addLastingNote("%s", note)
	}
	planNewOwners(ctx, s, source.Backup, &plan)
	if !s.RestoresInPlace() {
		plan.addExtensionNotes()
	}
	switch {
	case err == nil && s.RestoresInPlace():
		err = previewInPlace(ctx, s, source, &plan)
	case err == nil && s.Target.ReplacesLive:
		err = previewReplacement(ctx, s, source, &plan)
	case plan.databaseExists:
		plan.addFault("The database %s already exists. Choose another name.", ops.PrintableName(s.Target.Name))
	case err == nil && s.Target.IsCopy() && (s.Target.Tables != nil || plan.room.IsShortOf(plan.Current.NeededBytes)):
		err = previewPartialCopy(ctx, s, source.Backup, &plan)
	}
	if err == nil {
		plan.addSpaceShortage(s.Target.ReplacesLive)
	}
	return plan, err
}

// previewWithoutExtensionsOrReplacement does everything of PlanRestore except the notes about extensions and space, and
// the replacement of a live database. CheckRestorability instead tries whether the role can create the extensions.
func previewWithoutExtensionsOrReplacement(
	ctx context.Context, s *dbserver.Server, source restore.Source,
) (plan Plan, err error) {
	b := source.Backup
	plan.Preview = restore.Preview{
		Name: s.Target.Name, ServerAddress: s.Address(), SystemID: s.SystemID, NeonTimeline: s.NeonTimeline,
		Major:   s.Major,
		Current: restore.CurrentState{NeededBytes: b.RestoredBytes(), FreeBytes: -1},

		WithoutRows: b.WithoutRows,
	}
	replacesDefault := s.Target.ReplacesLive && s.Target.Name == dbserver.DefaultDatabase
	if !isRestorableName(s.Target.Name) && !replacesDefault {
		plan.addFault("%s is not allowed as the name of a restored database.", ops.PrintableName(s.Target.Name))
	}
	if source.LacksIdentity() {
		plan.addFault("The backup is encrypted, and dbbot has no key to decrypt it. Set DBBOT_AGE_IDENTITY to the key.")
	}
	if older := s.DescribeOlderVersion(b); older != "" {
		plan.addNote("%s A restore skips what needs the newer version, and names it.", older)
	}
	if !s.CanCreateDatabases {
		plan.createDBFault = describeMissingCreateDB(ctx, s)
		plan.addFault("%s", plan.createDBFault)
	}
	if excluded := b.DescribeExcludedExtensionRows(); excluded != "" {
		plan.addNote("%s", excluded)
	}
	plan.Omissions, err = FindOmissions(ctx, s, b)
	if err != nil {
		return plan, err
	}
	if s.RestoresInPlace() {
		plan.Current.NeededBytes *= inPlaceCopies
		b = omitProviderRoles(b, &plan.Omissions)
	}
	if err := checkRoles(ctx, s, b, &plan); err != nil {
		return plan, err
	}
	return plan, checkConnectionsAndReadSpace(ctx, s, b, &plan)
}

func describeMissingCreateDB(ctx context.Context, s *dbserver.Server) string {
	return fmt.Sprintf("The role %s cannot create databases: ALTER ROLE %s CREATEDB.", ops.PrintableName(s.Role),
		formatNamesForHint(ctx, s, s.Role))
}

// isRestorableName reports whether a restored database may have this name. It may not be one of the server's own
// databases or look like a scratch database, which would be removed.
func isRestorableName(name string) bool {
	reserved := []string{"postgres", "template0", "template1", ""}
	isValid := len(name) <= 63 && !strings.ContainsAny(name, "\x00\r\n")
	return isValid && !slices.Contains(reserved, name) && !strings.HasPrefix(name, dbserver.ScratchPrefix)
}

// MonitoringExtensions only show information about a server, so no data depend on them.
var MonitoringExtensions = []string{
	"amcheck", "auto_explain", "hypopg", "pageinspect", "pg_buffercache", "pg_freespacemap", "pg_prewarm",
	"pg_qualstats", "pg_stat_kcache", "pg_stat_monitor", "pg_stat_statements", "pg_visibility", "pg_wait_sampling",
	"pg_walinspect", "pgaudit", "pgrowlocks", "pgstattuple",
}

// serviceExtensions add a provider's service or a way out of the database. They have no types for the application's
// columns, and keep none of its tables.
var serviceExtensions = []string{
	"aws_commons", "aws_lambda", "aws_s3", "dblink", "http", "index_advisor", "neon", "neon_utils", "pg_cron",
	"pg_graphql", "pg_net", "pg_repack", "pg_session_jwt", "pgjwt", "pgsodium", "rds_tools", "supabase_vault",
}

// MayRowsNeedExtension is false if the application's rows can be restored and compared without the extension.
func MayRowsNeedExtension(name string) bool {
	return !slices.Contains(MonitoringExtensions, name) && !slices.Contains(serviceExtensions, name)
}

// addExtensionNotes says which extensions may be missing after the restore. Managed services let roles create
// extensions that PostgreSQL's catalogue reserves for superusers, so the result is not certain.
func (p *Plan) addExtensionNotes() {
	var notInstalled, restricted []string
	for name, isInstalled := range p.Omissions.extensions {
		switch {
		case singleDatabaseExtensions[name] != "":
			p.addNote("The extension %s is not restored, %s.", ops.PrintableName(name), jobsOmittedReason)
		case isInstalled:
			restricted = append(restricted, name)
		default:
			notInstalled = append(notInstalled, name)
		}
	}
	if len(notInstalled) > 0 {
		p.addNote("These extensions are not installed on that server: %s. Install them first. "+
			"Otherwise, the restore skips them and everything that needs them.", restore.JoinNames(notInstalled))
	}
	if len(restricted) > 0 {
		p.addNote("Only a superuser can create these extensions, unless the service allows it: %s. "+
			"If that fails, the restore skips them and everything that needs them.", restore.JoinNames(restricted))
	}
}

// checkRoles checks that all roles of the backup exist or can be created, and that dbbot's role can give objects to
// their owners.
func checkRoles(ctx context.Context, s *dbserver.Server, b backup.Backup, plan *Plan) error {
	plan.MissingRoles = ops.SortedUnique(plan.Omissions.missingRoles)
	if len(plan.MissingRoles) > 0 && !s.CanCreateRoles {
		plan.addFault("These roles do not exist there, and %s cannot create them: %s. "+
			"Run CREATE ROLE … NOLOGIN for each, or give our role CREATEROLE.",
			ops.PrintableName(s.Role), restore.JoinNames(plan.MissingRoles))
	}
	var err error
	plan.foreignOwners, plan.RolesToJoin, err = s.FindMissingMemberships(ctx, listOwners(b))
	if err != nil || s.IsSuperuser {
		return err
	}
	plan.Omissions.foreignRoles = slices.DeleteFunc(plan.Omissions.foreignRoles, func(role string) bool {
		return slices.Contains(plan.RolesToJoin, role)
	})
	addMembershipNote(s, plan)
	if len(plan.foreignOwners) > 0 {
		plan.FallbackOwner = s.Role
		owners := ops.RedactedExcerpt(strings.Join(plan.foreignOwners, ", "))
		note := fmt.Sprintf("Objects of %s will belong to %s.", owners, ops.PrintableName(s.Role))
		grantable := slices.DeleteFunc(slices.Clone(plan.foreignOwners), ownership.IsProviderRole)
		if len(grantable) > 0 {
			plan.addNote("%s To keep the owner: %s.", note, formatGrantToSelf(ctx, s, grantable))
		} else {
			plan.addLastingNote("%s", note)
		}
	}
	return nil
}

// listOwners returns all roles of an old backup, which does not record its owners.
func listOwners(b backup.Backup) []string {
	if b.Owners == nil {
		return b.Roles
	}
	return b.Owners
}

// addMembershipNote says which existing owners dbbot's role joins, and for how long.
func addMembershipNote(s *dbserver.Server, plan *Plan) {
	period := "only during the restore"
	if s.Target.IsCopy() {
		period = "until the copy is deleted"
	}
	if len(plan.RolesToJoin) > 0 {
		plan.addLastingNote("%s is a member of %s %s, to restore the owners of objects.",
			ops.PrintableName(s.Role), restore.JoinNames(plan.RolesToJoin), period)
	}
}

// planNewOwners lets the administrator of a new server use the restored tables. A role that the restore creates owns
// nothing else, so the membership opens no existing table. The login of another environment gets none.
func planNewOwners(ctx context.Context, s *dbserver.Server, b backup.Backup, plan *Plan) {
	newOwners := ops.Filter(plan.MissingRoles, func(name string) bool { return slices.Contains(listOwners(b), name) })
	if len(newOwners) == 0 || s.IsSuperuser || !s.CanCreateRoles || s.Target.IsCopy() {
		return
	}

	role := ops.PrintableName(s.Role)
	if s.Target.IsOtherDatabase || plan.ReplacesOtherDatabase {
		plan.addLastingNote("After the restore, %s cannot use the objects of %s. "+
			"If your application or migrations log in as %[1]s, run: %[3]s.",
			role, restore.JoinNames(newOwners), formatGrantToSelf(ctx, s, newOwners))
		return
	}

	plan.RolesToKeep = newOwners
	plan.addLastingNote("%s stays a member of the new %s %s, so that it can use the restored objects.",
		role, ops.Plural(len(newOwners), "role", "roles"), restore.JoinNames(newOwners))
}

func formatGrantToSelf(ctx context.Context, s *dbserver.Server, roles []string) string {
	return "GRANT " + formatNamesForHint(ctx, s, roles...) + " TO " + formatNamesForHint(ctx, s, s.Role)
}

// formatNamesForHint lists names for SQL in a message: quoted where necessary, redacted and shortened.
func formatNamesForHint(ctx context.Context, s *dbserver.Server, names ...string) string {
	list := strings.Join(names, ", ")
	const quoteSQL = "SELECT string_agg(quote_ident(name), ', ' ORDER BY n) " +
		"FROM unnest($1::text[]) WITH ORDINALITY all_of (name, n)"
	_ = s.Conn.QueryRow(ctx, quoteSQL, names).Scan(&list) // if this fails, the names stay unquoted
	return ops.RedactedExcerpt(list)
}

func checkConnectionsAndReadSpace(ctx context.Context, s *dbserver.Server, b backup.Backup, plan *Plan) error {
	err := s.Conn.QueryRow(ctx, "SELECT EXISTS (SELECT FROM pg_database WHERE datname = $1)", s.Target.Name).
		Scan(&plan.databaseExists)
	if err != nil {
		return dbserver.ExplainServerError(err)
	}
	freeConnections, err := s.CountFreeConnections(ctx)
	if err != nil {
		return err
	}
	if freeConnections < ExtraSessions+1 {
		plan.addFault("The server has %s left, but a restore needs at least %d. "+
			"End idle sessions, or raise max_connections.",
			ops.FormatCount(max(freeConnections, 0), "connection"), ExtraSessions+1)
	}
	plan.room, err = s.ReadRoom(ctx, s.IsLiveServerOf(b))
	plan.Current.FreeBytes = plan.room.FreeBytes
	return err
}

// ExtraSessions is the number of connections besides those that copy data: one keeps migrations away, one supervises
// the restore, and two stay free for others.
const ExtraSessions = 4

// addSpaceShortage refuses a restore that does not fit. An assumed limit only refuses a second database beside the live
// one, because a guess must not keep a team from getting its only database back.
func (p *Plan) addSpaceShortage(replacesLive bool) {
	subject := "The restore"
	if p.CopiedTables != nil {
		subject = "A copy of " + ops.JoinNames(p.CopiedTables, len(p.CopiedTables))
	}

	found, reason := p.room.CheckSpace(subject, p.Current.NeededBytes)
	p.LacksSpace = found == dbserver.CertainShortage ||
		found == dbserver.ProbableShortage && p.room.IsLiveServer && !replacesLive
	switch {
	case !p.LacksSpace:
		p.SpaceWarning = reason
	case replacesLive:
		p.addFault("%s Free some space first.", reason)
	default:
		p.addFault("%s Free some space, or set restore_url to another server.", reason)
	}
}

// CheckRoomForTables refuses tables that are too large for the server's disk or for the limit of the selection.
func CheckRoomForTables(
	ctx context.Context, s *dbserver.Server, b backup.Backup, entries []*archive.Entry, tables map[int]bool,
	maxBytes int64,
) error {
	var size int64
	for _, e := range entries {
		i := slices.IndexFunc(b.Contents.Tables,
			func(t backup.Table) bool { return t.Schema == e.Schema && t.Name == e.Name })
		if tables[e.ID] && i >= 0 {
			size += b.Contents.Tables[i].Bytes
		}
	}
	if maxBytes > 0 && size > maxBytes {
		return &ops.Error{
			Message: fmt.Sprintf("The tables have %s, and a copy may have at most %s.", ops.Bytes(size),
				ops.Bytes(maxBytes)),
			Hint: "Measure it on a staging database.",
		}
	}
	var plan Plan
	plan.Current.NeededBytes = rewriteFactor * size
	if err := checkConnectionsAndReadSpace(ctx, s, b, &plan); err != nil {
		return err
	}
	plan.addSpaceShortage(s.Target.ReplacesLive)
	return plan.FaultsError()
}

// rewriteFactor is how much space a table may need compared to its size: for itself, its indexes, and a second version
// of both.
const rewriteFactor = 3
