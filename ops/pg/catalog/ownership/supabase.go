package ownership

import (
	"strings"

	"github.com/dbbot/dbbot/ops/lazyregexp"
)

// The schemas of Supabase's services and extensions.
const (
	AuthSchema       = "auth"
	StorageSchema    = "storage"
	realtimeSchema   = "realtime"
	ExtensionsSchema = "extensions"
	QueueSchema      = "pgmq"
	VaultSchema      = "vault"
	CronSchema       = "cron"
)

// These tables record the version of a service's own schema.
const (
	authHistory    = AuthSchema + ".schema_migrations"
	storageHistory = StorageSchema + ".migrations"
)

const isServiceHistorySQL = `home.nspname || '.' || own.relname IN ('` + authHistory + `', '` + storageHistory + `')`

// ServiceDataTablesSQL selects the tables in which Supabase's services keep the application's users and files.
const ServiceDataTablesSQL = `SELECT own.oid
  FROM pg_catalog.pg_class own JOIN pg_catalog.pg_namespace home ON home.oid = own.relnamespace
  WHERE home.nspname IN ('` + AuthSchema + `', '` + StorageSchema + `') AND own.relkind = 'r'
    AND NOT ` + isServiceHistorySQL

// IsServiceSchema is true for the schemas of Supabase's services, to whose tables applications add triggers and
// policies.
func IsServiceSchema(name string) bool { return IsServiceDataSchema(name) || name == realtimeSchema }

// IsServiceDataSchema is true for the schemas of ServiceDataTablesSQL.
func IsServiceDataSchema(name string) bool { return name == AuthSchema || name == StorageSchema }

// IsServiceHistory reports whether a service of Supabase records its own migrations in the table.
func IsServiceHistory(qualifiedName string) bool {
	return qualifiedName == authHistory || qualifiedName == storageHistory
}

// IsServiceRole is true for the roles of Supabase's services, which need only the objects of their hooks.
func IsServiceRole(name string) bool { return strings.HasPrefix(name, "supabase_") }

// AuthUsersTable has the accounts. The rows of the other tables in its schema belong to these, or to the service.
const AuthUsersTable = "users"

// ProviderAuthTablesSQL selects the tables of Supabase's service Auth. An application may have a schema auth too.
const ProviderAuthTablesSQL = `SELECT own.oid
  FROM pg_catalog.pg_class own JOIN pg_catalog.pg_namespace home ON home.oid = own.relnamespace
  WHERE home.nspname = '` + AuthSchema + `' AND own.relkind = 'r' AND own.relowner IN (` + ProviderRolesSQL + `)`

// signInTableName matches `sessions`, `refresh_tokens`, `one_time_tokens`, `flow_state`, `saml_relay_states`,
// `mfa_challenges`, `mfa_amr_claims` and `oauth_authorizations`, and later tables of these kinds.
var signInTableName = lazyregexp.New(`(^|_)(sessions|tokens|states?|challenges|claims|authorizations)$`)

// IsAuthSignInTable reports whether the rows of a table of Auth keep somebody signed in, or let them finish a login.
func IsAuthSignInTable(schema, name string) bool {
	return schema == AuthSchema && signInTableName.MatchString(name)
}
