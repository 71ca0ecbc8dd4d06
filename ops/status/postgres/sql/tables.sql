-- The largest tables by the page counts in the system catalogue, as of their last VACUUM or ANALYZE, because pg_relation_size
-- and similar functions wait for ACCESS EXCLUSIVE locks. The sizes are added up only for tables to which one of the hundred
-- largest files belongs, with rows, an index or TOAST data. In a database with ten thousand tables, that saves most of the
-- work.
WITH file AS MATERIALIZED (
  SELECT c.oid, coalesce(i.indrelid, c.oid) AS heap
  FROM (SELECT oid FROM pg_class WHERE relkind IN ('r', 'm', 'i', 't') AND relpages > 0 AND oid >= 16384 ORDER BY relpages DESC LIMIT 100) c
  LEFT JOIN pg_index i ON i.indexrelid = c.oid),
owner AS MATERIALIZED (
  SELECT c.oid, c.reltoastrelid AS toast FROM pg_class c
  WHERE c.relkind IN ('r', 'm') AND c.relnamespace <> 'pg_catalog'::regnamespace
    AND (c.oid IN (SELECT heap FROM file) OR c.reltoastrelid IN (SELECT heap FROM file))),
part AS (
  SELECT oid AS owner, oid FROM owner
  UNION ALL SELECT oid, toast FROM owner WHERE toast <> 0
  UNION ALL SELECT o.oid, i.indexrelid FROM owner o JOIN pg_index i ON i.indrelid IN (o.oid, o.toast))
SELECT json_build_object(
  'bytes', (SELECT coalesce(sum(relpages::bigint), 0) * current_setting('block_size')::int FROM pg_class WHERE relkind IN ('r', 'm', 'i', 't')),
  'largest', (SELECT coalesce(json_agg(t), '[]') FROM (
    SELECT p.owner::regclass::text AS name, sum(c.relpages::bigint) * current_setting('block_size')::int AS bytes
    FROM part p JOIN pg_class c ON c.oid = p.oid GROUP BY p.owner ORDER BY 2 DESC, 1 LIMIT 3) t))
