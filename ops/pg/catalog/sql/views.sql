-- name: view_properties
SELECT (SELECT array_agg(nspname || '.' || relname ORDER BY nspname, relname)
        FROM pg_class source
        JOIN pg_namespace n ON n.oid = relnamespace
        WHERE source.oid <> v.oid AND source.oid = ANY (ARRAY(
          SELECT refobjid
          FROM pg_depend
          WHERE classid = 'pg_rewrite'::regclass AND refclassid = 'pg_class'::regclass
            AND objid = (SELECT oid FROM pg_rewrite WHERE ev_class = v.oid AND ev_type = '1')))) AS sources,
       (SELECT array_agg(option_name)
        FROM pg_options_to_table(v.reloptions)
        WHERE option_value ~* '^(t|on|y|1)') AS options,
       NOT relispopulated AS is_unfilled
FROM pg_class v
WHERE parent.kind IN ('view', 'materialized view') AND v.oid = parent.oid;

-- name: view_definition
-- May wait for a lock.
SELECT pg_get_viewdef(parent.oid::oid, true) AS view_sql,
       parent.kind = 'view' AND pg_relation_is_updatable(parent.oid, false) > 0 AS is_updatable_view
WHERE parent.kind IN ('view', 'materialized view');

-- name: view_access
-- A source hides no rows if everybody may read all of them anyway. May wait for a lock.
WITH sources_with_hidden_rows AS (
  SELECT source.oid
  FROM pg_rewrite r
  JOIN pg_depend ON classid = 'pg_rewrite'::regclass AND objid = r.oid AND refclassid = 'pg_class'::regclass
  JOIN pg_class source ON source.oid = refobjid
  WHERE ev_class = parent.oid AND source.relrowsecurity AND NOT EXISTS (
    SELECT FROM pg_policy JOIN pg_roles anon ON rolname = 'anon'
    WHERE polrelid = source.oid AND polcmd IN ('r', '*') AND polroles && ARRAY[0, anon.oid]
      AND pg_get_expr(polqual, polrelid) = 'true'
      AND has_table_privilege(anon.oid, source.oid, 'SELECT')
      AND NOT EXISTS (SELECT FROM pg_policy other WHERE other.polrelid = source.oid AND NOT other.polpermissive))
)
SELECT EXISTS (SELECT FROM sources_with_hidden_rows) AND NOT EXISTS (
         SELECT FROM pg_options_to_table(reloptions)
         WHERE option_name = 'security_invoker' AND option_value ~* '^(t|on|y|1)') AS bypasses_row_security,
       (SELECT array_agg(rolname ORDER BY rolname)
        FROM (SELECT oid, rolname FROM pg_roles UNION ALL SELECT 0, 'public') reader
        WHERE has_any_column_privilege(reader.oid, v.oid, 'SELECT')
          AND has_schema_privilege(reader.oid, relnamespace, 'USAGE')) AS readers
FROM pg_class v
WHERE parent.kind = 'view' AND v.oid = parent.oid;
