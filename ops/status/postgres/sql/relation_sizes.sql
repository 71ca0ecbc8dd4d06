-- The largest tables on disk, with their rows, TOAST data and indexes. Partitions count for their parent table.
-- pg_relation_size waits for ACCESS EXCLUSIVE locks. So the size of a table with such a lock, held or requested, is an
-- estimate by the page counts of its last VACUUM or ANALYZE. The same applies to all others after a thousand relations or 0.3
-- s. A table that was filled since its last VACUUM is found by its number of rows.
WITH shut AS MATERIALIZED (
  SELECT relation FROM pg_locks WHERE locktype = 'relation' AND mode = 'AccessExclusiveLock'
    AND database = (SELECT oid FROM pg_database WHERE datname = current_database())),
heap AS MATERIALIZED (
  SELECT c.oid, c.reltoastrelid AS toast, CASE WHEN c.relispartition THEN pg_partition_root(c.oid) ELSE c.oid END AS root,
    greatest((c.relpages + coalesce(t.relpages, 0))::bigint * current_setting('block_size')::int, 32 * pg_stat_get_live_tuples(c.oid)) AS guess
  FROM pg_class c LEFT JOIN pg_class t ON t.oid = c.reltoastrelid
  WHERE c.relkind IN ('r', 'm') AND c.relnamespace NOT IN ('pg_catalog'::regnamespace, 'information_schema'::regnamespace)),
largest AS MATERIALIZED (
  SELECT root, count(*) AS heaps FROM heap GROUP BY root ORDER BY sum(guess) DESC, root LIMIT 100),
relation AS MATERIALIZED (
  SELECT h.root, r.part, r.oid, row_number() OVER (ORDER BY h.guess DESC) AS place
  FROM largest JOIN heap h USING (root) CROSS JOIN LATERAL (
    SELECT 'rows' AS part, h.oid UNION ALL SELECT 'toast', h.toast WHERE h.toast <> 0
    UNION ALL SELECT 'index', indexrelid FROM pg_index WHERE indrelid = h.oid) r),
measured AS MATERIALIZED (
  SELECT r.root, r.part, r.oid, c.relpages::bigint * current_setting('block_size')::int AS guess,
    CASE WHEN place <= 1000 AND r.oid NOT IN (SELECT relation FROM shut)
      AND clock_timestamp() < statement_timestamp() + interval '300 ms' THEN pg_relation_size(r.oid) END AS bytes
  FROM relation r JOIN pg_class c ON c.oid = r.oid)
SELECT json_build_object(
  'large_objects', CASE WHEN 'pg_largeobject'::regclass::oid IN (SELECT relation FROM shut) THEN 0 ELSE pg_total_relation_size('pg_largeobject') END,
  'catalogue', (SELECT sum(relpages::bigint) * current_setting('block_size')::int FROM pg_class
    WHERE oid < 16384 AND relkind IN ('r', 'i', 't') AND oid <> 'pg_largeobject'::regclass),
  'others', (SELECT coalesce(sum(relpages::bigint), 0) * current_setting('block_size')::int FROM pg_class
    WHERE oid >= 16384 AND relkind IN ('r', 'm', 'i', 't') AND oid NOT IN (SELECT oid FROM relation)),
  'tables', (SELECT count(DISTINCT root) FROM heap),
  'largest', coalesce(json_agg(t ORDER BY rows + toast + indexes DESC, name), '[]'),
  'indexes', (SELECT coalesce(json_agg(i), '[]') FROM (
    SELECT oid::regclass::text AS name, coalesce(bytes, guess) AS bytes, bytes IS NULL AS about
    FROM measured WHERE part = 'index' ORDER BY 2 DESC, 1 LIMIT 10) i))
FROM (
  SELECT root::regclass::text AS name, max(heaps) AS heaps,
    coalesce(sum(coalesce(bytes, guess)) FILTER (WHERE part = 'rows'), 0) AS rows,
    coalesce(sum(coalesce(bytes, guess)) FILTER (WHERE part = 'toast'), 0) AS toast,
    coalesce(sum(coalesce(bytes, guess)) FILTER (WHERE part = 'index'), 0) AS indexes,
    bool_or(bytes IS NULL) AS about
  FROM measured JOIN largest USING (root) GROUP BY root) t
