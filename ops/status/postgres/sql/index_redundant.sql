-- Indexes that another index makes superfluous: it has the same columns, operators, order and condition, or begins with them.
-- Indexes of constraints, foreign keys and replication are left out, and unique indexes that only a non-unique index covers.
-- An index that is only the beginning of another one counts from $1 bytes on.
-- Expressions and conditions are compared in the form of the system catalogue, without their position in the original
-- statement. pg_get_indexdef would wait for ACCESS EXCLUSIVE locks.
WITH needed AS MATERIALIZED (SELECT DISTINCT conindid FROM pg_constraint WHERE conindid <> 0),
several AS MATERIALIZED (
  SELECT indrelid, indkey[0] AS first FROM pg_index WHERE indrelid >= 16384 GROUP BY 1, 2 HAVING count(*) > 1),
index AS MATERIALIZED (
  SELECT i.indexrelid AS oid, i.indrelid AS heap, c.relam AS method, c.relkind, c.relpages, i.indnkeyatts AS keys, i.indnatts AS width,
    i.indkey::int2[] AS columns, i.indclass::oid[] AS classes, i.indcollation::oid[] AS collations, i.indoption::int2[] AS options,
    regexp_replace(i.indexprs::text, ':location -?\d+', '', 'g') AS expressions,
    regexp_replace(i.indpred::text, ':location -?\d+', '', 'g') AS condition,
    i.indisunique AS is_unique, {{nulls not distinct}} AS nulls_too,
    i.indisprimary OR i.indisreplident OR i.indisexclusion OR n.conindid IS NOT NULL AS needed
  FROM several s JOIN pg_index i ON i.indrelid = s.indrelid AND i.indkey[0] = s.first JOIN pg_class c ON c.oid = i.indexrelid LEFT JOIN needed n ON n.conindid = i.indexrelid
  WHERE i.indisvalid AND NOT c.relispartition
    AND c.relnamespace IN (SELECT n.oid FROM pg_namespace n WHERE {{people's schemas}})),
pair AS (
  SELECT a.oid, b.oid AS by, a.heap, a.relkind, a.relpages, b.keys, (b.needed::int, b.is_unique::int, -b.oid::bigint) AS worth,
    a.width = b.width AND a.keys = b.keys AND a.columns = b.columns AND a.classes = b.classes AND a.collations = b.collations
      AND a.options = b.options AND a.expressions IS NOT DISTINCT FROM b.expressions AS same
  FROM index a JOIN index b USING (heap, method)
  WHERE a.oid <> b.oid AND NOT a.needed AND a.columns[0] = b.columns[0] AND a.condition IS NOT DISTINCT FROM b.condition
    AND (NOT a.is_unique OR b.is_unique AND a.nulls_too = b.nulls_too)
    AND a.columns[0:a.keys - 1] = b.columns[0:a.keys - 1] AND a.classes[0:a.keys - 1] = b.classes[0:a.keys - 1]
    AND a.collations[0:a.keys - 1] = b.collations[0:a.keys - 1] AND a.options[0:a.keys - 1] = b.options[0:a.keys - 1]
    AND CASE
      WHEN a.width = b.width AND a.keys = b.keys THEN a.columns = b.columns AND a.expressions IS NOT DISTINCT FROM b.expressions
        AND (b.needed::int, b.is_unique::int, -b.oid::bigint) > (a.needed::int, a.is_unique::int, -a.oid::bigint)
      ELSE NOT a.is_unique AND a.keys = a.width AND a.keys <= b.keys AND a.expressions IS NULL
        AND a.method = (SELECT oid FROM pg_am WHERE amname = 'btree') END),
one AS (SELECT DISTINCT ON (oid) * FROM pair ORDER BY oid, same DESC, keys DESC, worth DESC),
redundant AS MATERIALIZED (SELECT * FROM one WHERE same OR relpages::bigint * current_setting('block_size')::int >= $1::text::bigint)
SELECT json_build_object(
  'count', (SELECT count(*) FROM redundant),
  'same', (SELECT count(*) FROM redundant WHERE same),
  'indexes', (SELECT coalesce(json_agg(t), '[]') FROM (
    SELECT oid::regclass::text AS name, heap::regclass::text AS table, by::regclass::text AS by, same, relkind = 'I' AS partitioned,
      relpages::bigint * current_setting('block_size')::int AS bytes
    FROM redundant ORDER BY same DESC, relpages DESC, oid LIMIT 200) t))
