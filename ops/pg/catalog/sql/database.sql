-- name: session
SELECT current_setting('server_version_num')::int / 10000 AS version,
       current_user AS role,
       current_setting('TimeZone') ~ '^(Etc/)?(UTC|GMT|Zulu|Universal)$' AS is_utc,
       (SELECT array_agg(extname) FROM pg_extension) AS extensions;

-- name: setting_names
SELECT (SELECT array_agg(name) FROM pg_settings WHERE name LIKE '%.%') AS extension_settings,
       (SELECT array_agg(DISTINCT lower(split_part(setting, '=', 1)))
        FROM pg_db_role_setting, unnest(setconfig) setting) AS stored_settings;

-- name: row_security_trigger
-- Only a run could show to which tables the function applies, and no copy has event triggers.
SELECT min(evtname::text) AS row_security_trigger
FROM pg_event_trigger
JOIN pg_proc p ON p.oid = evtfoid
WHERE evtevent = 'ddl_command_end' AND evtenabled IN ('O', 'A') AND (evttags IS NULL OR 'CREATE TABLE' = ANY (evttags))
  AND prosrc ~* 'enable\s+row\s+level\s+security';

-- name: schemas
SELECT oid::bigint,
       nspname AS name,
       pg_get_userbyid(nspowner) AS owner,
       pg_get_userbyid(nspowner) AS schema_owner,
       coalesce(nspacl, acldefault('n', nspowner)) AS acl
FROM pg_namespace
WHERE oid = selected.oid;

-- name: dependents
-- Without those that are dropped together with the object, such as a CHECK with its column.
SELECT (SELECT attname FROM pg_attribute WHERE attrelid = refobjid AND attnum = refobjsubid AND attnum > 0) AS column,
       (pg_identify_object_as_address(classid, objid, objsubid)).type AS kind,
       pg_describe_object(classid, objid, objsubid) AS description,
       (pg_identify_object_as_address(classid, objid, objsubid)).object_names[2] AS belongs_to
FROM pg_depend d
WHERE refclassid = parent.system_table AND refobjid = parent.oid AND deptype = 'n'
  AND NOT EXISTS (
    SELECT FROM pg_depend automatic
    WHERE (automatic.classid, automatic.objid) = (d.classid, d.objid)
      AND (automatic.refclassid, automatic.refobjid, automatic.refobjsubid) = (d.refclassid, d.refobjid, d.refobjsubid)
      AND automatic.deptype <> 'n')
ORDER BY description, refobjsubid;
