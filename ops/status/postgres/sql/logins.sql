-- The roles that an application may use, and what would stop their new sessions. $1 has the roles of dbbot's own addresses.
-- A session keeps the settings of its start, so those of roles and databases come from the catalogue. Those of the server
-- are hidden by the settings of dbbot's transaction, which "server" resets and restores. Only built-in code runs in between.
WITH here AS MATERIALIZED (SELECT * FROM pg_database WHERE datname = current_database()),
own AS MATERIALIZED (
  SELECT name, current_setting(name) AS value
  FROM unnest('{search_path,statement_timeout,lock_timeout,idle_in_transaction_session_timeout}'::text[]) name),
server AS MATERIALIZED (
  SELECT (SELECT count(set_config(name, NULL, true)) FROM own) AS reset,
    (SELECT array_agg(name || '=' || setting) FROM pg_settings WHERE source IN ('configuration file', 'command line')) AS lines,
    (SELECT count(set_config(name, value, true)) FROM own) AS restored),
setting AS MATERIALIZED (
  SELECT setrole, rank, (ARRAY['role in database', 'role', 'database', 'all roles', 'server'])[rank] AS level,
    split_part(line, '=', 1) AS name, substr(line, strpos(line, '=') + 1) AS value
  FROM (SELECT setrole, 1 + (setdatabase = 0)::int + 2 * (setrole = 0)::int AS rank, setconfig FROM pg_db_role_setting
      WHERE setdatabase IN (0, (SELECT oid FROM here))
    UNION ALL SELECT 0, 5, lines FROM server) s, unnest(setconfig) line
  WHERE line ~ '^(default_transaction_read_only|search_path|role|(statement|transaction|lock|idle_[a-z_]*session)_timeout)='),
relation AS MATERIALIZED (
  SELECT oid, relowner, relnamespace FROM pg_class
  WHERE relkind IN ('r', 'p') AND NOT relispartition AND oid IN ({{application's relations}}) ORDER BY oid LIMIT 500),
owner AS MATERIALIZED (SELECT coalesce(mode() WITHIN GROUP (ORDER BY relowner), (SELECT datdba FROM here)) AS oid FROM relation),
connected AS MATERIALIZED (
  SELECT usesysid AS oid, count(*) AS sessions FROM pg_stat_activity
  WHERE datname = current_database() AND coalesce(backend_type = 'client backend', true) AND pid <> pg_backend_pid()
    AND application_name !~ '^(pg_dump$|dbbot($|[ :/]))' GROUP BY 1),
account AS MATERIALIZED (
  SELECT r.*, coalesce(sessions, 0) AS sessions, r.oid = owner.oid AS owns
  FROM pg_roles r LEFT JOIN connected USING (oid), owner
  WHERE r.oid = owner.oid OR rolname !~ '^pg_' AND r.oid NOT IN ({{provider's roles}})
    AND (sessions > 0 OR NOT rolsuper AND NOT $1::jsonb ? rolname)
  ORDER BY owns DESC, sessions DESC, rolcanlogin DESC, r.oid DESC LIMIT 50)
SELECT json_build_object('database', datname, 'closed', NOT datallowconn, 'no_slots', datconnlimit = 0, 'replica', pg_is_in_recovery(),
  'roles', (SELECT json_agg(json_build_object(
      'name', rolname, 'sessions', sessions, 'owns', owns, 'super', rolsuper, 'no_login', NOT rolcanlogin,
      'expired', rolvaliduntil < now(), 'no_slots', rolconnlimit = 0 AND NOT rolsuper,
      'no_connect', NOT has_database_privilege(a.oid, here.oid, 'CONNECT'), 'settings', settings,
      'no_writes', names IS NULL AND (NOT owns OR EXISTS (SELECT FROM relation)),
      'newest_table', (SELECT max(oid)::bigint FROM relation),
      'denied', (SELECT json_agg(d) FROM (
        SELECT t.oid::bigint, t.oid::regclass::text AS table, privilege FROM relation t, unnest('{SELECT,INSERT,UPDATE}'::text[]) privilege
        WHERE names IS NOT NULL AND rolcanlogin AND NOT has_any_column_privilege(acting.oid, t.oid, privilege) ORDER BY 1, 3 LIMIT 100) d),
      'schemas', names, 'schemas_on_path', on_path, 'no_usage', NOT usable[1]) ORDER BY sessions DESC, rolcanlogin DESC, owns DESC, rolname)
    FROM account a,
      LATERAL (SELECT jsonb_object_agg(name, jsonb_build_object('value', value, 'level', level)) AS settings
        FROM (SELECT DISTINCT ON (name) * FROM setting WHERE setrole IN (0, a.oid) ORDER BY name, rank) s) effective,
      LATERAL (SELECT coalesce((SELECT oid FROM pg_roles WHERE rolname = settings #>> '{role,value}'), a.oid) AS oid OFFSET 0) acting,
      LATERAL (SELECT array_agg(coalesce(replace(part[1], '""', '"'), lower(part[2]))) AS path
        FROM regexp_matches(coalesce(settings #>> '{search_path,value}', '$user, public'), '"((?:[^"]|"")*)"|([^, "]+)', 'g') part) p,
      LATERAL (SELECT (array_agg(nspname ORDER BY tables DESC, n.oid))[:10] AS names,
          array_agg(has_schema_privilege(acting.oid, n.oid, 'USAGE') ORDER BY tables DESC, n.oid) AS usable,
          array_agg(nspname) FILTER (WHERE nspname = ANY (array_replace(path, '$user', pg_get_userbyid(acting.oid)::text COLLATE "default"))) AS on_path
        FROM (SELECT relnamespace, count(*) AS tables FROM relation t
          WHERE has_table_privilege(acting.oid, t.oid, 'INSERT, UPDATE, DELETE') GROUP BY 1) t
        JOIN pg_namespace n ON n.oid = relnamespace) written))
FROM here
