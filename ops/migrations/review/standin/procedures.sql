-- Temporary procedures that replace the statements about an extension. Each object of a stand-in has a comment with
-- the extension and the OID of its schema: "dbbot_stand_in pg_net 2200". The view dbbot_stand_ins has the scripts.

CREATE OR REPLACE TEMP VIEW dbbot_members AS
  SELECT split_part(description, ' ', 2) AS extension, split_part(description, ' ', 3) AS home, objoid, o.*
  FROM pg_description, pg_identify_object(classoid, objoid, 0) o
  WHERE objoid >= 16384 AND starts_with(description, 'dbbot_stand_in ');

-- Replaces pg_extension in files that ask whether an extension exists.
CREATE OR REPLACE TEMP VIEW dbbot_extensions AS
  SELECT oid, extname, extowner, extnamespace, extrelocatable, extversion FROM pg_extension
  UNION SELECT 0, extension::name, 0, home::oid, is_relocatable, version
    FROM pg_temp.dbbot_members JOIN pg_temp.dbbot_stand_ins USING (extension);

-- The objects that can be members. Array types and similar parts follow their object.
CREATE OR REPLACE TEMP VIEW dbbot_objects (class, id) AS
  SELECT tableoid, oid FROM pg_namespace WHERE oid >= 16384
  UNION ALL SELECT tableoid, oid FROM pg_proc WHERE oid >= 16384
  UNION ALL SELECT tableoid, oid FROM pg_type WHERE oid >= 16384
  UNION ALL SELECT tableoid, oid FROM pg_class WHERE oid >= 16384 AND relkind IN ('r', 'v')
  EXCEPT SELECT classid, objid FROM pg_depend WHERE deptype IN ('i', 'e');

GRANT SELECT ON pg_temp.dbbot_stand_ins, pg_temp.dbbot_members, pg_temp.dbbot_extensions, pg_temp.dbbot_objects
  TO PUBLIC;

CREATE OR REPLACE PROCEDURE pg_temp.dbbot_create_extension(wanted text, may_exist bool, home text = current_schema())
LANGUAGE plpgsql SET search_path = pg_catalog AS $$
DECLARE
  old_objects oid[] := ARRAY(SELECT id FROM pg_temp.dbbot_objects);
  member record;
  marker text;
BEGIN
  IF wanted IN (SELECT extname FROM pg_temp.dbbot_extensions) THEN
    IF may_exist THEN RETURN; END IF;
    RAISE duplicate_object USING MESSAGE = format('extension "%s" already exists', wanted);
  END IF;

  marker := format('dbbot_stand_in %s %s', wanted, quote_ident(coalesce(home, 'pg_catalog'))::regnamespace::oid);
  PERFORM set_config('search_path', concat(quote_ident(home)), true);
  EXECUTE (SELECT script FROM pg_temp.dbbot_stand_ins WHERE extension = wanted);

  FOR member IN SELECT o.* FROM pg_temp.dbbot_objects, pg_identify_object(class, id, 0) o WHERE id <> ALL (old_objects)
  LOOP
    EXECUTE format('COMMENT ON %s %s IS %L', member.type, member.identity, marker);
  END LOOP;
END $$;

CREATE OR REPLACE PROCEDURE pg_temp.dbbot_drop_extension(wanted text, may_be_missing bool, cascades bool)
LANGUAGE plpgsql SET search_path = pg_catalog AS $$
DECLARE
  behaviour text := CASE WHEN cascades THEN 'CASCADE' END;
  member record;
BEGIN
  FOR member IN SELECT * FROM pg_temp.dbbot_members WHERE extension = wanted ORDER BY objoid DESC LOOP
    EXECUTE format('DROP %s %s %s', member.type, member.identity, behaviour);
  END LOOP;

  IF NOT FOUND THEN
    EXECUTE format('DROP EXTENSION %s %I %s', CASE WHEN may_be_missing THEN 'IF EXISTS' END, wanted, behaviour);
  END IF;
END $$;

CREATE OR REPLACE PROCEDURE pg_temp.dbbot_require_extension(wanted text) LANGUAGE plpgsql AS $$
BEGIN
  IF wanted NOT IN (SELECT extname FROM pg_temp.dbbot_extensions) THEN
    RAISE undefined_object USING MESSAGE = format('extension "%s" does not exist', wanted);
  END IF;
END $$;

CREATE OR REPLACE PROCEDURE pg_temp.dbbot_move_extension(wanted text, new_home text)
LANGUAGE plpgsql SET search_path = pg_catalog AS $$
DECLARE
  target oid := quote_ident(new_home)::regnamespace;
  present record;
  member record;
BEGIN
  CALL pg_temp.dbbot_require_extension(wanted);
  SELECT * INTO present FROM pg_temp.dbbot_extensions WHERE extname = wanted;
  IF present.extnamespace = target THEN RETURN; END IF;
  IF NOT present.extrelocatable THEN
    RAISE feature_not_supported USING MESSAGE = format('extension "%s" does not support SET SCHEMA', wanted);
  END IF;

  FOR member IN SELECT * FROM pg_temp.dbbot_members WHERE extension = wanted ORDER BY objoid DESC LOOP
    EXECUTE format('COMMENT ON %s %s IS ''dbbot_stand_in %s %s''', member.type, member.identity, wanted, target);
    IF member.schema::regnamespace = present.extnamespace THEN
      EXECUTE format('ALTER %s %s SET SCHEMA %I', member.type, member.identity, new_home);
    END IF;
  END LOOP;
END $$;
