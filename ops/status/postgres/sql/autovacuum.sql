-- Whether autovacuum is on, how many of the server's workers are busy, and what they do in this database.
WITH worker AS MATERIALIZED (
  SELECT pid, datname, extract(epoch FROM clock_timestamp() - xact_start) AS age, CASE WHEN datname = current_database() THEN left(query, 300) END AS query
  FROM pg_stat_activity WHERE backend_type = 'autovacuum worker')
SELECT json_build_object(
  'on', current_setting('autovacuum')::boolean AND current_setting('track_counts')::boolean,
  'most', current_setting('autovacuum_max_workers')::int,
  'busy', (SELECT count(*) FROM worker),
  'hidden', NOT pg_has_role('pg_read_all_stats', 'USAGE'),
  'here', (SELECT coalesce(json_agg(w ORDER BY age DESC), '[]') FROM worker w WHERE datname = current_database()))
