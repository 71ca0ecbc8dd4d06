-- How much of their range the sequences have used that can run out of values. These are mostly the sequences of integer
-- columns. The limit can also be an integer column of another table that refers to these values. Reading a sequence locks it
-- until the end of the transaction, so only the sequences of the tables with the most inserted rows are read.
WITH owned AS MATERIALIZED (
  SELECT seqrelid AS sequence, refobjid AS relation, refobjsubid AS number FROM pg_sequence JOIN pg_depend ON objid = seqrelid
  WHERE classid = 'pg_class'::regclass AND refclassid = 'pg_class'::regclass AND deptype IN ('a', 'i') AND refobjsubid > 0),
used AS MATERIALIZED (
  SELECT * FROM owned
  UNION ALL SELECT d.refobjid, a.adrelid, a.adnum FROM pg_attrdef a
    JOIN pg_depend d ON d.classid = 'pg_attrdef'::regclass AND d.objid = a.oid AND d.refclassid = 'pg_class'::regclass
    WHERE d.refobjid <> a.adrelid AND d.refobjid NOT IN (SELECT sequence FROM owned)),
holding AS MATERIALIZED (
  SELECT sequence, relation, number, false AS refers FROM used
  UNION SELECT u.sequence, c.conrelid, c.conkey[array_position(c.confkey, u.number::int2)], true FROM used u
    JOIN pg_constraint c ON c.contype = 'f' AND c.confrelid = u.relation AND u.number = ANY (c.confkey)),
narrow AS MATERIALIZED (
  SELECT s.seqrelid AS oid, max(pg_stat_get_tuples_inserted(u.relation)) AS rows,
    least(min(s.seqmax), min(CASE a.atttypid WHEN 'int2'::regtype THEN 32767 WHEN 'int4'::regtype THEN 2147483647 END)) AS most
  FROM pg_sequence s LEFT JOIN holding u ON u.sequence = s.seqrelid LEFT JOIN pg_attribute a ON a.attrelid = u.relation AND a.attnum = u.number
  WHERE s.seqincrement > 0 AND NOT s.seqcycle GROUP BY 1),
chosen AS MATERIALIZED (
  SELECT c.oid, n.nspname, most FROM narrow JOIN pg_class c ON c.oid = narrow.oid JOIN pg_namespace n ON n.oid = c.relnamespace
  WHERE most <= 2147483647 AND c.relpersistence = 'p' AND {{people's schemas}} ORDER BY rows DESC NULLS LAST, c.oid LIMIT 500),
place AS MATERIALIZED (
  SELECT oid, nspname, open, 100.0 * CASE WHEN open THEN pg_sequence_last_value(oid) END / most AS used
  FROM (SELECT oid, nspname, most, has_sequence_privilege(oid, 'SELECT, USAGE') AS open FROM chosen) c)
SELECT json_build_object(
  'ending', (SELECT count(*) FROM narrow WHERE most <= 2147483647),
  'hidden', (SELECT count(*) FROM place WHERE NOT open),
  'schemas', (SELECT (array_agg(DISTINCT quote_ident(nspname)))[:5] FROM place WHERE NOT open),
  'fullest', (SELECT coalesce(json_agg(t), '[]') FROM (
    SELECT p.oid::regclass::text AS name, round(used, 1) AS used,
      CASE WHEN w.attname IS NOT NULL THEN format('ALTER TABLE %s ALTER COLUMN %I TYPE bigint', w.relation::regclass, w.attname) END AS widen,
      CASE WHEN w.refers THEN format('%s.%I', w.relation::regclass, w.attname) END AS refers
    FROM place p LEFT JOIN LATERAL (
      SELECT * FROM holding h JOIN pg_attribute a ON a.attrelid = h.relation AND a.attnum = h.number
      WHERE h.sequence = p.oid AND a.atttypid IN ('int2'::regtype, 'int4'::regtype) ORDER BY a.atttypid::int, h.refers LIMIT 1) w ON true
    WHERE used IS NOT NULL ORDER BY used DESC, 1 LIMIT 100) t))
