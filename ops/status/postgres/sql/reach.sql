-- The tables that a statement reads, and the code of others that PostgreSQL might run while it plans the statement. The
-- planner evaluates calls without variables, and asks operators' functions for estimates. Names are not resolved: each one
-- counts for everything that it could mean, so that the result has too much code rather than too little.
-- $1 are all names in the statement, $2 those before a bracket, $3 those after a dot, which can be functions, too. $4 is true
-- if the statement writes. The setting dbbot.path has the schemas of the statement's search path. This query itself runs with
-- the safe search path (see saveSearchPathSQL). $5 is the oid of the role that runs the statement, or empty if that is unknown.
WITH RECURSIVE
word AS MATERIALIZED (SELECT json_array_elements_text($1::json)::name AS name),
called AS MATERIALIZED (SELECT json_array_elements_text($2::json)::name AS name),
field AS MATERIALIZED (SELECT json_array_elements_text($3::json)::name AS name),
-- Functions that users have written, and PostgreSQL's own functions that read whole schemas. Functions that only a superuser can
-- have created are left out.
code AS MATERIALIZED (
  SELECT p.oid, p.proname, p.oid::regproc::text || '()' AS name,
    p.pronargs = 1 AND EXISTS (SELECT FROM pg_type t WHERE t.oid = p.proargtypes[0] AND t.typtype = 'c') AS field
  FROM pg_proc p JOIN pg_language l ON l.oid = p.prolang
  WHERE p.proname ~ '^(table|schema|database)_to_xml'
    OR p.oid >= 16384 AND l.lanname NOT IN ('internal', 'c') AND NOT (
      EXISTS (SELECT FROM pg_depend d WHERE d.classid = 'pg_proc'::regclass AND d.objid = p.oid AND d.deptype = 'e')
      AND (SELECT rolsuper FROM pg_roles WHERE oid = p.proowner))),
visible AS MATERIALIZED (
  SELECT DISTINCT ON (c.relname) c.oid
  FROM unnest(current_setting('dbbot.path')::name[]) WITH ORDINALITY p (schema, place)
  JOIN pg_namespace n ON n.nspname = p.schema JOIN pg_class c ON c.relnamespace = n.oid AND c.relname IN (SELECT name FROM word)
  ORDER BY c.relname, p.place),
-- The named tables, and those behind views, rules and partitions.
relation AS (
  SELECT c.oid, true AS named
  FROM pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace
  WHERE c.relkind IN ('r', 'p', 'v', 'm', 'f') AND c.relname IN (SELECT name FROM word)
    AND (c.oid IN (SELECT oid FROM visible) OR n.nspname IN (SELECT name FROM word))
  UNION
  SELECT behind.oid, false
  FROM relation r CROSS JOIN LATERAL (
    SELECT inhrelid FROM pg_inherits WHERE inhparent = r.oid
    UNION ALL
    SELECT m[1]::oid FROM pg_rewrite w CROSS JOIN regexp_matches(w.ev_action::text, ':relid (\d+)', 'g') m
    WHERE w.ev_class = r.oid AND m[1]::oid <> r.oid) behind (oid)),
-- PREPARE can give a parameter the type of a domain, and EXECUTE then runs the checks of the domain. A statement that writes
-- can run the checks and defaults of all domains.
domain AS (
  SELECT t.oid, t.typbasetype FROM pg_type t WHERE t.typtype = 'd' AND ($4::boolean OR t.typname IN (SELECT name FROM word))
  UNION
  SELECT t.oid, t.typbasetype FROM domain d JOIN pg_type t ON t.oid = d.typbasetype WHERE t.typtype = 'd'),
-- The tables with row security, each with the roles that it applies to.
filtered AS NOT MATERIALIZED (
  SELECT c.oid, u.oid AS role FROM pg_class c, pg_roles u
  WHERE c.relrowsecurity AND NOT u.rolsuper AND NOT u.rolbypassrls
    AND (c.relforcerowsecurity OR NOT pg_has_role(u.oid, c.relowner, 'USAGE'))),
