-- The missing statements for everything that dbbot does in this database, in the order in which they can run. $1 are these
-- duties, each with the role in its URL. The role is empty if no URL is configured, and "other" is the role that dbbot uses
-- then, if it already has the rights. $2 and $3 are the schema and the name of the configured history table.
-- named: the role for each duty. A configured role with too many rights is replaced: superusers always, and owners of tables
-- if the role is for reading.
-- heir: the new owner of everything that belongs to superusers, because no other role should be a member of a superuser.
-- acting: the application's owner, if migrations should run as that role and not as their login.
-- It must be able to create dbbot's schema, in which Undo keeps rows.
-- misowned: what the login owns then. The owner cannot change these objects, so migrations run as the login until it gets them.
-- worker: the role whose rights a duty uses.
-- maker: the roles that will create tables and sequences.
-- other: all other objects with an owner, except those of extensions. To name the built-in functions would take three
-- quarters of the query's time.
-- admin: the owner of the database, if it is not a superuser and may create roles. This is the administration role of a
-- provider. No other role can get all its rights, so it does whatever the configured role may not do yet. "super" marks the
-- statements that it may not run itself. A session of a superuser needs no such role: there, the owner is the application's.
-- unreachable: the owners of objects whose rights the administration role neither has nor may give itself. Supabase reserves
-- roles in a setting. They count only if they own tables that a duty works with.
-- Migrating needs temporary tables: dbbot finds out whether an index is the one in a file by building it on an empty copy of
-- its table. A restore reads data_directory to find the disk that needs space, if dbbot runs on the same machine. A restore
-- checks foreign keys by reading the tables, and even their owner may not do that if row security is forced.
-- lo_compat_privileges allows a backup to read all large objects, future ones included, and does not write anything by itself.
-- The backup role gets BYPASSRLS for future tables if this session may grant it. An owner does not, because the application may use that role.
WITH wanted AS MATERIALIZED (SELECT * FROM json_to_recordset($1::json) AS w(duty text, role text, other text, makes text, creates_databases boolean)),
here AS MATERIALIZED (
  SELECT d.oid, datname, datdba, datacl, rolname AS owner, rolsuper AS of_super FROM pg_database d JOIN pg_roles r ON r.oid = datdba
  WHERE datname = current_database()),
admin AS MATERIALIZED (
  SELECT r.*, current_setting('server_version_num')::int >= 160000 AS strict,
    EXISTS (SELECT FROM pg_roles p WHERE p.rolname = current_setting('supautils.privileged_role', true)
      AND pg_has_role(r.oid, p.oid, 'USAGE')) AS is_supabase_admin
  FROM here JOIN pg_roles r ON r.oid = datdba WHERE NOT r.rolsuper AND r.rolcreaterole AND current_setting('is_superuser') = 'off'),
