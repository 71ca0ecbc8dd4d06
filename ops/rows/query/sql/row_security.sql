-- The tables of a SELECT whose rows row security would filter, also behind views. $1 are the named relations.
-- $2 is the role that reads them, or empty for the session's own.
-- A view reads with the rights of its owner, unless it has security_invoker.
WITH RECURSIVE
login AS (SELECT oid FROM pg_roles WHERE rolname = coalesce(nullif($2, ''), current_user)),
relation (oid, reader) AS (
  SELECT unnest($1::oid[]), login.oid FROM login
  UNION
  SELECT behind[1]::oid, CASE WHEN EXISTS (
      SELECT FROM pg_options_to_table(c.reloptions)
      WHERE CASE WHEN option_name = 'security_invoker' THEN option_value::boolean END)
    THEN login.oid ELSE c.relowner END
  FROM relation r JOIN pg_class c ON c.oid = r.oid AND c.relkind = 'v' JOIN pg_rewrite w ON w.ev_class = c.oid
  CROSS JOIN regexp_matches(w.ev_action::text, ':relid (\d+)', 'g') behind CROSS JOIN login)
SELECT n.nspname::text, c.relname::text, r.reader = login.oid AS is_read_by_login, EXISTS (
  SELECT FROM pg_policy WHERE polrelid = c.oid AND polpermissive AND polcmd IN ('r', '*') AND r.reader = ANY (polroles)), (
  SELECT bool_or(polpermissive AND pg_get_expr(polqual, polrelid) = 'true') IS NOT TRUE OR bool_or(NOT polpermissive)
  FROM pg_policy WHERE polrelid = c.oid AND polcmd IN ('r', '*')
    AND EXISTS (SELECT FROM unnest(polroles) role WHERE role = 0 OR pg_has_role(r.reader, nullif(role, 0), 'USAGE')))
FROM relation r JOIN pg_class c USING (oid) JOIN pg_namespace n ON n.oid = c.relnamespace
JOIN pg_roles reader ON reader.oid = r.reader CROSS JOIN login
WHERE c.relrowsecurity AND NOT reader.rolsuper AND NOT reader.rolbypassrls
  AND (c.relforcerowsecurity OR NOT pg_has_role(r.reader, c.relowner, 'USAGE'))
ORDER BY 1, 2
