-- name: columns
SELECT attrelid AS table_oid,
       attnum AS number,
       attname AS name,
       quote_ident(attname) AS sql_name,
       format_type(atttypid, atttypmod) AS type,
       (SELECT nspname || '.' || typname
        FROM pg_type t JOIN pg_namespace n ON n.oid = typnamespace
        WHERE t.oid = atttypid) AS type_key,
       atttypid::bigint AS type_oid,
       atttypmod AS modifier,
       attnotnull AS is_not_null,
       atthasdef AS has_default,
       attidentity <> '' AS is_identity
FROM pg_attribute
WHERE attrelid = parent.oid AND attnum > 0 AND NOT attisdropped
ORDER BY attnum;

-- name: column_planning
-- OFFSET keeps PostgreSQL from reading the statistics of all tables.
SELECT (SELECT collname FROM pg_collation WHERE oid = attcollation AND attcollation <> typcollation) AS collation,
       (NOT attnotnull OR atthasmissing) AND NOT EXISTS (
         SELECT FROM pg_stats s
         WHERE (s.schemaname, s.tablename, s.attname) = (nspname, relname, a.attname)
         OFFSET 0) AS is_unanalyzed
FROM pg_attribute a
JOIN pg_type t ON t.oid = atttypid
JOIN pg_class c ON c.oid = attrelid
JOIN pg_namespace n ON n.oid = relnamespace
WHERE attrelid = parent.table_oid AND attnum = parent.number;

-- name: column_values
-- May wait for a lock.
-- A trigger fills a column with "NEW.x :=", with "NEW.x =" at the start of a statement, or with "INTO NEW.x".
-- The bits of 7 mean BEFORE INSERT FOR EACH ROW.
WITH filling_triggers AS (
  SELECT FROM pg_trigger
  JOIN pg_proc p ON p.oid = tgfoid
  CROSS JOIN concat('new\."?', regexp_replace(parent.name, '(\W)', '\\\1', 'g'), '\M"?') field
  WHERE tgrelid = parent.table_oid AND tgtype & 7 = 7 AND tgenabled IN ('O', 'A')
    AND strpos(lower(prosrc), lower(parent.name::text)) > 0 -- much quicker than compiling the pattern
    AND prosrc ~* concat_ws('|',
      field || '\s*:=',
      '(;|\m(begin|then|else))\s*' || field || '\s*=',
      '\minto\s+(strict\s+)?([\w."]+\s*,\s*)*' || field)
)
SELECT format_type(t.oid, NULL) AS bare_type,
       format_type(nullif(t.typbasetype, 0), NULL) AS base_type,
       (SELECT array_agg(enumlabel ORDER BY enumsortorder)
        FROM pg_enum
        WHERE t.typcategory IN ('E', 'A') AND enumtypid IN (t.oid, t.typelem)) AS enum_values,
       coalesce((SELECT pg_get_expr(adbin, adrelid)
                 FROM pg_attrdef
                 WHERE parent.has_default AND adrelid = parent.table_oid AND adnum = parent.number),
                pg_get_expr(typdefaultbin, 0)) AS default_sql,
       EXISTS (SELECT FROM filling_triggers) AS is_set_by_trigger,
       parent.has_default OR parent.is_identity OR typdefault IS NOT NULL
         OR parent.is_not_null AND EXISTS (SELECT FROM filling_triggers) AS is_filled
FROM pg_type t
WHERE t.oid = parent.type_oid;

-- name: sequences
-- With joins instead of subqueries, PostgreSQL may read all defaults and sequences again for each column.
WITH links (oid, is_owned) AS (
  SELECT objid, true
  FROM pg_depend
  WHERE refclassid = 'pg_class'::regclass AND refobjid = parent.table_oid AND refobjsubid = parent.number
    AND classid = 'pg_class'::regclass AND deptype IN ('a', 'i')
  UNION ALL
  SELECT refobjid, false
  FROM pg_depend
  WHERE parent.has_default AND classid = 'pg_attrdef'::regclass AND refclassid = 'pg_class'::regclass
    AND objid = (SELECT oid FROM pg_attrdef WHERE adrelid = parent.table_oid AND adnum = parent.number)
)
SELECT seqrelid::bigint AS oid,
       (SELECT nspname || '.' || relname
        FROM pg_class c JOIN pg_namespace n ON n.oid = relnamespace
        WHERE c.oid = seqrelid) AS key,
       seqrelid::regclass AS sql_name,
       seqmax AS max_value,
       seqincrement > 0 AS is_ascending,
       bool_or(is_owned) AS is_owned,
       bool_or(NOT is_owned) AS is_in_default
FROM links, LATERAL (SELECT * FROM pg_sequence WHERE seqrelid = links.oid LIMIT 1) sequence
GROUP BY seqrelid, seqmax, seqincrement
ORDER BY key;