schema AS MATERIALIZED (SELECT n.* FROM pg_namespace n WHERE {{people's schemas}}),
relation AS MATERIALIZED (
  SELECT c.* FROM pg_class c JOIN schema s ON s.oid = c.relnamespace
  WHERE relkind IN ('r', 'p', 'v', 'm', 'S') AND NOT EXISTS (
    SELECT FROM pg_depend WHERE classid = 'pg_class'::regclass AND objid = c.oid AND deptype = 'e')),
other AS MATERIALIZED (
  SELECT what, o.owner, o.oid, name FROM (
    SELECT 'pg_proc'::regclass, oid, pronamespace, proowner, 'function', oid::regprocedure::text FROM pg_proc
    WHERE oid >= 16384
    UNION ALL SELECT 'pg_type'::regclass, oid, typnamespace, typowner, 'type', oid::regtype::text FROM pg_type WHERE typtype IN ('e', 'd', 'r') OR typtype = 'b' AND typelem = 0
    UNION ALL SELECT 'pg_namespace'::regclass, oid, oid, nspowner, 'schema', quote_ident(nspname) FROM pg_namespace WHERE nspname <> 'public'
  ) o (class, oid, space, owner, what, name) JOIN schema s ON s.oid = o.space
  WHERE NOT EXISTS (SELECT FROM pg_depend WHERE classid = o.class AND objid = o.oid AND deptype = 'e')),
owner AS MATERIALIZED (SELECT r.* FROM pg_roles r WHERE oid IN (SELECT relowner FROM relation UNION SELECT datdba FROM here)),
proprietor AS MATERIALIZED (
  SELECT r.* FROM pg_roles r WHERE rolname !~ '^pg_'
    AND (oid IN (SELECT oid FROM owner) OR oid IN (SELECT owner FROM other) OR oid IN (SELECT lomowner FROM pg_largeobject_metadata))),
unreachable AS MATERIALIZED (
  SELECT p.oid, p.rolname FROM proprietor p, admin WHERE NOT pg_has_role(admin.oid, p.oid, 'USAGE')
    AND (p.rolsuper OR strict AND NOT pg_has_role(admin.oid, p.oid, 'MEMBER WITH ADMIN OPTION')
      OR p.rolname = ANY (regexp_split_to_array(current_setting('supautils.reserved_roles', true), '[*, ]+')))),
able AS MATERIALIZED (
  SELECT w.duty, r.rolname AS name FROM wanted w JOIN pg_roles r ON r.rolname = coalesce(nullif(w.role, ''), w.other) WHERE CASE w.duty
    WHEN 'migrate' THEN NOT EXISTS (SELECT FROM relation WHERE NOT pg_has_role(r.oid, relowner, 'USAGE'))
    WHEN 'restore' THEN r.rolcreatedb AND NOT EXISTS (SELECT FROM proprietor p WHERE NOT p.rolsuper AND NOT pg_has_role(r.oid, p.oid, 'USAGE'))
    WHEN 'backup' THEN pg_has_role(r.oid, 'pg_read_all_data', 'USAGE')
      AND (r.rolbypassrls OR NOT EXISTS (SELECT FROM relation WHERE relrowsecurity AND NOT pg_has_role(r.oid, relowner, 'USAGE')))
      AND NOT EXISTS (SELECT FROM pg_largeobject_metadata WHERE NOT pg_has_role(r.oid, lomowner, 'USAGE')) END),
named AS MATERIALIZED (
  SELECT w.duty, w.role AS was, w.other, CASE
    WHEN w.duty IN ('migrate', 'backup', 'restore') AND EXISTS (SELECT FROM admin) THEN coalesce((SELECT name FROM able WHERE able.duty = w.duty), owner)
    WHEN w.role = '' AND w.duty = 'migrate' AND NOT of_super THEN owner
    WHEN w.role = '' AND w.duty = 'backup' AND (pg_has_role(o.oid, 'pg_read_all_data', 'USAGE') OR o.oid = datdba) THEN w.other
    WHEN w.role = '' AND w.duty = 'restore' AND o.rolcreatedb AND pg_has_role(o.oid, datdba, 'USAGE') THEN w.other
    WHEN w.role <> '' AND NOT coalesce(r.rolsuper, false) AND NOT (w.duty IN ('read', 'cancel') AND coalesce(r.oid IN (SELECT oid FROM owner), false)) THEN w.role
    WHEN w.duty IN ('read', 'cancel') AND w.role <> 'dbbot' THEN 'dbbot'
    WHEN w.duty IN ('read', 'cancel') THEN 'dbbot_read'
    ELSE 'dbbot_' || w.duty END AS role
  FROM wanted w CROSS JOIN here LEFT JOIN pg_roles r ON r.rolname = w.role LEFT JOIN pg_roles o ON o.rolname = w.other AND NOT o.rolsuper),
account AS MATERIALIZED (SELECT n.duty, n.role AS name, r.* FROM named n LEFT JOIN pg_roles r ON r.rolname = n.role),
acting AS MATERIALIZED (
  SELECT duty, r.rolname AS name, r.oid FROM account login JOIN pg_roles r ON r.rolname <> login.name
  WHERE duty = 'migrate' AND {{has own rights}} IS NOT TRUE AND r.oid = ({{tables' owner}})),
misowned AS MATERIALIZED (SELECT duty, acting.name, object FROM account login JOIN acting USING (duty), LATERAL ({{owned objects}}) owned),
worker AS MATERIALIZED (SELECT * FROM acting UNION ALL SELECT duty, name, oid FROM account WHERE duty NOT IN (SELECT duty FROM acting)),
heir AS MATERIALIZED (
  SELECT CASE WHEN of_super OR EXISTS (SELECT FROM acting) THEN name ELSE owner END AS name FROM here, worker WHERE duty = 'migrate'),
maker AS MATERIALIZED (
  SELECT CASE WHEN rolsuper THEN coalesce((SELECT name FROM heir), rolname) ELSE rolname END AS name
  FROM owner WHERE oid IN (SELECT relowner FROM relation WHERE relkind = 'S')
  UNION SELECT name FROM worker WHERE duty = 'migrate'),
history AS MATERIALIZED (
  SELECT * FROM relation WHERE oid IN ({{histories}})
    AND EXISTS (SELECT FROM wanted WHERE duty = 'migrate' AND role = '')),
lacking AS MATERIALIZED ({{lacking rights}}),
step AS (
  SELECT 10 AS place, min(duty) AS duty, format('CREATE ROLE %I LOGIN', name) AS sql FROM account WHERE oid IS NULL GROUP BY name
  UNION ALL SELECT 11, min(duty), format('ALTER ROLE %I LOGIN', name) FROM account WHERE NOT rolcanlogin GROUP BY name
  UNION ALL SELECT 12, min(duty), format('GRANT %s ON DATABASE %I TO %I', needed, datname, name) FROM worker, here, (VALUES ('CONNECT'), ('TEMPORARY')) AS p(needed)
    WHERE (needed = 'CONNECT' OR duty = 'migrate') AND NOT coalesce(has_database_privilege(worker.oid, here.oid, needed), EXISTS (
      SELECT FROM aclexplode(coalesce(datacl, acldefault('d', datdba))) WHERE grantee = 0 AND privilege_type = needed))
    GROUP BY needed, datname, name
  UNION ALL SELECT 12, duty, format('GRANT CREATE ON DATABASE %I TO %I', datname, a.name) FROM worker a JOIN wanted USING (duty), here
    WHERE (makes <> '' AND NOT EXISTS (SELECT FROM pg_namespace WHERE nspname = makes)
        OR duty IN (SELECT duty FROM acting) AND to_regnamespace('dbbot_migrations') IS NULL)
      AND NOT coalesce(has_database_privilege(a.oid, here.oid, 'CREATE'), false)
  UNION ALL SELECT place, duty, sql FROM lacking WHERE NOT optional
  UNION ALL SELECT 30, duty, format('ALTER DEFAULT PRIVILEGES FOR ROLE %I GRANT SELECT ON SEQUENCES TO %I', maker.name, a.name) FROM account a, maker
    WHERE duty = 'read' AND maker.name NOT IN (SELECT rolname FROM unreachable) AND NOT EXISTS (
      SELECT FROM pg_default_acl d JOIN pg_roles w ON w.oid = d.defaclrole, aclexplode(defaclacl) x WHERE defaclobjtype = 'S' AND w.rolname = maker.name
        AND defaclnamespace = 0 AND x.grantee = a.oid AND x.privilege_type = 'SELECT')
  UNION ALL SELECT 31, 'read', 'CREATE EXTENSION pg_stat_statements'
    WHERE current_setting('pg_stat_statements.max', true) IS NOT NULL AND NOT EXISTS (SELECT FROM pg_extension WHERE extname = 'pg_stat_statements')
  UNION ALL SELECT 13, duty, format('GRANT %I TO %I', o.rolname, name) FROM account a, proprietor o
    WHERE CASE WHEN EXISTS (SELECT FROM admin) THEN a.oid IN (SELECT oid FROM admin) ELSE duty IN ('migrate', 'restore') END
      AND NOT o.rolsuper AND name <> o.rolname AND NOT coalesce(pg_has_role(a.oid, o.oid, 'USAGE'), false)
      AND o.oid NOT IN (SELECT oid FROM unreachable)
  UNION ALL SELECT 14, duty, format('GRANT %I TO %I', o.rolname, name) FROM account a, owner o
    WHERE a.oid IN (SELECT oid FROM admin) AND NOT o.rolsuper AND o.oid IN (SELECT oid FROM unreachable)
  UNION ALL SELECT 13, duty, format('GRANT %I TO %I', o.rolname, admin.rolname) FROM account a, proprietor o, admin
    WHERE duty = 'read' AND NOT o.rolsuper AND admin.oid <> o.oid AND NOT pg_has_role(admin.oid, o.oid, 'USAGE')
      AND o.oid NOT IN (SELECT oid FROM unreachable)
      AND o.oid IN (SELECT relowner FROM relation WHERE relkind = 'S' UNION SELECT relowner FROM history)
  UNION ALL SELECT 41, a.duty, format('GRANT %I TO %I', m.name, a.name) FROM account a, account m, here
    WHERE a.duty = 'restore' AND m.duty = 'migrate' AND m.name NOT IN (a.name, owner) AND NOT coalesce(pg_has_role(a.oid, m.oid, 'USAGE'), false)
  UNION ALL SELECT 43, duty, format('GRANT USAGE, CREATE ON SCHEMA %I TO %I', nspname, heir.name) FROM account a, schema s, heir LEFT JOIN pg_roles h ON h.rolname = heir.name
    WHERE duty = 'migrate' AND (nspname = 'public' OR s.oid IN (SELECT relnamespace FROM relation) AND nspowner NOT IN (SELECT oid FROM unreachable))
      AND NOT EXISTS (SELECT FROM aclexplode(coalesce(nspacl, acldefault('n', nspowner)))
        WHERE privilege_type = 'CREATE' AND grantee <> 0 AND pg_has_role(h.oid, grantee, 'USAGE'))
  UNION ALL SELECT DISTINCT 44, duty, $$SET lock_timeout = '3s'$$ FROM misowned
  UNION ALL SELECT CASE WHEN object ~ '^SCHEMA' THEN 45 ELSE 46 END, duty, format('ALTER %s OWNER TO %I', object, name) FROM misowned
  UNION ALL SELECT 50, duty, format('GRANT pg_read_all_data TO %I', name) FROM account a
    WHERE duty = 'backup' AND NOT coalesce(pg_has_role(oid, 'pg_read_all_data', 'USAGE'), false)
      AND (a.oid IS NULL OR a.oid NOT IN (SELECT datdba FROM here) OR EXISTS (
        SELECT FROM relation JOIN owner o ON o.oid = relowner WHERE relowner <> a.oid AND (o.rolsuper OR NOT EXISTS (SELECT FROM admin))))
  UNION ALL SELECT 51, duty, format('ALTER ROLE %I BYPASSRLS', name) FROM account a
    WHERE duty = 'backup' AND NOT coalesce(rolbypassrls, false) AND (EXISTS (
      SELECT FROM relation WHERE relrowsecurity AND (relforcerowsecurity OR relowner IS DISTINCT FROM a.oid AND NOT EXISTS (SELECT FROM admin)))
      OR name NOT IN (SELECT rolname FROM owner UNION SELECT name FROM account WHERE duty NOT IN ('backup', 'restore')) AND EXISTS (
        SELECT FROM pg_roles me WHERE me.rolname = current_user AND (me.rolsuper OR me.rolcreaterole AND me.rolbypassrls
          AND current_setting('server_version_num')::int >= 160000 AND coalesce(pg_has_role(a.oid, 'MEMBER WITH ADMIN OPTION'), true))))
  UNION ALL SELECT 52, duty, format('ALTER ROLE %I IN DATABASE %I SET lo_compat_privileges = on', name, datname) FROM account a, here
    WHERE duty = 'backup' AND NOT EXISTS (SELECT FROM admin) AND EXISTS (SELECT FROM pg_largeobject_metadata WHERE NOT coalesce(pg_has_role(a.oid, lomowner, 'USAGE'), false))
      AND NOT EXISTS (SELECT FROM pg_db_role_setting WHERE setdatabase IN (0, here.oid) AND setrole = a.oid AND 'lo_compat_privileges=on' = ANY (setconfig))
  UNION ALL SELECT 53, duty, format('ALTER ROLE %I BYPASSRLS', name) FROM account a
    WHERE duty = 'restore' AND NOT coalesce(rolbypassrls, false) AND EXISTS (SELECT FROM relation WHERE relrowsecurity AND relforcerowsecurity)
  UNION ALL SELECT 60, duty, format('ALTER ROLE %I CREATEDB', name) FROM account JOIN wanted USING (duty)
    WHERE (duty = 'restore' OR creates_databases AND NOT EXISTS (SELECT FROM admin)) AND NOT coalesce(rolcreatedb, false)
  UNION ALL SELECT 60, duty, format('GRANT pg_read_all_settings TO %I', name) FROM account
    WHERE duty = 'restore' AND coalesce(inet_server_addr() <<= '127.0.0.0/8' OR inet_server_addr() = '::1', true)
      AND NOT coalesce(pg_has_role(oid, 'pg_read_all_settings', 'USAGE'), false)
  UNION ALL SELECT 61, duty, format('ALTER DATABASE %I OWNER TO %I', datname, coalesce((SELECT name FROM account WHERE duty = 'migrate'), name))
    FROM account, here WHERE duty = 'restore' AND of_super),
judged AS (
  SELECT step.*, coalesce(admin.oid IS NOT NULL AND (place IN (14, 31) OR place IN (51, 53) AND NOT (strict AND rolbypassrls OR is_supabase_admin)
    OR strict AND NOT pg_has_role(admin.oid, substring(sql FROM '^GRANT (pg_[a-z_]+) TO '), 'MEMBER WITH ADMIN OPTION')), false) AS super
  FROM step LEFT JOIN admin ON true)
SELECT json_build_object(
  'database', (SELECT datname FROM here),
  'steps', (SELECT coalesce(json_agg(json_build_object('duty', duty, 'sql', sql, 'super', super) ORDER BY place, sql), '[]') FROM judged),
  'owner', (SELECT name FROM acting),
  'misowned', (SELECT json_build_object('count', count(*), 'first', (array_agg(object ORDER BY object ~ 'dbbot_migrations', object))[:3]) FROM misowned),
  'admin', (SELECT rolname FROM admin),
  'optional', (SELECT coalesce(json_agg(json_build_object('duty', duty, 'sql', sql, 'brings', brings) ORDER BY place), '[]') FROM lacking WHERE optional),
  'accounts', (SELECT json_agg(json_build_object('duty', duty, 'role', role, 'was', CASE WHEN was = '' AND role = other THEN role ELSE was END, 'new', oid IS NULL)) FROM named JOIN account USING (duty)),
  'heir', (SELECT name FROM heir WHERE EXISTS (SELECT FROM relation r JOIN owner o ON o.oid = relowner WHERE rolsuper)),
  'schemas', (SELECT array_agg(DISTINCT nspname) FROM schema s JOIN relation r ON r.relnamespace = s.oid JOIN owner o ON o.oid = relowner WHERE rolsuper),
  'untrusted', (SELECT json_build_object('count', count(*), 'first', (array_agg(quote_ident(extname) ORDER BY extname))[:10])
    FROM pg_extension e JOIN pg_available_extension_versions v ON (v.name, v.version) = (e.extname, e.extversion)
    WHERE superuser AND NOT trusted AND EXISTS (SELECT FROM account WHERE duty = 'restore' AND NOT coalesce(rolsuper, false))),
  'of_supers', (SELECT json_build_object('count', count(*), 'first', (array_agg(what || ' ' || name ORDER BY what, name))[:10])
    FROM other JOIN proprietor o ON o.oid = other.owner WHERE rolsuper AND EXISTS (SELECT FROM account WHERE duty = 'restore' AND NOT coalesce(rolsuper, false))),
  'supers_only', (SELECT json_build_object('count', count(*), 'first', (array_agg(name ORDER BY name))[:10]) FROM (
      SELECT 'pg_event_trigger'::regclass AS class, oid, 'event trigger ' || quote_ident(evtname) AS name FROM pg_event_trigger
      UNION ALL SELECT 'pg_proc'::regclass, p.oid, 'function ' || p.oid::regprocedure FROM pg_proc p JOIN pg_language l ON l.oid = prolang WHERE NOT lanpltrusted AND p.oid >= 16384) s
    WHERE NOT EXISTS (SELECT FROM pg_depend WHERE classid = class AND objid = s.oid AND deptype = 'e') AND EXISTS (SELECT FROM account WHERE duty = 'restore' AND NOT coalesce(rolsuper, false))),
  'open_schemas', (SELECT json_build_object('count', count(*), 'first', (array_agg(quote_ident(nspname) ORDER BY nspname))[:10]) FROM schema
    WHERE EXISTS (SELECT FROM aclexplode(nspacl) WHERE grantee = 0 AND privilege_type = 'CREATE')))
