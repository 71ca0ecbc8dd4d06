-- Each object and each of its properties, with the SQL that creates and drops it. The columns are those of Object.
-- An object without such SQL is only compared. Stored reverses have keys and sums, so a change needs a new version of
-- their records. The result does not depend on the name of the current role.
WITH /* dbbot */ members AS MATERIALIZED (
  SELECT classid, objid, refobjid AS extension FROM pg_depend WHERE deptype = 'e'
), schemas AS MATERIALIZED (
  SELECT *, quote_ident(nspname) AS name FROM pg_namespace
  WHERE nspname NOT LIKE 'pg\_%' AND nspname NOT IN ('information_schema', {own schemas})
), holders AS MATERIALIZED ( -- an index or a column's sequence is read with its table
  SELECT c.oid, c.xmin AS version, coalesce(indrelid, refobjid, c.oid) AS holder
  FROM pg_class c LEFT JOIN pg_index ON indexrelid = c.oid
    LEFT JOIN pg_depend ON relkind = 'S' AND (classid, objid) = (c.tableoid, c.oid) AND deptype IN ('a', 'i')
      AND refobjsubid > 0
  WHERE relnamespace IN (SELECT oid FROM schemas)
), all_relations AS MATERIALIZED (
  SELECT c.*, s.name AS schema, named.name, word || ' ' || named.name AS key,
    relkind = 'c' OR holder IN (SELECT holder FROM holders WHERE {is read}) AS is_read
  FROM pg_class c JOIN holders USING (oid) JOIN schemas s ON s.oid = relnamespace,
    LATERAL (SELECT s.name || '.' || quote_ident(relname) AS name,
      CASE relkind WHEN 'v' THEN 'VIEW' WHEN 'm' THEN 'MATERIALIZED VIEW' WHEN 'S' THEN 'SEQUENCE' WHEN 'c' THEN 'TYPE'
        WHEN 'f' THEN 'FOREIGN TABLE' ELSE 'TABLE' END AS word) named
  WHERE relkind NOT IN ('i', 'I') AND c.oid NOT IN ({records})
    AND c.oid NOT IN (SELECT objid FROM members WHERE classid = 'pg_class'::regclass)
), relations AS MATERIALIZED (
  SELECT * FROM all_relations WHERE is_read
), columns AS MATERIALIZED (
  SELECT attrelid, attnum, attname, attnotnull, attidentity, attgenerated, attislocal, attacl, relkind, relowner,
    r.name AS table_name, r.key AS parent, 'COLUMN ' || r.name || '.' || quote_ident(attname) AS key,
    format('ALTER TABLE %s ALTER COLUMN %I ', r.name, attname) AS alter_sql,
    format_type(atttypid, atttypmod) AS type, CASE typcategory WHEN 'A' THEN typelem ELSE atttypid END AS element,
    typcategory = 'A' AS is_array, d.oid AS default_oid, {operator schema} AS operator_schema,
    CASE attgenerated WHEN '' THEN pg_get_expr(adbin, adrelid) END AS default_sql,
    concat(quote_ident(attname), ' ', format_type(atttypid, atttypmod),
      ' COLLATE ' || nullif(attcollation, typcollation)::regcollation,
      CASE WHEN attgenerated <> '' THEN format(' GENERATED ALWAYS AS (%s) %s', pg_get_expr(adbin, adrelid),
        CASE attgenerated WHEN 's' THEN 'STORED' ELSE 'VIRTUAL' END) END) AS declaration,
    concat(nullif(attstorage, typstorage), attcompression, nullif(attstattarget, -1), attoptions) AS tuning
  FROM pg_attribute JOIN relations r ON r.oid = attrelid JOIN pg_type t ON t.oid = atttypid
    LEFT JOIN pg_attrdef d ON (adrelid, adnum) = (attrelid, attnum)
  WHERE attnum > 0 AND NOT attisdropped AND relkind <> 'S' AND NOT starts_with(attname, '{temporary prefix}')
), declarations AS MATERIALIZED (
  SELECT attrelid, string_agg(concat(E'\n  ', declaration, ' DEFAULT ' || default_sql,
    CASE WHEN attnotnull THEN ' NOT NULL' END), ',' ORDER BY attnum) AS list
  FROM columns WHERE attislocal GROUP BY attrelid
), sequences AS MATERIALIZED (
  SELECT r.*, seqtypid::regtype AS type, deptype, refobjid, refobjsubid,
    format('INCREMENT BY %s MINVALUE %s MAXVALUE %s START WITH %s CACHE %s %sCYCLE',
      seqincrement, seqmin, seqmax, seqstart, seqcache, CASE WHEN NOT seqcycle THEN 'NO ' END) AS options
  FROM pg_sequence JOIN relations r ON r.oid = seqrelid
    LEFT JOIN pg_depend ON classid = 'pg_class'::regclass AND objid = seqrelid AND deptype IN ('a', 'i')
      AND refobjsubid > 0
), types AS MATERIALIZED (
  SELECT t.*, s.name AS schema, t.oid::regtype::text AS name,
    CASE typtype WHEN 'd' THEN 'DOMAIN ' ELSE 'TYPE ' END || t.oid::regtype AS key
  FROM pg_type t JOIN schemas s ON s.oid = typnamespace
  WHERE (typtype IN ('d', 'e', 'r') OR typrelid IN (SELECT oid FROM relations WHERE relkind = 'c'))
    AND t.oid NOT IN (SELECT objid FROM members WHERE classid = 'pg_type'::regclass)

-- Objects with a name. The key is the object as DROP and COMMENT write it. rename_sql lacks the new name.
), named (class, oid, number, kind, key, parent, name, rename_sql, owner, acl, definition, create_sql, drop_sql, facts)
AS MATERIALIZED (
  SELECT 'pg_namespace'::regclass, oid, 0, 'schema', 'SCHEMA ' || name, '', name, NULL::text, nspowner,
    coalesce(nspacl, acldefault('n', nspowner)), NULL::text, 'CREATE SCHEMA ' || name, NULL::text, NULL::json
  FROM schemas WHERE oid NOT IN (SELECT objid FROM members WHERE classid = 'pg_namespace'::regclass)

  UNION ALL SELECT tableoid, oid, 0, 'extension', 'EXTENSION ' || quote_ident(extname), '', '', NULL, NULL, NULL,
    extversion || extnamespace::regnamespace, '', NULL, NULL
  FROM pg_extension

  UNION ALL SELECT 'pg_class'::regclass, r.oid, 0, 'table', key, '', quote_ident(relname), NULL, relowner, relacl,
    concat_ws(' ', relkind, relpersistence, relam, reltablespace, reloftype, parents, bound, partitioning),
    CASE WHEN relkind = 'f' THEN '' ELSE concat('CREATE ', CASE relpersistence WHEN 'u' THEN 'UNLOGGED ' END, key,
      CASE WHEN relispartition THEN format(' PARTITION OF %s %s', parents, bound)
        ELSE concat(' (', list, E'\n)', ' INHERITS (' || parents || ')') END, ' PARTITION BY ' || partitioning) END,
    NULL, json_build_object('Schema', schema, 'Table', name, 'HasRows', relkind = 'r', 'FileNode', relfilenode::bigint,
      'IsOwned', relowner NOT IN ({provider roles}) AND r.relnamespace IN ({schemas}))
  FROM relations r LEFT JOIN declarations ON attrelid = r.oid,
    LATERAL (SELECT pg_get_expr(relpartbound, r.oid) AS bound, pg_get_partkeydef(r.oid) AS partitioning,
      (SELECT string_agg(inhparent::regclass::text, ', ' ORDER BY inhseqno) FROM pg_inherits WHERE inhrelid = r.oid)
        AS parents) inheritance
  WHERE relkind IN ('r', 'p', 'f')

  UNION ALL SELECT 'pg_class'::regclass, attrelid, attnum, CASE WHEN is_own THEN 'column' ELSE 'other' END, key, parent,
    quote_ident(attname), format('ALTER TABLE %s RENAME COLUMN %I TO ', table_name, attname),
    NULL, attacl, declaration,
    CASE WHEN is_own THEN format('ALTER TABLE %s ADD COLUMN %s', table_name, declaration) ELSE '' END,
    CASE WHEN is_own THEN format('ALTER TABLE %s DROP COLUMN %I', table_name, attname) ELSE '' END,
    json_build_object('Table', table_name, 'Type', type, 'ElementOID', element::bigint, 'IsArray', is_array,
      'IsGenerated', attgenerated <> '', 'IsRequired', attnotnull, 'DefaultSQL', default_sql,
      'OperatorSchema', operator_schema)
  FROM columns, LATERAL (SELECT attislocal AND relkind IN ('r', 'p') AS is_own) origin

  UNION ALL SELECT 'pg_class'::regclass, oid, 0, 'view', key, '', quote_ident(relname), NULL, relowner, relacl, NULL,
    concat('CREATE ', key, ' WITH (' || array_to_string(reloptions, ', ') || ')', E' AS\n',
      rtrim(pg_get_viewdef(oid), ';')), NULL, json_build_object('Schema', schema)
  FROM relations WHERE relkind IN ('v', 'm')

  UNION ALL SELECT 'pg_class'::regclass, oid, 0, 'sequence', key, '', quote_ident(relname), NULL,
    CASE WHEN deptype IS NULL THEN relowner END, relacl, concat(type, options, relpersistence),
    CASE deptype WHEN 'i' THEN '' ELSE format('CREATE %s AS %s %s', key, type, options) END,
    CASE deptype WHEN 'i' THEN '' END,
    json_build_object('Schema', CASE WHEN deptype IS NULL THEN schema END, 'Table', name, 'IsGenerated', deptype = 'i',
      'ReplaceSQL', format('ALTER %s AS %s %s', key, type, options))
  FROM sequences

  UNION ALL SELECT 'pg_type'::regclass, t.oid, 0, CASE typtype WHEN 'e' THEN 'enum' ELSE 'type' END, key, '',
    quote_ident(typname), NULL, typowner, coalesce(typacl, acldefault('T', typowner)), NULL,
    CASE typtype
      WHEN 'e' THEN format('CREATE %s AS ENUM (%s)', key, (SELECT string_agg(quote_literal(enumlabel), ', '
        ORDER BY enumsortorder) FROM pg_enum WHERE enumtypid = t.oid))
      WHEN 'c' THEN format(E'CREATE %s AS (%s\n)', key, (SELECT list FROM declarations WHERE attrelid = typrelid))
      WHEN 'd' THEN concat('CREATE ', key, ' AS ', format_type(typbasetype, typtypmod),
        ' COLLATE ' || nullif(nullif(typcollation, 0), 100)::regcollation,
        ' DEFAULT ' || pg_get_expr(typdefaultbin, 0), CASE WHEN typnotnull THEN ' NOT NULL' END)
      ELSE '' END, NULL, json_build_object('Schema', schema, 'Type', name)
  FROM types t

  UNION ALL SELECT e.tableoid, e.oid, 0, 'enum value', format('VALUE %L OF %s', enumlabel, name), key,
    quote_literal(enumlabel), format('ALTER %s RENAME VALUE %L TO ', key, enumlabel), NULL, NULL, NULL, '', '', NULL
  FROM pg_enum e JOIN types t ON t.oid = enumtypid

  UNION ALL SELECT p.tableoid, p.oid, 0, 'function',
    CASE prokind WHEN 'p' THEN 'PROCEDURE ' WHEN 'a' THEN 'AGGREGATE ' ELSE 'FUNCTION ' END || p.oid::regprocedure, '',
    quote_ident(proname), NULL, proowner, coalesce(proacl, acldefault('f', proowner)), NULL, source, NULL,
    json_build_object('Schema', s.name, 'IsReplaceable', true,
      'Head', concat(pg_get_function_arguments(p.oid), ' ', pg_get_function_result(p.oid)))
  FROM pg_proc p JOIN schemas s ON s.oid = pronamespace,
    LATERAL (SELECT CASE prokind WHEN 'a' THEN '' ELSE rtrim(pg_get_functiondef(p.oid), E'\n') END AS source) code
  WHERE p.oid NOT IN (SELECT objid FROM members WHERE classid = 'pg_proc'::regclass)

  -- PostgreSQL creates the constraints of partitions by itself, and from version 18 on those for NOT NULL.
  UNION ALL SELECT c.tableoid, c.oid, 0,
    CASE WHEN NOT is_own THEN 'other' WHEN contype = 'f' THEN 'foreign key' ELSE 'constraint' END,
    format('CONSTRAINT %I ON %s', conname, coalesce(r.name, t.key)), holder, quote_ident(conname),
    format('ALTER %s RENAME CONSTRAINT %I TO ', holder, conname), NULL, NULL,
    concat(pg_get_constraintdef(c.oid), (SELECT reloptions FROM pg_class WHERE oid = conindid AND contype <> 'f')),
    CASE WHEN is_own THEN format('ALTER %s ADD CONSTRAINT %I %s', holder, conname, pg_get_constraintdef(c.oid))
      ELSE '' END,
    CASE WHEN is_own THEN format('ALTER %s DROP CONSTRAINT %I', holder, conname) ELSE '' END,
    json_build_object('TableOID', conrelid::bigint, 'Numbers', conkey, 'IsPrimary', contype = 'p',
      'IsUnique', contype IN ('p', 'u'), 'ReferencedOID', confrelid::bigint, 'ReferencedNumbers', confkey,
      'OnDelete', confdeltype, 'ClearsOnUpdate', confupdtype IN ('n', 'd'), 'IsRequired', contype = 'n',
      'IsIndexed', contype = 'f' AND EXISTS (
        SELECT FROM pg_index WHERE indrelid = conrelid AND indpred IS NULL AND indkey[0] = ANY (conkey)))
  FROM pg_constraint c LEFT JOIN relations r ON r.oid = conrelid LEFT JOIN types t ON t.oid = contypid,
    LATERAL (SELECT coalesce(r.key, t.key) AS holder, conislocal AND conparentid = 0 AND contype <> 'n' AS is_own) o
  WHERE holder IS NOT NULL AND contype <> 't' AND NOT starts_with(conname, '{temporary prefix}')

  UNION ALL SELECT 'pg_class'::regclass, i.oid, 0, CASE WHEN i.relispartition THEN 'other' ELSE 'index' END,
    'INDEX ' || i.oid::regclass, r.key, quote_ident(i.relname), NULL, NULL, NULL, pg_get_indexdef(i.oid),
    CASE WHEN i.relispartition THEN '' ELSE replace(pg_get_indexdef(i.oid), ' ON ONLY ', ' ON ') END,
    CASE WHEN i.relispartition THEN '' END,
    json_build_object('TableOID', indrelid::bigint, 'Numbers', (indkey::int2[])[:indnkeyatts - 1],
      'IsUnique', indisunique AND indisvalid AND indpred IS NULL AND indexprs IS NULL)
  FROM pg_index JOIN pg_class i ON i.oid = indexrelid JOIN relations r ON r.oid = indrelid
  WHERE i.oid NOT IN (SELECT conindid FROM pg_constraint WHERE contype <> 'f')
    AND NOT starts_with(i.relname, '{temporary prefix}')

  UNION ALL SELECT t.tableoid, t.oid, 0, CASE tgparentid WHEN 0 THEN 'trigger' ELSE 'other' END,
    format('TRIGGER %I ON %s', tgname, r.name), r.key, quote_ident(tgname), NULL, NULL, NULL, pg_get_triggerdef(t.oid),
    CASE tgparentid WHEN 0 THEN pg_get_triggerdef(t.oid) ELSE '' END, CASE WHEN tgparentid <> 0 THEN '' END,
    json_build_object('TableOID', tgrelid::bigint, 'FiresOnUpdate', tgtype & 16 > 0, 'FunctionOID', tgfoid::bigint,
      'EnableSQL', CASE tgenabled WHEN 'O' THEN 'ENABLE' WHEN 'A' THEN 'ENABLE ALWAYS' END)
  FROM pg_trigger t JOIN relations r ON r.oid = tgrelid
  WHERE NOT tgisinternal AND NOT starts_with(tgname, '{temporary prefix}')

  UNION ALL SELECT p.tableoid, p.oid, 0, 'policy', format('POLICY %I ON %s', polname, r.name), r.key,
    quote_ident(polname), NULL, NULL, NULL, NULL,
    concat(format('CREATE POLICY %I ON %s', polname, r.name), CASE WHEN NOT polpermissive THEN ' AS RESTRICTIVE' END,
      ' FOR ', CASE polcmd WHEN 'r' THEN 'SELECT' WHEN 'a' THEN 'INSERT' WHEN 'w' THEN 'UPDATE' WHEN 'd' THEN 'DELETE'
        ELSE 'ALL' END,
      ' TO ' || (SELECT string_agg(quote_ident(rolname), ', ' ORDER BY rolname)
        FROM pg_roles WHERE oid = ANY (polroles)),
      E'\n  USING (' || pg_get_expr(polqual, polrelid) || ')',
      E'\n  WITH CHECK (' || pg_get_expr(polwithcheck, polrelid) || ')'), NULL, NULL
  FROM pg_policy p JOIN relations r ON r.oid = polrelid

  UNION ALL SELECT w.tableoid, w.oid, 0, 'rule', format('RULE %I ON %s', rulename, r.name), r.key,
    quote_ident(rulename), NULL, NULL, NULL, concat(pg_get_ruledef(w.oid), ev_enabled),
    rtrim(pg_get_ruledef(w.oid), ';'), NULL, NULL
  FROM pg_rewrite w JOIN relations r ON r.oid = ev_class WHERE rulename <> '_RETURN'

  UNION ALL SELECT x.tableoid, x.oid, 0, 'index', format('STATISTICS %s.%I', stxnamespace::regnamespace, stxname),
    r.key, quote_ident(stxname), NULL, NULL, NULL, concat(pg_get_statisticsobjdef(x.oid), stxstattarget),
    pg_get_statisticsobjdef(x.oid), NULL, NULL
  FROM pg_statistic_ext x JOIN relations r ON r.oid = stxrelid

), privileges AS MATERIALIZED (
  SELECT n.key, a.privilege_type, a.is_grantable,
    CASE a.grantee WHEN 0 THEN 'PUBLIC' ELSE a.grantee::regrole::text END AS role,
    CASE WHEN number > 0 THEN ' (' || n.name || ')' ELSE '' END AS column_list,
    CASE WHEN number > 0 OR kind IN ('table', 'view') THEN 'TABLE ' || n.oid::regclass
      WHEN kind = 'function' THEN 'ROUTINE ' || n.oid::regprocedure ELSE n.key END AS target
  FROM named n LEFT JOIN pg_class c ON (c.tableoid, c.oid) = (n.class, n.oid), aclexplode(acl) a
  WHERE acl IS NOT NULL AND a.grantee <> coalesce(c.relowner, n.owner)

), properties (id, kind, key, parent, definition, create_sql, drop_sql) AS (
  SELECT concat('pg_attrdef'::regclass::oid, ' ', default_oid, ' 0'), 'default', 'DEFAULT OF ' || key, key, NULL,
    CASE WHEN attislocal THEN alter_sql || 'SET DEFAULT ' || default_sql ELSE '' END,
    CASE WHEN attislocal THEN alter_sql || 'DROP DEFAULT' ELSE '' END
  FROM columns WHERE default_sql IS NOT NULL

  UNION ALL SELECT '', 'not null', 'NOT NULL OF ' || key, key, NULL, alter_sql || 'SET NOT NULL',
    alter_sql || 'DROP NOT NULL'
  FROM columns WHERE attnotnull

  UNION ALL SELECT '', 'skipped', key, '', '', '', '' FROM all_relations WHERE NOT is_read

  UNION ALL SELECT '', 'other', 'STORAGE OF ' || key, key, tuning, '', '' FROM columns WHERE tuning <> ''

  UNION ALL SELECT '', 'identity', 'IDENTITY OF ' || c.key, c.key, NULL,
    format('%sADD GENERATED %s AS IDENTITY (SEQUENCE NAME %s %s)', alter_sql,
      CASE attidentity WHEN 'a' THEN 'ALWAYS' ELSE 'BY DEFAULT' END, s.name, options), alter_sql || 'DROP IDENTITY'
  FROM sequences s JOIN columns c ON (attrelid, attnum) = (refobjid, refobjsubid) WHERE deptype = 'i'

  UNION ALL SELECT '', 'setting', 'COLUMN OF ' || s.key, s.key, NULL,
    format('ALTER %s OWNED BY %s.%I', s.key, table_name, attname), format('ALTER %s OWNED BY NONE', s.key)
  FROM sequences s JOIN columns ON (attrelid, attnum) = (refobjid, refobjsubid) WHERE deptype = 'a'

  UNION ALL SELECT '', 'setting', label || ' OF ' || key, key, NULL,
    format('ALTER %s %s', key, turn_on), format('ALTER %s %s', key, turn_off)
  FROM relations r, LATERAL (
    SELECT 'ROW SECURITY', 'ENABLE ROW LEVEL SECURITY', 'DISABLE ROW LEVEL SECURITY' WHERE relrowsecurity
    UNION ALL SELECT 'FORCED ROW SECURITY', 'FORCE ROW LEVEL SECURITY', 'NO FORCE ROW LEVEL SECURITY'
      WHERE relforcerowsecurity
    UNION ALL SELECT 'REPLICA IDENTITY', 'REPLICA IDENTITY ' || CASE relreplident WHEN 'f' THEN 'FULL' ELSE 'NOTHING'
      END, 'REPLICA IDENTITY DEFAULT' WHERE relreplident IN ('f', 'n')
    UNION ALL SELECT 'OPTION ' || option_name, format('SET (%I = %L)', option_name, option_value),
      format('RESET (%I)', option_name) FROM pg_options_to_table(reloptions)
    ) settings (label, turn_on, turn_off)
  WHERE relkind IN ('r', 'p')

  UNION ALL SELECT '', 'other', 'USE OF INDEX ' || indexrelid::regclass, key, concat(indisclustered, indisreplident),
    '', ''
  FROM pg_index JOIN relations r ON r.oid = indrelid WHERE indisclustered OR indisreplident

  UNION ALL SELECT '', 'other', 'TOAST OPTIONS OF ' || key, key, toast.reloptions::text, '', ''
  FROM relations r JOIN pg_class toast ON toast.oid = r.reltoastrelid WHERE toast.reloptions IS NOT NULL

  UNION ALL SELECT '', 'setting', format('STATE OF TRIGGER %I ON %s', tgname, name),
    format('TRIGGER %I ON %s', tgname, name), NULL, format('ALTER %s %s TRIGGER %I', key,
      CASE tgenabled WHEN 'D' THEN 'DISABLE' WHEN 'A' THEN 'ENABLE ALWAYS' ELSE 'ENABLE REPLICA' END, tgname),
    format('ALTER %s ENABLE TRIGGER %I', key, tgname)
  FROM pg_trigger JOIN relations r ON r.oid = tgrelid WHERE NOT tgisinternal AND tgenabled <> 'O'
    AND NOT starts_with(tgname, '{temporary prefix}')

  UNION ALL SELECT '', 'setting', format('PUBLICATION %I OF %s', pubname, key), key,
    concat(to_jsonb(x) ->> 'prattrs', to_jsonb(x) ->> 'prqual'),
    format('ALTER PUBLICATION %I ADD TABLE ONLY %s', pubname, name),
    format('ALTER PUBLICATION %I DROP TABLE ONLY %s', pubname, name)
  FROM pg_publication_rel x JOIN pg_publication p ON p.oid = prpubid JOIN relations r ON r.oid = prrelid

  UNION ALL SELECT '', 'comment', 'COMMENT ON ' || key, key, NULL,
    format('COMMENT ON %s IS %L', key, description), format('COMMENT ON %s IS NULL', key)
  FROM named JOIN pg_description ON (classoid, objoid, objsubid) = (class, oid, number)

  UNION ALL SELECT '', 'owner', 'OWNER OF ' || key, key, NULL,
    format('ALTER %s OWNER TO %s', key, owner::regrole), format('ALTER %s OWNER TO CURRENT_USER', key)
  FROM named WHERE owner <> (SELECT oid FROM pg_roles WHERE rolname = current_user)

  UNION ALL SELECT '', 'grant', concat('GRANT ON ', key, ' TO ', role, grant_option), key, NULL,
    format('GRANT %s ON %s TO %s%s',
      string_agg(DISTINCT privilege_type || column_list, ', ' ORDER BY privilege_type || column_list),
      target, role, grant_option), format('REVOKE ALL%s ON %s FROM %s', column_list, target, role)
  FROM privileges, LATERAL (SELECT CASE WHEN is_grantable THEN ' WITH GRANT OPTION' END AS grant_option) o
  GROUP BY key, role, grant_option, target, column_list

  UNION ALL SELECT '', 'other', 'GRANT ON ' || key || ' TO ITS OWNER', key, held, '', ''
  FROM (SELECT key, kind, owner, acl,
      (SELECT coalesce(string_agg(DISTINCT privilege_type, ' '), '') FROM aclexplode(acl) WHERE grantee = owner) AS held
    FROM named WHERE owner IS NOT NULL AND acl IS NOT NULL AND kind IN ('table', 'view', 'function')) o
  WHERE held <> (SELECT string_agg(DISTINCT privilege_type, ' ')
    FROM aclexplode(acldefault(CASE kind WHEN 'function' THEN 'f' ELSE 'r' END::"char", owner)))

  -- What differs from PostgreSQL's own defaults. Those of the current role apply to the objects of a reverse.
  UNION ALL SELECT '', 'grant', concat(prefix, privilege, ' FOR ', role),
    CASE WHEN is_own THEN 'DEFAULT PRIVILEGES' ELSE '' END, NULL,
    CASE WHEN is_granted THEN grant_sql ELSE revoke_sql END, CASE WHEN is_granted THEN revoke_sql ELSE grant_sql END
  FROM pg_default_acl,
    LATERAL (SELECT grantee, privilege_type, bool_or(is_granted) AS is_granted FROM (
        SELECT grantee, privilege_type, true AS is_granted FROM aclexplode(defaclacl)
        UNION ALL SELECT grantee, privilege_type, false
        FROM aclexplode(acldefault(translate(defaclobjtype::text, 'S', 's')::"char", defaclrole))
        WHERE defaclnamespace = 0) both_lists
      WHERE grantee <> defaclrole GROUP BY 1, 2 HAVING count(*) = 1) differences,
    LATERAL (SELECT pg_get_userbyid(defaclrole) = current_user AS is_own) origin,
    LATERAL (SELECT concat('ALTER DEFAULT PRIVILEGES ', CASE WHEN NOT is_own THEN 'FOR ROLE ' || defaclrole::regrole
          || ' ' END, 'IN SCHEMA ' || nullif(defaclnamespace, 0)::regnamespace || ' ') AS prefix,
      privilege_type || ' ON ' || CASE defaclobjtype WHEN 'r' THEN 'TABLES' WHEN 'S' THEN 'SEQUENCES'
        WHEN 'f' THEN 'FUNCTIONS' WHEN 'T' THEN 'TYPES' WHEN 'n' THEN 'SCHEMAS' ELSE 'LARGE OBJECTS' END AS privilege,
      CASE grantee WHEN 0 THEN 'PUBLIC' ELSE grantee::regrole::text END AS role) words,
    LATERAL (SELECT concat(prefix, 'GRANT ', privilege, ' TO ', role) AS grant_sql,
      concat(prefix, 'REVOKE ', privilege, ' FROM ', role) AS revoke_sql) statements

  UNION ALL SELECT '', 'other', 'GRANTS IN EXTENSION ' || quote_ident(extname), 'EXTENSION ' || quote_ident(extname),
    string_agg(concat(c.relacl, p.proacl), '' ORDER BY objid), '', ''
  FROM members JOIN pg_extension e ON e.oid = extension
    LEFT JOIN pg_class c ON (c.tableoid, c.oid) = (classid, objid)
    LEFT JOIN pg_proc p ON (p.tableoid, p.oid) = (classid, objid)
  GROUP BY extname

  UNION ALL SELECT '', 'other', upper(o.type) || ' ' || o.identity, '', string_agg(content, '' ORDER BY content), '', ''
  FROM (SELECT tableoid, oid, x::text FROM pg_cast x
    UNION ALL SELECT tableoid, oid, x::text FROM pg_collation x
    UNION ALL SELECT tableoid, oid, x::text FROM pg_conversion x
    UNION ALL SELECT tableoid, oid, x::text FROM pg_event_trigger x
    UNION ALL SELECT tableoid, oid, x::text FROM pg_foreign_data_wrapper x
    UNION ALL SELECT tableoid, oid, x::text FROM pg_foreign_server x
    UNION ALL SELECT tableoid, oid, x::text FROM pg_language x
    UNION ALL SELECT tableoid, oid, x::text FROM pg_opclass x
    UNION ALL SELECT tableoid, oid, x::text FROM pg_operator x
    UNION ALL SELECT tableoid, oid, x::text FROM pg_opfamily x
    UNION ALL SELECT tableoid, oid, x::text FROM pg_publication x
    UNION ALL SELECT tableoid, oid, x::text FROM pg_transform x
    UNION ALL SELECT tableoid, oid, x::text FROM pg_ts_config x
    UNION ALL SELECT tableoid, oid, x::text FROM pg_ts_dict x
    UNION ALL SELECT 'pg_ts_config'::regclass, mapcfg, x::text FROM pg_ts_config_map x
    UNION ALL SELECT classoid, objoid, x::text FROM pg_seclabel x
    UNION ALL SELECT classid, objid, '' FROM pg_depend WHERE classid = to_regclass('pg_publication_namespace')
    ) rare (class, oid, content), pg_identify_object(class, oid, 0) o
  WHERE oid >= 16384 AND (class, oid) NOT IN (SELECT classid, objid FROM members)
  GROUP BY o.type, o.identity

), objects AS (
  SELECT key, parent, md5(coalesce(definition, create_sql)) AS sum, kind,
    concat(class::oid, ' ', oid, ' ', number) AS id, oid, number, name,
    coalesce(rename_sql, 'ALTER ' || key || ' RENAME TO ') AS rename_sql, create_sql,
    coalesce(drop_sql, 'DROP ' || key) AS drop_sql, coalesce(facts, '{}') AS facts
  FROM named
  UNION ALL SELECT key, parent, md5(coalesce(definition, create_sql)), kind, id, 0, 0, '', '', create_sql, drop_sql,
    '{}'
  FROM properties
)
