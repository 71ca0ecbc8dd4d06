-- Lists who may use the application's objects, and the policies of all tables (backup.ObjectAccess).
-- accessSQL puts the rules of the package ownership before it.
object (class, oid, space, owner, name, acl, kind, defaults_of) AS (
	SELECT 'pg_namespace'::regclass, oid, oid, nspowner, 'SCHEMA ' || quote_ident(nspname), nspacl, 'n', NULL FROM pg_namespace
	UNION ALL
	SELECT 'pg_class'::regclass, oid, relnamespace, relowner, CASE relkind WHEN 'S' THEN 'SEQUENCE ' ELSE 'TABLE ' END || oid::regclass,
		relacl, CASE relkind WHEN 'S' THEN 's' ELSE 'r' END, NULL
	FROM pg_class WHERE relkind IN ('r', 'p', 'v', 'm', 'f', 'S') AND oid >= 16384 AND relpersistence <> 't'
	UNION ALL
	SELECT 'pg_proc'::regclass, oid, pronamespace, proowner, CASE prokind WHEN 'p' THEN 'PROCEDURE ' ELSE 'FUNCTION ' END || oid::regprocedure,
		proacl, 'f', NULL
	FROM pg_proc p WHERE oid >= 16384 -- no dump has the privileges of a range's constructors
		AND NOT EXISTS (SELECT FROM pg_depend WHERE (classid, objid, deptype) = ('pg_proc'::regclass, p.oid, 'i'))
	UNION ALL
	SELECT 'pg_type'::regclass, oid, typnamespace, typowner, 'TYPE ' || oid::regtype, typacl, 'T', NULL
	FROM pg_type WHERE oid >= 16384 AND (typtype IN ('e', 'd', 'r') OR typrelid IN (SELECT oid FROM pg_class WHERE relkind = 'c'))
	UNION ALL
	-- The default privileges of a schema are added to the others, so they begin empty, also for the owner.
	SELECT 'pg_default_acl'::regclass, oid, defaclnamespace, CASE defaclnamespace WHEN 0 THEN defaclrole END,
		CASE defaclobjtype WHEN 'r' THEN 'TABLES' WHEN 'S' THEN 'SEQUENCES' WHEN 'f' THEN 'FUNCTIONS' WHEN 'T' THEN 'TYPES'
			WHEN 'n' THEN 'SCHEMAS' ELSE 'LARGE OBJECTS' END,
		defaclacl, replace(defaclobjtype::text, 'S', 's'),
		concat('FOR ROLE ', defaclrole::regrole, ' IN SCHEMA ' || nullif(defaclnamespace, 0)::regnamespace)
	FROM pg_default_acl WHERE defaclrole NOT IN (SELECT oid FROM provider_role)),
listed AS (SELECT o.*, acldefault(kind::"char", owner) AS default_acl,
		(space = 0 OR space IN (SELECT oid FROM application_schema))
			AND (name = 'SCHEMA public' OR coalesce(owner, 0) NOT IN (SELECT oid FROM provider_role)) AS is_application
	FROM object o WHERE NOT EXISTS (SELECT FROM pg_depend WHERE (classid, objid, deptype) = (class, o.oid, 'e'))),
privilege (class, oid, grantee, name, is_grantable, is_held, is_default) AS (
	SELECT class, oid, grantee, privilege_type, is_grantable, true, false FROM listed, aclexplode(coalesce(acl, default_acl)) WHERE is_application
	UNION SELECT class, oid, grantee, privilege_type, false, false, true FROM listed, aclexplode(default_acl) WHERE is_application
	UNION SELECT class, oid, grantee, format('%s (%I)', privilege_type, attname), is_grantable, true, false
	FROM listed JOIN pg_attribute ON (class, oid) = ('pg_class'::regclass, attrelid), aclexplode(attacl)
	WHERE is_application AND attacl IS NOT NULL AND NOT attisdropped),
of_role AS (SELECT class, oid, CASE grantee WHEN 0 THEN 'public' ELSE pg_get_userbyid(grantee) END AS role,
		coalesce(string_agg(DISTINCT name COLLATE "C", ', ' ORDER BY name COLLATE "C") FILTER (WHERE is_held), '') AS held,
		coalesce(string_agg(name, ', ' ORDER BY name COLLATE "C") FILTER (WHERE is_default), '') AS by_default,
		string_agg(name, ', ' ORDER BY name COLLATE "C") FILTER (WHERE is_grantable) AS grantable
	FROM privilege GROUP BY class, oid, grantee),
of_object AS (SELECT class, oid, json_object_agg(role, held) FILTER (WHERE held <> by_default) AS privileges,
		json_object_agg(role, grantable) FILTER (WHERE grantable IS NOT NULL) AS grant_options
	FROM of_role GROUP BY class, oid)
SELECT json_agg(json_build_object('Name', name, 'DefaultsOf', defaults_of, 'Schema', nspname, 'Table', relname,
		'Owner', pg_get_userbyid(owner), 'IsOutsideApplication', NOT is_application, 'Privileges', privileges, 'GrantOptions', grant_options,
		'HasRowSecurity', relrowsecurity, 'ForcesRowSecurity', relforcerowsecurity,
		'Policies', (SELECT json_object_agg(polname, left(encode(sha256(convert_to(:plain_def, getdatabaseencoding())), 'hex'), 16))
			FROM pg_policy, LATERAL (SELECT concat_ws(' ', polcmd, polpermissive, pg_get_expr(polqual, polrelid), '/', pg_get_expr(polwithcheck, polrelid),
				ARRAY(SELECT r::regrole::text COLLATE "C" FROM unnest(polroles) r ORDER BY 1))) d (def)
			WHERE polrelid = c.oid))
	ORDER BY defaults_of COLLATE "C", name COLLATE "C")
FROM listed l LEFT JOIN of_object USING (class, oid) LEFT JOIN pg_namespace n ON n.oid = space
	LEFT JOIN pg_class c ON (class, l.oid) = ('pg_class'::regclass, c.oid)
WHERE is_application OR relkind IN ('r', 'p')
