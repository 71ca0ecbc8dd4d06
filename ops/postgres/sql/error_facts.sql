-- What the catalogue knows about the names in an error. $1 is a JSON object with these names. Messages have names without
-- quotes, and mostly without their schema. Names that differ only in letter case are found too, after the exact ones. Prisma
-- names a model, whose table may be mapped to the plural or to snake case.
WITH RECURSIVE wanted AS MATERIALIZED (
  SELECT * FROM json_to_record($1::json) AS w ("table" text, model text, related text, "constraint" text, "column" text,
    function text, schema text, role text, database text, file text)),
relation AS MATERIALIZED (
  SELECT c.*, n.nspname, ARRAY[lower(c.relname), lower(n.nspname || '.' || c.relname)] AS spellings
  FROM pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace
  WHERE c.relkind IN ('r', 'p', 'v', 'm', 'f', 'S') AND c.relpersistence <> 't' AND n.nspname !~ '^(pg_|information_schema$|dbbot$)'),
candidate AS MATERIALIZED (
  SELECT conrelid AS oid, 1 AS rank FROM pg_constraint, wanted w WHERE lower(conname) = lower(w."constraint") AND conrelid <> 0
  UNION SELECT indrelid, 1 FROM pg_index JOIN pg_class c ON c.oid = indexrelid, wanted w WHERE lower(relname) = lower(w."constraint")
  UNION SELECT oid, 2 FROM relation, wanted w WHERE lower(w."table") = ANY (spellings)
  UNION SELECT oid, 3 FROM relation, wanted w
    WHERE relkind <> 'S' AND lower(w."table") LIKE '%.%' AND lower(relname) = lower(substring(w."table" FROM '[^.]*$'))
  UNION SELECT oid, 4 FROM relation, wanted w WHERE lower(relname) = lower(w.model)
  UNION SELECT oid, 5 FROM relation, wanted w WHERE relkind <> 'S' AND lower(replace(relname, '_', '')) IN (
    lower(w.model), lower(w.model) || 's', lower(w.model) || 'es', regexp_replace(lower(w.model), 'y$', 'ies'))),
found AS MATERIALIZED (
  SELECT r.*, row_number() OVER (ORDER BY (w."table" IN (relname, nspname || '.' || relname) OR relname = w.model) IS TRUE DESC,
    nspname = 'public' DESC, r.oid) AS position
  FROM relation r JOIN candidate USING (oid), wanted w WHERE rank = (SELECT min(rank) FROM candidate) ORDER BY position LIMIT 5),
key AS MATERIALIZED (
  SELECT conrelid AS relation, conname AS name, contype IN ('p', 'u') AS is_unique, conkey AS columns, pg_get_constraintdef(oid) AS definition
  FROM pg_constraint WHERE conrelid IN (SELECT oid FROM found)
  UNION ALL SELECT indrelid, relname, true, ARRAY(SELECT unnest(indkey::int2[])), 'UNIQUE ' || substring(pg_get_indexdef(indexrelid) FROM ' USING \w+ (.*)')
  FROM pg_index JOIN pg_class c ON c.oid = indexrelid
  WHERE indrelid IN (SELECT oid FROM found) AND indisunique
    AND NOT EXISTS (SELECT FROM pg_constraint WHERE conindid = indexrelid AND contype IN ('p', 'u'))),
-- pg_depend does not tell a subquery on the policy's own table from a column of the row, but the parsed expression does.
policy_read AS NOT MATERIALIZED (
  SELECT p.oid AS policy, polrelid AS relation, polcmd, relid[1]::oid AS reads
  FROM pg_policy p, regexp_matches(concat(polqual::text, polwithcheck::text), ':relid (\d+)', 'g') relid),
reached AS (
  SELECT policy, reads AS via, reads FROM policy_read WHERE relation IN (SELECT oid FROM found)
  UNION SELECT r.policy, r.via, p.reads FROM reached r JOIN policy_read p ON p.relation = r.reads AND p.polcmd IN ('r', '*')),
