-- Roles with dangerous rights, roles whose password expires, and what dbbot's reading role may do besides reading. Rights on
-- dbbot's own tables do not count.
WITH me AS MATERIALIZED (SELECT * FROM pg_roles WHERE rolname = current_user),
schema AS MATERIALIZED (SELECT n.* FROM pg_namespace n WHERE {{people's schemas}}),
account AS MATERIALIZED (
  SELECT oid, quote_ident(rolname) AS name, rolsuper AND oid <> min(oid) FILTER (WHERE rolsuper) OVER () AS super, rolvaliduntil AS ends,
    NOT rolsuper AND (pg_has_role(oid, 'pg_execute_server_program', 'MEMBER') OR pg_has_role(oid, 'pg_write_server_files', 'MEMBER')) AS shell
  FROM pg_roles WHERE rolcanlogin)
SELECT json_build_object(
  'supers', (SELECT json_build_object('count', count(*), 'first', (array_agg(name ORDER BY name))[:10]) FROM account WHERE super),
  'shells', (SELECT json_build_object('count', count(*), 'first', (array_agg(name ORDER BY name))[:10],
    'mends', (SELECT (array_agg(format('REVOKE %I FROM %I', pg_get_userbyid(roleid), pg_get_userbyid(member)) ORDER BY member, roleid))[:10] FROM pg_auth_members
      WHERE roleid IN ('pg_execute_server_program'::regrole, 'pg_write_server_files'::regrole)
        AND EXISTS (SELECT FROM account WHERE shell AND pg_has_role(oid, member, 'MEMBER')))) FROM account WHERE shell),
  'ended', (SELECT json_build_object('count', count(*), 'first', (array_agg(name ORDER BY name))[:10]) FROM account WHERE ends <= now()),
  'ending', (SELECT json_build_object('count', count(*), 'first', (array_agg(name ORDER BY ends, name))[:10]) FROM account
    WHERE ends > now() AND ends < now() + interval '14 days'),
  'endless', (SELECT count(*) FROM account WHERE coalesce(ends, 'infinity') = 'infinity'),
  'open_schemas', (SELECT json_build_object('count', count(*), 'first', (array_agg(quote_ident(nspname) ORDER BY nspname))[:10]) FROM schema
    WHERE EXISTS (SELECT FROM aclexplode(nspacl) WHERE grantee = 0 AND privilege_type = 'CREATE')),
  'own', (SELECT json_build_object(
    'super', rolsuper,
    'powers', array_remove(ARRAY[CASE WHEN rolcreaterole THEN 'CREATEROLE' END, CASE WHEN rolcreatedb THEN 'CREATEDB' END,
      CASE WHEN rolbypassrls THEN 'BYPASSRLS' END, CASE WHEN rolreplication THEN 'REPLICATION' END], NULL),
    'owns', EXISTS (SELECT FROM pg_database WHERE datname = current_database() AND datdba = me.oid)
      OR EXISTS (SELECT FROM schema WHERE nspowner = me.oid)
      OR EXISTS (SELECT FROM pg_class c JOIN schema s ON s.oid = c.relnamespace WHERE relowner = me.oid),
    'writes', EXISTS (SELECT FROM pg_class c JOIN schema s ON s.oid = c.relnamespace
      WHERE relkind IN ('r', 'p') AND has_table_privilege(c.oid, 'INSERT, UPDATE, DELETE, TRUNCATE'))) FROM me))
