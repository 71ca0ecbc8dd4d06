-- Who uses the connection slots of the whole server. The sessions that have been idle for long are only those of this
-- database, because they can only be ended from there. Sessions with a purpose are not among them.
WITH client AS MATERIALIZED (
  SELECT pid, usename AS user, application_name AS application, datname AS database, state, query,
    CASE WHEN client_addr IS NOT NULL THEN host(client_addr) WHEN client_port = -1 THEN 'a socket' ELSE '' END AS client,
    CASE WHEN state = 'idle' THEN extract(epoch FROM clock_timestamp() - state_change) END AS idle_for,
    backend_start AS started, state_change, {{purpose}} AS purpose
  FROM pg_stat_activity
  WHERE backend_type = 'client backend' OR (backend_type IS NULL AND datid IS NOT NULL)),
party AS MATERIALIZED (
  SELECT "user", application, client, database, count(*) AS sessions,
    count(*) FILTER (WHERE state = 'active') AS active,
    count(*) FILTER (WHERE state = 'idle') AS idle,
    count(*) FILTER (WHERE state LIKE 'idle in transaction%') AS idle_in_transaction,
    max(idle_for) AS longest_idle
  FROM client GROUP BY 1, 2, 3, 4)
SELECT json_build_object(
  'all', (SELECT count(*) FROM party),
  'groups', (SELECT coalesce(json_agg(g), '[]') FROM (
    SELECT * FROM party ORDER BY sessions DESC, 1, 2, 3, 4 LIMIT 1000) g),
  'idle_long', (SELECT count(*) FROM client WHERE idle_for >= $1::float AND purpose = ''),
  'sleepers', (SELECT coalesce(json_agg(s), '[]') FROM (
    SELECT pid, "user", application, state, idle_for AS state_age, started, left(query, 500) AS query
    FROM client WHERE idle_for >= $1::float AND database = current_database() AND pid <> pg_backend_pid() AND application !~ '^dbbot($|[ :/])'
      AND purpose = ''
    ORDER BY state_change LIMIT 3) s))
