-- The objects of a schema. Two databases of the same major version with the same objects have the same schema, whoever owns
-- them. Rows, sizes, dropped columns, and the history tables of the tools and of dbbot are ignored.
--   parent      the relation or domain to which the object belongs
--   is_tracked  it is the application's, and neither a partition nor a mere result of another object
--   properties  are shown to people, and survive restores and upgrades
--   definition  may contain secrets, and PostgreSQL may write it differently after a restore or an upgrade
--   tuning      is changed by upkeep
-- Databases store checksums of tracked objects. A change of their names, properties or definitions needs a new baselineFormat.
WITH members AS MATERIALIZED (
  SELECT classid, objid FROM pg_depend WHERE deptype = 'e' -- the extension itself represents them
), schemas AS MATERIALIZED (
  SELECT oid, nspname, nspname NOT IN ({untracked schemas}) AS is_tracked FROM pg_namespace
  WHERE nspname NOT LIKE 'pg\_%' AND nspname NOT IN ('information_schema', {history schemas})
    AND oid NOT IN (SELECT objid FROM members WHERE classid = 'pg_namespace'::regclass)
), journals AS MATERIALIZED (
  {default histories}
  UNION ALL SELECT oid FROM pg_class WHERE relname = {older record}
), relations AS MATERIALIZED (
  SELECT c.*, c.oid::regclass::text AS name, s.is_tracked AND NOT relispartition AND c.oid IN ({relations}) AS is_tracked,
    relowner IN ({provider roles}) AND NOT relispartition AS is_providers
  FROM pg_class c JOIN schemas s ON s.oid = c.relnamespace
  WHERE relkind NOT IN ('i', 'I') AND c.oid NOT IN (SELECT oid FROM journals)
    AND c.oid NOT IN (SELECT objid FROM members WHERE classid = 'pg_class'::regclass)
), columns AS (
  SELECT a.attrelid, attnum, attname, atttypid, atttypmod, attnotnull, attidentity, attgenerated, attcollation, attstorage, attstattarget,
    r.name AS parent, r.is_tracked AND relkind NOT IN ('v', 'm') AS is_tracked
  FROM pg_attribute a JOIN relations r ON r.oid = a.attrelid WHERE attnum > 0 AND NOT attisdropped AND relkind <> 'S'
    AND NOT starts_with(attname, '{temporary prefix}')
), objects (kind, name, parent, is_tracked, properties, definition, tuning) AS (
  SELECT CASE relkind WHEN 'm' THEN 'materialized view' WHEN 'f' THEN 'foreign table' WHEN 'c' THEN 'type' ELSE 'table' END,
    name, '', is_tracked,
    json_build_object('row security', relrowsecurity, 'forced row security', relforcerowsecurity, 'unlogged', relpersistence = 'u'),
    concat_ws(' ', relkind, CASE relkind WHEN 'm' THEN pg_get_viewdef(r.oid) END),
    concat_ws(' ', reloptions, relreplident, pg_get_expr(relpartbound, r.oid), amname)
  FROM relations r LEFT JOIN pg_am am ON am.oid = relam WHERE relkind NOT IN ('v', 'S')

  UNION ALL SELECT 'view', name, '', is_tracked,
    (SELECT json_build_object(
        'security_invoker', coalesce(bool_or(option_value::bool) FILTER (WHERE option_name = 'security_invoker'), false),
        'security_barrier', coalesce(bool_or(option_value::bool) FILTER (WHERE option_name = 'security_barrier'), false),
        'check_option', coalesce(min(lower(option_value)) FILTER (WHERE option_name = 'check_option'), 'off'))
      FROM pg_options_to_table(reloptions)),
    pg_get_viewdef(oid), ''
  FROM relations WHERE relkind = 'v'

  UNION ALL SELECT 'sequence', name, coalesce(refobjid::regclass::text, ''), is_tracked,
    json_build_object('type', seqtypid::regtype), concat_ws(' ', seqincrement, seqmin, seqmax, seqcycle), relpersistence::text
  FROM pg_sequence JOIN relations r ON r.oid = seqrelid
    LEFT JOIN pg_depend ON classid = 'pg_class'::regclass AND objid = seqrelid AND deptype IN ('a', 'i') AND refobjsubid > 0

  UNION ALL SELECT 'column', parent || '.' || quote_ident(attname), parent, is_tracked,
    json_build_object('type', format_type(atttypid, atttypmod), 'not null', attnotnull, 'default', adbin IS NOT NULL),
    concat_ws(' ', attidentity, attgenerated, collname, pg_get_expr(adbin, adrelid)), concat_ws(' ', attstorage, attstattarget)
  FROM columns LEFT JOIN pg_collation l ON l.oid = attcollation LEFT JOIN pg_attrdef ON (adrelid, adnum) = (attrelid, attnum)

  -- NOT NULL is a constraint only from PostgreSQL 18 on. A constraint trigger is also a trigger.
  UNION ALL SELECT 'constraint', parent || '.' || quote_ident(conname), parent,
    coalesce(r.is_tracked, contypid IN ({types})) AND conparentid = 0 AND contype NOT IN ('n', 't'),
    json_build_object('validated', convalidated), pg_get_constraintdef(c.oid), ''
  FROM pg_constraint c JOIN schemas s ON s.oid = connamespace LEFT JOIN relations r ON r.oid = conrelid,
    LATERAL (SELECT coalesce(r.name, contypid::regtype::text) AS parent) p
  WHERE r.oid IS NOT NULL AND NOT starts_with(conname, '{temporary prefix}')
    OR conrelid = 0 AND contypid NOT IN (SELECT objid FROM members WHERE classid = 'pg_type'::regclass)

  -- REINDEX CONCURRENTLY makes invalid indexes for a while, and backups omit them.
  UNION ALL SELECT 'index', indexrelid::regclass::text, name,
    is_tracked AND (indisvalid OR relkind = 'p') AND indexrelid NOT IN (SELECT conindid FROM pg_constraint WHERE contype <> 'f'),
    json_build_object('unique', indisunique), regexp_replace(pg_get_indexdef(indexrelid), ' WITH \([^)]*\)', ''),
    concat_ws(' ', indisvalid, indisclustered, (SELECT reloptions FROM pg_class WHERE oid = indexrelid))
  FROM pg_index JOIN relations r ON r.oid = indrelid
  WHERE indexrelid NOT IN (SELECT oid FROM pg_class WHERE starts_with(relname, '{temporary prefix}'))

  UNION ALL SELECT CASE prokind WHEN 'p' THEN 'procedure' WHEN 'a' THEN 'aggregate' ELSE 'function' END,
    p.oid::regprocedure::text, '', is_tracked AND p.oid IN ({functions}), json_build_object('security definer', prosecdef),
    concat_ws(' ', pg_get_function_arguments(p.oid), pg_get_function_result(p.oid), lanname, provolatile, proisstrict, proconfig,
      prosrc, pg_get_function_sqlbody(p.oid)), ''
  FROM pg_proc p JOIN schemas s ON s.oid = pronamespace JOIN pg_language l ON l.oid = prolang
  WHERE p.oid NOT IN (SELECT objid FROM members WHERE classid = 'pg_proc'::regclass)

  UNION ALL SELECT 'trigger', tgrelid::regclass || '.' || quote_ident(tgname), tgrelid::regclass::text,
    is_tracked OR is_providers AND tgfoid NOT IN ({service functions}),
    json_build_object('state', CASE tgenabled WHEN 'D' THEN 'disabled' WHEN 'R' THEN 'replica' WHEN 'A' THEN 'always' ELSE 'enabled' END),
    pg_get_triggerdef(t.oid), ''
  FROM pg_trigger t LEFT JOIN relations r ON r.oid = tgrelid WHERE NOT tgisinternal
    AND NOT starts_with(tgname, '{temporary prefix}')

  UNION ALL SELECT 'policy', polrelid::regclass || '.' || quote_ident(polname), polrelid::regclass::text, is_tracked OR is_providers,
    json_build_object('permissive', polpermissive,
      'command', CASE polcmd WHEN 'r' THEN 'SELECT' WHEN 'a' THEN 'INSERT' WHEN 'w' THEN 'UPDATE' WHEN 'd' THEN 'DELETE' ELSE 'ALL' END,
      'roles', (SELECT coalesce(string_agg(rolname, ' and ' ORDER BY rolname), 'public') FROM pg_roles WHERE oid = ANY (polroles))),
    concat(pg_get_expr(polqual, polrelid), ' WITH CHECK ', pg_get_expr(polwithcheck, polrelid)), ''
  FROM pg_policy LEFT JOIN relations r ON r.oid = polrelid

  UNION ALL SELECT 'rule', name || '.' || quote_ident(rulename), name, is_tracked, NULL, pg_get_ruledef(w.oid), ''
  FROM pg_rewrite w JOIN relations r ON r.oid = ev_class WHERE rulename <> '_RETURN'

  UNION ALL SELECT CASE typtype WHEN 'd' THEN 'domain' ELSE 'type' END, t.oid::regtype::text, '', is_tracked AND t.oid IN ({types}), NULL,
    concat_ws(' ', typtype, format_type(typbasetype, typtypmod), typnotnull, typdefault,
      ARRAY(SELECT enumlabel FROM pg_enum WHERE enumtypid = t.oid ORDER BY enumsortorder)), ''
  FROM pg_type t JOIN schemas s ON s.oid = typnamespace
  WHERE typtype IN ('d', 'e', 'r') AND t.oid NOT IN (SELECT objid FROM members WHERE classid = 'pg_type'::regclass)

  UNION ALL SELECT kind, name, '', false, NULL, definition, '' FROM (
    SELECT 'version', '', (current_setting('server_version_num')::int / 10000)::text
    UNION ALL SELECT 'schema', nspname::text, '' FROM schemas
    UNION ALL SELECT 'extension', quote_ident(extname), extversion FROM pg_extension
    UNION ALL SELECT 'order of columns', parent, string_agg(attname, ',' ORDER BY attnum) FROM columns GROUP BY parent
    UNION ALL SELECT 'enum value', enumtypid::regtype || '.' || quote_ident(enumlabel), ''
      FROM pg_enum JOIN pg_type t ON t.oid = enumtypid JOIN schemas s ON s.oid = typnamespace
      WHERE t.oid NOT IN (SELECT objid FROM members WHERE classid = 'pg_type'::regclass)
    UNION ALL SELECT 'parent of', inhrelid::regclass::text, string_agg(inhparent::regclass::text, ',' ORDER BY inhseqno)
      FROM pg_inherits GROUP BY inhrelid
  ) untracked (kind, name, definition)
)
