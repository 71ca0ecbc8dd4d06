package restore

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup"
	"github.com/dbbot/dbbot/ops/catalog/ownership"
	"github.com/dbbot/dbbot/ops/postgres/connect"
)

type Preview struct {
	Name             string // the new database, or the live one that is replaced
	ServerAddress    string
	SystemID         string        // PostgreSQL's system identifier
	NeonTimeline     string        // empty elsewhere
	Major            int           // the server's major version
	MissingRoles     []string      // roles that do not exist on the server; the restore creates them without login
	FallbackOwner    string        // will own the objects that cannot be given to their owner; empty if all keep their owner
	Notes            []string      // one sentence each
	Faults           []string      // all reasons why the restore is impossible, one sentence each
	ReplacedDatabase *LiveDatabase // nil if the restore makes a new database
	Current          CurrentState
	CopiedTables     []string // the only tables that get their rows, with their schema; nil: all
	LacksSpace       bool     // one of Faults says so
	SpaceWarning     string   // why the restore may not fit; may be empty

	room           serverRoom
	omissions      omissions
	otherSchemas   []string // those that a restore in place leaves as they are
	foreignOwners  []string // owners that dbbot's role is not a member of
	rolesToJoin    []string // owners that dbbot's role will make itself a member of
	lastingNotes   []string // those of Notes that still apply after the restore
	databaseExists bool     // on the server, under the name of the target
}

// CurrentState contains values that change by themselves, so plans are compared without them.
type CurrentState struct {
	NeededBytes int64     // estimated
	FreeBytes   int64     // on the server's disk, or below its limit; -1: unknown
	DataLoss    *DataLoss // nil if the restore makes a new database
}

// PreviewRestore describes a restore without changing anything. Problems of the restore are in Preview.Faults, and an
// error means that the server could not be checked.
func PreviewRestore(ctx context.Context, s Source, t Target) (Preview, error) {
	server, err := connectServer(ctx, t, t.applicationName(s.Backup.ID))
	if err != nil {
		return Preview{}, withContextCause(ctx, err)
	}
	defer server.close()
	preview, err := server.previewRestore(ctx, s)
	return preview, withContextCause(ctx, err)
}

func (p *Preview) addFault(format string, args ...any) {
	p.Faults = append(p.Faults, fmt.Sprintf(format, args...))
}

// addLastingNote adds a note that still applies after the restore.
func (p *Preview) addLastingNote(format string, args ...any) {
	p.Notes = append(p.Notes, fmt.Sprintf(format, args...))
	p.lastingNotes = append(p.lastingNotes, p.Notes[len(p.Notes)-1])
}

// addNote adds a note that applies only before the restore. The report of the restore will show what really happened.
func (p *Preview) addNote(format string, args ...any) {
	p.Notes = append(p.Notes, fmt.Sprintf(format, args...))
}

// FaultsError combines all faults in one error. It returns nil if there are none.
func (p Preview) FaultsError() error {
	if len(p.Faults) == 0 {
		return nil
	}
	return &ops.Error{Message: strings.Join(p.Faults, " "), Hint: "Nothing was changed."}
}

// withContextCause adds the reason why ctx has ended, if it has, in front of err.
func withContextCause(ctx context.Context, err error) error {
	if err == nil || ctx.Err() == nil {
		return err
	}
	return errors.Join(context.Cause(ctx), err)
}

func (s *server) previewRestore(ctx context.Context, source Source) (Preview, error) {
	preview, err := s.previewWithoutExtensionsOrReplacement(ctx, source)
	if !s.restoresInPlace() {
		preview.addExtensionNotes()
	}
	switch {
	case err == nil && s.restoresInPlace():
		err = s.previewInPlace(ctx, source, &preview)
	case err == nil && s.target.ReplacesLive:
		err = s.previewReplacement(ctx, source, &preview)
	case preview.databaseExists:
		preview.addFault("The database %s already exists. Choose another name.", ops.PrintableName(s.target.Name))
	case err == nil && s.target.isCopy() && (s.target.Tables != nil || preview.room.isShortOf(preview.Current.NeededBytes)):
		err = s.previewPartialCopy(ctx, source.Backup, &preview)
	}
	if err == nil {
		preview.addSpaceShortage(s.target.ReplacesLive)
	}
	return preview, err
}

