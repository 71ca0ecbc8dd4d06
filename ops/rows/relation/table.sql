-- Everything about a table that dbbot needs to find its rows again, to follow its foreign keys and to write its rows.
-- `wanted.oid` is the table. See describeTablesSQL.
WITH columns AS NOT MATERIALIZED (SELECT attrelid AS relid, attnum AS number, attname AS name FROM pg_catalog.pg_attribute),
parts AS (SELECT wanted.oid AS relid UNION SELECT relid::oid FROM pg_catalog.pg_partition_tree(wanted.oid)),
indexes AS (
    SELECT i.*, (i.indkey::int2[])[0:i.indnkeyatts - 1] AS numbers FROM pg_catalog.pg_index i
    WHERE i.indrelid = wanted.oid AND i.indisvalid AND (i.indisunique OR i.indisexclusion)),
-- Without a primary key, a unique index on NOT NULL columns identifies the rows.
key AS (
    SELECT * FROM indexes i
    WHERE indisprimary OR indisunique AND indpred IS NULL AND indexprs IS NULL
        AND NOT EXISTS (SELECT FROM pg_catalog.pg_attribute WHERE attrelid = i.indrelid AND attnum = ANY (i.numbers) AND NOT attnotnull)
    ORDER BY indisprimary DESC, indnkeyatts, numbers LIMIT 1),
foreign_keys AS (
    SELECT f.oid, f.conrelid, f.confrelid, f.conparentid, json_build_object(
        'Child', f.conrelid::bigint, 'Parent', f.confrelid::bigint, 'OnDelete', f.confdeltype::text, 'OnUpdate', f.confupdtype::text,
        'Columns', (SELECT json_agg(name ORDER BY place)
            FROM unnest(f.conkey) WITH ORDINALITY k(number, place) JOIN columns USING (number) WHERE relid = f.conrelid),
        'ParentColumns', (SELECT json_agg(name ORDER BY place)
            FROM unnest(f.confkey) WITH ORDINALITY k(number, place) JOIN columns USING (number) WHERE relid = f.confrelid),
        'IsIndexed', EXISTS (
            SELECT FROM pg_catalog.pg_index i
            WHERE i.indrelid = f.conrelid AND i.indisvalid AND i.indpred IS NULL
                AND (i.indkey::int2[])[0:least(cardinality(f.conkey), i.indnkeyatts) - 1] @> f.conkey
                AND pg_catalog.pg_index_has_property(i.indexrelid, 'index_scan') IS NOT false),
        -- PostgreSQL 14 has no confdelsetcols.
        'ClearedColumns', (SELECT json_agg(name) FROM columns WHERE relid = f.conrelid AND number = ANY (f.conkey)
            AND coalesce(nullif(to_jsonb(f)->'confdelsetcols', 'null') @> to_jsonb(number), true)),
        -- Only constant defaults, because others may run functions.
        'ClearedValuesSQL', (SELECT json_object_agg(name,
                coalesce(substring(pg_get_expr(adbin, adrelid), '^(?:[0-9]+|''[ -&(-Z_a-z0-9]*''::[a-z ]+)$'), 'NULL'))
            FROM columns LEFT JOIN pg_catalog.pg_attrdef ON adrelid = relid AND adnum = number AND f.confdeltype = 'd'
            WHERE relid = f.conrelid AND number = ANY (f.conkey))) AS description
    FROM pg_catalog.pg_constraint f WHERE f.contype = 'f' AND wanted.oid IN (f.conrelid, f.confrelid))
