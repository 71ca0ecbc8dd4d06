-- All databases of a server share the connection slots, and only client backends use them. Without pg_read_all_stats, the type
-- of other roles' backends is hidden; then those that belong to a database are counted. Roles can have a limit of their own.
WITH client AS MATERIALIZED (
  SELECT usename, application_name, state, backend_type, datname
  FROM pg_stat_activity
  WHERE backend_type = 'client backend' OR (backend_type IS NULL AND datid IS NOT NULL))
SELECT json_build_object(
  'used', count(*),
  'here', count(*) FILTER (WHERE datname = current_database()),
  'active', count(*) FILTER (WHERE state = 'active'),
  'idle', count(*) FILTER (WHERE state = 'idle'),
  'idle_in_transaction', count(*) FILTER (WHERE state LIKE 'idle in transaction%'),
  'hidden', count(*) FILTER (WHERE backend_type IS NULL),
  'max', current_setting('max_connections')::int,
  'reserved', current_setting('superuser_reserved_connections')::int + {{reserved slots}},
  'limit_here', (SELECT nullif(datconnlimit, -1) FROM pg_database WHERE datname = current_database()),
  'roles', (SELECT coalesce(json_agg(r), '[]') FROM (
    SELECT rolname AS user, rolconnlimit AS limit, sessions
    FROM pg_roles, LATERAL (SELECT count(*) AS sessions FROM client WHERE usename = rolname) held
    WHERE rolconnlimit >= 0 AND rolcanlogin AND NOT rolsuper
    ORDER BY sessions::float / greatest(rolconnlimit, 1) DESC, 1 LIMIT 20) r),
  'expired', (SELECT coalesce(json_agg(e), '[]') FROM (
    SELECT rolname AS user, extract(epoch FROM now() - rolvaliduntil) AS since,
      NOT EXISTS (SELECT FROM client WHERE usename = rolname AND datname = current_database()) AS unused FROM pg_roles
    WHERE rolcanlogin AND rolvaliduntil BETWEEN now() - interval '7 days' AND now() AND has_database_privilege(oid, current_database(), 'CONNECT')
    ORDER BY rolvaliduntil DESC LIMIT 5) e),
  'shut_out', (SELECT coalesce(json_agg(s), '[]') FROM (
    SELECT rolname AS user, rolconnlimit = 0 AS has_no_slots FROM pg_roles r
    WHERE rolcanlogin AND NOT rolsuper AND (rolconnlimit = 0 OR NOT has_database_privilege(oid, current_database(), 'CONNECT'))
      AND EXISTS (SELECT FROM pg_shdepend WHERE refclassid = 'pg_authid'::regclass AND refobjid = r.oid
        AND dbid = (SELECT oid FROM pg_database WHERE datname = current_database()))
    ORDER BY 1 LIMIT 5) s),
  'top_here', (SELECT to_json(t) FROM (
    SELECT usename AS user, application_name AS application, count(*) AS sessions
    FROM client WHERE datname = current_database() GROUP BY 1, 2 ORDER BY 3 DESC, 1, 2 LIMIT 1) t),
  'top', (SELECT coalesce(json_agg(t), '[]') FROM (
    SELECT usename AS user, application_name AS application, count(*) AS sessions
    FROM client GROUP BY 1, 2 ORDER BY 3 DESC, 1, 2 LIMIT 3) t))
FROM client
