-- An estimate of the empty space in the largest tables: their pages, less the pages that their rows would fill. The width of a
-- row is the one that ANALYZE found. A row has 24 bytes of header and a pointer of 4 bytes besides its values, and a page has
-- a header of 24 bytes (PostgreSQL manual, 73.6). A page of a TOAST table is counted as full with four rows. Large objects are
-- in a system table.
WITH largest AS MATERIALIZED (
  SELECT c.oid, n.nspname, c.relname, c.reltuples, c.relpages, coalesce(t.relpages, 0) AS beside,
    CASE WHEN t.reltuples >= 0 THEN greatest(t.relpages - ceil(t.reltuples / 4)::bigint, 0) ELSE 0 END AS hollow,
    c.oid < 16384 OR has_any_column_privilege(c.oid, 'SELECT') AS readable,
    coalesce((SELECT option_value::float FROM pg_options_to_table(c.reloptions) WHERE option_name = 'fillfactor'), 100) / 100 AS fill
  FROM pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace LEFT JOIN pg_class t ON t.oid = c.reltoastrelid
  WHERE c.relkind IN ('r', 'm') AND c.relpages + coalesce(t.relpages, 0) >= 1280 AND c.reltuples >= 0 AND (c.oid >= 16384 OR c.oid = 'pg_largeobject'::regclass)
  ORDER BY c.relpages + coalesce(t.relpages, 0) DESC LIMIT 50),
estimate AS MATERIALIZED (
  SELECT l.oid, l.readable, (l.relpages + l.beside)::bigint * current_setting('block_size')::int AS bytes,
    CASE WHEN w.width > 0 OR hollow > 0 THEN current_setting('block_size')::bigint * (hollow + coalesce(l.relpages - ceil(l.reltuples
      / greatest(1, floor((current_setting('block_size')::int - 24) * l.fill / (28 + ceil(w.width / 8) * 8))))::bigint, 0)) END AS empty
  FROM largest l LEFT JOIN LATERAL (
    SELECT sum((1 - null_frac) * avg_width) AS width FROM pg_stats s
    WHERE s.schemaname = l.nspname AND s.tablename = l.relname AND NOT s.inherited) w ON true)
SELECT json_build_object(
  'looked_at', (SELECT count(*) FROM estimate WHERE empty IS NOT NULL),
  'hidden', (SELECT coalesce(json_agg(oid::regclass::text ORDER BY bytes DESC), '[]') FROM estimate WHERE NOT readable),
  'tables', (SELECT coalesce(json_agg(t), '[]') FROM (
    SELECT oid::regclass::text AS name, bytes, empty FROM estimate WHERE empty > 0 ORDER BY empty DESC LIMIT 10) t))
