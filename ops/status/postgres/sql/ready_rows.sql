-- Tables whose rows are open to everybody, and policies that are not in force. PostgreSQL says what a visitor may do, so that
-- privileges on columns and through other roles count, too. A table is open if row security does not apply to the visitor, or
-- if a policy lets the visitor change all rows. A policy that only shows all rows is usual, and so is one for new rows.
-- Outside the schemas of the API, "authenticated" needs privileges for the tables that its policies read.
WITH {{visitors}},
relation AS MATERIALIZED (
  SELECT c.oid, relname, relnamespace, relowner, relacl, relrowsecurity, relforcerowsecurity,
    n.nspname IN (SELECT name FROM api_schema) AS in_api
  FROM pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace
  WHERE c.relkind IN ('r', 'p', 'f') AND {{people's schemas}}
    AND (relacl IS NOT NULL OR relrowsecurity OR c.oid IN (SELECT polrelid FROM pg_policy) OR EXISTS (SELECT FROM visitor WHERE oid <> 0))
    AND NOT EXISTS (SELECT FROM pg_depend WHERE classid = 'pg_class'::regclass AND objid = c.oid AND deptype = 'e')),
reachable AS MATERIALIZED (
  SELECT t.*, v.oid AS role, v.name AS role_name, v.signed_in, t.relrowsecurity AND v.bypasses AS bypasses,
    t.relrowsecurity AND NOT v.bypasses AND (t.relforcerowsecurity OR t.relowner <> v.oid) AS secured,
    has_any_column_privilege(v.name, t.oid, 'INSERT, UPDATE') OR has_table_privilege(v.name, t.oid, 'DELETE') AS writes
  FROM relation t, visitor v
  WHERE (t.in_api OR NOT v.signed_in) AND has_schema_privilege(v.name, t.relnamespace, 'USAGE')
    AND (has_table_privilege(v.name, t.oid, 'DELETE') OR has_any_column_privilege(v.name, t.oid, 'SELECT, INSERT, UPDATE'))),
policy AS MATERIALIZED (
  SELECT DISTINCT p.oid, polrelid, polname, polpermissive, v.oid AS role,
    CASE WHEN polqual::text !~ '[{](VAR|FUNCEXPR|SUBLINK) ' THEN pg_get_expr(polqual, polrelid) IN ('true', '(1 = 1)') END AS always
  FROM pg_policy p, unnest(polroles) member, visitor v
  WHERE polcmd IN ('*', 'w', 'd') AND CASE WHEN member = 0 THEN true WHEN v.oid <> 0 THEN pg_has_role(v.oid, member, 'USAGE') END),
open AS MATERIALIZED (
  SELECT * FROM reachable t WHERE NOT secured OR writes AND (oid, role) IN (
    SELECT polrelid, role FROM policy GROUP BY 1, 2 HAVING bool_and(polpermissive) AND bool_or(always))),
exposed AS MATERIALIZED (
  SELECT o.oid::regclass::text AS name, bool_or(in_api AND writes AND role <> 0 AND NOT (secured AND signed_in)) AS critical,
    CASE WHEN bool_or(bypasses) THEN format('ALTER ROLE %I NOBYPASSRLS', min(role_name) FILTER (WHERE bypasses))
      WHEN bool_and(secured) AND bool_or(role <> 0) THEN format('ALTER POLICY %I ON %s USING (...)',
        (SELECT min(polname) FROM policy WHERE polrelid = o.oid AND always), o.oid::regclass)
      ELSE format('REVOKE ALL ON %s FROM %s', o.oid::regclass, string_agg(DISTINCT grantee.name, ', ')) END AS fix
  FROM open o, LATERAL (
    SELECT CASE WHEN a.grantee = 0 THEN 'PUBLIC' ELSE quote_ident(coalesce(pg_get_userbyid(a.grantee), o.role_name)) END AS name
    FROM (SELECT) one LEFT JOIN aclexplode(o.relacl) a
      ON CASE WHEN a.grantee = 0 THEN true WHEN o.role <> 0 THEN pg_has_role(o.role, a.grantee, 'USAGE') END) grantee
  GROUP BY o.oid)
SELECT json_build_object(
  'secured', (SELECT count(*) FROM relation WHERE relrowsecurity),
  'idle_policies', (SELECT json_build_object('count', count(*), 'first', (array_agg(oid::regclass::text ORDER BY relname))[:10])
    FROM relation WHERE NOT relrowsecurity AND oid IN (SELECT polrelid FROM pg_policy)),
  'exposed', (SELECT json_build_object('count', count(*), 'first', (array_agg(name ORDER BY critical DESC, name))[:10],
    'mends', (array_agg(fix ORDER BY critical DESC, name))[:10]) FROM exposed),
  'api_writes', EXISTS (SELECT FROM exposed WHERE critical))
