-- The tables whose keys are in $1, with their partitions, and the tables to which their foreign keys refer. A key without a
-- schema (".orders") stands for each schema in $2. The needed tables come first, and among them the smallest.
WITH /* dbbot */ RECURSIVE used(oid) AS (
  SELECT c.oid FROM pg_class c JOIN pg_namespace n ON n.oid = relnamespace
    WHERE nspname || '.' || relname = ANY ($1) OR nspname = ANY ($2) AND '.' || relname = ANY ($1)
  UNION SELECT inhrelid FROM pg_inherits JOIN used ON used.oid = inhparent
), wanted(oid, is_needed) AS (
  SELECT oid, true FROM used
  UNION SELECT confrelid, conparentid <> 0 FROM pg_constraint -- the foreign key of a partition cannot be NOT VALID
    WHERE conrelid IN (SELECT oid FROM used)
)
SELECT nspname || '.' || relname, format('%I.%I', nspname, relname),
  coalesce((SELECT '(' || string_agg(quote_ident(attname), ', ' ORDER BY attnum) || ')' FROM pg_attribute
    WHERE attrelid = c.oid AND attnum > 0 AND NOT attisdropped AND attgenerated = ''), ''),
  CASE WHEN pg_relation_size(c.oid) > 0 THEN pg_total_relation_size(c.oid) ELSE 0 END AS bytes,
  is_needed, relkind = 'm',
  has_schema_privilege(n.oid, 'USAGE') AND has_table_privilege(c.oid, 'SELECT') AND NOT row_security_active(c.oid)
FROM (SELECT oid, bool_or(is_needed) AS is_needed FROM wanted GROUP BY oid) w
JOIN pg_class c USING (oid) JOIN pg_namespace n ON n.oid = relnamespace
WHERE relkind IN ('r', 'm') AND c.oid >= 16384
  AND NOT EXISTS (SELECT FROM pg_depend WHERE classid = 'pg_class'::regclass AND objid = c.oid AND deptype = 'e')
ORDER BY is_needed DESC, bytes, 1
