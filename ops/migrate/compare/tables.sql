-- The tables and views of the application, with their columns, unique keys and policies. Partitions follow their table.
WITH sequences AS MATERIALIZED ( -- those that a column owns or that its default uses
  SELECT used.relation, used.number, seqrelid::regclass::text AS name, seqmax
  FROM (
    SELECT refobjid, refobjsubid, objid FROM pg_depend
      WHERE classid = 'pg_class'::regclass AND refclassid = 'pg_class'::regclass AND deptype IN ('a', 'i')
    UNION SELECT adrelid, adnum, refobjid FROM pg_attrdef a JOIN pg_depend d ON d.objid = a.oid
      WHERE classid = 'pg_attrdef'::regclass AND refclassid = 'pg_class'::regclass
  ) used (relation, number, sequence) JOIN pg_sequence ON seqrelid = used.sequence
  WHERE seqincrement > 0
)
SELECT json_build_object(
  'OID', c.oid::bigint, 'Key', nspname || '.' || relname, 'HasRowSecurity', relrowsecurity,
  'Sequences', (SELECT json_agg(json_build_object('Name', s.name, 'End', seqmax, 'Column', attname, 'Number', attnum,
      'ColumnEnd', CASE atttypid WHEN 'int2'::regtype THEN 32767 WHEN 'int4'::regtype THEN 2147483647 ELSE 9223372036854775807 END)
      ORDER BY attnum)
    FROM sequences s JOIN pg_attribute a ON (attrelid, attnum) = (s.relation, s.number)
    WHERE s.relation = c.oid AND atttypid IN ('int2'::regtype, 'int4'::regtype, 'int8'::regtype, 'numeric'::regtype)),
  'Columns', (SELECT json_object_agg(attnum, quote_ident(attname)) FROM pg_attribute
    WHERE attrelid = c.oid AND attnum > 0 AND NOT attisdropped),
  'Keys', (SELECT json_agg(json_build_object('OID', indexrelid::bigint, 'Name', x.relname, 'IsDeferrable', NOT indimmediate,
      'Parts', ARRAY(SELECT pg_get_indexdef(indexrelid, n, true) FROM generate_series(1, indnkeyatts) n),
      'Condition', coalesce(pg_get_expr(indpred, indrelid, true), ''),
      'ColumnNumbers', ARRAY(SELECT n FROM unnest(indkey[0:indnkeyatts - 1]) n WHERE n > 0
        UNION SELECT refobjsubid FROM pg_depend WHERE classid = 'pg_class'::regclass AND objid = indexrelid
          AND refobjid = indrelid AND refobjsubid > 0 AND indexprs IS NOT NULL)) ORDER BY x.relname)
    FROM pg_index JOIN pg_class x ON x.oid = indexrelid WHERE indrelid = c.oid AND indisunique AND indisvalid),
  'Policies', (SELECT json_agg(json_build_object('OID', p.oid::bigint, 'Name', polname, 'IsRestrictive', NOT polpermissive,
      'Command', CASE polcmd WHEN 'r' THEN 'SELECT' WHEN 'a' THEN 'INSERT' WHEN 'w' THEN 'UPDATE' WHEN 'd' THEN 'DELETE' ELSE 'ALL' END,
      'Roles', ARRAY(SELECT rolname FROM pg_roles WHERE oid = ANY (polroles) ORDER BY 1),
      'Using', coalesce(pg_get_expr(polqual, polrelid, true), ''), 'Check', coalesce(pg_get_expr(polwithcheck, polrelid, true), ''),
      'Checksum', md5(concat_ws(' ', polroles, polqual, polwithcheck))) ORDER BY polname)
    FROM pg_policy p WHERE polrelid = c.oid))
FROM pg_class c JOIN pg_namespace n ON n.oid = relnamespace
WHERE relkind IN ('r', 'p', 'v', 'm') AND NOT relispartition AND nspname !~ '^(pg_|information_schema$)'
ORDER BY nspname, relname
