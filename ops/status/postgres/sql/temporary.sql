-- The current temporary files of the whole server. The server's own counters include a file only when it is deleted. The name
-- of a file begins with the pid of its session.
WITH file AS MATERIALIZED (
  SELECT substring(f.name FROM 'pgsql_tmp([0-9]+)')::int AS pid, f.size FROM pg_tablespace t, LATERAL pg_ls_tmpdir(t.oid) f
  WHERE t.spcname <> 'pg_global'),
session AS (
  SELECT pid, sum(size)::bigint AS bytes FROM file
  WHERE NOT EXISTS (SELECT FROM pg_stat_activity WHERE pid = file.pid AND {{session of dbbot}}) GROUP BY pid)
SELECT json_build_object(
  'bytes', (SELECT coalesce(sum(bytes), 0)::bigint FROM session),
  'sessions', (SELECT coalesce(json_agg(s), '[]') FROM (
    SELECT pid, bytes, usename AS user, application_name AS application, datname AS database FROM session LEFT JOIN pg_stat_activity USING (pid)
    ORDER BY bytes DESC, pid LIMIT 3) s))
