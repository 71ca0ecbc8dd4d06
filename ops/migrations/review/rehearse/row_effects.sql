-- The tables with the keys in $1 or the OIDs in $2, and their stored columns. A value of an enum keeps its checksum if
-- its label changes. Generated columns only follow the others. Unlike json, jsonb cannot hold the character 0.
SELECT json_agg(json_build_object(
    'OID', c.oid::bigint,
    'PartOIDs', ARRAY(SELECT c.oid::bigint UNION SELECT relid::bigint FROM pg_partition_tree(c.oid)),
    'Key', nspname || '.' || relname,
    'FromSQL', CASE relkind WHEN 'r' THEN 'ONLY ' ELSE '' END || format('%I.%I', nspname, relname),
    'Columns', (
      SELECT json_agg(json_build_object(
          'Number', attnum,
          'Name', attname,
          'Type', atttypid || ' ' || atttypmod,
          'ChecksumSQL', format(
            CASE typtype
              WHEN 'e' THEN 'coalesce(hashenum(%I), 0)'
              ELSE 'coalesce(hashtext(%I::text COLLATE "C"), 0)'
            END,
            attname),
          'InitialChecksumSQL', format(
            CASE
              WHEN NOT atthasmissing OR typtype = 'd' THEN '0' -- a domain may refuse the value by now
              WHEN typtype = 'e' THEN 'hashenum(%L::%s)'
              ELSE 'hashtext(%L::%s::text COLLATE "C")'
            END,
            array_to_string(attmissingval, ''), format_type(atttypid, atttypmod)),
          'LabelChecksums', (
            SELECT json_object_agg(hashoid(e.oid), hashtext(enumlabel::text COLLATE "C"))
            FROM pg_enum e
            WHERE enumtypid = atttypid),
          'EmptyChecksums', 0 || ARRAY(
            SELECT hashtext(unnest(CASE
              WHEN typoutput IN ('json_out'::regproc, 'jsonb_out'::regproc) THEN ARRAY['null', '{}', '[]']
              WHEN typcategory = 'A' THEN ARRAY['{}']
              WHEN typcategory = 'S' THEN ARRAY['']
            END))),
          'DocumentSQL', format(
            CASE typoutput
              WHEN 'jsonb_out'::regproc THEN '%I::jsonb'
              WHEN 'json_out'::regproc THEN $$replace(%I::text, E'\\u0000', E'\\u0001')::jsonb$$
            END,
            attname),
          'IsKey', EXISTS (
            SELECT FROM pg_constraint WHERE conrelid = c.oid AND contype = 'p' AND attnum = ANY (conkey)),
          'IsDocument', typname IN ('json', 'jsonb')) ORDER BY attnum)
      FROM pg_attribute
      JOIN pg_type t ON t.oid = atttypid
      WHERE attrelid = c.oid AND attnum > 0 AND attgenerated = '')) ORDER BY nspname, relname)
FROM pg_class c
JOIN pg_namespace n ON n.oid = relnamespace
WHERE relkind IN ('r', 'p')
  AND (c.oid = ANY ($2::oid[]) OR c.oid IN (
    SELECT coalesce(pg_partition_root(named.oid), named.oid)
    FROM pg_class named
    JOIN pg_namespace ON pg_namespace.oid = named.relnamespace
    WHERE pg_namespace.nspname || '.' || named.relname = ANY ($1::text[])))
