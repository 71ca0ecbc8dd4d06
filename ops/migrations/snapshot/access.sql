-- Continues schema.sql with the objects that say who may do what. Only baselines have them, because a copy of a schema
-- has other owners. Their names, properties and definitions are stored, so a change needs a new accessFormat.
--   is_implied  it comes and goes with another object, so only its changes count
, team_roles AS MATERIALIZED (
  SELECT *, rolsuper OR rolcreaterole AS is_administrator FROM pg_roles WHERE oid NOT IN ({managed roles})
), application_schemas AS MATERIALIZED (
  SELECT oid FROM schemas WHERE is_tracked AND oid IN ({schemas})
), securable_relations AS MATERIALIZED (
  SELECT r.oid, name, relkind, relowner, relacl, relispartition,
    coalesce(refobjid::regclass::text, name) AS parent, is_tracked OR relispartition AS is_applications
  FROM relations r LEFT JOIN pg_depend ON relkind = 'S' AND classid = 'pg_class'::regclass AND objid = r.oid
    AND deptype IN ('a', 'i') AND refobjsubid > 0
  WHERE relkind <> 'c' AND (is_tracked OR is_providers OR relispartition AND r.oid IN ({relations}))
), securables (label, name, parent, owner, acl, is_applications, is_partition) AS MATERIALIZED (
  SELECT CASE WHEN relkind = 'S' THEN 'sequence' WHEN relkind IN ('v', 'm') THEN 'view' ELSE 'table' END,
    name, parent, relowner, relacl, is_applications, relispartition
  FROM securable_relations

  UNION ALL SELECT 'column', name || '.' || quote_ident(attname), name, relowner, attacl, is_applications, false
  FROM pg_attribute JOIN securable_relations r ON r.oid = attrelid
  WHERE attacl IS NOT NULL AND NOT attisdropped AND NOT relispartition

  UNION ALL SELECT 'function', p.oid::regprocedure::text, p.oid::regprocedure::text, proowner,
    coalesce(proacl, acldefault('f', proowner)), true, false
  FROM pg_proc p JOIN application_schemas s ON s.oid = pronamespace
  WHERE p.oid IN ({functions}) AND p.oid NOT IN (SELECT objid FROM members WHERE classid = 'pg_proc'::regclass)

  UNION ALL SELECT 'schema', quote_ident(nspname), '', nspowner, nspacl, true, false
  FROM pg_namespace WHERE oid IN (SELECT oid FROM application_schemas)

  UNION ALL SELECT 'foreign server', quote_ident(srvname), '', srvowner, srvacl, true, false FROM pg_foreign_server

  -- A branch or a restored copy has another name.
  UNION ALL SELECT 'this', 'database', '', datdba, coalesce(datacl, acldefault('d', datdba)), true, false
  FROM pg_database WHERE datname = current_database()

-- is_always_listed: it counts also without grants. By default, everybody may call a new function.
), access_lists (name, parent, owner, acl, is_applications, is_partition, is_always_listed) AS MATERIALIZED (
  SELECT 'on ' || label || ' ' || name, parent, owner, acl, is_applications, is_partition, is_partition FROM securables

  UNION ALL SELECT concat('on future ',
      CASE defaclobjtype WHEN 'r' THEN 'tables' WHEN 'S' THEN 'sequences' WHEN 'f' THEN 'functions'
        WHEN 'T' THEN 'types' WHEN 'n' THEN 'schemas' ELSE 'objects' END,
      ' of ', defaclrole::regrole, ' in ' || nullif(defaclnamespace, 0)::regnamespace),
    '', defaclrole, defaclacl, true, false, defaclnamespace = 0 AND defaclobjtype = 'f'
  FROM pg_default_acl
  WHERE defaclrole IN (SELECT oid FROM team_roles)
    AND (defaclnamespace = 0 OR defaclnamespace IN (SELECT oid FROM application_schemas))

-- An owner can always take its privileges back. On the provider's tables, only what the team has granted counts.
), grants AS MATERIALIZED (
  SELECT name, grantee, CASE grantee WHEN 0 THEN 'PUBLIC' ELSE grantee::regrole::text END AS role,
    string_agg(DISTINCT privilege_type, ' + ' ORDER BY privilege_type) AS privileges,
    string_agg(DISTINCT privilege_type, ' ' ORDER BY privilege_type) FILTER (WHERE is_grantable) AS grantable
  FROM access_lists, aclexplode(acl)
  WHERE grantee <> owner AND (grantee = 0 OR grantee IN (SELECT oid FROM team_roles))
    AND (is_applications OR grantor IN (SELECT oid FROM team_roles))
  GROUP BY name, grantee
), grants_by_object AS (
  SELECT name,
    json_object_agg(role,
      regexp_replace(privileges, '^DELETE . INSERT . (MAINTAIN . )?REFERENCES . SELECT . TRIGGER . TRUNCATE . UPDATE$',
        'ALL') || CASE WHEN grantable IS NULL THEN '' ELSE ' with grant option' END
      ORDER BY role COLLATE "C") AS properties,
    string_agg(concat(privileges, '/', grantable), ',' ORDER BY role COLLATE "C") AS definition
  FROM grants GROUP BY name

-- Roles belong to the server. Only those count that have rights in this database, also through another role.
), roles_with_rights AS (
  WITH RECURSIVE found (oid) AS (
    SELECT grantee FROM grants
    UNION SELECT owner FROM securables WHERE is_applications
    UNION SELECT unnest(polroles) FROM pg_policy
    UNION SELECT oid FROM pg_roles WHERE rolname IN ('pg_read_all_data', 'pg_write_all_data')
    UNION SELECT member FROM found JOIN pg_auth_members ON roleid = found.oid
      WHERE member IN (SELECT oid FROM team_roles WHERE NOT is_administrator))
  SELECT * FROM team_roles WHERE oid IN (SELECT oid FROM found)
), access_objects (kind, name, parent, is_implied, properties, definition) AS (
  SELECT 'grants', name, parent, is_partition, properties, definition
  FROM access_lists LEFT JOIN grants_by_object USING (name) WHERE properties IS NOT NULL OR is_always_listed

  UNION ALL SELECT 'owner', 'of ' || label || ' ' || name, parent, true, json_build_object('role', owner::regrole), ''
  FROM securables WHERE is_applications AND parent IN (name, '') AND owner IN (SELECT oid FROM team_roles)

  -- The memberships of administrators are omitted. They can join roles by themselves, as dbbot does for a restore.
  UNION ALL SELECT 'role', quote_ident(rolname), '', true,
    json_build_object(
      'superuser', rolsuper, 'creates roles', rolcreaterole, 'bypasses row security', rolbypassrls,
      'inherits', rolinherit,
      'member of', (SELECT string_agg(g.rolname, ' and ' ORDER BY g.rolname) FROM pg_roles g
        WHERE NOT r.is_administrator AND g.oid <> r.oid AND g.rolname <> 'pg_database_owner'
          AND pg_has_role(r.oid, g.oid, 'MEMBER')),
      'members', (SELECT string_agg(m.rolname, ' and ' ORDER BY m.rolname) FROM team_roles m
        WHERE NOT m.is_administrator AND m.oid IN (SELECT member FROM pg_auth_members WHERE roleid = r.oid))),
    ''
  FROM roles_with_rights r

  UNION ALL SELECT 'event trigger', quote_ident(evtname), '', false,
    json_build_object('state',
      CASE evtenabled WHEN 'D' THEN 'disabled' WHEN 'R' THEN 'replica' WHEN 'A' THEN 'always' ELSE 'enabled' END),
    concat_ws(' ', evtevent, evttags, evtfoid::regprocedure)
  FROM pg_event_trigger
  WHERE evtowner NOT IN ({provider roles}) AND evtfoid IN ({functions})
    AND oid NOT IN (SELECT objid FROM members WHERE classid = 'pg_event_trigger'::regclass)
)
