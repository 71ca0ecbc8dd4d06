-- For each unique column that a sequence fills: the rows with a number that the sequence has yet to return. It omits
-- empty tables, what the role cannot read, and defaults that compute with the number.
WITH links (table_oid, number, sequence_oid, expression) AS (
  SELECT refobjid, refobjsubid, objid, NULL::pg_node_tree
  FROM pg_depend
  WHERE classid = 'pg_class'::regclass AND refclassid = 'pg_class'::regclass AND deptype = 'i' AND refobjsubid > 0
  UNION ALL
  SELECT adrelid, adnum, refobjid, adbin
  FROM pg_depend, LATERAL (SELECT * FROM pg_attrdef WHERE oid = objid LIMIT 1) d
  WHERE classid = 'pg_attrdef'::regclass AND refclassid = 'pg_class'::regclass AND refobjsubid = 0
), filled AS MATERIALIZED (
  SELECT links.*, relnamespace, relname, s.*
  FROM links,
    LATERAL (SELECT * FROM pg_class WHERE oid = table_oid LIMIT 1) c,
    LATERAL (SELECT * FROM pg_sequence WHERE seqrelid = sequence_oid LIMIT 1) s
  WHERE NOT relispartition AND relpersistence <> 't' AND (relkind = 'p' OR pg_relation_size(table_oid) > 0)
)
SELECT json_agg(json_build_object(
    'ID', concat_ws(' ', table_oid, number, sequence_oid),
    'Table', nspname || '.' || relname,
    'Column', attname,
    'NameSQL', sequence_oid::regclass,
    'IsDescending', seqincrement < 0,
    'Rows', (xpath('/table/row/count/text()', query_to_xml(format(
      'SELECT count(*) FROM %1$s t, (SELECT last_value::numeric + is_called::int * %4$s AS next FROM %3$s) s
       WHERE t.%2$I BETWEEN %5$s AND %6$s AND (t.%2$I - s.next) * %4$s >= 0 AND mod(t.%2$I - s.next, %4$s) = 0',
      table_oid::regclass, attname, sequence_oid::regclass, seqincrement, seqmin, seqmax),
      false, false, '')))[1]::text::bigint) ORDER BY nspname, relname, number)
FROM filled
JOIN pg_namespace n ON n.oid = relnamespace
JOIN pg_attribute ON attrelid = table_oid AND attnum = number
WHERE atttypid = ANY ('{int2,int4,int8,numeric}'::regtype[])
  AND (expression IS NULL
    OR pg_get_expr(expression, table_oid) = format('nextval(%L::regclass)', sequence_oid::regclass))
  AND EXISTS (
    SELECT FROM pg_index WHERE indrelid = table_oid AND indisunique AND indnkeyatts = 1 AND indkey[0] = number)
  AND NOT EXISTS (
    SELECT FROM pg_class c
    WHERE c.oid IN (table_oid, sequence_oid) AND (row_security_active(c.oid)
      OR NOT has_table_privilege(c.oid, 'SELECT') OR NOT has_schema_privilege(c.relnamespace, 'USAGE')))
