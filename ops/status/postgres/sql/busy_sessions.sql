-- One sample of the load: the sessions of applications that are busy, or have begun a statement within the last moment. A
-- session is busy if it executes a statement, and does not wait for another session, its client, a replica or a timer.
WITH session AS MATERIALIZED (
  SELECT pid, query_id AS id, query, extract(epoch FROM statement_timestamp() - query_start) AS age,
    state = 'active' AND coalesce(wait_event_type NOT IN ('Lock', 'Client', 'Timeout') AND wait_event <> 'SyncRep', true) AS busy
  FROM pg_stat_activity
  WHERE datname = current_database() AND pid <> pg_backend_pid() AND backend_type = 'client backend'
    AND application_name !~ '^(pg_dump$|dbbot)')
SELECT json_build_object(
  'busy', count(*) FILTER (WHERE busy),
  'recent', (SELECT coalesce(json_agg(t), '[]') FROM (
    SELECT id, left(query, 4000) AS query, age, busy FROM session WHERE busy OR age < 0.05 ORDER BY busy DESC, pid LIMIT 50) t))
FROM session