related AS MATERIALIZED (SELECT oid FROM relation, wanted w WHERE lower(w.related) = ANY (spellings)),
-- The path of a file has the oids of its tablespace and its database, and the number of the file.
file AS (SELECT regexp_match(file, '^(?:base/(\d{1,9})|global|pg_tblspc/(\d{1,9})/[^/]+/(\d{1,9}))/(\d{1,9})\M') AS part FROM wanted),
here AS MATERIALIZED (SELECT oid FROM pg_database WHERE datname = current_database()),
-- The settings of dbbot's own role count only if it owns tables, because then the application may use it too.
setting AS MATERIALIZED (
  SELECT split_part(item, '=', 1) AS name, substring(item FROM '=(.*)') AS value, coalesce(rolname::text, '') AS role, setdatabase <> 0 AS is_local
  FROM pg_db_role_setting LEFT JOIN pg_roles r ON r.oid = setrole, unnest(setconfig) item
  WHERE setdatabase IN (0, (SELECT oid FROM here))
    AND (rolname IS DISTINCT FROM current_user OR EXISTS (SELECT FROM relation WHERE relowner = setrole))
  UNION ALL SELECT name, reset_val || coalesce(unit, ''), '', false FROM pg_settings WHERE source IN ('configuration file', 'command line'))
