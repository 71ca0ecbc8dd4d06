package ownership

import (
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/toolhistory"
)

// OwnerSQL selects the role as which the team migrates: the owner of the tool's history, else of most tables, else of the
// database. Tables of superusers and of dbbot's roles count for the owner of the database. There is no row if that role is a
// superuser, or if the histories of several applications have different owners.
func OwnerSQL(configured toolhistory.TableName) string {
	return OwnerByExpressionsSQL(ops.QuoteLiteral(configured.Schema), ops.QuoteLiteral(configured.Name))
}

// OwnerByExpressionsSQL is OwnerSQL for a query that gets the configured table in parameters.
func OwnerByExpressionsSQL(schemaSQL, nameSQL string) string {
	return `WITH home_owner AS (
    SELECT datdba FROM pg_catalog.pg_database WHERE datname = pg_catalog.current_database()),
  table_owner AS (
    SELECT own.relowner, count(*) AS tables,
      bool_or((` + toolhistory.IsHistorySQL(schemaSQL, nameSQL) + `) IS TRUE) AS has_history
    FROM pg_catalog.pg_class own JOIN pg_catalog.pg_namespace home ON home.oid = own.relnamespace
    WHERE own.relkind IN ('r', 'p') AND ` + isApplicationRelationSQL + ` GROUP BY 1),
  candidate AS (
    SELECT CASE WHEN rolsuper OR rolname ~ '^dbbot_(migrate|restore)' THEN (TABLE home_owner) ELSE relowner END AS oid,
      sum(tables)::bigint AS tables, bool_or(has_history) AS has_history
    FROM table_owner JOIN pg_catalog.pg_roles r ON r.oid = relowner GROUP BY 1
    UNION ALL SELECT datdba, 0, false FROM home_owner)
  SELECT oid FROM pg_catalog.pg_roles WHERE NOT rolsuper AND (SELECT count(*) FROM candidate WHERE has_history) <= 1
    AND oid = (SELECT oid FROM candidate ORDER BY has_history DESC, tables DESC, oid LIMIT 1)`
}

// HasOwnRightsSQL is true for a row of pg_roles with the alias login, if that role would lose rights by acting as another.
const HasOwnRightsSQL = `(login.rolsuper OR login.rolcreaterole OR login.rolbypassrls)`

// OwnedObjectsSQL selects what a role with the alias login owns in this database, as ALTER … OWNER names it. It omits dbbot's
// state, temporary objects, and objects that have no such statement or follow another object.
const OwnedObjectsSQL = `SELECT upper(replace(o.type, 'statistics object', 'statistics')) || ' ' || o.identity AS object
  FROM pg_catalog.pg_shdepend s, pg_catalog.pg_identify_object(s.classid, s.objid, 0) o
  WHERE s.deptype = 'o' AND s.refclassid = 'pg_catalog.pg_authid'::pg_catalog.regclass AND s.refobjid = login.oid
    AND s.dbid = (SELECT oid FROM pg_catalog.pg_database WHERE datname = pg_catalog.current_database())
    AND o.type NOT IN ('default acl', 'extension', 'user mapping', 'large object')
    AND coalesce(o.schema, o.identity) !~ '^(dbbot$|pg_)'
    AND NOT EXISTS (SELECT FROM pg_catalog.pg_depend d WHERE (d.classid, d.objid, d.objsubid) = (s.classid, s.objid, 0)
      AND (d.deptype = 'e' OR d.deptype = 'i' AND o.type <> 'function' OR d.deptype = 'a' AND o.type = 'sequence'))`
