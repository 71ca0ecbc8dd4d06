-- Compares who may read the undo table $1 with who may read all rows and columns of the tables $2. It returns two lists
-- of roles for REVOKE and GRANT: those with privileges that they should not have, and those that lack SELECT.
WITH sources AS (
	SELECT oid, relnamespace, relowner, relrowsecurity, relforcerowsecurity
	FROM pg_catalog.pg_class WHERE oid = ANY ($2::regclass[])),
roles AS (
	SELECT oid, pg_catalog.quote_ident(rolname) AS quoted, rolsuper OR rolbypassrls AS bypasses_policies
	FROM pg_catalog.pg_roles
	UNION ALL
	SELECT 0, 'PUBLIC', false),
-- With such a policy, a role sees all rows despite row security.
open_policies AS (
	SELECT polrelid, pg_catalog.unnest(polroles) AS role
	FROM pg_catalog.pg_policy p
	WHERE polcmd IN ('r', '*')
		AND pg_catalog.pg_get_expr(polqual, polrelid) = 'true'
		AND NOT EXISTS (SELECT FROM pg_catalog.pg_policy WHERE polrelid = p.polrelid AND NOT polpermissive)),
readers AS MATERIALIZED (
	SELECT r.* FROM roles r
	WHERE true = ALL (
		SELECT pg_catalog.has_schema_privilege(r.oid, s.relnamespace, 'USAGE')
			AND pg_catalog.has_table_privilege(r.oid, s.oid, 'SELECT')
			AND (NOT s.relrowsecurity
				OR r.bypasses_policies
				OR (NOT s.relforcerowsecurity AND pg_catalog.pg_has_role(r.oid, s.relowner, 'USAGE'))
				OR EXISTS (
					SELECT FROM open_policies p
					WHERE p.polrelid = s.oid AND (p.role = 0 OR pg_catalog.pg_has_role(r.oid, p.role, 'USAGE'))))
		FROM sources s)),
locked_out AS MATERIALIZED (
	SELECT * FROM readers WHERE NOT pg_catalog.has_table_privilege(oid, $1::regclass, 'SELECT'))
SELECT
	ARRAY(
		SELECT DISTINCT r.quoted
		FROM pg_catalog.pg_class c, pg_catalog.aclexplode(c.relacl) a, roles r
		WHERE c.oid = $1::regclass AND r.oid = a.grantee AND r.oid <> c.relowner
			AND r.oid NOT IN (SELECT oid FROM readers)),
	-- A group gets the privilege instead of its members, so that it ends with a membership.
	ARRAY(
		SELECT member.quoted FROM locked_out member
		WHERE NOT EXISTS (
			SELECT FROM locked_out parent
			WHERE parent.oid <> member.oid
				AND (parent.oid = 0 OR pg_catalog.pg_has_role(member.oid, parent.oid, 'USAGE'))))