SELECT json_build_object(
  'tables', (SELECT json_agg(json_build_object(
    'oid', f.oid, 'name', f.oid::regclass::text, 'schema', nspname, 'bare_name', relname, 'owner', pg_get_userbyid(relowner), 'row_security', relrowsecurity,
    'columns', (SELECT json_agg(json_build_object('name', attname, 'type', format_type(atttypid, atttypmod), 'not_null', attnotnull,
        'has_default', atthasdef OR attidentity <> '',
        'max_length', CASE WHEN atttypid IN ('varchar'::regtype, 'bpchar'::regtype) AND atttypmod > 4 THEN atttypmod - 4 END) ORDER BY attnum)
      FROM pg_attribute WHERE attrelid = f.oid AND attnum > 0 AND NOT attisdropped),
    'constraints', (SELECT json_agg(json_build_object('name', k.name, 'unique', is_unique, 'definition', definition,
        'columns', (SELECT json_agg(attname ORDER BY array_position(columns, attnum)) FROM pg_attribute WHERE attrelid = f.oid AND attnum = ANY (columns)),
        'sequence', s.sequence::regclass::text, 'sequence_oid', s.sequence, 'repair', s.repair) ORDER BY k.name)
      FROM key k LEFT JOIN LATERAL (
        SELECT sequence, format('SELECT setval(%L, (SELECT max(%I) FROM %s))', sequence::regclass, attname, f.oid::regclass) AS repair
        FROM pg_attribute a, LATERAL (
          SELECT objid FROM pg_depend WHERE refclassid = 'pg_class'::regclass AND refobjid = f.oid AND refobjsubid = attnum
            AND classid = 'pg_class'::regclass AND deptype = 'i'
          UNION ALL SELECT d.refobjid FROM pg_attrdef e
            JOIN pg_depend d ON d.classid = 'pg_attrdef'::regclass AND d.objid = e.oid AND d.refclassid = 'pg_class'::regclass
          WHERE e.adrelid = f.oid AND e.adnum = attnum) used (sequence) JOIN pg_sequence ON seqrelid = sequence AND seqincrement > 0
        WHERE is_unique AND attrelid = f.oid AND ARRAY[attnum] = columns AND atttypid IN ('int2'::regtype, 'int4'::regtype, 'int8'::regtype)
        LIMIT 1) s ON true
      WHERE k.relation = f.oid),
    'policies', (SELECT json_agg(json_build_object('name', polname,
        'command', CASE polcmd WHEN 'r' THEN 'SELECT' WHEN 'a' THEN 'INSERT' WHEN 'w' THEN 'UPDATE' WHEN 'd' THEN 'DELETE' ELSE 'ALL' END,
        'roles', (SELECT json_agg(CASE r WHEN 0 THEN 'public' ELSE pg_get_userbyid(r) END) FROM unnest(polroles) r),
        'cycle', (SELECT via::regclass::text FROM reached WHERE policy = p.oid AND reads = f.oid ORDER BY via = f.oid DESC LIMIT 1))
        ORDER BY polcmd IN ('r', '*') DESC, polname)
      FROM pg_policy p WHERE polrelid = f.oid),
    'grants', (SELECT json_agg(g ORDER BY role) FROM (
      SELECT CASE grantee WHEN 0 THEN 'public' ELSE pg_get_userbyid(grantee) END AS role, json_agg(privilege_type) AS privileges
      FROM aclexplode(relacl) WHERE grantee <> relowner AND privilege_type IN ('SELECT', 'INSERT', 'UPDATE', 'DELETE', 'USAGE') GROUP BY 1) g)
    ) ORDER BY position) FROM found f),
  'column_tables', (SELECT (array_agg(r.oid::regclass::text ORDER BY r.oid))[:5] FROM pg_attribute JOIN relation r ON r.oid = attrelid, wanted w
    WHERE w."column" IS NOT NULL AND lower(attname) = lower(w."column") AND NOT attisdropped AND relkind <> 'S'),
  'has_related', EXISTS (SELECT FROM related),
  'links', (SELECT json_agg(conname ORDER BY conname) FROM pg_constraint, found f, related r
    WHERE contype = 'f' AND conparentid = 0 AND f.position = 1 AND (conrelid, confrelid) IN ((f.oid, r.oid), (r.oid, f.oid))),
  'functions', (SELECT json_agg(f) FROM (
    SELECT nspname AS schema, proname AS name, pronargdefaults AS optional, ARRAY(
      SELECT name FROM unnest(proargnames, proargmodes) a (name, mode) WHERE coalesce(mode, 'i') IN ('i', 'b', 'v')) AS arguments
    FROM pg_proc p JOIN pg_namespace n ON n.oid = pronamespace, wanted w
    WHERE w.function IS NOT NULL AND lower(proname) = lower(substring(w.function FROM '[^.]*$')) ORDER BY nspname = 'public' DESC, p.oid LIMIT 10) f),
  'schema', (SELECT json_build_object('owner', pg_get_userbyid(nspowner), 'users', (
      SELECT json_agg(CASE grantee WHEN 0 THEN 'public' ELSE pg_get_userbyid(grantee) END ORDER BY grantee)
      FROM aclexplode(nspacl) WHERE privilege_type = 'USAGE' AND grantee <> nspowner))
    FROM pg_namespace, wanted w WHERE lower(nspname) = lower(w.schema) ORDER BY nspname = w.schema DESC LIMIT 1),
-- Behind Supabase's pooler, the user is the role, a dot and the project.
  'role', (SELECT json_build_object('name', rolname, 'login', rolcanlogin, 'connects', has_database_privilege(oid, current_database(), 'CONNECT'),
      'expired', CASE WHEN rolvaliduntil < now() AND isfinite(rolvaliduntil) THEN extract(epoch FROM now() - rolvaliduntil) END)
    FROM pg_roles, wanted w WHERE lower(rolname) IN (lower(w.role), lower(split_part(w.role, '.', 1))) ORDER BY rolname = w.role DESC LIMIT 1),
  'databases', (SELECT (array_agg(datname ORDER BY datname = w.database DESC, datname))[:10] FROM pg_database, wanted w
    WHERE w.database IS NOT NULL AND NOT datistemplate),
  'damaged_table', (SELECT pg_filenode_relation(coalesce(part[2]::oid, 0), part[4]::oid)::text FROM file
    WHERE coalesce(part[1], part[3])::oid = (SELECT oid FROM here)),
  'damaged_database', (SELECT datname FROM file JOIN pg_database d ON d.oid = coalesce(part[1], part[3])::oid WHERE datname <> current_database()),
  'settings', (SELECT json_agg(s ORDER BY role, name) FROM setting s WHERE value !~ '^(0\D*|off|false|read committed)$' AND name IN (
    'default_transaction_read_only', 'default_transaction_isolation', 'idle_session_timeout', 'idle_in_transaction_session_timeout')),
  'api_sessions', (SELECT count(*) FROM pg_stat_activity
    WHERE datname = current_database() AND (usename = 'authenticator' OR application_name ILIKE 'postgrest%')),
  'missing_api_schemas', (SELECT json_agg(DISTINCT exposed) FROM setting, regexp_split_to_table(value, '[\s,"]+') exposed
    WHERE name = 'pgrst.db_schemas' AND exposed <> '' AND NOT EXISTS (SELECT FROM pg_namespace WHERE nspname = exposed)),
-- 72707369 is the key of Prisma Migrate's advisory lock.
  'migration_lock', (SELECT pid FROM pg_locks WHERE locktype = 'advisory' AND granted AND database = (SELECT oid FROM here)
    AND (classid, objid, objsubid) = (0, 72707369, 1) LIMIT 1),
  'table_count', (SELECT count(*) FROM relation WHERE relkind IN ('r', 'p')))
