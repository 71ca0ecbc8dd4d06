package access

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup"
	"github.com/dbbot/dbbot/ops/lazyregexp"
	"github.com/dbbot/dbbot/ops/pg/catalog/ownership"
	"github.com/dbbot/dbbot/ops/pg/connect"
)

// The names of the database's properties in a report.
const (
	DatabaseObject        = "the database itself"
	connectionLimitObject = "the connection limit"
)

// compareProperties compares the owner, privileges, connection limit and settings of the database with this name.
func (ac accessComparison) compareProperties(name string, want, got backup.DatabaseProperties) {
	database := "DATABASE " + connect.QuoteIdent(name)
	if want.Owner != got.Owner && !ownership.IsProviderRole(want.Owner) {
		why := "it belongs to " + got.Owner + " instead of " + want.Owner
		ac.addDifference(DatabaseObject, why, "ALTER "+database+" OWNER TO "+connect.QuoteIdent(want.Owner)+";")
	}
	if want.ConnectionLimit != got.ConnectionLimit {
		repairSQL := fmt.Sprintf("ALTER %s CONNECTION LIMIT %d;", database, want.ConnectionLimit)
		ac.addDifference(connectionLimitObject, fmt.Sprintf("it is %d instead of %d", got.ConnectionLimit, want.ConnectionLimit), repairSQL)
	}
	if !ac.isCopy { // see CloseCopy
		ac.comparePrivileges(parseDatabaseAccess(database, want), parseDatabaseAccess(database, got))
	}

	ac.compareSettings(SettingScope{Database: name}, want.Settings, got.Settings)
	for _, role := range ListKeysOfBoth(want.RoleSettings, got.RoleSettings) {
		ac.compareSettings(SettingScope{Database: name, Role: role}, want.RoleSettings[role], got.RoleSettings[role])
	}
}

// compareSettings shows values only in the SQL, because a setting can be a secret.
func (ac accessComparison) compareSettings(scope SettingScope, wanted, found []string) {
	want, got := IndexSettings(wanted), IndexSettings(found)
	for _, key := range ListKeysOfBoth(want, got) {
		name, wantValue, isSaved := strings.Cut(want[key], "=")
		gotName, gotValue, isRestored := strings.Cut(got[key], "=")
		sql, manualSQL := BuildSetSQL(scope.SubjectSQL(), want[key])

		switch {
		case !scope.isCompared(key, ac.isCopy):
		case !isSaved:
			resetSQL := "ALTER " + scope.SubjectSQL() + " RESET " +
				pgx.Identifier(strings.Split(gotName, ".")).Sanitize() + ";"
			ac.addDifference(scope.Describe(gotName), "the backup has no such setting", resetSQL)
		case !isRestored:
			ac.addDifference(scope.Describe(name), "it is missing", cmp.Or(manualSQL, sql)+";")
		case wantValue != gotValue:
			ac.addDifference(scope.Describe(name), "it has another value", cmp.Or(manualSQL, sql)+";")
		}
	}
}

// IndexSettings returns settings ("TimeZone=UTC") by their names in lower case.
func IndexSettings(settings []string) map[string]string {
	return ops.IndexBy(settings, SettingKey)
}

func SettingKey(setting string) string {
	name, _, _ := strings.Cut(setting, "=")
	return strings.ToLower(name)
}

// SettingScope is a database, or a role in it.
type SettingScope struct{ Database, Role string }

// SubjectSQL returns the object of ALTER.
func (s SettingScope) SubjectSQL() string {
	if s.Role == "" {
		return "DATABASE " + connect.QuoteIdent(s.Database)
	}
	return "ROLE " + connect.QuoteIdent(s.Role) + " IN DATABASE " + connect.QuoteIdent(s.Database)
}

func (s SettingScope) Describe(name string) string {
	if s.Role == "" {
		return "the database's setting " + ops.PrintableName(name)
	}
	return "the setting " + ops.PrintableName(name) + " of the role " + ops.PrintableName(s.Role)
}

// IsProviders reports whether the provider manages the setting. Supabase gives each project its own settings for
// tokens.
func (s SettingScope) IsProviders(key string) bool {
	return ownership.IsProviderRole(s.Role) || strings.HasPrefix(key, "app.settings.jwt_")
}

// isCompared omits the settings of roles in a copy. No application uses a copy, and dbbot's role can seldom alter other roles.
func (s SettingScope) isCompared(key string, isCopy bool) bool {
	return !s.IsProviders(key) && (s.Role == "" || !isCopy)
}

// aclItemPattern matches "app=C*c/owner". Its groups are the role, in quotes or without, and the letters of its privileges.
var aclItemPattern = lazyregexp.New(`^(?:"((?:[^"]|"")*)"|([^=]*))=([^/]*)/`)

// parseDatabaseAccess returns the privileges on a database, except those of its owner and of the provider.
func parseDatabaseAccess(database string, properties backup.DatabaseProperties) backup.ObjectAccess {
	items := properties.Privileges
	if items == nil {
		items = []string{"=Tc/"}
	}

	letters := map[string]string{}
	for _, item := range items {
		if groups := aclItemPattern.FindStringSubmatch(item); groups != nil {
			letters[cmp.Or(strings.ReplaceAll(groups[1], `""`, `"`), groups[2], "public")] += groups[3]
		}
	}

	access := backup.ObjectAccess{Name: database, Owner: properties.Owner, Privileges: map[string]string{}, GrantOptions: map[string]string{}}
	for role, held := range letters {
		if role != properties.Owner && !ownership.IsProviderRole(role) {
			access.Privileges[role] = nameDatabasePrivileges(held, "")
			access.GrantOptions[role] = nameDatabasePrivileges(held, "*")
		}
	}
	return access
}

// nameDatabasePrivileges names the privileges whose letters are followed by suffix.
func nameDatabasePrivileges(letters, suffix string) string {
	var names []string
	for letter, name := range map[string]string{"c": "CONNECT", "C": "CREATE", "T": "TEMPORARY"} {
		if strings.Contains(letters, letter+suffix) {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return strings.Join(names, ", ")
}
