-- The texts of some statements, the ids of dbbot's own statements, and the statements that differ only in the length of a
-- list: before PostgreSQL 18, IN ($1, $2) and IN ($1, $2, $3) are counted separately. Long texts are truncated first.
-- "queried" has the statements that only $2 has run, which is dbbot's query role.
WITH statement AS MATERIALIZED (
  SELECT queryid, userid, {{statement of dbbot}} AS own,
    CASE WHEN queryid = ANY ($1::bigint[]) THEN left(query, 1000) END AS query,
    CASE WHEN query LIKE '%($%' THEN regexp_replace(regexp_replace(left(query, 4000), '[$][0-9]+([[:space:]]*,[[:space:]]*[$][0-9]+)*', '$', 'g'),
      '([(][$][)])([[:space:]]*,[[:space:]]*[(][$][)])+', '\1', 'g') END AS shape
  FROM {{schema of pg_stat_statements}}.pg_stat_statements
  WHERE dbid = (SELECT oid FROM pg_database WHERE datname = current_database()) AND queryid IS NOT NULL),
alike AS (
  SELECT DISTINCT queryid, min(queryid) OVER (PARTITION BY shape) AS first, max(queryid) OVER (PARTITION BY shape) AS last
  FROM statement WHERE NOT own AND shape IS NOT NULL)
SELECT json_build_object(
  'own', coalesce(json_agg(queryid) FILTER (WHERE own), '[]'),
  'queried', (SELECT coalesce(json_agg(queryid), '[]') FROM (
    SELECT queryid FROM statement GROUP BY 1 HAVING bool_and(pg_get_userbyid(userid) = $2)) q),
  'alike', (SELECT coalesce(json_object_agg(queryid, first), '{}') FROM alike WHERE first <> last),
  'texts', coalesce(json_object_agg(queryid, query) FILTER (WHERE NOT own AND query IS NOT NULL), '{}'))
FROM statement
