-- The statement with which this session acts as the role with the oid $1, until the end of the transaction. It is empty
-- if the session may not do that. dbbot never becomes a superuser.
SELECT to_json(coalesce((
  SELECT format('SELECT pg_catalog.set_config(%L, %L, true)', 'role', rolname) FROM pg_roles
  WHERE oid::text = $1 AND NOT rolsuper AND pg_has_role(session_user, oid,
    CASE WHEN current_setting('server_version_num')::int >= 160000 THEN 'SET' ELSE 'MEMBER' END)), ''))