// previewWithoutExtensionsOrReplacement does everything of previewRestore except the notes about extensions and space, and the
// replacement of a live database. CheckRestorability instead tries whether the role can create the extensions.
func (s *server) previewWithoutExtensionsOrReplacement(ctx context.Context, source Source) (preview Preview, err error) {
	b := source.Backup
	preview = Preview{
		Name: s.target.Name, ServerAddress: s.address(), SystemID: s.SystemID, NeonTimeline: s.NeonTimeline, Major: s.Major,
		Current: CurrentState{NeededBytes: b.Server.Bytes, FreeBytes: -1},
	}
	replacesDefault := s.target.ReplacesLive && s.target.Name == defaultDatabase
	if !isRestorableName(s.target.Name) && !replacesDefault {
		preview.addFault("%s is not allowed as the name of a restored database.", ops.PrintableName(s.target.Name))
	}
	if source.lacksIdentity() {
		preview.addFault("The backup is encrypted, and dbbot has no key to decrypt it. Set DBBOT_AGE_IDENTITY to the key.")
	}
	if older := s.describeOlderVersion(b); older != "" {
		preview.addNote("%s A restore skips what needs the newer version, and names it.", older)
	}
	if !s.CanCreateDatabases {
		preview.addFault("The role %s cannot create databases: ALTER ROLE %s CREATEDB.", ops.PrintableName(s.Role), s.formatNamesForHint(ctx, s.Role))
	}
	if excluded := b.DescribeExcludedExtensionRows(); excluded != "" {
		preview.addNote("%s", excluded)
	}
	preview.omissions, err = s.findOmissions(ctx, b)
	if err != nil {
		return preview, err
	}
	if s.restoresInPlace() {
		preview.Current.NeededBytes *= inPlaceCopies
		b = omitProviderRoles(b, &preview.omissions)
	}
	if err := s.checkRoles(ctx, b, &preview); err != nil {
		return preview, err
	}
	return preview, s.checkConnectionsAndReadSpace(ctx, b, &preview)
}

// isRestorableName reports whether a restored database may have this name. It may not be one of the server's own
// databases or look like a scratch database, which would be removed.
func isRestorableName(name string) bool {
	reserved := []string{"postgres", "template0", "template1", ""}
	isValid := len(name) <= 63 && !strings.ContainsAny(name, "\x00\r\n")
	return isValid && !slices.Contains(reserved, name) && !strings.HasPrefix(name, scratchPrefix)
}

// monitoringExtensions only show information about a server, so no data depend on them.
var monitoringExtensions = []string{
	"amcheck", "auto_explain", "hypopg", "pageinspect", "pg_buffercache", "pg_freespacemap", "pg_prewarm", "pg_qualstats", "pg_stat_kcache",
	"pg_stat_monitor", "pg_stat_statements", "pg_visibility", "pg_wait_sampling", "pg_walinspect", "pgaudit", "pgrowlocks", "pgstattuple",
}

// addExtensionNotes says which extensions may be missing after the restore. Managed services let roles create
// extensions that PostgreSQL's catalogue reserves for superusers, so the result is not certain.
func (p *Preview) addExtensionNotes() {
	var notInstalled, restricted []string
	for name, isInstalled := range p.omissions.extensions {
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
			"Otherwise, the restore skips them and everything that needs them.", joinNames(notInstalled))
	}
	if len(restricted) > 0 {
		p.addNote("Only a superuser can create these extensions, unless the service allows it: %s. "+
			"If that fails, the restore skips them and everything that needs them.", joinNames(restricted))
	}
}

// requiredMembership returns the kind of membership that a role needs to give objects to another role. Since PostgreSQL
// 16, the right to grant a role does not include it.
func (s *server) requiredMembership() string {
	if s.Major >= 16 {
		return "SET"
	}
	return "MEMBER"
}

// foreignOwnersSQL returns the roles in $1 that dbbot's role is not a member of: first those that it cannot join, then
// those that it can.
const foreignOwnersSQL = `SELECT coalesce(array_agg(rolname::text ORDER BY rolname) FILTER (WHERE NOT may), '{}'),
	coalesce(array_agg(rolname::text ORDER BY rolname) FILTER (WHERE may), '{}')
	FROM (SELECT rolname, pg_has_role(oid, 'MEMBER WITH ADMIN OPTION') OR $3 AND NOT rolsuper AS may
		FROM pg_roles WHERE rolname = ANY ($1) AND NOT pg_has_role(oid, $2)) r`

