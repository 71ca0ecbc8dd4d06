-- What the linter needs to know about the relations that a plan changes (their names are in $1; null means all) and about
-- related tables: those connected by foreign keys, partitions and their parents. Sizes come from the catalogue, because the
-- functions for them wait for locks. Only tables without statistics are measured, unless they are locked.
-- If $2 is true, the result has only what decides who can access the objects of the application.
WITH RECURSIVE ours AS MATERIALIZED (
  SELECT c.oid, c.relname, n.nspname, c.relkind, c.reltuples, c.relpages, c.reltoastrelid, c.relpersistence, c.relispartition
  FROM pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace
  WHERE c.relkind IN ('r', 'p', 'v', 'm', 'f') AND n.nspname NOT LIKE 'pg\_%' AND n.nspname <> 'information_schema'
), named AS MATERIALIZED (
  SELECT oid FROM ours WHERE ($1::text[] IS NULL OR relname = ANY ($1))
    AND NOT ($2::bool AND oid IN (SELECT objid FROM pg_depend WHERE classid = 'pg_class'::regclass AND deptype = 'e'))
  UNION SELECT i.indrelid FROM pg_index i JOIN pg_class c ON c.oid = i.indexrelid WHERE c.relname = ANY ($1)
  UNION SELECT d.refobjid FROM pg_depend d JOIN pg_class c ON c.oid = d.objid AND c.relkind = 'S' -- the tables of sequences
    WHERE c.relname = ANY ($1) AND d.classid = 'pg_class'::regclass AND d.refclassid = 'pg_class'::regclass AND d.deptype IN ('a', 'i')
), family AS (
  SELECT oid FROM named
  UNION SELECT CASE WHEN h.inhparent = f.oid THEN h.inhrelid ELSE h.inhparent END
    FROM family f JOIN pg_inherits h ON f.oid IN (h.inhparent, h.inhrelid) JOIN ours o ON o.oid = h.inhparent WHERE o.relkind = 'p'
), sources AS NOT MATERIALIZED ( -- of views
  SELECT DISTINCT r.ev_class AS view, d.refobjid AS oid FROM pg_rewrite r JOIN pg_depend d ON d.classid = 'pg_rewrite'::regclass AND d.objid = r.oid
  WHERE d.refclassid = 'pg_class'::regclass AND d.refobjid <> r.ev_class AND r.ev_type = '1'
), wanted AS MATERIALIZED (
  SELECT oid FROM family
  UNION SELECT s.oid FROM sources s JOIN family f ON f.oid = s.view
  UNION SELECT k.confrelid FROM pg_constraint k JOIN family f ON f.oid = k.conrelid WHERE k.contype = 'f'
  UNION SELECT k.conrelid FROM pg_constraint k JOIN family f ON f.oid = k.confrelid WHERE k.contype = 'f'
), held AS MATERIALIZED ( -- sessions with their locks; a prepared transaction has no session
  SELECT l.relation, l.mode, l.granted, l.pid, a.usename, a.application_name, a.state, a.backend_start, coalesce(a.xact_start, x.prepared) AS xact_start, a.query_start, a.backend_type
  FROM pg_locks l LEFT JOIN pg_stat_activity a USING (pid) LEFT JOIN pg_prepared_xacts x ON l.pid IS NULL AND l.virtualtransaction = '-1/' || x.transaction
  WHERE l.locktype = 'relation' AND l.pid IS DISTINCT FROM pg_backend_pid() AND l.database = (SELECT oid FROM pg_database WHERE datname = current_database())
), locked AS MATERIALIZED (
  SELECT relation, bool_or(mode = 'AccessExclusiveLock') AS shut, max(now() - xact_start) FILTER (WHERE granted) AS longest FROM held GROUP BY relation
), holders AS ( -- without autovacuum, which gives up its lock for others
  SELECT relation, coalesce(pid, 0) AS pid, usename, application_name, state, backend_start, xact_start, query_start, json_agg(replace(mode, 'Lock', '')) AS modes
  FROM held WHERE granted AND backend_type IS DISTINCT FROM 'autovacuum worker'
  GROUP BY 1, 2, 3, 4, 5, 6, 7, 8
), since AS ( -- at least ten minutes, so that a table that was filled a moment ago does not look busy
  SELECT greatest(extract(epoch FROM now() - coalesce(stats_reset, pg_postmaster_start_time())), 600) AS seconds
  FROM pg_stat_database WHERE datname = current_database()
), types AS NOT MATERIALIZED (
  SELECT t.oid, n.nspname || '.' || t.typname AS key, t.typtype, t.typbasetype, t.typtypmod, t.typnotnull, t.typcollation FROM pg_type t JOIN pg_namespace n ON n.oid = t.typnamespace
), groups AS ( -- roles with members, which have the same rights
  SELECT roleid AS oid FROM pg_auth_members UNION SELECT oid FROM pg_roles WHERE rolname = 'pg_database_owner'
), members AS (
  SELECT member AS oid FROM pg_auth_members UNION SELECT datdba FROM pg_database WHERE datname = current_database()
), granted AS NOT MATERIALIZED ( -- includes the owner's rights
  SELECT c.oid, coalesce(r.rolname, '') AS role, a.privilege_type AS right
  FROM pg_class c CROSS JOIN aclexplode(coalesce(c.relacl, acldefault('r', c.relowner))) a LEFT JOIN pg_roles r ON r.oid = a.grantee WHERE c.relkind IN ('r', 'p', 'v', 'm', 'f')
), alike AS MATERIALIZED ( -- the application's tables, without those of extensions and migration tools
  SELECT o.oid, o.nspname, count(*) OVER (PARTITION BY o.nspname) AS tables FROM ours o
  WHERE o.relkind IN ('r', 'p') AND NOT o.relispartition AND o.nspname NOT IN ('dbbot_migrations', 'supabase_migrations', 'drizzle') AND o.relname NOT IN ('schema_migrations', '_prisma_migrations', '__drizzle_migrations', 'dbbot_migrations')
    AND NOT EXISTS (SELECT FROM pg_depend d WHERE d.classid = 'pg_class'::regclass AND d.objid = o.oid AND d.deptype = 'e')
), shared AS (
  SELECT nspname, role, "right" FROM alike JOIN granted USING (oid) GROUP BY nspname, role, "right", tables HAVING count(DISTINCT oid) = tables
), objects AS MATERIALIZED ( -- functions, types and schemas, without those of extensions
  SELECT 'function ' || n.nspname AS kind, format('(%s)', (SELECT string_agg(t.typname, ',' ORDER BY a.place) FROM unnest(p.proargtypes::oid[]) WITH ORDINALITY a(oid, place) JOIN pg_type t USING (oid))) AS arguments,
    p.proname AS name, p.proowner AS owner, coalesce(p.proacl, acldefault('f', p.proowner)) AS acl, n.nspowner, p.prorettype <> 'trigger'::regtype AS called,
    'pg_proc'::regclass AS class, p.oid
  FROM pg_proc p JOIN pg_namespace n ON n.oid = p.pronamespace
  WHERE p.oid >= 16384 AND NOT EXISTS (SELECT FROM pg_depend d WHERE d.classid = 'pg_proc'::regclass AND d.objid = p.oid AND d.deptype = 'e')
  UNION ALL SELECT 'type ' || n.nspname, '', t.typname, t.typowner, coalesce(t.typacl, acldefault('T', t.typowner)), n.nspowner, false, 'pg_type'::regclass, t.oid
  FROM pg_type t JOIN pg_namespace n ON n.oid = t.typnamespace WHERE t.oid >= 16384 AND t.typtype IN ('d', 'e', 'r')
  UNION ALL SELECT 'schema', '', nspname, nspowner, coalesce(nspacl, acldefault('n', nspowner)), nspowner, false, 'pg_namespace'::regclass, oid FROM pg_namespace WHERE nspname NOT LIKE 'pg\_%'
), dependents AS NOT MATERIALIZED ( -- objects that prevent another object from being dropped
  SELECT refclassid AS class, refobjid AS oid, refobjsubid AS number, pg_describe_object(classid, objid, objsubid) AS what,
    (pg_identify_object_as_address(classid, objid, objsubid)).object_names[2] AS place
  FROM pg_depend d WHERE NOT $2 AND deptype = 'n' AND NOT EXISTS ( -- a CHECK is dropped with its column
    SELECT FROM pg_depend own WHERE (own.classid, own.objid, own.refclassid, own.refobjid, own.refobjsubid) = (d.classid, d.objid, d.refclassid, d.refobjid, d.refobjsubid) AND own.deptype <> 'n')
), callable AS ( -- roles with the same privileges on all functions of a schema
  SELECT kind, role, "right" FROM (
    SELECT o.kind, coalesce(r.rolname, '') AS role, a.privilege_type AS "right", count(*) AS held, (SELECT count(*) FROM objects x WHERE x.kind = o.kind AND x.called) AS functions
    FROM objects o CROSS JOIN aclexplode(o.acl) a LEFT JOIN pg_roles r ON r.oid = a.grantee WHERE o.called GROUP BY 1, 2, 3) given WHERE held = functions
), everywhere AS ( -- roles that may use all existing tables, and will need a new schema too
  SELECT role FROM alike JOIN granted USING (oid) WHERE role <> '' GROUP BY role HAVING count(DISTINCT oid) = (SELECT count(*) FROM alike)
), told AS (
  SELECT o.nspname || '.' || o.relname AS key, json_build_object(
    'Kind', CASE o.relkind WHEN 'r' THEN 'table' WHEN 'p' THEN 'partitioned table' WHEN 'v' THEN 'view' WHEN 'm' THEN 'materialized view' ELSE 'foreign table' END,
    'Rows', CASE WHEN o.relkind <> 'p' THEN o.reltuples::bigint ELSE (SELECT CASE WHEN bool_or(leaf.reltuples < 0) THEN -1 ELSE coalesce(sum(leaf.reltuples), 0) END::bigint
      FROM pg_partition_tree(o.oid) t JOIN pg_class leaf ON leaf.oid = t.relid WHERE t.isleaf AND t.relid <> o.oid) END,
    'Bytes', CASE
      WHEN o.relkind = 'p' THEN (SELECT coalesce(sum(leaf.relpages), 0)::bigint * 8192 FROM pg_partition_tree(o.oid) t JOIN pg_class leaf ON leaf.oid = t.relid)
      WHEN o.relkind IN ('v', 'f') OR $2 THEN 0
      WHEN o.reltuples < 0 AND NOT coalesce(k.shut, false) THEN pg_table_size(o.oid)
      ELSE (o.relpages + coalesce((SELECT relpages FROM pg_class WHERE oid = o.reltoastrelid), 0))::bigint * 8192 END,
    'Scans', coalesce((coalesce(s.seq_scan, 0) + coalesce(s.idx_scan, 0)) / since.seconds, 0),
    'Updates', coalesce((s.n_tup_ins + s.n_tup_upd + s.n_tup_del) / since.seconds, 0),
    'Longest', coalesce((extract(epoch FROM k.longest) * 1e9)::bigint, 0),
    'Holders', (SELECT json_agg(json_build_object('PID', pid, 'User', coalesce(usename, ''), 'Application', coalesce(application_name, ''), 'State', coalesce(state, ''), 'Modes', modes,
        'For', (extract(epoch FROM now() - xact_start) * 1e9)::bigint, 'Started', backend_start, 'Transaction', xact_start, 'Asked', query_start) ORDER BY xact_start)
      FROM holders h WHERE h.relation = o.oid),
    'Unlogged', o.relpersistence = 'u',
    'OID', o.oid::bigint,
    'Owner', pg_get_userbyid(own.relowner),
    'Sources', CASE WHEN o.relkind = 'v' THEN (SELECT json_agg(n.nspname || '.' || c.relname ORDER BY n.nspname, c.relname)
      FROM sources s JOIN pg_class c USING (oid) JOIN pg_namespace n ON n.oid = c.relnamespace WHERE s.view = o.oid) END,
    'Grants', (SELECT json_agg(json_build_object('Role', role, 'Right', "right") ORDER BY role, "right") FROM granted g WHERE g.oid = o.oid),
    'Besides', (SELECT json_agg(json_build_object('Role', role, 'Right', "right") ORDER BY role, "right") FROM (
      SELECT pg_get_userbyid(nspowner) AS role, 'DROP' AS "right" FROM pg_namespace WHERE oid = own.relnamespace
      UNION SELECT coalesce(r.rolname, ''), a.privilege_type -- on columns
        FROM pg_attribute c CROSS JOIN aclexplode(c.attacl) a LEFT JOIN pg_roles r ON r.oid = a.grantee WHERE c.attrelid = o.oid AND NOT c.attisdropped
      UNION SELECT current_user, allowed.right FROM (VALUES ('policy_grants', 'POLICY'), ('drop_trigger_grants', 'DROP TRIGGER')) allowed(setting, "right") -- Supabase allows its users this for tables of its own
        WHERE coalesce(nullif(current_setting('supautils.' || setting, true), ''), '{}')::jsonb -> current_user ? (o.nspname || '.' || o.relname)) rights),
    'Policies', (SELECT json_agg(json_build_object('Name', polname, 'Restrictive', NOT polpermissive, 'Checksum', md5(concat(polqual, ' ', polwithcheck)),
        'Command', CASE polcmd WHEN 'r' THEN 'SELECT' WHEN 'a' THEN 'INSERT' WHEN 'w' THEN 'UPDATE' WHEN 'd' THEN 'DELETE' ELSE 'ALL' END,
        'Roles', (SELECT json_agg(coalesce(r.rolname, '')) FROM unnest(polroles) member LEFT JOIN pg_roles r ON r.oid = member),
        'Using', coalesce(pg_get_expr(polqual, polrelid, true), ''), 'Check', coalesce(pg_get_expr(polwithcheck, polrelid, true), '')) ORDER BY polname) FROM pg_policy WHERE polrelid = o.oid),
    'Options', (SELECT json_agg(split_part(x, '=', 1)) FROM unnest(own.reloptions) x WHERE o.relkind = 'v' AND split_part(x, '=', 2) ~* '^(t|on|y|1)'),
    'Dependents', (SELECT json_agg(json_build_object('Column', coalesce(attname, ''), 'What', what, 'On', place) ORDER BY what)
      FROM dependents d LEFT JOIN pg_attribute a ON a.attrelid = o.oid AND a.attnum = d.number AND d.number > 0 WHERE (d.class, d.oid) = ('pg_class'::regclass, o.oid)),
    'IsUpdatableView', CASE WHEN $2 AND o.relkind = 'v' THEN pg_relation_is_updatable(o.oid, false) > 0 END, -- it takes locks
    'Secured', own.relrowsecurity,
    'Forced', own.relforcerowsecurity,
    'Columns', (SELECT json_agg(json_build_object('Name', attname, 'Type', format_type(atttypid, atttypmod), 'NotNull', attnotnull, 'Default', atthasdef, 'Of', y.key,
        'IsUnanalyzed', (NOT attnotnull OR atthasmissing) AND NOT EXISTS (SELECT FROM pg_stats t WHERE (t.schemaname, t.tablename, t.attname) = (o.nspname, o.relname, a.attname) OFFSET 0),
        'Sequence', coalesce((SELECT n.nspname || '.' || c.relname FROM pg_depend d JOIN pg_class c ON c.oid = d.objid AND c.relkind = 'S' JOIN pg_namespace n ON n.oid = c.relnamespace
          WHERE d.refclassid = 'pg_class'::regclass AND (d.refobjid, d.refobjsubid) = (a.attrelid, a.attnum) AND d.classid = 'pg_class'::regclass AND d.deptype IN ('a', 'i')), ''),
        'Counter', coalesce((SELECT min(n.nspname || '.' || c.relname) FROM pg_attrdef e
          JOIN pg_depend d ON (d.classid, d.objid, d.refclassid) = ('pg_attrdef'::regclass, e.oid, 'pg_class'::regclass)
          JOIN pg_sequence q ON q.seqrelid = d.refobjid JOIN pg_class c ON c.oid = d.refobjid JOIN pg_namespace n ON n.oid = c.relnamespace
          WHERE (e.adrelid, e.adnum) = (a.attrelid, a.attnum) AND q.seqincrement > 0 AND q.seqmax < 2::bigint ^ 62), ''),
        'Collation', coalesce((SELECT collname FROM pg_collation WHERE oid = a.attcollation AND oid <> y.typcollation), '')) ORDER BY attnum)
      FROM pg_attribute a JOIN types y ON y.oid = a.atttypid
      WHERE NOT $2 AND attrelid = o.oid AND attnum > 0 AND NOT attisdropped),
    'Constraints', (SELECT json_agg(json_build_object('Name', conname, 'Kind', contype, 'Valid', convalidated, 'Deferrable', condeferrable, 'Deferred', condeferred,
        'Definition', CASE WHEN contype = 't' THEN (SELECT pg_get_triggerdef(oid) FROM pg_trigger WHERE tgconstraint = c.oid) ELSE pg_get_constraintdef(c.oid) END,
        'Columns', (SELECT json_agg(a.attname ORDER BY p.n) FROM unnest(c.conkey) WITH ORDINALITY p(num, n) JOIN pg_attribute a ON a.attrelid = o.oid AND a.attnum = p.num),
        'Table', coalesce((SELECT x.nspname || '.' || x.relname FROM ours x WHERE x.oid = c.confrelid), '')) ORDER BY conname)
      FROM pg_constraint c WHERE NOT $2 AND conrelid = o.oid AND contype IN ('p', 'u', 'f', 'c', 'x', 't')),
    'Indexes', (SELECT json_agg(json_build_object('Name', x.relname, 'Unique', i.indisunique, 'Partial', i.indpred IS NOT NULL, 'Valid', i.indisvalid,
        'Bytes', x.relpages::bigint * 8192, 'Uses', coalesce(pg_stat_get_numscans(x.oid), 0),
        'Needed', EXISTS (SELECT FROM pg_constraint WHERE conindid = x.oid AND contype IN ('p', 'u', 'x')) OR EXISTS (SELECT FROM pg_inherits WHERE inhrelid = x.oid),
        'Ordered', (SELECT json_agg(a.attname ORDER BY p.n) FROM unnest(i.indkey::smallint[], i.indclass::oid[]) WITH ORDINALITY p(num, class, n)
          JOIN pg_opclass k ON k.oid = p.class AND k.opcdefault JOIN pg_attribute a ON a.attrelid = o.oid AND a.attnum = p.num WHERE p.n <= i.indnkeyatts),
        'Depends', CASE WHEN i.indexprs IS NOT NULL OR i.indpred IS NOT NULL THEN (SELECT json_agg(DISTINCT a.attname) FROM pg_depend d JOIN pg_attribute a ON a.attrelid = o.oid AND a.attnum = d.refobjsubid
          WHERE d.classid = 'pg_class'::regclass AND d.objid = i.indexrelid AND d.refclassid = 'pg_class'::regclass AND d.refobjid = o.oid) END,
        'Columns', (SELECT json_agg(coalesce(a.attname, '') ORDER BY p.n) FROM unnest(i.indkey::smallint[]) WITH ORDINALITY p(num, n)
          LEFT JOIN pg_attribute a ON a.attrelid = o.oid AND a.attnum = p.num AND p.num <> 0 WHERE p.n <= i.indnkeyatts)) ORDER BY x.relname)
      FROM pg_index i JOIN pg_class x ON x.oid = i.indexrelid WHERE NOT $2 AND i.indrelid = o.oid),
    'Partitions', CASE WHEN o.relkind = 'p' THEN (SELECT json_agg(x.nspname || '.' || x.relname ORDER BY x.nspname, x.relname) FROM pg_partition_tree(o.oid) t JOIN ours x ON x.oid = t.relid WHERE t.relid <> o.oid) END,
    'Key', (SELECT json_agg(coalesce(a.attname, '') ORDER BY p.n) FROM pg_partitioned_table t CROSS JOIN unnest(t.partattrs::smallint[]) WITH ORDINALITY p(num, n)
      LEFT JOIN pg_attribute a ON a.attrelid = o.oid AND a.attnum = p.num AND p.num <> 0 WHERE t.partrelid = o.oid),
    'Parent', coalesce((SELECT x.nspname || '.' || x.relname FROM pg_inherits h JOIN ours x ON x.oid = h.inhparent WHERE o.relispartition AND h.inhrelid = o.oid), ''),
    'Default', EXISTS (SELECT FROM pg_partitioned_table WHERE partdefid = o.oid)
  ) AS table
  FROM wanted JOIN ours o USING (oid) JOIN pg_class own USING (oid) CROSS JOIN since LEFT JOIN pg_stat_user_tables s ON s.relid = o.oid LEFT JOIN locked k ON k.relation = o.oid
), demanding AS ( -- domains with constraints, and domains based on them
  SELECT t.oid FROM types t WHERE t.typtype = 'd' AND (t.typnotnull OR EXISTS (SELECT FROM pg_constraint c WHERE c.contypid = t.oid))
  UNION SELECT t.oid FROM types t JOIN demanding d ON t.typbasetype = d.oid WHERE t.typtype = 'd'
), domains AS (
  SELECT oid, key, typbasetype AS base, typtypmod AS mod FROM types WHERE typtype = 'd'
  UNION ALL SELECT d.oid, d.key, t.typbasetype, greatest(d.mod, t.typtypmod) FROM domains d JOIN types t ON t.oid = d.base WHERE t.typtype = 'd'
), used AS MATERIALIZED (
  SELECT DISTINCT coalesce((SELECT d.base FROM domains d JOIN types b ON b.oid = d.base AND b.typtype <> 'd' WHERE d.oid = a.atttypid), a.atttypid) AS oid
  FROM pg_attribute a JOIN wanted w ON w.oid = a.attrelid WHERE NOT $2 AND a.attnum > 0 AND NOT a.attisdropped
), same AS ( -- bytes
  SELECT u.oid AS source, c.casttarget AS target FROM used u JOIN pg_cast c ON c.castsource = u.oid AND c.castmethod = 'b'
), sorted AS ( -- the default operator class of each of these types
  SELECT t.oid, (SELECT k.oid FROM pg_opclass k JOIN pg_am m ON m.oid = k.opcmethod JOIN pg_type i ON i.oid = k.opcintype WHERE m.amname = 'btree' AND k.opcdefault
      AND (k.opcintype = t.oid OR EXISTS (SELECT FROM pg_cast c WHERE c.castsource = t.oid AND c.casttarget = k.opcintype AND c.castmethod = 'b' AND c.castcontext = 'i'))
    ORDER BY k.opcintype = t.oid DESC, i.typispreferred DESC LIMIT 1) AS class
  FROM (SELECT source AS oid FROM same UNION SELECT target FROM same) t
), becomes AS (
  SELECT s.key, json_object_agg(t.key, a.class IS NOT DISTINCT FROM b.class) AS others
  FROM same JOIN types s ON s.oid = source JOIN types t ON t.oid = target JOIN sorted a ON a.oid = source JOIN sorted b ON b.oid = target GROUP BY s.key
)
SELECT json_build_object(
  'Version', current_setting('server_version_num')::int / 10000,
  'Search', (SELECT reset_val FROM pg_settings WHERE name = 'search_path'),
  'Role', current_user,
  'Schemas', (SELECT json_agg(nspname) FROM pg_namespace WHERE nspname NOT LIKE 'pg\_temp%' AND nspname NOT LIKE 'pg\_toast%'),
  'Superusers', (SELECT json_agg(rolname) FROM pg_roles WHERE rolsuper),
  'Unhindered', (SELECT json_agg(rolname) FROM pg_roles WHERE rolbypassrls),
  'Members', (SELECT json_object_agg(pg_get_userbyid(oid), others) FROM (
    SELECT g.oid, json_agg(pg_get_userbyid(m.oid)) AS others FROM groups g JOIN members m ON m.oid <> g.oid AND pg_has_role(m.oid, g.oid, 'USAGE') GROUP BY g.oid) roles),
  'Defaults', (SELECT json_agg(json_build_object('Kind', CASE defaclobjtype WHEN 'f' THEN 'function' WHEN 'T' THEN 'type' WHEN 'n' THEN 'schema' ELSE '' END,
      'Role', pg_get_userbyid(defaclrole), 'Schema', coalesce((SELECT nspname FROM pg_namespace n WHERE n.oid = defaclnamespace), ''),
      'Grants', (SELECT json_agg(json_build_object('Role', coalesce(r.rolname, ''), 'Right', a.privilege_type)) FROM aclexplode(defaclacl) a LEFT JOIN pg_roles r ON r.oid = a.grantee)))
    FROM pg_default_acl WHERE defaclobjtype <> 'S'),
  'Neighbours', (SELECT json_object_agg(place, rights) FROM (SELECT place, json_agg(json_build_object('Role', role, 'Right', "right") ORDER BY role, "right") AS rights
    FROM (SELECT nspname::text AS place, role, "right" FROM shared UNION ALL SELECT * FROM callable UNION ALL SELECT 'schema ', role, 'USAGE' FROM everywhere) known GROUP BY place) places),
  'Objects', (SELECT json_object_agg(kind || CASE kind WHEN 'schema' THEN ' ' ELSE '.' END || name || arguments, json_build_object('OID', oid::bigint, 'Owner', pg_get_userbyid(owner),
      'Grants', (SELECT json_agg(json_build_object('Role', coalesce(r.rolname, ''), 'Right', a.privilege_type)) FROM aclexplode(acl) a LEFT JOIN pg_roles r ON r.oid = a.grantee),
      'Dependents', (SELECT json_agg(json_build_object('What', what, 'On', place) ORDER BY what) FROM dependents d WHERE kind <> 'schema' AND (d.class, d.oid) = (objects.class, objects.oid)),
      'IsTriggerFunction', class = 'pg_proc'::regclass AND NOT called,
      'Function', (SELECT json_build_object('RunsAsOwner', prosecdef, 'Body', coalesce(pg_get_function_sqlbody(p.oid), prosrc),
          'ResultType', (SELECT typname FROM pg_type t WHERE t.oid = prorettype), 'ReturnsSet', proretset, 'SetsSearchPath', EXISTS (SELECT FROM unnest(proconfig) c WHERE c LIKE 'search\_path=%'))
        FROM pg_proc p WHERE class = 'pg_proc'::regclass AND p.oid = objects.oid AND (prosecdef OR $2)),
      'Besides', json_build_array(json_build_object('Role', pg_get_userbyid(nspowner), 'Right', 'DROP'))))
    FROM objects WHERE $1::text[] IS NULL OR kind NOT LIKE 'function %' OR name = ANY ($1)),
  'UTC', current_setting('TimeZone') IN ('UTC', 'Etc/UTC', 'GMT', 'Etc/GMT', 'Zulu', 'Universal', 'Etc/Universal', 'Etc/Zulu'),
  'Extensions', (SELECT json_agg(extname) FROM pg_extension),
  'Superuser', (SELECT rolsuper FROM pg_roles WHERE rolname = current_user),
  'Policies', EXISTS (SELECT FROM pg_roles WHERE rolname = 'anon') AND EXISTS (SELECT FROM pg_roles WHERE rolname = 'authenticated'),
  'Domains', (SELECT json_object_agg(d.key, json_build_object('Of', b.key, 'Type', format_type(d.base, d.mod), 'Demands', d.oid IN (SELECT oid FROM demanding)))
    FROM domains d JOIN types b ON b.oid = d.base AND b.typtype <> 'd' WHERE d.key NOT LIKE 'information\_schema.%'),
  'Becomes', (SELECT json_object_agg(key, others) FROM becomes),
  'Casts', (SELECT json_object_agg(key, others) FROM (SELECT s.key, json_agg(t.key) AS others
    FROM used u JOIN pg_cast c ON c.castsource = u.oid AND c.castcontext <> 'e' JOIN types s ON s.oid = c.castsource JOIN types t ON t.oid = c.casttarget GROUP BY s.key) casts),
  'Tables', coalesce((SELECT json_object_agg(key, "table") FROM told), '{}'))
