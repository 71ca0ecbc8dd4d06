-- What the probes use, and as whom. $1 are the roles to omit, and $2 the schemas of the provider.
WITH members AS MATERIALIZED (
  SELECT classid, objid FROM pg_depend WHERE deptype = 'e'
), functions AS MATERIALIZED (
  SELECT p.*, nspname, lanname, prorettype = 'trigger'::regtype AS is_trigger
  FROM pg_proc p JOIN pg_namespace n ON n.oid = pronamespace JOIN pg_language l ON l.oid = prolang
  WHERE p.oid >= 16384 AND nspname <> ALL ($2::text[]) AND nspname !~ '^pg_' AND lanname IN ('sql', 'plpgsql')
    AND prorettype <> 'event_trigger'::regtype AND p.oid NOT IN (SELECT objid FROM members WHERE classid = 'pg_proc'::regclass)
), triggers AS MATERIALIZED (
  SELECT * FROM pg_trigger WHERE tgparentid = 0 AND tgenabled IN ('O', 'A') AND tgfoid IN (SELECT oid FROM functions)
), relations AS MATERIALIZED (
  SELECT c.*, nspname || '.' || relname AS key FROM pg_class c JOIN pg_namespace n ON n.oid = relnamespace
  WHERE c.oid >= 16384 AND relkind IN ('r', 'p', 'v') AND NOT relispartition AND nspname !~ '^pg_'
    AND c.oid NOT IN (SELECT objid FROM members WHERE classid = 'pg_class'::regclass)
    AND (nspname <> ALL ($2::text[]) OR (nspname, relname) = ('auth', 'users')
      OR c.oid IN (SELECT polrelid FROM pg_policy UNION SELECT tgrelid FROM triggers))
), users (oid) AS MATERIALIZED (
  SELECT relowner FROM relations
  UNION SELECT grantee FROM relations, aclexplode(relacl)
  UNION SELECT grantee FROM relations r JOIN pg_attribute ON attrelid = r.oid AND NOT attisdropped, aclexplode(attacl)
  UNION SELECT grantee FROM functions, aclexplode(proacl) WHERE grantee <> 0
  UNION SELECT unnest(polroles) FROM pg_policy WHERE polroles <> '{0}'
), roles (name) AS MATERIALIZED (
  SELECT rolname FROM pg_roles
  WHERE oid IN (SELECT oid FROM users) AND rolname <> ALL ($1::text[]) AND rolname <> current_user AND NOT rolsuper AND rolname !~ '^pg_'
  UNION ALL SELECT 'public' WHERE 0 IN (SELECT oid FROM users)
), code (name, source) AS (
  SELECT proname, pg_get_functiondef(oid) FROM functions
  UNION ALL SELECT relname, CASE WHEN relkind IN ('v', 'm') THEN pg_get_viewdef(oid) END
    FROM pg_class WHERE oid >= 16384
  UNION ALL SELECT typname, concat_ws(' ', nullif(typbasetype, 0)::regtype, typdefault)
    FROM pg_type WHERE oid >= 16384 AND typtype IN ('e', 'd')
  UNION ALL SELECT typname, pg_get_expr(conbin, 0)
    FROM pg_constraint JOIN pg_type t ON t.oid = contypid WHERE t.oid >= 16384
  UNION ALL SELECT proname, concat_ws(' ', aggtransfn, aggfinalfn)
    FROM pg_aggregate JOIN pg_proc p ON p.oid = aggfnoid WHERE p.oid >= 16384
  UNION ALL SELECT relname, source FROM pg_class r JOIN (
      SELECT polrelid, concat_ws(' ', pg_get_expr(polqual, polrelid), pg_get_expr(polwithcheck, polrelid)) FROM pg_policy
      UNION ALL SELECT tgrelid, replace(pg_get_triggerdef(oid), ' EXECUTE ', ' ') FROM triggers -- it is no dynamic SQL
      UNION ALL SELECT ev_class, pg_get_ruledef(oid) FROM pg_rewrite WHERE oid >= 16384 AND rulename <> '_RETURN'
      UNION ALL SELECT indrelid, pg_get_expr(indpred, indrelid) FROM pg_index WHERE indpred IS NOT NULL
      UNION ALL SELECT inhrelid, inhparent::regclass::text FROM pg_inherits
      UNION ALL SELECT adrelid, pg_get_expr(adbin, adrelid) FROM pg_attrdef
      UNION ALL SELECT conrelid, pg_get_constraintdef(oid) FROM pg_constraint WHERE contype = 'c'
      UNION ALL SELECT indrelid, concat_ws(' ', indexrelid::regclass, pg_get_expr(indexprs, indrelid)) FROM pg_index
      UNION ALL SELECT inhparent, inhrelid::regclass::text FROM pg_inherits
      UNION ALL SELECT attrelid, atttypid::regtype::text FROM pg_attribute WHERE atttypid >= 16384
    ) parts (relation, source) ON relation = r.oid AND r.oid >= 16384
), settings AS (
  SELECT lower(found[1]) AS name, bool_and(is_trigger) AS is_only_in_triggers
  FROM (SELECT concat(pg_get_expr(polqual, polrelid), pg_get_expr(polwithcheck, polrelid)), false FROM pg_policy
      UNION ALL SELECT prosrc, is_trigger FROM functions) code (source, is_trigger),
    regexp_matches(source, 'current_setting\(\s*''([a-z_]\w*(?:\.[a-z_]\w*)+)''', 'gi') found
  GROUP BY 1
)
SELECT json_build_object(
  'Roles', ARRAY(SELECT name FROM roles ORDER BY name),
  'Settings', (SELECT json_agg(json_build_object('Name', name, 'MayBeUnset', is_only_in_triggers
      AND NOT EXISTS (SELECT FROM pg_db_role_setting, unnest(setconfig) stored WHERE starts_with(lower(stored), name || '='))))
    FROM settings WHERE name NOT IN (SELECT name FROM pg_settings) AND name !~ '^dbbot\.'),
  'Code', (SELECT json_object_agg(name, source)
    FROM (SELECT name, string_agg(source, ' ') AS source FROM code GROUP BY name) c),
  'Constraints', ARRAY(SELECT conname FROM pg_constraint WHERE contype = 'f'),
  'Relations', (SELECT json_agg(json_build_object('OID', r.oid::bigint, 'Key', key, 'Name', relname, 'IsView', relkind = 'v',
      'HasCode', relkind = 'v' OR relrowsecurity OR EXISTS (SELECT FROM pg_trigger WHERE tgrelid = r.oid AND NOT tgisinternal),
      'Parents', ARRAY(SELECT confrelid::bigint FROM pg_constraint WHERE conrelid = r.oid AND contype = 'f' ORDER BY conname),
      'ParentNames', (SELECT string_agg(confrelid::regclass::text, ' ') FROM pg_constraint WHERE conrelid = r.oid AND contype = 'f'),
      'HasWritingTrigger', EXISTS (SELECT FROM pg_trigger JOIN pg_proc p ON p.oid = tgfoid
        WHERE tgrelid = r.oid AND NOT tgisinternal AND NOT prosecdef AND prosrc ~* '\m(insert\s+into|perform)\M'),
      'UpdateChecks', ARRAY(SELECT md5(prosrc) FROM pg_trigger JOIN pg_proc p ON p.oid = tgfoid
          WHERE tgrelid = r.oid AND NOT tgisinternal AND tgenabled IN ('O', 'A') AND tgtype & 16 > 0
        UNION ALL SELECT oid::text FROM pg_constraint WHERE conrelid = r.oid AND contype = 'c' AND NOT convalidated),
      'Readers', ARRAY(SELECT name FROM roles WHERE relkind = 'v' AND has_any_column_privilege(name, r.oid, 'SELECT')
        AND has_schema_privilege(name, relnamespace, 'USAGE') ORDER BY name)) ORDER BY key)
    FROM relations r),
  'Functions', (SELECT json_agg(json_build_object('OID', f.oid::bigint, 'Name', proname, 'Schema', nspname,
      'Signature', f.oid::regprocedure::text, 'Definition', pg_get_functiondef(f.oid), 'IsPLpgSQL', lanname = 'plpgsql',
      'IsTrigger', is_trigger, 'ReturnsRows', proretset,
      'Triggers', (SELECT json_agg(json_build_object('OID', t.oid::bigint, 'Table', nspname || '.' || relname) ORDER BY relname, tgname)
        FROM triggers t JOIN pg_class c ON c.oid = tgrelid JOIN pg_namespace n ON n.oid = relnamespace WHERE tgfoid = f.oid))
      ORDER BY proname, f.oid)
    FROM functions f WHERE NOT EXISTS (SELECT FROM pg_type WHERE oid = ANY (proargtypes) AND typtype = 'p')))
