-- name: roles
-- Only roles with a membership are compared, because a server may have thousands of roles.
WITH memberships AS MATERIALIZED (
  SELECT roleid, member FROM pg_auth_members
  UNION ALL
  SELECT 'pg_database_owner'::regrole::oid, datdba FROM pg_database WHERE datname = current_database()
)
SELECT rolname AS name,
       rolsuper AS is_superuser,
       rolbypassrls AS bypasses_row_security,
       CASE WHEN r.oid IN (SELECT roleid FROM memberships) THEN (
         SELECT array_agg(pg_get_userbyid(member))
         FROM (SELECT DISTINCT member FROM memberships OFFSET 0) all_members
         WHERE member <> r.oid AND pg_has_role(member, r.oid, 'USAGE')
       ) END AS members
FROM pg_roles r;

-- name: grants
SELECT pg_get_userbyid(nullif(grantee, 0)) AS role, privilege_type AS right
FROM aclexplode(parent.acl);

-- name: column_grants
SELECT DISTINCT pg_get_userbyid(nullif(grantee, 0)) AS role, privilege_type AS right
FROM pg_attribute, aclexplode(attacl)
WHERE attrelid = parent.oid AND attacl IS NOT NULL AND NOT attisdropped;

-- name: provider_grants
-- Supabase allows its users this for some of its own tables.
SELECT current_user AS role, privilege AS right
FROM (VALUES ('supautils.policy_grants', 'POLICY'),
             ('supautils.drop_trigger_grants', 'DROP TRIGGER')) allowed (setting, privilege)
WHERE nullif(current_setting(setting, true), '')::jsonb -> current_user ? parent.key;

-- name: schema_users
SELECT array_agg(pg_get_userbyid(nullif(grantee, 0)) ORDER BY grantee) AS users
FROM aclexplode(parent.acl)
WHERE privilege_type = 'USAGE' AND pg_get_userbyid(grantee) <> parent.owner;

-- name: default_grants
SELECT CASE defaclobjtype WHEN 'f' THEN 'function' WHEN 'T' THEN 'type' WHEN 'n' THEN 'schema' END AS kind,
       pg_get_userbyid(defaclrole) AS role,
       (SELECT nspname FROM pg_namespace n WHERE n.oid = defaclnamespace) AS schema,
       defaclacl AS acl
FROM pg_default_acl
WHERE defaclobjtype <> 'S';

-- name: table_groups
-- Without partitions, and without the tables of extensions and migration tools.
SELECT DISTINCT nspname AS schema, coalesce(relacl, acldefault('r', relowner)) AS acl
FROM user_relations
JOIN pg_class c USING (oid)
WHERE c.relkind IN ('r', 'p') AND NOT relispartition
  AND oid NOT IN (SELECT objid FROM pg_depend WHERE classid = 'pg_class'::regclass AND deptype = 'e')
  AND oid NOT IN ({{records of tools}});

-- name: function_groups
-- Without the functions of triggers, which nobody calls.
SELECT DISTINCT nspname AS schema, coalesce(proacl, acldefault('f', proowner)) AS acl
FROM user_functions
JOIN pg_namespace n ON n.oid = pronamespace
WHERE prorettype <> 'trigger'::regtype;

-- name: policies
SELECT oid::bigint,
       polrelid::bigint AS table_oid,
       polname AS name,
       CASE polcmd
         WHEN 'r' THEN 'SELECT' WHEN 'a' THEN 'INSERT' WHEN 'w' THEN 'UPDATE' WHEN 'd' THEN 'DELETE' ELSE 'ALL'
       END AS command,
       ARRAY(SELECT pg_get_userbyid(nullif(member, 0)) FROM unnest(polroles) member) AS roles,
       NOT polpermissive AS is_restrictive
FROM pg_policy
WHERE polrelid = parent.oid
ORDER BY polname;

-- name: policy_conditions
-- May wait for a lock.
SELECT pg_get_expr(polqual, polrelid, true) AS using_sql,
       pg_get_expr(polwithcheck, polrelid, true) AS check_sql,
       md5(concat(polqual, ' ', polwithcheck)) AS checksum
FROM pg_policy
WHERE oid = parent.oid;

-- name: policy_cycle
-- pg_depend does not tell a subquery on the policy's own table from a column of the row. The parsed expression does.
WITH RECURSIVE policy_reads AS NOT MATERIALIZED (
  SELECT oid, polrelid, polcmd, found[1]::oid AS read_table
  FROM pg_policy, regexp_matches(concat(polqual, polwithcheck), ':relid (\d+)', 'g') found
), paths (first_table, last_table) AS (
  SELECT read_table, read_table FROM policy_reads WHERE oid = parent.oid
  UNION
  SELECT first_table, read_table FROM paths JOIN policy_reads ON polrelid = last_table AND polcmd IN ('r', '*')
)
SELECT first_table::regclass AS cycle_table
FROM paths
WHERE last_table = parent.table_oid
ORDER BY first_table = last_table DESC;
