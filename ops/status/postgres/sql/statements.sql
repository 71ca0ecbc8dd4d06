-- The statements that have taken the most time, and those that ever had a slow call, without dbbot's own. $1 are the known
-- ids of these, and $3 is dbbot's query role. The extension reads all texts from a file, or none, which for thousands of long
-- texts costs many times more than the numbers. So the texts are read only if a listed statement is not in $2, the ids with
-- known texts. The texts are normalized by the extension, and dbbot redacts them again.
-- "calls" and "attempts" show which statements no longer succeed. "at" must be read after them.
-- "known_calls" has the calls of the ids in $4 by the roles in $5, in their order, and "calls" has only the others.
-- "kinds" has those of the others that are no work of the application, or a job queue's. Only new ids need their texts.
-- "refusals" are last statements without an id, which PostgreSQL has refused before it planned them.
-- The planner expects a few rows here, and would join thousands in nested loops. It cannot do that with FULL JOIN.
WITH recorded AS MATERIALIZED (
  SELECT queryid, userid, toplevel, calls, total_exec_time, max_exec_time
  FROM {{schema of pg_stat_statements}}.pg_stat_statements(false)
  WHERE dbid = (SELECT oid FROM pg_database WHERE datname = current_database())),
counted AS MATERIALIZED (
  SELECT queryid AS id, sum(calls) AS calls, sum(total_exec_time) / 1000 AS spent, max(max_exec_time) / 1000 AS longest,
    sum(calls) FILTER (WHERE toplevel) AS direct_calls, array_agg(userid) AS users, array_agg(calls) AS calls_of_users
  FROM recorded WHERE queryid IS NULL OR queryid <> ALL ($1::bigint[])
  GROUP BY queryid HAVING bool_or(pg_get_userbyid(userid) <> $3::text)),
text AS MATERIALIZED (
  SELECT queryid AS id, {{statement of dbbot}} AS own, left(query, 1000) AS query
  FROM {{schema of pg_stat_statements}}.pg_stat_statements
  WHERE (SELECT bool_or(id <> ALL ($2::bigint[])) FROM (
      (SELECT id FROM counted WHERE id IS NOT NULL ORDER BY spent DESC LIMIT 3)
      UNION ALL (SELECT id FROM counted WHERE id IS NOT NULL AND longest >= 0.1 ORDER BY longest DESC LIMIT 200)) listed)
    AND dbid = (SELECT oid FROM pg_database WHERE datname = current_database()) AND queryid IS NOT NULL),
statement AS MATERIALIZED (SELECT * FROM counted WHERE id IS NULL OR id NOT IN (SELECT id FROM text WHERE own)),
top AS MATERIALIZED (SELECT id, calls, spent, longest FROM statement WHERE id IS NOT NULL ORDER BY spent DESC LIMIT 3),
slow AS MATERIALIZED (
  SELECT id, calls, spent, longest FROM statement
  WHERE id IS NOT NULL AND longest >= 0.1 ORDER BY longest DESC LIMIT 200),
frequent AS MATERIALIZED (
  SELECT id, role_id, calls, place FROM (
    SELECT queryid AS id, userid::bigint AS role_id, calls FROM recorded
    WHERE toplevel AND (queryid IN (
      SELECT id FROM statement
      WHERE id IS NOT NULL AND direct_calls IS NOT NULL AND current_setting('pg_stat_statements.track') <> 'none'
      ORDER BY direct_calls DESC, id LIMIT 1000)) IS TRUE) listed
  FULL JOIN unnest($4::bigint[], $5::bigint[]) WITH ORDINALITY known (id, role_id, place) USING (id, role_id))
SELECT json_build_object(
  'since', extract(epoch FROM clock_timestamp() - stats_reset), 'reset', stats_reset,
  'spent', (SELECT coalesce(sum(spent), 0) FROM statement),
  'hidden', (SELECT count(*) FROM statement WHERE id IS NULL),
  'top', (SELECT coalesce(json_agg(top), '[]') FROM top),
  'slow', (SELECT json_agg(slow) FROM slow),
  'callers', (SELECT json_object_agg(pg_get_userbyid(userid), calls) FROM (
    SELECT userid, sum(calls) AS calls
    FROM (SELECT unnest(users) AS userid, unnest(calls_of_users) AS calls FROM statement WHERE id IS NOT NULL) each_user
    GROUP BY 1 ORDER BY 2 DESC LIMIT 20) c),
  'attempts', (SELECT json_agg(a) FROM (
    SELECT CASE WHEN query_id IN (SELECT queryid FROM recorded) THEN query_id END AS id,
      hashtextextended(query, 0) AS text, query_start AS started
    FROM pg_stat_activity
    WHERE datname = current_database() AND state IN ('idle', 'idle in transaction (aborted)')
      AND query_start IS NOT NULL AND NOT {{session of dbbot}}
    ORDER BY query_start DESC LIMIT 100) a),
  'refusals', (SELECT json_agg(r) FROM (
    SELECT left(query, 1000) AS query, max(query_start) AS started, bool_and(state LIKE '%(aborted)') AS aborted
    FROM pg_stat_activity a
    WHERE datname = current_database() AND state LIKE 'idle%' AND query_id IS NULL AND {{session reports query ids}}
      AND query_start > clock_timestamp() - interval '2 min' AND application_name !~ '^(psql|dbbot)'
      AND query ~* '^(\s|/[*].*[*]/|-{2}.*\n)*(select|insert|update|delete|with)\M'
    GROUP BY 1 ORDER BY 2 DESC LIMIT 5) r),
  'tracked', current_setting('pg_stat_statements.track') <> 'none' AND current_setting('compute_query_id') <> 'off',
  'kinds', CASE WHEN EXISTS (SELECT FROM frequent WHERE place IS NULL) THEN (
    SELECT json_strip_nulls(json_object_agg(queryid, CASE
      WHEN {{statement of dbbot}} OR NOT {{statement uses data}} THEN 'uncounted'
      WHEN {{statement of a job queue}} THEN 'queue' END))
    FROM {{schema of pg_stat_statements}}.pg_stat_statements
    WHERE (queryid IN (SELECT id FROM frequent WHERE place IS NULL)) IS TRUE) END,
  'calls', (SELECT json_agg(json_build_array(id, role_id, calls)) FROM frequent WHERE place IS NULL),
  'roles', (SELECT json_object_agg(role_id, pg_get_userbyid(role_id::oid))
    FROM (SELECT DISTINCT role_id FROM frequent WHERE place IS NULL) r),
  'known_calls', (SELECT array_agg(calls ORDER BY place) FROM frequent WHERE place IS NOT NULL),
  'at', clock_timestamp(),
  'own', (SELECT json_agg(DISTINCT id) FROM text WHERE own),
  'texts', (SELECT json_object_agg(id, query) FROM (
    SELECT id, min(query) AS query FROM text
    WHERE (id IN (SELECT id FROM top UNION ALL SELECT id FROM slow)) IS TRUE GROUP BY id) t))
FROM {{schema of pg_stat_statements}}.pg_stat_statements_info
