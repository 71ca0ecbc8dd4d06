-- The tables and views of the application, with their columns and unique keys. Partitions follow their table.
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
  'OID', c.oid::bigint, 'Key', nspname || '.' || relname,
  'Sequences', (SELECT json_agg(json_build_object('Name', s.name, 'End', seqmax, 'Column', attname, 'Number', attnum,
      'ColumnEnd', CASE atttypid WHEN 'int2'::regtype THEN 32767 WHEN 'int4'::regtype THEN 2147483647 ELSE 9223372036854775807 END)
      ORDER BY attnum)
    FROM sequences s JOIN pg_attribute a ON (attrelid, attnum) = (s.relation, s.number)
    WHERE s.relation = c.oid AND atttypid IN ('int2'::regtype, 'int4'::regtype, 'int8'::regtype, 'numeric'::regtype)),
  'StoresRows', relkind IN ('r', 'p'),
  'Columns', (SELECT json_agg(json_build_object('Number', attnum, 'Name', attname, 'SQL', quote_ident(attname), 'IsNotNull', attnotnull,
      'Type', format_type(atttypid, NULL), 'TypeOID', atttypid::bigint, 'Modifier', atttypmod,
      'EnumValues', (SELECT json_agg(enumlabel ORDER BY enumsortorder) FROM pg_enum WHERE enumtypid IN (t.oid, t.typelem)),
      'IsFilled', atthasdef OR attidentity <> '' OR typdefault IS NOT NULL OR attnotnull AND EXISTS (
        SELECT FROM pg_trigger g JOIN pg_proc f ON f.oid = tgfoid, -- 7 is BEFORE INSERT FOR EACH ROW
          concat('new\."?', regexp_replace(attname, '(\W)', '\\\1', 'g'), '\M"?') field
        WHERE tgrelid = c.oid AND tgtype & 7 = 7 AND tgenabled IN ('O', 'A')
          AND prosrc ~* format('%1$s\s*:=|(;|\m(begin|then|else))\s*%1$s\s*=|\minto\s+(strict\s+)?([\w."]+\s*,\s*)*%1$s', field)))
      ORDER BY attnum)
    FROM pg_attribute JOIN pg_type t ON t.oid = atttypid WHERE attrelid = c.oid AND attnum > 0 AND NOT attisdropped),
  'Constraints', (SELECT json_agg(json_build_object('OID', k.oid::bigint, 'Name', conname, 'ColumnNumbers', conkey,
      'Definition', replace(pg_get_constraintdef(k.oid), ' NOT VALID', '')) ORDER BY conname)
    FROM pg_constraint k WHERE conrelid = c.oid AND contype IN ('c', 'f', 'x')),
  'ViewSQL', CASE WHEN relkind = 'v' THEN pg_get_viewdef(c.oid, true) END,
  'BypassesRowSecurity', EXISTS (SELECT
    FROM pg_rewrite r JOIN pg_depend d ON d.classid = 'pg_rewrite'::regclass AND d.objid = r.oid AND d.refclassid = 'pg_class'::regclass
      JOIN pg_class source ON source.oid = d.refobjid
    WHERE r.ev_class = c.oid AND c.relkind = 'v' AND source.relrowsecurity
      AND NOT EXISTS (SELECT FROM pg_policy p JOIN pg_roles anon ON rolname = 'anon' -- everybody may read the whole table anyway
        WHERE polrelid = source.oid AND polcmd IN ('r', '*') AND polroles && ARRAY[0, anon.oid] AND pg_get_expr(polqual, polrelid) = 'true'
          AND has_table_privilege(anon.oid, source.oid, 'SELECT')
          AND NOT EXISTS (SELECT FROM pg_policy other WHERE other.polrelid = source.oid AND NOT other.polpermissive))
      AND NOT EXISTS (SELECT FROM pg_options_to_table(c.reloptions) WHERE option_name = 'security_invoker' AND option_value ~* '^(t|on|y|1)')),
  'Keys', (SELECT json_agg(json_build_object('OID', indexrelid::bigint, 'Name', x.relname, 'IsDeferrable', NOT indimmediate,
      'Parts', ARRAY(SELECT pg_get_indexdef(indexrelid, n, true) FROM generate_series(1, indnkeyatts) n),
      'Condition', coalesce(pg_get_expr(indpred, indrelid, true), ''),
      'ColumnNumbers', ARRAY(SELECT n FROM unnest(indkey[0:indnkeyatts - 1]) n WHERE n > 0
        UNION SELECT refobjsubid FROM pg_depend WHERE classid = 'pg_class'::regclass AND objid = indexrelid
          AND refobjid = indrelid AND refobjsubid > 0 AND indexprs IS NOT NULL)) ORDER BY x.relname)
    FROM pg_index JOIN pg_class x ON x.oid = indexrelid WHERE indrelid = c.oid AND indisunique AND indisvalid))
FROM pg_class c JOIN pg_namespace n ON n.oid = relnamespace
WHERE relkind IN ('r', 'p', 'v', 'm') AND NOT relispartition AND nspname !~ '^(pg_|information_schema$)'
ORDER BY nspname, relname
