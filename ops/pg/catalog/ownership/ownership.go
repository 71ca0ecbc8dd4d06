// Package ownership defines which objects of a database are the application's: all that belong neither to PostgreSQL,
// the provider, an extension, a migration tool nor dbbot. No other package lists such objects. Its queries ask the
// server who owns what. Each selects OIDs, for conditions such as "c.oid IN (…)", and works with any search path. The
// package opens no connection. Begin with ownership.go.
package ownership

import (
	"strings"

	"github.com/dbbot/dbbot/ops/lazyregexp"
)

// providerRolePattern matches the roles that managed services keep for themselves. Go and PostgreSQL read it in the same way.
const providerRolePattern = `^(supabase_([a-z]+_)?admin|pgbouncer|rdsadmin|cloudsqladmin|cloud_admin|azuresu)$`

// reservedSchemaPattern matches the schemas that are known by their names. The customer's role owns those of dbbot and of
// Supabase's command line.
const reservedSchemaPattern = `^(pg_.*|information_schema|supabase_functions|` +
	StateSchema + `|` + RecordSchema + `|` + supabaseHistorySchema + `)$`

// SystemSchemaPattern matches the usual schemas of PostgreSQL, Supabase and extensions, if no server can be asked.
const SystemSchemaPattern = `(information_schema|auth|storage|realtime|vault|net|cron|extensions|supabase_\w+)`

// defaultSchema is always the application's. Before PostgreSQL 15, the provider's superuser may own it.
const defaultSchema = "public"

// ProviderRolesSQL selects the roles of the provider.
const ProviderRolesSQL = `SELECT oid FROM pg_catalog.pg_roles WHERE rolname ~ '` + providerRolePattern + `'`

// ProviderSchemaNamesSQL selects one array with the names of the provider's schemas.
const ProviderSchemaNamesSQL = `SELECT ARRAY(SELECT nspname FROM pg_catalog.pg_namespace
  WHERE nspname <> '` + defaultSchema + `' AND nspowner IN (` + ProviderRolesSQL + `))`

// SchemasSQL selects the schemas in which the application can have objects.
const SchemasSQL = `SELECT oid FROM pg_catalog.pg_namespace WHERE ` + isApplicationSchemaSQL

const isApplicationSchemaSQL = `(nspname = '` + defaultSchema + `'
    OR nspname !~ '` + reservedSchemaPattern + `' AND nspowner NOT IN (` + ProviderRolesSQL + `))`

// extensionSchemasSQL selects the schemas that extensions have made for themselves. Tables that an extension creates there
// later, such as queues and chunks, are not always members of it.
const extensionSchemasSQL = `SELECT objid FROM pg_catalog.pg_depend WHERE classid = 'pg_catalog.pg_namespace'::pg_catalog.regclass AND deptype = 'e'
  UNION ALL SELECT extnamespace FROM pg_catalog.pg_extension JOIN pg_catalog.pg_namespace home ON home.oid = extnamespace
  WHERE home.nspname = extname AND NOT extrelocatable`

const isApplicationHomeSQL = isApplicationSchemaSQL + ` AND home.oid NOT IN (` + extensionSchemasSQL + `)`

// RelationsSQL selects the application's tables, views, sequences and indexes, including the history of its migration tool.
const RelationsSQL = `SELECT own.oid FROM pg_catalog.pg_class own JOIN pg_catalog.pg_namespace home ON home.oid = own.relnamespace
  WHERE ` + isApplicationRelationSQL

// isApplicationRelationSQL is a condition for a relation with the alias own, and its schema with the alias home.
const isApplicationRelationSQL = isApplicationHomeSQL + `
    AND (home.nspname = '` + defaultSchema + `' OR own.relowner NOT IN (` + ProviderRolesSQL + `))
    AND own.relname <> '` + FallbackTable + `' AND NOT EXISTS (SELECT FROM pg_catalog.pg_depend
      WHERE classid = 'pg_catalog.pg_class'::pg_catalog.regclass AND objid = own.oid AND deptype = 'e')`

// FunctionsSQL selects the application's functions, and those of extensions beside them. Older projects at Supabase gave
// the functions of its event triggers to the customer's role.
const FunctionsSQL = `SELECT own.oid FROM pg_catalog.pg_proc own JOIN pg_catalog.pg_namespace home ON home.oid = own.pronamespace
  WHERE ` + isApplicationHomeSQL + ` AND (home.nspname = '` + defaultSchema + `' OR own.proowner NOT IN (` + ProviderRolesSQL + `)
    AND own.oid NOT IN (SELECT evtfoid FROM pg_catalog.pg_event_trigger WHERE evtowner IN (` + ProviderRolesSQL + `)))`

// TypesSQL selects the application's types, and those of extensions beside them.
const TypesSQL = `SELECT own.oid FROM pg_catalog.pg_type own JOIN pg_catalog.pg_namespace home ON home.oid = own.typnamespace
  WHERE ` + isApplicationHomeSQL + ` AND (home.nspname = '` + defaultSchema + `' OR own.typowner NOT IN (` + ProviderRolesSQL + `))`

// ServiceFunctionsSQL selects the functions that the provider's own triggers call. Other triggers on its tables are the
// application's, also the webhooks that call supabase_functions.
const ServiceFunctionsSQL = `SELECT own.oid FROM pg_catalog.pg_proc own JOIN pg_catalog.pg_namespace home ON home.oid = own.pronamespace
  WHERE own.proowner IN (` + ProviderRolesSQL + `) AND home.nspname NOT IN ('` + defaultSchema + `', 'supabase_functions')`

var (
	providerRole   = lazyregexp.New(providerRolePattern)
	reservedSchema = lazyregexp.New(reservedSchemaPattern)
)

// IsProviderRole reports whether a managed service keeps the role for itself, so that no customer can become a member.
func IsProviderRole(name string) bool { return providerRole.MatchString(name) }

// IsApplicationObject is the rule of the queries for an object of a backup, about which no server can be asked. The schema is
// empty for an object without one, and an owner is empty if it is unknown.
func IsApplicationObject(schema, schemaOwner, owner string) bool {
	isProviders := IsProviderRole(schemaOwner) || IsProviderRole(owner)
	return schema == defaultSchema || !reservedSchema.MatchString(schema) && !isProviders
}

// IsApplicationRole reports whether the role belongs neither to the provider, its dashboard nor dbbot.
func IsApplicationRole(name string) bool {
	return !IsProviderRole(name) && name != "dashboard_user" && !strings.HasPrefix(name, "dbbot_")
}
