-- All sessions of this database that run a statement, have an open transaction, or hold an advisory lock, which a session
-- keeps while it is idle. The other sessions are only counted. Parallel workers count for their leader. Replication has a
-- query of its own. The sessions of dbbot's own work are left out.
WITH session AS MATERIALIZED (
  SELECT pid, usename AS user, application_name AS application, coalesce(backend_type, '') AS kind, leader_pid AS leader,
    state, wait_event_type AS wait, wait_event AS event, {{purpose}} AS purpose,
    extract(epoch FROM clock_timestamp() - xact_start) AS transaction_age,
    extract(epoch FROM clock_timestamp() - query_start) AS query_age,
    extract(epoch FROM clock_timestamp() - state_change) AS state_age,
    left(query, 500) AS query, backend_start AS started, xact_start AS transaction, query_start
  FROM pg_stat_activity
  WHERE datname = current_database() AND pid <> pg_backend_pid() AND NOT {{session of dbbot}}
    AND backend_type IS DISTINCT FROM 'walsender'),
keeper AS MATERIALIZED (
  SELECT DISTINCT pid FROM pg_locks WHERE locktype = 'advisory' AND granted),
busy AS MATERIALIZED (
  SELECT s.*, k.pid IS NOT NULL AS advisory
  FROM session s LEFT JOIN keeper k USING (pid)
  WHERE s.leader IS NULL AND (s.state <> 'idle' OR s.transaction IS NOT NULL OR k.pid IS NOT NULL))
SELECT json_build_object(
  'hidden', (SELECT count(*) FROM session WHERE query = '<insufficient privilege>'),
  'busy', (SELECT count(*) FROM busy),
  'states', (SELECT coalesce(json_object_agg(state, n), '{}') FROM (
    SELECT state, count(*) AS n FROM session WHERE state IS NOT NULL AND leader IS NULL GROUP BY state) s),
  'longest', (SELECT coalesce(json_agg(b), '[]') FROM (
    SELECT b.*, (SELECT count(*) FROM session w WHERE w.leader = b.pid) AS workers
    FROM busy b ORDER BY coalesce(transaction, query_start, started), pid LIMIT 1000) b))
