package access

import (
	"maps"
	"slices"
	"strings"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup"
	"github.com/dbbot/dbbot/ops/pg/archive"
	"github.com/dbbot/dbbot/ops/pg/connect"
)

// OwnerChange gives the objects of some roles of a backup to the owner of the database that the backup replaces, with
// their privileges and default privileges. Its zero value changes nothing.
type OwnerChange struct {
	OldOwners      []string
	NewOwner       string
	QuotedNewOwner string // as PostgreSQL writes it

	// The restored database gets this owner and these privileges.
	DatabaseOwner      string
	DatabasePrivileges []string
}

func (o OwnerChange) IsZero() bool { return len(o.OldOwners) == 0 }

func (o OwnerChange) replaceRole(role string) string {
	if slices.Contains(o.OldOwners, role) {
		return o.NewOwner
	}
	return role
}

// ApplyToBackup returns the manifest with which the restored database is compared. The old owners stay among its
// roles, because policies may name them.
func (o OwnerChange) ApplyToBackup(b backup.Backup) backup.Backup {
	if o.IsZero() {
		return b
	}

	b.Owner = o.DatabaseOwner
	b.Privileges = o.DatabasePrivileges
	b.Owners = ops.SortedUnique(ops.Map(b.Owners, o.replaceRole))
	b.RoleSettings = replaceRoleKeys(o, b.RoleSettings)
	b.Contents.ObjectAccess = ops.Map(b.Contents.ObjectAccess, o.applyToObject)
	return b
}

func (o OwnerChange) applyToObject(object backup.ObjectAccess) backup.ObjectAccess {
	if slices.Contains(o.OldOwners, object.Owner) { // the privileges of an owner include those that it was granted
		isMerged := func(role, _ string) bool { return role != object.Owner && o.replaceRole(role) == o.NewOwner }
		object.Privileges = maps.Clone(object.Privileges)
		maps.DeleteFunc(object.Privileges, isMerged)
	}

	object.Owner = o.replaceRole(object.Owner)
	object.DefaultsOf = o.replaceRolesInSQL(object.DefaultsOf)
	object.Privileges = replaceRoleKeys(o, object.Privileges)
	object.GrantOptions = replaceRoleKeys(o, object.GrantOptions)
	return object
}

func replaceRoleKeys[V any](o OwnerChange, byRole map[string]V) map[string]V {
	replaced := maps.Clone(byRole)
	for _, old := range o.OldOwners {
		if value, exists := replaced[old]; exists {
			delete(replaced, old)
			replaced[o.NewOwner] = value
		}
	}
	return replaced
}

// ApplyToEntries changes the table of contents of an archive.
func (o OwnerChange) ApplyToEntries(entries []*archive.Entry) {
	if o.IsZero() {
		return
	}

	for _, e := range entries {
		e.Owner = o.replaceRole(e.Owner)
		if e.Kind == "ACL" || e.Kind == "DEFAULT ACL" {
			e.CreateSQL = o.replaceRolesInSQL(e.CreateSQL)
		}
	}
}

// roleKeywords come before the name of a role in pg_dump's statements about privileges.
var roleKeywords = []string{"TO", "FROM", "ROLE", "AUTHORIZATION"}

func (o OwnerChange) replaceRolesInSQL(sql string) string {
	var replaced strings.Builder
	previous := ""
	for sql != "" {
		kind, length := ops.NextSQLToken(sql)
		token := sql[:length]
		sql = sql[length:]

		isOldOwner := func(role string) bool { return token == role || token == connect.QuoteIdent(role) }
		if slices.Contains(roleKeywords, previous) && slices.ContainsFunc(o.OldOwners, isOldOwner) {
			token = o.QuotedNewOwner
		}
		if kind != ops.SQLBlank {
			previous = token
		}
		replaced.WriteString(token)
	}
	return replaced.String()
}