// checkRoles checks that all roles of the backup exist or can be created, and that dbbot's role can give objects to
// their owners.
func (s *server) checkRoles(ctx context.Context, b backup.Backup, preview *Preview) error {
	preview.MissingRoles = slices.Compact(slices.Sorted(slices.Values(preview.omissions.missingRoles)))
	if len(preview.MissingRoles) > 0 && !s.CanCreateRoles {
		preview.addFault("These roles do not exist there, and %s cannot create them: %s. Run CREATE ROLE … NOLOGIN for each, or give our role CREATEROLE.",
			ops.PrintableName(s.Role), joinNames(preview.MissingRoles))
	}
	owners := b.Owners
	if owners == nil {
		owners = b.Roles
	}
	canJoinAll := s.CanCreateRoles && s.Major < 16
	err := s.conn.QueryRow(ctx, foreignOwnersSQL, owners, s.requiredMembership(), canJoinAll).Scan(&preview.foreignOwners, &preview.rolesToJoin)
	if err != nil || s.IsSuperuser {
		preview.foreignOwners, preview.rolesToJoin = nil, nil
		return explainServerError(err)
	}
	preview.foreignOwners = append(preview.foreignOwners, ops.Filter(preview.rolesToJoin, ownership.IsProviderRole)...)
	preview.rolesToJoin = slices.DeleteFunc(preview.rolesToJoin, ownership.IsProviderRole)
	if len(preview.rolesToJoin) > 0 {
		roles := ops.RedactedExcerpt(strings.Join(preview.rolesToJoin, ", "))
		preview.addLastingNote("%s becomes a member of %s, to restore the owners of objects.", ops.PrintableName(s.Role), roles)
	}
	if len(preview.foreignOwners) > 0 {
		preview.FallbackOwner = s.Role
		owners := ops.RedactedExcerpt(strings.Join(preview.foreignOwners, ", "))
		note := fmt.Sprintf("Objects of %s will belong to %s.", owners, ops.PrintableName(s.Role))
		if grantable := slices.DeleteFunc(slices.Clone(preview.foreignOwners), ownership.IsProviderRole); len(grantable) > 0 {
			preview.addNote("%s To keep the owner: %s.", note, s.formatGrantToSelf(ctx, grantable))
		} else {
			preview.addLastingNote("%s", note)
		}
	}
	return nil
}

func (s *server) formatGrantToSelf(ctx context.Context, roles []string) string {
	return "GRANT " + s.formatNamesForHint(ctx, roles...) + " TO " + s.formatNamesForHint(ctx, s.Role)
}

// formatNamesForHint lists names for SQL in a message: quoted where necessary, redacted and shortened.
func (s *server) formatNamesForHint(ctx context.Context, names ...string) string {
	list := strings.Join(names, ", ")
	const quoteSQL = "SELECT string_agg(quote_ident(name), ', ' ORDER BY n) FROM unnest($1::text[]) WITH ORDINALITY all_of (name, n)"
	_ = s.conn.QueryRow(ctx, quoteSQL, names).Scan(&list) // if this fails, the names stay unquoted
	return ops.RedactedExcerpt(list)
}

// grantRolesToSelf makes dbbot's role a member of the roles, so that it can give them their objects.
func (s *server) grantRolesToSelf(ctx context.Context, roles []string) error {
	for _, name := range roles {
		sql := "GRANT " + connect.QuoteIdent(name) + " TO CURRENT_USER"
		if s.Major >= 16 {
			sql += " WITH INHERIT TRUE, SET TRUE"
		}
		if err := s.exec(ctx, queryTimeout, sql); err != nil {
			return explainServerError(err)
		}
	}
	return nil
}

func (s *server) checkConnectionsAndReadSpace(ctx context.Context, b backup.Backup, preview *Preview) error {
	err := s.conn.QueryRow(ctx, "SELECT EXISTS (SELECT FROM pg_database WHERE datname = $1)", s.target.Name).Scan(&preview.databaseExists)
	if err != nil {
		return explainServerError(err)
	}
	freeConnections, err := s.countFreeConnections(ctx)
	if err != nil {
		return err
	}
	if freeConnections < extraSessions+1 {
		preview.addFault("The server has %s left, but a restore needs at least %d. End idle sessions, or raise max_connections.",
			ops.FormatCount(max(freeConnections, 0), "connection"), extraSessions+1)
	}
	preview.room, err = s.readRoom(ctx, s.SystemID == b.Server.SystemID)
	preview.Current.FreeBytes = preview.room.freeBytes
	return err
}

// extraSessions is the number of connections besides those that copy data: one keeps migrations away, one supervises
// the restore, and two stay free for others.
const extraSessions = 4

// countFreeConnections returns how many connections dbbot's role can still open.
func (s *server) countFreeConnections(ctx context.Context) (n int, err error) {
	const freeSQL = `SELECT current_setting('max_connections')::int - (SELECT count(*) FROM pg_stat_activity
			WHERE usesysid IS NOT NULL AND coalesce(backend_type = 'client backend', true))::int
		- CASE WHEN $1 THEN 0 ELSE current_setting('superuser_reserved_connections')::int + coalesce(current_setting('reserved_connections', true)::int, 0) END`
	err = s.conn.QueryRow(ctx, freeSQL, s.IsSuperuser).Scan(&n)
	return n, explainServerError(err)
}

// chooseSessionCount returns the number of sessions for a restore. It depends on the size of the database and on the
// server's free connections.
func (s *server) chooseSessionCount(ctx context.Context, size int64) (int, error) {
	freeConnections, err := s.countFreeConnections(ctx)
	return max(1, min(s.target.wantedSessions(size), freeConnections-extraSessions)), err
}

// isLocal reports whether the server runs on this machine, so that dbbot can check its disk.
func (s *server) isLocal() bool {
	if strings.HasPrefix(s.conn.Config().Host, "/") {
		return true
	}
	address, ok := s.conn.PgConn().Conn().RemoteAddr().(*net.TCPAddr)
	return ok && address.IP.IsLoopback()
}
