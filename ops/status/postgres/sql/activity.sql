-- The work in this database: the oldest transactions, the longest queries, sessions that are idle inside a transaction, and
-- prepared transactions, which no session owns. Backups are marked because they take long. The first sessions of a parallel
-- backup only hold its snapshot. "unused_for" leaves out the sessions of dbbot and of Neon's own monitor.
-- "pools" has the clients with several sessions that have been idle for some seconds, inside or outside of transactions.
-- Sessions with a purpose count only inside a transaction, and are "spared" when the pool is ended.
-- A wait for an advisory lock is no long work, unless its transaction has written. The query of the locks has it.
WITH session AS MATERIALIZED (
  SELECT pid, usename AS user, application_name AS application, state, wait_event_type AS wait,
    extract(epoch FROM clock_timestamp() - xact_start) AS transaction_age,
    extract(epoch FROM clock_timestamp() - query_start) AS query_age,
    extract(epoch FROM clock_timestamp() - state_change) AS state_age,
    backend_start AS started, xact_start AS transaction, query_start, client_addr, state_change,
    count(*) OVER (PARTITION BY usename, application_name, client_addr) AS pool_size,
    {{purpose}} AS purpose, backend_xid IS NOT NULL AS has_written,
    left(query, 1000) AS query, application_name = 'pg_dump' AS backup
  FROM pg_stat_activity
  WHERE datname = current_database() AND pid <> pg_backend_pid() AND NOT {{session of dbbot}}
    AND (backend_type = 'client backend' OR backend_type IS NULL))
SELECT json_build_object(
  'hidden', count(*) FILTER (WHERE query = '<insufficient privilege>'),
  'untold', count(*) FILTER (WHERE state = 'disabled'),
  'active', count(*) FILTER (WHERE state = 'active'),
  'idle_in_transaction', count(*) FILTER (WHERE state LIKE 'idle in transaction%' AND NOT backup),
  'unused_for', min(CASE WHEN state = 'idle' THEN state_age ELSE 0 END) FILTER (
    WHERE state IS NOT NULL AND NOT backup AND session.user <> 'cloud_admin'
      AND application !~ '^dbbot($|[ :/])' AND application <> current_setting('application_name')),
  'transactions', (SELECT coalesce(json_agg(t), '[]') FROM (
    SELECT * FROM session WHERE transaction_age IS NOT NULL AND (purpose <> 'waiter' OR has_written)
    ORDER BY transaction_age DESC LIMIT 3) t),
  'queries', (SELECT coalesce(json_agg(t), '[]') FROM (
    SELECT * FROM session WHERE state = 'active' AND purpose <> 'waiter'
    ORDER BY backup, query_age DESC NULLS LAST LIMIT 3) t),
  'idlers', (SELECT coalesce(json_agg(t), '[]') FROM (
    SELECT * FROM session WHERE state LIKE 'idle in transaction%' AND NOT backup ORDER BY state_age DESC LIMIT 3) t),
  'pools', (SELECT json_agg(t) FROM (
    SELECT (array_agg(to_json(s) ORDER BY purpose <> '', state_change))[1] AS longest, array_agg(pid) AS pids,
      count(*) FILTER (WHERE purpose <> '') AS spared, max(state_change) AS since, pool_size AS size
    FROM session s WHERE state LIKE 'idle%' AND state_age >= 3 AND NOT backup AND (purpose = '' OR state <> 'idle')
    GROUP BY s.user, application, client_addr, pool_size, state = 'idle' HAVING count(*) > 1
    ORDER BY state = 'idle', count(*) DESC, 3 LIMIT 10) t),
  'prepared', (SELECT coalesce(json_agg(t), '[]') FROM (
    SELECT gid AS name, owner AS user, extract(epoch FROM clock_timestamp() - prepared) AS age
    FROM pg_prepared_xacts WHERE database = current_database() ORDER BY prepared LIMIT 3) t))
FROM session
