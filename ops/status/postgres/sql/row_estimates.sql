-- The estimated rows of the application's largest tables, and of those whose name or OID is in $1. It takes no lock.
-- Partitions count for their table. The catalogue's estimate replaces statistics that were reset.
WITH estimate AS MATERIALIZED (
  SELECT coalesce(pg_partition_root(c.oid)::oid, c.oid) AS oid,
    sum(greatest(pg_stat_get_live_tuples(c.oid), c.reltuples::bigint - pg_stat_get_tuples_deleted(c.oid))) AS rows,
    sum(pg_stat_get_tuples_inserted(c.oid)) AS inserted,
    sum(c.relfilenode::bigint) || '/' || sum(pg_stat_get_tuples_deleted(c.oid)) AS revision,
    array_agg(c.oid) FILTER (WHERE pg_stat_get_tuples_deleted(c.oid) > 0 OR c.reltuples <= 0) AS shrunk_parts
  FROM pg_class c
  JOIN pg_namespace n ON n.oid = c.relnamespace
  WHERE c.relkind = 'r'
    AND c.relpersistence = 'p'
    AND c.oid IN ({{application's relations}})
    AND n.nspname NOT IN ({{job queues' schemas}})
  GROUP BY 1
),
largest AS (
  SELECT oid FROM estimate WHERE rows >= $2::bigint ORDER BY rows DESC, oid LIMIT 20
)
SELECT coalesce(json_agg(t ORDER BY t.rows DESC, t.oid), '[]')
FROM (
  SELECT oid::bigint, oid::regclass::text AS name, rows, inserted, revision,
    ARRAY(
      SELECT DISTINCT relative::regclass::text
      FROM pg_inherits, unnest(ARRAY[inhrelid, inhparent]) relative
      WHERE inhrelid = ANY (shrunk_parts) AND relative <> estimate.oid
    ) AS relatives,
    ARRAY(
      WITH RECURSIVE chain (relid, cascades) AS (
        SELECT estimate.oid, true
        UNION
        SELECT confrelid, cascades AND confdeltype = 'c'
        FROM chain JOIN pg_constraint ON conrelid = relid AND contype = 'f' AND conparentid = 0
      )
      SELECT json_build_object('name', relid::regclass::text, 'cascades', cascades)
      FROM chain
      WHERE relid <> estimate.oid
    ) AS referenced
  FROM estimate
  WHERE oid IN (SELECT oid FROM largest) OR $1::jsonb ?| ARRAY[oid::text, oid::regclass::text]
) t