-- The policies that decide which rows the statement's role reads.
policy AS MATERIALIZED (
  SELECT p.oid, polrelid, polname, polpermissive, pg_get_expr(polqual, polrelid) AS condition
  FROM pg_policy p
  WHERE polrelid IN (SELECT oid FROM relation) AND polcmd IN ('r', '*') AND polqual IS NOT NULL AND EXISTS (
    SELECT FROM filtered f, unnest(polroles) grantee
    WHERE f.oid = polrelid AND $5::text IN ('', f.role::text) AND (grantee = 0 OR pg_has_role(f.role, nullif(grantee, 0), 'USAGE')))),
expression AS (
  SELECT w.ev_action::text || w.ev_qual::text AS tree FROM relation r JOIN pg_rewrite w ON w.ev_class = r.oid
  UNION ALL
  SELECT d.adbin::text FROM relation r JOIN pg_attrdef d ON d.adrelid = r.oid
  JOIN pg_attribute a ON a.attrelid = d.adrelid AND a.attnum = d.adnum WHERE $4::boolean OR a.attgenerated <> ''
  UNION ALL
  SELECT concat(i.indexprs::text, i.indpred::text) FROM relation r JOIN pg_index i ON i.indrelid = r.oid
  UNION ALL
  SELECT concat(p.polqual::text, p.polwithcheck::text) FROM relation r JOIN pg_policy p ON p.polrelid = r.oid
  WHERE row_security_active(r.oid) OR NOT r.named AND EXISTS (
-- Views and rules read tables as their owner.
    SELECT FROM relation v JOIN pg_class c ON c.oid = v.oid JOIN filtered f ON f.role = c.relowner WHERE c.relhasrules AND f.oid = r.oid)
  UNION ALL
  SELECT e.stxexprs::text FROM relation r JOIN pg_statistic_ext e ON e.stxrelid = r.oid
  UNION ALL
  SELECT p.partexprs::text FROM relation r JOIN pg_partitioned_table p ON p.partrelid = r.oid
  UNION ALL
  SELECT k.conbin::text FROM domain d JOIN pg_constraint k ON k.contypid = d.oid
  UNION ALL
  SELECT t.typdefaultbin::text FROM domain d JOIN pg_type t ON t.oid = d.oid),
reached AS (
  SELECT name FROM code WHERE proname IN (SELECT name FROM called) OR field AND proname IN (SELECT name FROM field)
  UNION
  SELECT c.name FROM expression e CROSS JOIN regexp_matches(e.tree, 'funcid (\d+)', 'g') m JOIN code c ON c.oid = m[1]::oid
  UNION
  SELECT 'operator ' || o.oprname FROM pg_operator o JOIN code c ON c.oid = o.oprcode
  UNION
  SELECT 'cast by ' || c.name FROM pg_cast k JOIN code c ON c.oid = k.castfunc
  UNION
  SELECT 'range type by ' || c.name FROM pg_range r JOIN code c ON c.oid = r.rngsubdiff
  UNION
  SELECT 'foreign table ' || c.oid::regclass::text FROM relation r JOIN pg_class c ON c.oid = r.oid WHERE c.relkind = 'f')
