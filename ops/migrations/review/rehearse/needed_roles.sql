-- The roles for a temporary server, with their memberships. The limit is for servers with a role for each customer.
SELECT rolname::text, rolsuper OR rolbypassrls, (
    SELECT coalesce(json_agg(json_build_object(
        'Role', granted.rolname,
        'Inherits', coalesce((to_jsonb(m) ->> 'inherit_option')::boolean, r.rolinherit), -- from PostgreSQL 16 on
        'CanSet', coalesce((to_jsonb(m) ->> 'set_option')::boolean, true)
      ) ORDER BY to_jsonb(m) ->> 'inherit_option', to_jsonb(m) ->> 'set_option'), '[]') -- the last grant counts
    FROM pg_auth_members m JOIN pg_roles granted ON granted.oid = m.roleid
    WHERE m.member = r.oid)
FROM pg_roles r
WHERE rolname !~ '^pg_'
ORDER BY rolname = $1 DESC,
  oid IN (SELECT refobjid FROM pg_shdepend WHERE refclassid = 'pg_authid'::regclass
    AND dbid = (SELECT oid FROM pg_database WHERE datname = current_database())) DESC,
  oid
LIMIT 1000
