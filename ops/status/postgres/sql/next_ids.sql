-- Sequences whose next value already exists in their table, so that the next INSERT fails. Only columns with a unique index of
-- their own count, so each check is two index lookups. $1 is how many tables are checked, those with the most inserted rows.
-- Tables that are locked would make the query wait, and row security could run somebody's code, so these are left out. So are
-- the tables that this role may not read. query_to_xml runs one statement for all tables. Its result is hexadecimal, so that
-- XML needs no escapes.
WITH locked AS MATERIALIZED (SELECT relation FROM pg_locks WHERE mode = 'AccessExclusiveLock'),
used AS MATERIALIZED (
  SELECT objid AS sequence, refobjid AS relation, refobjsubid AS number FROM pg_depend
  WHERE classid = 'pg_class'::regclass AND refclassid = 'pg_class'::regclass AND deptype = 'i' AND refobjsubid > 0
  UNION ALL SELECT d.refobjid, a.adrelid, a.adnum FROM pg_attrdef a
    JOIN pg_depend d ON d.classid = 'pg_attrdef'::regclass AND d.objid = a.oid AND d.refclassid = 'pg_class'::regclass AND d.refobjid <> a.adrelid),
numbered AS MATERIALIZED (
  SELECT s.seqrelid::regclass AS sequence, t.oid::regclass AS relation, quote_ident(a.attname) AS name, s.seqincrement AS step
  FROM used u JOIN pg_sequence s ON s.seqrelid = u.sequence
  JOIN pg_class t ON t.oid = u.relation AND t.relkind = 'r' AND t.relpersistence <> 't'
  JOIN pg_attribute a ON a.attrelid = t.oid AND a.attnum = u.number AND a.atttypid IN ('int2'::regtype, 'int4'::regtype, 'int8'::regtype)
  WHERE s.seqincrement > 0 AND t.oid NOT IN (SELECT relation FROM locked WHERE relation IS NOT NULL) AND NOT row_security_active(t.oid)
    AND EXISTS (SELECT FROM pg_index i WHERE i.indrelid = t.oid AND i.indisunique AND i.indisvalid AND i.indnkeyatts = 1 AND i.indkey[0] = a.attnum AND i.indpred IS NULL)
    AND has_schema_privilege(t.relnamespace, 'USAGE') AND has_table_privilege(t.oid, 'SELECT') AND has_sequence_privilege(s.seqrelid, 'SELECT')
  ORDER BY pg_stat_get_tuples_inserted(t.oid) DESC, t.oid LIMIT $1::int),
statement AS MATERIALIZED (
  SELECT string_agg(format('SELECT %L AS sequence, %L AS relation, %L AS name, s.is_called FROM %s s
    WHERE EXISTS (SELECT FROM ONLY %s WHERE %s = s.last_value + CASE WHEN s.is_called THEN %s ELSE 0 END)',
    sequence, relation, name, sequence, relation, name, step), ' UNION ALL ') AS text FROM numbered),
taken AS MATERIALIZED (
  SELECT * FROM statement, LATERAL json_to_recordset(convert_from(decode(substring(query_to_xml(format(
    'SELECT encode(convert_to(coalesce(json_agg(t), ''[]'')::text, ''UTF8''), ''hex'') AS json FROM (%s) t', text),
    false, true, '')::text FROM '<json>(.*)</json>'), 'hex'), 'UTF8')::json)
    AS r (sequence text, relation text, name text, is_called boolean)
  WHERE text IS NOT NULL)
SELECT json_build_object('count', count(*), 'first', (array_agg(sequence ORDER BY sequence))[:10],
  'is_any_used', coalesce(bool_or(is_called), false),
  'mends', (array_agg(format('SELECT setval(%L, (SELECT max(%s) FROM %s))', sequence, name, relation) ORDER BY sequence))[:10])
FROM taken