SELECT json_build_object(
-- A search path that also has the schema with the most tables that the current one does not find.
  'path', (
    SELECT format('SELECT set_config(%L, %L, true)', 'search_path', concat_ws(', ',
      (SELECT string_agg(quote_ident(schema), ', ' ORDER BY place) FROM unnest(current_setting('dbbot.path')::name[]) WITH ORDINALITY p (schema, place)), quote_ident(n.nspname)))
    FROM pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace
    WHERE c.relkind IN ('r', 'p', 'v', 'm') AND c.relname IN (SELECT name FROM word) AND c.oid NOT IN (SELECT oid FROM visible)
      AND n.nspname NOT IN ('pg_catalog', 'information_schema', 'pg_toast')
    GROUP BY n.nspname ORDER BY count(*) DESC, sum(c.reltuples) DESC LIMIT 1),
  'code', (SELECT coalesce(json_agg(name), '[]') FROM (SELECT name FROM reached ORDER BY name LIMIT 5) f),
  'results', (
    SELECT json_object_agg(n.nspname || '.' || f.proname, format_type(f.prorettype, NULL))
    FROM policy p JOIN pg_depend d ON d.classid = 'pg_policy'::regclass AND d.objid = p.oid AND d.refclassid = 'pg_proc'::regclass
    JOIN pg_proc f ON f.oid = d.refobjid JOIN pg_namespace n ON n.oid = f.pronamespace),
  'trigrams', (SELECT extnamespace::regnamespace::text FROM pg_extension WHERE extname = 'pg_trgm'),
  'hypopg', (SELECT extnamespace::regnamespace::text FROM pg_extension WHERE extname = 'hypopg' AND has_schema_privilege(extnamespace, 'USAGE')),
  'work_mem', (SELECT setting::bigint * 1024 FROM pg_settings WHERE name = 'work_mem'),
  'hash_mem', current_setting('hash_mem_multiplier')::float8,
  'tables', (SELECT coalesce(json_agg(t), '[]') FROM (
    SELECT n.nspname AS schema, c.relname AS name, format('%I.%I', n.nspname, c.relname) AS sql, c.reltuples AS rows, bool_or(r.named) AS named,
      has_schema_privilege(n.oid, 'USAGE') AS entered, has_table_privilege(c.oid, 'SELECT') AS read,
      c.relpages AS pages, c.relallvisible >= 0.9 * c.relpages AS vacuumed,
      c.oid IN (SELECT oid FROM visible) AS visible, row_security_active(c.oid) AS filtered,
      (SELECT pg_get_viewdef(c.oid) FROM pg_options_to_table(c.reloptions)
       WHERE CASE WHEN option_name = 'security_invoker' THEN option_value::boolean END AND EXISTS (SELECT FROM policy)) AS definition,
      (SELECT json_build_object('names', json_agg(polname ORDER BY polname),
        'condition', concat_ws(' AND ',
          '(' || string_agg(condition, ' OR ') FILTER (WHERE polpermissive) || ')',
          string_agg(condition, ' AND ') FILTER (WHERE NOT polpermissive)),
        'leakproof', (
          SELECT json_agg(a.attname) FROM pg_attribute a WHERE a.attrelid = c.oid AND (a.atttypid = 'varchar'::regtype OR EXISTS (
            SELECT FROM pg_operator o JOIN pg_proc f ON f.oid = o.oprcode
            WHERE o.oprname = '=' AND o.oprleft = a.atttypid AND o.oprright = a.atttypid AND f.proleakproof))))
       FROM policy WHERE polrelid = c.oid HAVING bool_or(NOT polpermissive) OR bool_and(condition <> 'true')) AS policy,
      (SELECT json_object_agg(attname, greatest(most_common_freqs[1], 1 / nullif(n_distinct, 0), 0))
       FROM pg_stats WHERE schemaname = n.nspname AND tablename = c.relname) AS shares,
      (SELECT json_object_agg(a.attname, t.typname) FROM pg_attribute a JOIN pg_type t ON t.oid = a.atttypid
       WHERE a.attrelid = c.oid AND a.attnum > 0) AS types,
      (SELECT coalesce(json_agg(json_build_object('name', x.relname, 'unique', i.indisunique,
        'gin', x.relam = (SELECT oid FROM pg_am WHERE amname = 'gin'),
-- In indoption, 0 is ASC NULLS LAST, and 3 is DESC NULLS FIRST.
        'special', i.indpred IS NOT NULL OR NOT i.indoption::int2[] <@ '{0,3}', 'columns', (
          SELECT coalesce(json_agg(coalesce(a.attname, '') ORDER BY k.place), '[]')
          FROM unnest(i.indkey::int2[]) WITH ORDINALITY k (number, place)
          LEFT JOIN pg_attribute a ON a.attrelid = c.oid AND a.attnum = k.number))), '[]')
       FROM pg_index i JOIN pg_class x ON x.oid = i.indexrelid WHERE i.indrelid = c.oid AND i.indisvalid) AS indexes
    FROM relation r JOIN pg_class c ON c.oid = r.oid JOIN pg_namespace n ON n.oid = c.relnamespace
    WHERE c.relkind IN ('r', 'p', 'v', 'm')
    GROUP BY c.oid, c.relname, c.reltuples, c.relpages, c.relallvisible, c.reloptions, n.oid, n.nspname ORDER BY c.reltuples DESC LIMIT 100) t))
