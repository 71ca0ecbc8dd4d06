-- B-tree indexes with far more pages than their entries need, as of the last VACUUM or ANALYZE, if a rebuild would save at
-- least $1 bytes. An entry has the values of its columns, a header of eight bytes and a pointer of four bytes. Pages are
-- filled to 90 per cent. The width of a column with variable length is known only if the role may read the table.
WITH candidate AS MATERIALIZED (
  SELECT c.oid, i.indrelid, c.relpages, c.reltuples, c.relkind, i.indkey::int2[] AS columns, current_setting('block_size')::int AS page
  FROM pg_class c JOIN pg_index i ON i.indexrelid = c.oid
  WHERE c.relkind = 'i' AND c.relnamespace IN (SELECT n.oid FROM pg_namespace n WHERE {{people's schemas}})
    AND i.indisvalid AND i.indexprs IS NULL AND c.reltuples >= 0
    AND c.relam = (SELECT oid FROM pg_am WHERE amname = 'btree') AND c.relpages::bigint * current_setting('block_size')::int >= $1::text::bigint
  ORDER BY c.relpages DESC LIMIT 500),
measured AS MATERIALIZED (
  SELECT c.*, (SELECT CASE WHEN bool_and(w.width IS NOT NULL) THEN ceil((sum(w.width) + 8) / 8.0) * 8 + 4 END FROM (
      SELECT CASE WHEN a.attlen > 0 THEN a.attlen::int ELSE s.avg_width END AS width
      FROM unnest(c.columns) k (attnum) JOIN pg_attribute a ON a.attrelid = c.indrelid AND a.attnum = k.attnum
      LEFT JOIN pg_stats s ON a.attlen < 0 AND (s.schemaname, s.tablename, s.attname, s.inherited) =
        ((SELECT n.nspname FROM pg_class t JOIN pg_namespace n ON n.oid = t.relnamespace WHERE t.oid = c.indrelid),
         (SELECT relname FROM pg_class WHERE oid = c.indrelid), a.attname, false)) w) AS entry
  FROM candidate c),
bloated AS MATERIALIZED (
  SELECT oid, indrelid, relpages::bigint * page AS bytes, ceil(reltuples * entry / ((page - 40) * 0.9) + 2)::bigint * page AS needs
  FROM measured WHERE entry IS NOT NULL)
SELECT json_build_object(
  'unknown', (SELECT count(*) FROM measured WHERE entry IS NULL),
  'unreadable', (SELECT coalesce(json_agg(t.name), '[]') FROM (
    SELECT DISTINCT indrelid::regclass::text AS name FROM measured WHERE entry IS NULL ORDER BY 1 LIMIT 5) t),
  'count', (SELECT count(*) FROM bloated WHERE bytes >= 2 * needs AND bytes - needs >= $1::text::bigint),
  'indexes', (SELECT coalesce(json_agg(t), '[]') FROM (
    SELECT oid::regclass::text AS name, indrelid::regclass::text AS table, bytes, needs
    FROM bloated WHERE bytes >= 2 * needs AND bytes - needs >= $1::text::bigint ORDER BY bytes - needs DESC, oid LIMIT 100) t))
