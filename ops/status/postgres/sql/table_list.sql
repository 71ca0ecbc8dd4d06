-- All tables, the largest first, by the page counts of their last VACUUM or ANALYZE, with the numbers of live and dead rows in
-- the statistics. Partitions count for their parent table. dbbot's own tables are left out.
WITH heap AS MATERIALIZED (
  SELECT c.oid, CASE WHEN c.relispartition THEN pg_partition_root(c.oid) ELSE c.oid END AS root,
    c.relpages::bigint + coalesce(t.relpages, 0) AS pages,
    coalesce(nullif(pg_stat_get_live_tuples(c.oid), 0), greatest(c.reltuples, 0)::bigint) AS rows
  FROM pg_class c LEFT JOIN pg_class t ON t.oid = c.reltoastrelid
  WHERE c.relkind IN ('r', 'm') AND c.relnamespace NOT IN (
    SELECT oid FROM pg_namespace WHERE nspname IN ('pg_catalog', 'information_schema', {{state schema}}))),
index AS MATERIALIZED (
  SELECT i.indrelid AS oid, sum(c.relpages)::bigint AS pages FROM pg_index i JOIN pg_class c ON c.oid = i.indexrelid GROUP BY 1),
largest AS MATERIALIZED (
  SELECT root, (sum(h.pages) + coalesce(sum(i.pages), 0)) * current_setting('block_size')::int AS bytes, sum(rows) AS rows
  FROM heap h LEFT JOIN index i USING (oid) GROUP BY root ORDER BY 2 DESC, 3 DESC, root LIMIT 20000)
SELECT json_build_object(
  'count', (SELECT count(DISTINCT root) FROM heap),
  'views', (SELECT coalesce(json_agg(name ORDER BY name), '[]') FROM (
    SELECT c.oid::regclass::text AS name FROM pg_class c
    WHERE c.relkind = 'v' AND c.relnamespace NOT IN ('pg_catalog'::regnamespace, 'information_schema'::regnamespace)
      AND NOT EXISTS (SELECT FROM pg_depend WHERE classid = 'pg_class'::regclass AND objid = c.oid AND deptype = 'e')
    ORDER BY 1 LIMIT 20000) v),
  'tables', coalesce(json_agg(t ORDER BY bytes DESC, rows DESC, name), '[]'))
FROM (
  SELECT root::regclass::text AS name, max(l.bytes) AS bytes, max(l.rows) AS rows,
    sum(pg_stat_get_dead_tuples(h.oid)) AS dead,
    extract(epoch FROM clock_timestamp() - max(greatest(pg_stat_get_last_vacuum_time(h.oid), pg_stat_get_last_autovacuum_time(h.oid)))) AS vacuumed
  FROM largest l JOIN heap h USING (root) GROUP BY root) t
