-- Finds out how the session can act as the role in the setting dbbot.role, and writes the answer into dbbot.acting_role.
-- dbbot's role is usually no member of the application's roles, and must not make itself one on the real server. Then
-- pg_database_owner gets the same privileges and policies, for one transaction. The owner of a database can always become
-- that role, which owns no table and has no privilege of its own.
DO $$
DECLARE
  wanted name := current_setting('dbbot.role');
  membership text := CASE WHEN current_setting('server_version_num')::int >= 160000 THEN 'SET' ELSE 'MEMBER' END;
  acting text;
  command text;
BEGIN
  SELECT CASE WHEN wanted = '' THEN current_user WHEN pg_has_role(oid, membership) THEN wanted
      WHEN (oid IS NOT NULL OR wanted = 'public') AND pg_has_role('pg_database_owner', membership) THEN 'pg_database_owner' ELSE '' END
    INTO acting FROM (SELECT) one_row LEFT JOIN pg_roles ON rolname = wanted;
  PERFORM set_config('dbbot.acting_role', acting, true);
  IF acting <> 'pg_database_owner' THEN RETURN; END IF;

  FOR command IN
    SELECT format('GRANT USAGE ON SCHEMA %I TO pg_database_owner', nspname) FROM pg_namespace
      WHERE nspname !~ '^pg_' AND has_schema_privilege(wanted, oid, 'USAGE') AND NOT has_schema_privilege('pg_database_owner', oid, 'USAGE')
    UNION ALL SELECT format('GRANT EXECUTE ON ROUTINE %s TO pg_database_owner', oid::regprocedure) FROM pg_proc
      WHERE proacl IS NOT NULL AND has_function_privilege(wanted, oid, 'EXECUTE') AND NOT has_function_privilege('pg_database_owner', oid, 'EXECUTE')
    UNION ALL SELECT format('GRANT %s ON %s TO pg_database_owner', string_agg(privilege, ', '), oid::regclass)
      FROM pg_class, unnest('{SELECT,INSERT,UPDATE,DELETE}'::text[]) privilege
      WHERE relkind IN ('r', 'p', 'v', 'm') AND has_table_privilege(wanted, oid, privilege) AND NOT has_table_privilege('pg_database_owner', oid, privilege)
      GROUP BY oid
    UNION ALL SELECT format('GRANT %s ON SEQUENCE %s TO pg_database_owner', string_agg(privilege, ', '), seqrelid::regclass)
      FROM pg_sequence, unnest('{USAGE,SELECT,UPDATE}'::text[]) privilege WHERE has_sequence_privilege(wanted, seqrelid, privilege)
      GROUP BY seqrelid
    UNION ALL SELECT format('GRANT %s (%I) ON %s TO pg_database_owner', privilege, attname, attrelid::regclass)
      FROM pg_attribute, unnest('{SELECT,INSERT,UPDATE}'::text[]) privilege
      WHERE attacl IS NOT NULL AND attrelid >= 16384 AND NOT attisdropped AND has_column_privilege(wanted, attrelid, attnum, privilege)
    UNION ALL SELECT format('ALTER POLICY %I ON %s TO %s, pg_database_owner', polname, polrelid::regclass, array_to_string(polroles::regrole[], ', '))
      FROM pg_policy WHERE EXISTS (
        SELECT FROM pg_roles me, pg_roles r WHERE me.rolname = wanted AND r.oid = ANY (polroles) AND pg_has_role(me.oid, r.oid, 'USAGE'))
  LOOP
    BEGIN
      EXECUTE command;
    EXCEPTION WHEN insufficient_privilege THEN -- the object belongs to PostgreSQL or to an extension
    END;
  END LOOP;
END $$