SELECT json_build_object(
    'OID', c.oid::bigint, 'Name', format('%I.%I', n.nspname, c.relname), 'BareName', c.relname, 'Kind', c.relkind::text,
    'RootOID', coalesce(pg_catalog.pg_partition_root(c.oid)::oid, c.oid)::bigint,
    'Parts', (SELECT json_agg(relid::bigint) FROM parts),
    'HasRowSecurity', c.relrowsecurity,
    'Schema', n.nspname,
    'Deletions', (SELECT sum(pg_catalog.pg_stat_get_tuples_deleted(relid))::bigint FROM parts),
    'EstimatedRows', c.reltuples::bigint,
    'HasInheritors', c.relkind = 'r' AND EXISTS (SELECT FROM pg_catalog.pg_inherits WHERE inhparent = c.oid),
    'IsOwned', pg_has_role(c.relowner, 'USAGE'),
    'CanRead', has_schema_privilege(n.oid, 'USAGE') AND has_table_privilege(c.oid, 'SELECT') AND NOT row_security_active(c.oid),
    'CanWrite', has_table_privilege(c.oid, 'INSERT') AND has_table_privilege(c.oid, 'UPDATE') AND has_table_privilege(c.oid, 'DELETE'),
    'Columns', (SELECT json_agg(json_build_object('Name', a.attname, 'IsAlwaysIdentity', a.attidentity = 'a', 'IsGenerated', a.attgenerated <> '',
            'IgnoresCase', t.typname = 'citext' OR t.typbasetype::regtype::text ~ '(^|[.])citext$'
                OR a.attcollation IN (SELECT oid FROM pg_catalog.pg_collation WHERE NOT collisdeterministic),
            'OperatorSchema', {operator schema}, 'IsTime', t.typcategory = 'D',
            'Number', a.attnum, 'IsNotNull', a.attnotnull OR t.typnotnull,
            'HasDefault', a.atthasdef OR a.attidentity <> '' OR t.typdefault IS NOT NULL,
            'EnumLabels', (SELECT json_agg(enumlabel) FROM pg_catalog.pg_enum WHERE enumtypid IN (t.oid, t.typelem)),
            'DeclaredType', pg_catalog.format_type(a.atttypid, a.atttypmod),
            'Type', CASE tn.nspname WHEN 'pg_catalog' THEN pg_catalog.format_type(a.atttypid, a.atttypmod)
                ELSE format('%I.%I', tn.nspname, t.typname) END) ORDER BY a.attnum)
        FROM pg_catalog.pg_attribute a JOIN pg_catalog.pg_type t ON t.oid = a.atttypid JOIN pg_catalog.pg_namespace tn ON tn.oid = t.typnamespace
        WHERE a.attrelid = c.oid AND a.attnum > 0 AND NOT a.attisdropped),
    'KeyColumns', (SELECT json_agg(name ORDER BY place)
        FROM key, unnest(key.numbers) WITH ORDINALITY k(number, place) JOIN columns USING (number) WHERE relid = c.oid),
    'Checks', (SELECT json_agg(json_build_object('Name', conname, 'IsValidated', convalidated,
            'ConditionSQL', pg_get_expr(conbin, conrelid),
            'Columns', (SELECT json_agg(name ORDER BY number) FROM columns
                WHERE relid = conrelid AND number = ANY (conkey))) ORDER BY conname)
        FROM pg_catalog.pg_constraint WHERE conrelid = c.oid AND contype = 'c'),
    'HasPrimaryKey', (SELECT indisprimary FROM key),
    'UniqueIndexes', (SELECT json_agg(json_build_object(
            'PredicateSQL', coalesce(pg_get_expr(i.indpred, i.indrelid), 'true'),
            'NullsAreEqual', to_jsonb(i)->'indnullsnotdistinct',
            'Columns', (SELECT json_agg(name) FROM columns WHERE relid = c.oid AND (number = ANY (i.numbers)
                OR number > 0 AND number IN (SELECT refobjsubid FROM pg_catalog.pg_depend
                    WHERE classid = 'pg_catalog.pg_class'::regclass AND objid = i.indexrelid AND refobjid = c.oid))),
            'Parts', (SELECT json_agg(json_build_object(
                    'ValueSQL', concat('(', pg_get_indexdef(i.indexrelid, place, false), ')',
                        (SELECT format(' COLLATE %s.%I', collnamespace::regnamespace, collname)
                        FROM pg_catalog.pg_collation WHERE oid = i.indcollation[place - 1])),
                    'OperatorSQL', coalesce((SELECT format('OPERATOR(%s.%s)', oprnamespace::regnamespace, oprname)
                        FROM pg_catalog.pg_constraint x JOIN pg_catalog.pg_operator o ON o.oid = x.conexclop[place]
                        WHERE x.conrelid = c.oid AND x.conindid = i.indexrelid),
                        (SELECT 'OPERATOR(' || {operator schema} || '.=)' FROM pg_catalog.pg_attribute a
                        WHERE a.attrelid = i.indexrelid AND a.attnum = place), '=')) ORDER BY place)
                FROM generate_series(1, i.indnkeyatts) place)) ORDER BY i.indexrelid)
        FROM indexes i WHERE i.indexrelid NOT IN (SELECT indexrelid FROM key)),
    'Triggers', (SELECT json_agg(t ORDER BY "Name") FROM (
        SELECT DISTINCT tgname AS "Name", tgtype & 28 AS "Events", tgtype & 2 <> 0 AS "RunsBefore", tgfoid::bigint AS "Function",
            (SELECT jsonb_agg(name) FROM columns WHERE relid = tgrelid AND number = ANY (tgattr::int2[])) AS "Columns"
        FROM pg_catalog.pg_trigger JOIN parts ON relid = tgrelid WHERE NOT tgisinternal AND tgenabled IN ('O', 'A')
        UNION ALL
        SELECT rulename, CASE ev_type WHEN '3' THEN 4 WHEN '4' THEN 8 ELSE 16 END, false, 0, NULL
        FROM pg_catalog.pg_rewrite WHERE ev_class = c.oid AND ev_type <> '1' AND ev_enabled IN ('O', 'A')) t),
    'DefaultFunctions', (SELECT json_agg(refobjid::bigint) FROM pg_catalog.pg_attrdef d JOIN pg_catalog.pg_depend ON objid = d.oid
        WHERE adrelid = c.oid AND classid = 'pg_catalog.pg_attrdef'::regclass AND refclassid = 'pg_catalog.pg_proc'::regclass),
    -- PostgreSQL repeats a foreign key for each partition of its other table.
    'References', (SELECT json_agg(description ORDER BY f.oid) FROM foreign_keys f JOIN pg_catalog.pg_class other ON other.oid = f.confrelid
        WHERE f.conrelid = c.oid AND (f.conparentid = 0 OR NOT other.relispartition)),
    'ReferredBy', (SELECT json_agg(description ORDER BY f.oid) FROM foreign_keys f JOIN pg_catalog.pg_class other ON other.oid = f.conrelid
        WHERE f.confrelid = c.oid AND (f.conparentid = 0 OR NOT other.relispartition)))
FROM pg_catalog.pg_class c JOIN pg_catalog.pg_namespace n ON n.oid = c.relnamespace WHERE c.oid = wanted.oid
