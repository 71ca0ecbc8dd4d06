-- The ways around row security that are no tables, and the faults of policies.
-- "protected" are tables whose rows not everybody may see. A view shows them if it reads with the rights of an owner to whom
-- the policies do not apply. A materialized view always shows them, because it has no policies of its own.
-- "lender" are functions that run with their owner's rights. Their callers can choose what a name means: with their own
-- search path or, if the owner is a superuser, with a temporary type. PostgreSQL searches pg_temp first unless the search path
-- names it last. The API lets visitors call such a function. That is intended if the function asks who calls it, if a policy
-- needs its yes or no, or if only triggers can call it.
-- PostgreSQL calls auth.uid() once for a statement only if it stands in a subquery of its own.
WITH RECURSIVE {{visitors}},
schema AS MATERIALIZED (SELECT n.* FROM pg_namespace n WHERE {{people's schemas}}),
protected AS MATERIALIZED (
  SELECT c.oid, relowner, relforcerowsecurity FROM pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace
  WHERE (n.nspname, c.relname) = ('auth', 'users') OR relrowsecurity AND c.oid NOT IN (
    SELECT polrelid FROM pg_policy WHERE polcmd IN ('*', 'r') GROUP BY 1
    HAVING bool_and(polpermissive) AND bool_or(pg_get_expr(polqual, polrelid) = 'true'
      AND polroles && ARRAY(SELECT oid FROM visitor WHERE NOT signed_in)))),
view AS MATERIALIZED (
  SELECT c.oid, relname, relnamespace, relowner, relacl, relkind = 'm' AS materialized,
    coalesce((SELECT option_value::boolean FROM pg_options_to_table(reloptions) WHERE option_name = 'security_invoker'), false) AS invoker
  FROM pg_class c JOIN schema s ON s.oid = c.relnamespace WHERE relkind IN ('v', 'm')
    AND NOT EXISTS (SELECT FROM pg_depend WHERE classid = 'pg_class'::regclass AND objid = c.oid AND deptype = 'e')),
source AS MATERIALIZED (
  SELECT DISTINCT v.*, d.refobjid AS source FROM view v JOIN pg_rewrite w ON w.ev_class = v.oid
    JOIN pg_depend d ON d.classid = 'pg_rewrite'::regclass AND d.objid = w.oid AND d.refclassid = 'pg_class'::regclass
  WHERE d.refobjid <> v.oid),
copied AS (
  SELECT oid, source FROM source WHERE materialized
  UNION SELECT c.oid, s.source FROM copied c JOIN source s ON s.oid = c.source),
leaking AS (
  SELECT c.oid, true AS only_revoke FROM copied c JOIN protected t ON t.oid = c.source
  UNION SELECT s.oid, false FROM source s JOIN protected t ON t.oid = s.source JOIN pg_roles o ON o.oid = s.relowner
    WHERE NOT s.invoker AND NOT s.materialized AND (o.rolsuper OR o.rolbypassrls
      OR pg_has_role(o.oid, t.relowner, 'USAGE') AND NOT t.relforcerowsecurity
      OR NOT (SELECT relrowsecurity FROM pg_class WHERE oid = t.oid))
  UNION SELECT s.oid, false FROM leaking l JOIN source s ON s.source = l.oid WHERE NOT s.invoker),
reader AS MATERIALIZED (
  SELECT v.oid, coalesce(r.rolname, 'public') AS name FROM view v, aclexplode(v.relacl) a LEFT JOIN pg_roles r ON r.oid = a.grantee
  WHERE a.grantee <> v.relowner AND a.privilege_type IN ('SELECT', 'UPDATE', 'DELETE') AND NOT coalesce(r.rolsuper OR r.rolbypassrls, false)
  UNION SELECT v.oid, visitor.name FROM view v, visitor WHERE has_any_column_privilege(visitor.name, v.oid, 'SELECT')),
unforced AS MATERIALIZED (
  SELECT v.oid::regclass::text AS name, CASE WHEN bool_or(only_revoke) OR v.materialized OR current_setting('server_version_num')::int < 150000
    THEN format('REVOKE ALL ON %s FROM %s', v.oid::regclass, string_agg(DISTINCT CASE r.name WHEN 'public' THEN 'PUBLIC' ELSE quote_ident(r.name) END, ', '))
    ELSE format('ALTER VIEW %s SET (security_invoker = true)', v.oid::regclass) END AS fix
  FROM view v JOIN leaking USING (oid) JOIN reader r USING (oid)
  WHERE has_schema_privilege(r.name, v.relnamespace, 'USAGE') GROUP BY v.oid, v.materialized),
routine AS MATERIALIZED (
  SELECT p.*, s.nspname, concat(prosrc, pg_get_function_sqlbody(p.oid)) AS body FROM pg_proc p JOIN schema s ON s.oid = p.pronamespace
  WHERE NOT EXISTS (SELECT FROM pg_depend WHERE classid = 'pg_proc'::regclass AND objid = p.oid AND deptype = 'e')),
lender AS (
  SELECT p.oid::regprocedure::text AS name, coalesce(path, 'pg_catalog, ' || quote_ident(nspname)) AS path
  FROM routine p JOIN pg_roles o ON o.oid = p.proowner
    LEFT JOIN LATERAL (SELECT replace(substr(c, 13), 'pg_temp, ', '') AS path FROM unnest(proconfig) c WHERE c LIKE 'search\_path=%') own ON true
  WHERE prosecdef AND (path IS NULL OR o.rolsuper AND path !~ 'pg_temp$')),
asking AS MATERIALIZED (
  SELECT oid, proname FROM routine WHERE body ~* 'auth"?\."?(uid|jwt|role|email|user_id)"?\s*\(|request\.jwt'),
callable AS MATERIALIZED (
  SELECT p.oid::regprocedure::text AS name, string_agg(quote_ident(v.name), ', ' ORDER BY v.name) AS callers
  FROM routine p, visitor v
  WHERE v.oid <> 0 AND prosecdef AND prokind = 'f' AND prorettype NOT IN ('trigger'::regtype, 'event_trigger'::regtype)
    AND nspname IN (SELECT name FROM api_schema)
    AND has_schema_privilege(v.name, pronamespace, 'USAGE') AND has_function_privilege(v.name, p.oid, 'EXECUTE')
    AND NOT EXISTS (SELECT FROM asking a WHERE a.oid = p.oid OR strpos(p.body, a.proname || '(') > 0)
    AND NOT (prorettype = 'boolean'::regtype AND EXISTS (
      SELECT FROM pg_depend WHERE classid = 'pg_policy'::regclass AND refclassid = 'pg_proc'::regclass AND refobjid = p.oid))
  GROUP BY p.oid),
policy AS MATERIALIZED (
  SELECT format('%I ON %s', polname, polrelid::regclass) AS name, polrelid, c.reltuples,
    concat(pg_get_expr(polqual, polrelid), ' ', pg_get_expr(polwithcheck, polrelid)) AS text
  FROM pg_policy JOIN pg_class c ON c.oid = polrelid WHERE c.relrowsecurity),
repeating AS MATERIALIZED (
  SELECT polrelid::regclass::text AS name, max(reltuples) AS rows FROM policy
  WHERE text ~ '(?<!SELECT \(*)auth\.(uid|jwt|role|email|user_id)\(\)' GROUP BY polrelid),
closed AS MATERIALIZED (
  SELECT c.oid::regclass::text AS name FROM pg_class c JOIN schema s ON s.oid = c.relnamespace
  WHERE relrowsecurity AND NOT relispartition AND c.oid NOT IN (SELECT polrelid FROM pg_policy) AND s.nspname IN (SELECT name FROM api_schema)
    AND EXISTS (SELECT FROM visitor v WHERE v.oid <> 0 AND has_any_column_privilege(v.name, c.oid, 'SELECT')))
SELECT json_build_object(
  'has_api', EXISTS (SELECT FROM visitor WHERE oid <> 0),
  'views', (SELECT json_build_object('count', count(*), 'first', (array_agg(name ORDER BY name))[:10],
    'mends', (array_agg(fix ORDER BY name))[:10]) FROM unforced),
  'functions', (SELECT json_build_object('count', count(*), 'first', (array_agg(name ORDER BY name))[:10],
    'mends', (array_agg(format('ALTER ROUTINE %s SET search_path = %s, pg_temp', name, path) ORDER BY name))[:10]) FROM lender),
  'callable', (SELECT json_build_object('count', count(*), 'first', (array_agg(name ORDER BY name))[:10],
    'mends', (array_agg(format('REVOKE EXECUTE ON FUNCTION %s FROM PUBLIC, %s', name, callers) ORDER BY name))[:10]) FROM callable),
  'trusting', (SELECT json_build_object('count', count(*), 'first', (array_agg(name ORDER BY name))[:10])
    FROM policy WHERE text ~ '\m(user_metadata|raw_user_meta_data)\M'),
  'repeating', (SELECT json_build_object('count', count(*), 'first', (array_agg(name ORDER BY rows DESC, name))[:10]) FROM repeating),
  'repeated_rows', (SELECT max(rows)::bigint FROM repeating),
  'closed', (SELECT json_build_object('count', count(*), 'first', (array_agg(name ORDER BY name))[:10]) FROM closed))
