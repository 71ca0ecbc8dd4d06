-- The settings that differ from PostgreSQL's defaults, with their source, and those that dbbot always judges. The values of
-- settings that may contain a secret never leave the server: commands, connection strings, and texts of extensions and
-- applications. $1 is true if dbbot's own connection has settings of its own. These hide the settings of the server, and so do
-- those of dbbot's role.
WITH own AS MATERIALIZED (
  SELECT split_part(line, '=', 1) AS name, substr(line, strpos(line, '=') + 1) AS value, setdatabase <> 0 AS here,
    CASE WHEN setrole <> 0 THEN pg_get_userbyid(setrole) END AS role
  FROM pg_db_role_setting, unnest(setconfig) line
  WHERE setdatabase IN (0, (SELECT oid FROM pg_database WHERE datname = current_database()))),
known AS MATERIALIZED (
  SELECT *, name ~ '_command$|conninfo|passw|secret|token|credential' OR name LIKE '%.%' AND vartype = 'string' AS secret FROM pg_settings),
setting AS MATERIALIZED (
  SELECT name, coalesce(unit, '') AS unit, pending_restart AND source <> 'command line' AS restart, boot_val AS "default",
    CASE WHEN source = 'session' THEN reset_val ELSE setting END AS value,
    CASE WHEN source = 'session' THEN 'configuration file' ELSE source END AS source,
    regexp_replace(coalesce(sourcefile, ''), '.*/', '') AS file, coalesce(sourceline, 0) AS line, secret
  FROM known
  WHERE source <> 'session' OR name NOT IN ('search_path', 'transaction_read_only') AND NOT $1::boolean
    AND NOT EXISTS (SELECT FROM own WHERE own.name = known.name AND role = current_user)),
shown AS (
  SELECT name, unit, restart, source, file, line, secret,
    CASE WHEN NOT secret THEN value END AS value, CASE WHEN NOT secret THEN "default" END AS "default",
    value IS DISTINCT FROM "default" AND source NOT IN ('default', 'override', 'client', 'database', 'user', 'database user')
      AND name !~ '^lc_|^(TimeZone|log_timezone|DateStyle|default_text_search_config)$' AS differs
  FROM setting)
SELECT json_build_object(
  'database', quote_ident(current_database()),
  'hidden', NOT pg_has_role('pg_read_all_settings', 'USAGE'),
  'settings', (SELECT coalesce(json_agg(s ORDER BY name), '[]') FROM shown s WHERE differs OR restart OR name IN (
    'synchronous_commit', 'log_lock_waits', 'log_min_duration_statement', 'random_page_cost', 'shared_buffers', 'work_mem',
    'autovacuum', 'track_activities', 'track_counts', 'wal_level')),
  'own', (SELECT coalesce(json_agg(json_build_object('name', o.name, 'here', here, 'role', role, 'secret', s.secret IS DISTINCT FROM false,
      'value', CASE WHEN s.secret IS FALSE THEN o.value END) ORDER BY role NULLS FIRST, o.name), '[]')
    FROM (SELECT * FROM own ORDER BY role NULLS FIRST, name LIMIT 1000) o LEFT JOIN known s ON lower(s.name) = lower(o.name)))
