package preflight

import (
	"context"
	"slices"

	"github.com/jackc/pgx/v5"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup"
	"github.com/dbbot/dbbot/ops/backup/inventory"
	"github.com/dbbot/dbbot/ops/backup/restore"
	"github.com/dbbot/dbbot/ops/backup/restore/access"
	"github.com/dbbot/dbbot/ops/backup/restore/dbserver"
	"github.com/dbbot/dbbot/ops/pg/catalog/ownership"
	"github.com/dbbot/dbbot/ops/pg/connect"
)

// A backup may replace another database than its source, such as staging. That database has its own roles. With the
// backup's owners, its application would be locked out, and the source's logins could change it. So its owner stays.

// targetRoles says who uses the database that a restore replaces or creates.
type targetRoles struct {
	properties backup.DatabaseProperties
	tableOwner string   // owns most tables; empty if there are none
	users      []string // own objects in it, or have privileges on them
}

const targetRolesSQL = `SELECT
	coalesce((SELECT pg_get_userbyid(relowner)::text
		FROM pg_class c
		JOIN pg_namespace n ON n.oid = relnamespace
		WHERE relkind IN ('r', 'p')
			AND nspname !~ '^(pg_|information_schema$|dbbot)'
			AND NOT EXISTS (SELECT FROM pg_depend WHERE (classid, objid, deptype) = (c.tableoid, c.oid, 'e'))
		GROUP BY 1
		ORDER BY count(*) DESC, 1
		LIMIT 1), ''),
	ARRAY(SELECT DISTINCT rolname::text
		FROM pg_shdepend
		JOIN pg_roles r ON r.oid = refobjid
		WHERE refclassid = 'pg_authid'::regclass
			AND dbid = (SELECT oid FROM pg_database WHERE datname = current_database())
			AND NOT rolsuper
		ORDER BY 1)`

// readTargetRoles returns nothing if the database cannot be opened. previewReplacement explains that.
func readTargetRoles(ctx context.Context, s *dbserver.Server) (target targetRoles, _ error) {
	live, err := s.OpenSession(ctx, s.Target.Name)
	if slices.Contains(dbserver.UnusableDatabaseCodes, connect.RefusalCode(err)) {
		return target, nil
	}
	if err != nil {
		return target, err
	}
	defer connect.Close(live)

	err = pgx.BeginFunc(ctx, live, func(tx pgx.Tx) error {
		target.properties, err = inventory.ReadDatabaseProperties(ctx, tx)
		if err != nil {
			return err
		}
		return tx.QueryRow(ctx, targetRolesSQL).Scan(&target.tableOwner, &target.users)
	})
	return target, dbserver.ExplainServerError(err)
}

// otherDatabase is what a restore does differently because its target is not the backup's source.
type otherDatabase struct {
	isUnrelated bool // it is in use or on the source's server, so it is no replacement for a lost server
	ownerChange access.OwnerChange
	notes       []string
}

func planOtherDatabase(ctx context.Context, s *dbserver.Server, b backup.Backup) (other otherDatabase, err error) {
	isSourceServer := s.SystemID == b.Server.SystemID
	if isSourceServer && s.Target.Name == b.Server.DatabaseName {
		return other, nil
	}

	var target targetRoles
	if s.Target.ReplacesLive {
		if target, err = readTargetRoles(ctx, s); err != nil {
			return other, err
		}
		other.isUnrelated = isSourceServer || target.tableOwner != ""
	}
	if s.RestoresInPlace() { // all projects have the same owner
		return other, nil
	}

	other.ownerChange, err = planOwnerChange(ctx, s, b, target)
	if err != nil {
		return other, err
	}
	if target.tableOwner != "" || s.Target.IsOtherDatabase {
		other.notes = describeChangedAccess(s.Target.Name, b, target, other.ownerChange)
	}
	return other, nil
}

// oldOwnersSQL returns the quoted name of the new owner $1, and those of the roles $2 whose objects it takes. Unless $3
// is set, it takes none that it can use anyway. Superusers keep theirs, since only they may own some kinds.
const oldOwnersSQL = `SELECT quote_ident($1::text), ARRAY(
	SELECT name
	FROM unnest($2::text[]) name
	JOIN pg_roles heir ON heir.rolname = $1::text
	LEFT JOIN pg_roles former ON former.rolname = name
	WHERE former.rolsuper IS NOT TRUE
		AND ($3 OR NOT coalesce(pg_has_role(heir.oid, former.oid, 'USAGE'), heir.rolsuper))
	ORDER BY name)`

// planOwnerChange changes nothing for an empty database that the configuration does not know, as on a new server.
func planOwnerChange(
	ctx context.Context, s *dbserver.Server, b backup.Backup, target targetRoles,
) (access.OwnerChange, error) {
	change := access.OwnerChange{NewOwner: target.tableOwner}
	if change.NewOwner == "" {
		change.NewOwner = s.Target.OwnerRole
	}
	if change.NewOwner == "" || slices.Contains(b.Owners, change.NewOwner) {
		return access.OwnerChange{}, nil
	}

	candidates := ops.Filter(b.Owners, func(role string) bool {
		return !slices.Contains(target.properties.Owners, role) && !ownership.IsProviderRole(role)
	})
	isKnownToDiffer := s.Target.IsOtherDatabase || s.SystemID == b.Server.SystemID
	err := s.Conn.QueryRow(ctx, oldOwnersSQL, change.NewOwner, candidates, isKnownToDiffer).
		Scan(&change.QuotedNewOwner, &change.OldOwners)
	if err != nil {
		return access.OwnerChange{}, dbserver.ExplainServerError(err)
	}

	change.DatabaseOwner = target.properties.Owner
	change.DatabasePrivileges = target.properties.Privileges
	if !s.Target.ReplacesLive {
		change.DatabaseOwner = change.NewOwner
	}
	return change, nil
}

// describeChangedAccess says who owns the objects afterwards, who loses privileges, and who gains some.
func describeChangedAccess(
	database string, b backup.Backup, target targetRoles, change access.OwnerChange,
) (notes []string) {
	name := ops.PrintableName(database)
	if !change.IsZero() {
		notes = append(notes, "In "+name+", the objects of "+restore.JoinNames(change.OldOwners)+" belong to "+
			ops.PrintableName(change.NewOwner)+" after the restore.")
	}

	keepsAccess := func(role string) bool { return !change.IsZero() && role == change.NewOwner }
	losing := ops.Filter(target.users, func(role string) bool {
		return !slices.Contains(b.Roles, role) && !keepsAccess(role) && !ownership.IsProviderRole(role)
	})
	if len(losing) > 0 {
		notes = append(notes, "These roles lose their privileges in "+name+", because the backup has none for them: "+
			restore.JoinNames(losing)+
			". Until you grant them again, their statements can fail with “permission denied”.")
	}

	gaining := ops.Filter(b.Roles, func(role string) bool {
		isKnown := slices.Contains(target.properties.Roles, role) || slices.Contains(change.OldOwners, role)
		return !isKnown && !keepsAccess(role) && !ownership.IsProviderRole(role)
	})
	if len(gaining) > 0 {
		notes = append(notes, "These roles of the backup get access to "+name+": "+restore.JoinNames(gaining)+
			". Revoke that if they must not use it.")
	}
	return notes
}
