-- Gives pg_database_owner the privileges and policies of the role in the setting dbbot.role, for one transaction. The
-- owner of a database can always become pg_database_owner, which owns no table and has no privilege of its own.
DO $$
DECLARE
  wanted name := current_setting('dbbot.role');
  command text;
BEGIN
  FOR command IN
    SELECT format('GRANT USAGE ON SCHEMA %I TO pg_database_owner', nspname) FROM pg_namespace
      WHERE nspname !~ '^pg_' AND has_schema_privilege(wanted, oid, 'USAGE') AND NOT has_schema_privilege('pg_database_owner', oid, 'USAGE')
    UNION ALL SELECT format('GRANT EXECUTE ON ROUTINE %s TO pg_database_owner', oid::regprocedure) FROM pg_proc
      WHERE proacl IS NOT NULL AND has_function_privilege(wanted, oid, 'EXECUTE') AND NOT has_function_privilege('pg_database_owner', oid, 'EXECUTE')
    UNION ALL SELECT format('GRANT %s ON %s TO pg_database_owner', string_agg(privilege, ', '), oid::regclass)
      FROM pg_class, unnest('{SELECT,INSERT,UPDATE,DELETE}'::text[]) privilege
      WHERE relkind IN ('r', 'p', 'v', 'm') AND has_table_privilege(wanted, oid, privilege) AND NOT has_table_privilege('pg_database_owner', oid, privilege)
      GROUP BY oid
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
