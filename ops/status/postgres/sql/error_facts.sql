-- What the server knows about the role, the database and the file in an error. $1 is a JSON object with these names.
WITH wanted AS MATERIALIZED (
  SELECT * FROM json_to_record($1::json) AS w (role text, database text, file text)),
-- The path of a file has the oids of its tablespace and its database, and the number of the file.
file AS (
  SELECT coalesce(part[2]::oid, 0) AS tablespace, coalesce(part[1], part[3])::oid AS database, part[4]::oid AS number
  FROM wanted, regexp_match(file, '^(?:base/(\d{1,9})|global|pg_tblspc/(\d{1,9})/[^/]+/(\d{1,9}))/(\d{1,9})\M') part),
here AS MATERIALIZED (SELECT oid FROM pg_database WHERE datname = current_database()),
-- The settings of dbbot's own role count only if it owns tables, because then the application may use it too.
setting AS MATERIALIZED (
  SELECT split_part(item, '=', 1) AS name, substring(item FROM '=(.*)') AS value,
    coalesce(rolname::text, '') AS role, setdatabase <> 0 AS is_local
  FROM pg_db_role_setting LEFT JOIN pg_roles r ON r.oid = setrole, unnest(setconfig) item
  WHERE setdatabase IN (0, (SELECT oid FROM here)) AND (rolname IS DISTINCT FROM current_user OR EXISTS (
    SELECT FROM pg_class JOIN pg_namespace n ON n.oid = relnamespace
    WHERE relowner = setrole AND relkind <> 'c' AND nspname !~ '^(pg_|information_schema$|dbbot$)'))
  UNION ALL
  SELECT name, reset_val || coalesce(unit, ''), '', false
  FROM pg_settings WHERE source IN ('configuration file', 'command line')),
-- Behind Supabase's pooler, the user is the role, a dot and the project.
named_role AS (
  SELECT rolname AS name, rolcanlogin AS login, has_database_privilege(oid, current_database(), 'CONNECT') AS connects,
    CASE WHEN rolvaliduntil < now() AND isfinite(rolvaliduntil)
      THEN extract(epoch FROM now() - rolvaliduntil) END AS expired
  FROM pg_roles, wanted w WHERE lower(rolname) IN (lower(w.role), lower(split_part(w.role, '.', 1)))
  ORDER BY rolname = w.role DESC LIMIT 1)
SELECT json_build_object(
  'role', (SELECT to_json(named_role) FROM named_role),
  'databases', (SELECT (array_agg(datname ORDER BY datname = w.database DESC, datname))[:10] FROM pg_database, wanted w
    WHERE w.database IS NOT NULL AND NOT datistemplate),
  'damaged_table', (SELECT pg_filenode_relation(tablespace, number)::text FROM file
    WHERE database = (SELECT oid FROM here)),
  'damaged_index', (SELECT indexrelid::regclass::text FROM file
    JOIN pg_index ON indexrelid = pg_filenode_relation(tablespace, number) WHERE database = (SELECT oid FROM here)),
  'damaged_database', (SELECT datname FROM file JOIN pg_database d ON d.oid = database
    WHERE datname <> current_database()),
  'settings', (SELECT json_agg(s ORDER BY role, name) FROM setting s
    WHERE value !~ '^(0\D*|off|false|read committed)$' AND name IN ('default_transaction_read_only',
      'default_transaction_isolation', 'idle_session_timeout', 'idle_in_transaction_session_timeout')),
  'api_sessions', (SELECT count(*) FROM pg_stat_activity
    WHERE datname = current_database() AND (usename = 'authenticator' OR application_name ILIKE 'postgrest%')),
  'missing_api_schemas', (SELECT json_agg(DISTINCT exposed)
    FROM setting, regexp_split_to_table(value, '[\s,"]+') exposed
    WHERE name = 'pgrst.db_schemas' AND exposed <> ''
      AND NOT EXISTS (SELECT FROM pg_namespace WHERE nspname = exposed)),
-- 72707369 is the key of Prisma Migrate's advisory lock.
  'migration_lock', (SELECT pid FROM pg_locks
    WHERE locktype = 'advisory' AND granted AND database = (SELECT oid FROM here)
      AND (classid, objid, objsubid) = (0, 72707369, 1) LIMIT 1))
