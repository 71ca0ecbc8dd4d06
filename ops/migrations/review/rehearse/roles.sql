-- The roles that own something in this database, have a privilege or a policy there, or that the files in $1 may name,
-- and the members of these roles. The limit protects the other server if there is a role for each customer.
WITH used AS MATERIALIZED (
  SELECT oid FROM pg_roles
  WHERE rolname !~ '^pg_' AND (rolname = current_user
    OR oid = 10 -- pg_shdepend omits the first superuser
    OR oid IN (SELECT refobjid FROM pg_shdepend WHERE refclassid = 'pg_authid'::regclass
      AND dbid = (SELECT oid FROM pg_database WHERE datname = current_database()))
    OR $1::text ~* ('(^|\W)' || regexp_replace(rolname, '(\W)', '\\\1', 'g') || '(\W|$)'))
)
SELECT rolname::text, ARRAY(
    SELECT g.rolname::text FROM pg_auth_members m JOIN pg_roles g ON g.oid = roleid
    WHERE m.member = r.oid AND pg_has_role(r.oid, g.oid, 'USAGE'))
FROM pg_roles r
WHERE oid IN (SELECT oid FROM used UNION SELECT member FROM pg_auth_members WHERE roleid IN (SELECT oid FROM used))
ORDER BY oid IN (SELECT oid FROM used) DESC, rolname
LIMIT 200
