-- Everything about a table that dbbot needs to find its rows again and to restore them.
SELECT json_build_object(
    'Name', format('%I.%I', n.nspname, c.relname), 'Kind', c.relkind::text,
    'Inherited', c.relkind = 'r' AND EXISTS (SELECT FROM pg_catalog.pg_inherits WHERE inhparent = c.oid),
    'Columns', (SELECT json_agg(json_build_object('Name', a.attname, 'Fixed', a.attidentity = 'a',
            'Type', CASE WHEN tn.nspname = 'pg_catalog' THEN pg_catalog.format_type(a.atttypid, a.atttypmod) ELSE format('%I.%I', tn.nspname, t.typname) END) ORDER BY a.attnum)
        FROM pg_catalog.pg_attribute a JOIN pg_catalog.pg_type t ON t.oid = a.atttypid JOIN pg_catalog.pg_namespace tn ON tn.oid = t.typnamespace
        WHERE a.attrelid = c.oid AND a.attnum > 0 AND NOT a.attisdropped AND a.attgenerated = ''),
    'Key', (SELECT json_agg(a.attname ORDER BY k.place) FROM pg_catalog.pg_index i, unnest(i.indkey) WITH ORDINALITY k(number, place), pg_catalog.pg_attribute a
        WHERE i.indrelid = c.oid AND i.indisprimary AND a.attrelid = c.oid AND a.attnum = k.number),
    'Triggers', (SELECT json_agg(tgname ORDER BY tgname) FROM pg_catalog.pg_trigger WHERE tgrelid = c.oid AND NOT tgisinternal AND tgenabled IN ('O', 'A')),
    'ForeignKeys', (SELECT json_agg(json_build_object('Parent', format('%I.%I', pn.nspname, p.relname),
            'Columns', (SELECT json_agg(attname ORDER BY place) FROM unnest(f.conkey) WITH ORDINALITY k(number, place) JOIN pg_catalog.pg_attribute ON attrelid = f.conrelid AND attnum = number),
            'To', (SELECT json_agg(attname ORDER BY place) FROM unnest(f.confkey) WITH ORDINALITY k(number, place) JOIN pg_catalog.pg_attribute ON attrelid = f.confrelid AND attnum = number),
            'CanReadParent', has_schema_privilege(pn.oid, 'USAGE') AND has_table_privilege(p.oid, 'SELECT') AND NOT row_security_active(p.oid)) ORDER BY f.oid)
        FROM pg_catalog.pg_constraint f JOIN pg_catalog.pg_class p ON p.oid = f.confrelid JOIN pg_catalog.pg_namespace pn ON pn.oid = p.relnamespace
        WHERE f.conrelid = c.oid AND f.contype = 'f' AND (f.conparentid = 0 OR NOT p.relispartition)),
    'Cascades', (SELECT json_agg(json_build_object('Table', f.conrelid::bigint, 'Deletes', f.confdeltype = 'c', 'Stops', f.confdeltype IN ('a', 'r'),
            -- Only constant defaults, because others may run functions.
            'Cleared', (SELECT json_agg(coalesce(substring(pg_get_expr(adbin, adrelid), '^(?:[0-9]+|''[ -&(-Z_a-z]*''::[a-z ]+)$'), 'NULL') ORDER BY place)
                FROM unnest(f.conkey) WITH ORDINALITY k(number, place) LEFT JOIN pg_catalog.pg_attrdef ON adrelid = f.conrelid AND adnum = number AND f.confdeltype = 'd'),
            'Name', format('%s.%I', child.relnamespace::regnamespace, child.relname),
            'Columns', (SELECT json_agg(attname ORDER BY place) FROM unnest(f.conkey) WITH ORDINALITY k(number, place) JOIN pg_catalog.pg_attribute ON attrelid = f.conrelid AND attnum = number),
            'To', (SELECT json_agg(attname ORDER BY place) FROM unnest(f.confkey) WITH ORDINALITY k(number, place) JOIN pg_catalog.pg_attribute ON attrelid = f.confrelid AND attnum = number)) ORDER BY f.oid)
        FROM pg_catalog.pg_constraint f JOIN pg_catalog.pg_class child ON child.oid = f.conrelid
        WHERE f.contype = 'f' AND f.confrelid = c.oid AND (f.conparentid = 0 OR NOT child.relispartition)))
FROM pg_catalog.pg_class c JOIN pg_catalog.pg_namespace n ON n.oid = c.relnamespace WHERE c.oid = $1::bigint::oid
