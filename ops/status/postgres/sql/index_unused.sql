-- Indexes of at least $1 bytes that no query has read since the statistics were reset. A crash resets them, too. Since
-- PostgreSQL 15, only the statistics of the background writer show that. Indexes that are unique, belong to a constraint,
-- serve replication or help a foreign key are left out, because they are not only for queries. The partitions of an index
-- count together.
WITH needed AS MATERIALIZED (SELECT DISTINCT conindid FROM pg_constraint WHERE conindid <> 0),
index AS MATERIALIZED (
  SELECT CASE WHEN c.relispartition THEN pg_partition_root(c.oid) ELSE c.oid END AS root,
    c.relpages, pg_stat_get_numscans(c.oid) AS scans
  FROM pg_index i JOIN pg_class c ON c.oid = i.indexrelid LEFT JOIN needed k ON k.conindid = c.oid
  WHERE i.indisvalid AND c.relkind = 'i' AND k.conindid IS NULL
    AND c.relnamespace IN (SELECT n.oid FROM pg_namespace n WHERE {{people's schemas}})
    AND NOT (i.indisunique OR i.indisprimary OR i.indisreplident OR i.indisexclusion)
    AND NOT EXISTS (SELECT FROM pg_constraint k WHERE k.contype = 'f' AND k.conrelid = i.indrelid
      AND (i.indkey::int2[])[0:cardinality(k.conkey) - 1] @> k.conkey)),
unused AS MATERIALIZED (
  SELECT root, sum(relpages) * current_setting('block_size')::int AS bytes FROM index
  GROUP BY root HAVING sum(scans) = 0 AND sum(relpages) * current_setting('block_size')::int >= $1::text::bigint)
SELECT json_build_object(
  'since', (SELECT extract(epoch FROM clock_timestamp() - greatest(stats_reset, pg_stat_get_bgwriter_stat_reset_time()))
    FROM pg_stat_database WHERE datname = current_database()),
  'count', (SELECT count(*) FROM unused),
  'indexes', (SELECT coalesce(json_agg(t), '[]') FROM (
    SELECT root::regclass::text AS name, i.indrelid::regclass::text AS table, bytes, c.relkind = 'I' AS partitioned
    FROM (SELECT * FROM unused ORDER BY bytes DESC, root LIMIT 200) u
    JOIN pg_index i ON i.indexrelid = u.root JOIN pg_class c ON c.oid = u.root ORDER BY bytes DESC, root) t))
