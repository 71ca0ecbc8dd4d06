-- Foreign keys without an index that begins with their columns, on tables of at least $1 bytes. Each DELETE in the referenced
-- table, and each change of its key, reads the whole referring table. An index only for rows that are not null ("WHERE
-- customer IS NOT NULL") is as good as a complete one.
WITH foreign_key AS MATERIALIZED (
  SELECT k.conrelid, k.confrelid, k.conkey, c.relkind, CASE c.relkind
    WHEN 'p' THEN (SELECT sum(p.relpages) FROM pg_partition_tree(c.oid) t JOIN pg_class p ON p.oid = t.relid)
    ELSE c.relpages END * current_setting('block_size')::bigint AS bytes
  FROM pg_constraint k JOIN pg_class c ON c.oid = k.conrelid
  WHERE k.contype = 'f' AND k.conparentid = 0
    AND c.relnamespace IN (SELECT n.oid FROM pg_namespace n WHERE {{people's schemas}})),
missing AS MATERIALIZED (
  SELECT DISTINCT ON (conrelid, conkey) f.* FROM foreign_key f
  WHERE bytes >= $1::text::bigint AND NOT EXISTS (
    SELECT FROM pg_index i JOIN pg_class c ON c.oid = i.indexrelid JOIN pg_am a ON a.oid = c.relam
    WHERE i.indrelid = f.conrelid AND i.indisvalid AND a.amname IN ('btree', 'hash') AND i.indnkeyatts >= cardinality(f.conkey)
      AND (i.indkey::int2[])[0:cardinality(f.conkey) - 1] @> f.conkey
      AND (i.indpred IS NULL OR substring(i.indpred::text
        FROM '^\{NULLTEST :arg \{VAR :varno 1 :varattno (\d+) [^{}]*\} :nulltesttype 1 [^{}]*\}$')::int2 = ANY (f.conkey))))
SELECT json_build_object(
  'count', (SELECT count(*) FROM missing),
  'keys', (SELECT coalesce(json_agg(t), '[]') FROM (
    SELECT conrelid::regclass::text AS table, confrelid::regclass::text AS refers_to, relkind = 'p' AS partitioned, bytes,
      pg_stat_get_tuples_deleted(confrelid) AS deletes,
      (SELECT json_agg(quote_ident(a.attname) ORDER BY k.place) FROM unnest(conkey) WITH ORDINALITY k (attnum, place)
        JOIN pg_attribute a ON a.attrelid = conrelid AND a.attnum = k.attnum) AS columns
    FROM missing ORDER BY bytes DESC, conrelid LIMIT 100) t))
