-- What one role can read of some relations. It follows a WITH that defines wanted (oid, is_in_path) and reader (oid).
SELECT coalesce(json_agg(json_build_object(
  'schema', n.nspname, 'name', c.relname, 'is_in_path', w.is_in_path, 'oid', c.oid::bigint,
  'is_view', c.relkind NOT IN ('r', 'p'),
  'is_catalog', n.nspname IN ('pg_catalog', 'information_schema'),
  'is_of_application', c.oid IN ({{relations of the application}}),
  'can_use_schema', has_schema_privilege(reader.oid, n.oid, 'USAGE'),
  'has_table_grant', EXISTS (
    SELECT FROM aclexplode(c.relacl) g WHERE g.grantee = reader.oid AND g.privilege_type = 'SELECT'),
  'ancestors', (
    SELECT json_agg(json_build_object('schema', pn.nspname, 'name', p.relname))
    FROM pg_partition_ancestors(c.oid) a JOIN pg_class p ON p.oid = a.relid JOIN pg_namespace pn ON pn.oid = p.relnamespace),
  'references', (
    SELECT json_agg(json_build_object(
      'column', own.attname,
      'schema', tn.nspname,
      'name', target.relname,
      'target_column', other.attname,
      'target_columns', (
        SELECT json_agg(json_build_object('name', a.attname, 'is_text', t.typcategory IN ('S', 'U', 'A')))
        FROM pg_attribute a
        JOIN pg_type t ON t.oid = a.atttypid
        WHERE a.attrelid = target.oid AND a.attnum > 0 AND NOT a.attisdropped)))
    FROM pg_constraint k
    CROSS JOIN unnest(k.conkey, k.confkey) AS pair (own_number, other_number)
    JOIN pg_attribute own ON own.attrelid = k.conrelid AND own.attnum = pair.own_number
    JOIN pg_type own_type ON own_type.oid = own.atttypid
    JOIN pg_attribute other ON other.attrelid = k.confrelid AND other.attnum = pair.other_number
    JOIN pg_class target ON target.oid = k.confrelid
    JOIN pg_namespace tn ON tn.oid = target.relnamespace
    WHERE k.conrelid = c.oid AND k.contype = 'f' AND NOT target.relispartition
      AND own_type.typcategory IN ('S', 'U', 'A')),
  'columns', (
    SELECT json_agg(json_build_object(
      'name', a.attname, 'number', a.attnum,
      'is_text', t.typcategory IN ('S', 'U', 'A'),
      'is_number', t.typcategory = 'N',
      'is_search_column', t.oid = 'tsvector'::regtype,
      'sources', CASE WHEN a.attgenerated <> '' THEN (
        SELECT json_agg(source.attname) FROM pg_attrdef d CROSS JOIN regexp_matches(d.adbin::text, ':varattno (\d+)', 'g') used
        JOIN pg_attribute source ON source.attrelid = d.adrelid AND source.attnum = used[1]::int
        WHERE d.adrelid = c.oid AND d.adnum = a.attnum) END,
      'is_readable', has_column_privilege(reader.oid, c.oid, a.attnum, 'SELECT'),
      'has_grant', EXISTS (
        SELECT FROM aclexplode(a.attacl) g WHERE g.grantee = reader.oid AND g.privilege_type = 'SELECT')
    ) ORDER BY a.attnum)
    FROM pg_attribute a JOIN pg_type t ON t.oid = a.atttypid
    WHERE a.attrelid = c.oid AND a.attnum > 0 AND NOT a.attisdropped)
) ORDER BY n.nspname, c.relname), '[]')
FROM wanted w JOIN pg_class c ON c.oid = w.oid JOIN pg_namespace n ON n.oid = c.relnamespace, reader
