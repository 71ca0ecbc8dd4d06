-- The other databases of this server. $1 are the configured ones, which have reports of their own. Measuring stops after half
-- a second. The size of a database to which the role may not connect requires pg_read_all_stats.
WITH other AS MATERIALIZED (
  SELECT oid, datname AS name, has_database_privilege(oid, 'CONNECT') OR pg_has_role('pg_read_all_stats', 'USAGE') AS visible
  FROM pg_database WHERE NOT datistemplate AND datname <> current_database() AND datname NOT IN (SELECT json_array_elements_text($1::text::json))
    AND NOT starts_with(datname, 'dbbot_scratch_')
  ORDER BY datname LIMIT 1000),
measured AS MATERIALIZED (
  SELECT name, visible, CASE WHEN visible AND clock_timestamp() < statement_timestamp() + interval '500 ms' THEN pg_database_size(oid) END AS bytes
  FROM other)
SELECT json_build_object(
  'hidden', count(*) FILTER (WHERE NOT visible),
  'late', count(*) FILTER (WHERE visible AND bytes IS NULL),
  'databases', coalesce(json_agg(json_build_object('name', name, 'bytes', bytes) ORDER BY bytes DESC NULLS LAST, name) FILTER (WHERE bytes IS NOT NULL), '[]'))
FROM measured
