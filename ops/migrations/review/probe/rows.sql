-- Temporary functions that give each table one made-up row. All UUIDs and texts have the value of the setting dbbot.user_id,
-- and all numbers are 1. So the user who signs in with that id owns each row, and is a member of each team.

CREATE TEMP TABLE dbbot_rows (relation oid PRIMARY KEY, place tid);

-- The values are literals. Without one, an INSERT omits the column.
CREATE TEMP TABLE dbbot_columns (
  relation oid, number smallint, name text, value text, other_value text, is_unique bool, is_changeable bool, is_empty_time bool,
  PRIMARY KEY (relation, number));

-- Returns a literal that the type accepts, or NULL. is_other asks for one that differs from the usual one.
CREATE FUNCTION pg_temp.dbbot_make_value(type oid, modifier int, is_other bool) RETURNS text LANGUAGE plpgsql AS $$
DECLARE
  t pg_type;
  candidate text;
  id text := CASE WHEN is_other THEN '22222222-2222-4222-8222-222222222222' ELSE current_setting('dbbot.user_id') END;
BEGIN
  SELECT * INTO t FROM pg_type WHERE oid = type;
  CASE
    WHEN t.typtype = 'd' THEN RETURN pg_temp.dbbot_make_value(t.typbasetype, t.typtypmod, is_other);
    WHEN t.typcategory = 'S' AND modifier > 4 THEN RETURN quote_literal(right(id, modifier - 4));
    WHEN t.typcategory = 'S' OR t.typname = 'uuid' THEN RETURN quote_literal(id);
    WHEN t.typcategory = 'N' AND modifier < 0 THEN RETURN quote_literal(1 + is_other::int);
    WHEN t.typcategory = 'B' THEN RETURN quote_literal(is_other);
    WHEN t.typcategory = 'D' THEN RETURN quote_literal('now');
    WHEN t.typcategory = 'A' OR t.typname IN ('json', 'jsonb') THEN RETURN quote_literal('{}');
    WHEN t.typcategory = 'E' THEN
      RETURN (SELECT quote_literal(enumlabel) FROM pg_enum WHERE enumtypid = type ORDER BY enumsortorder OFFSET is_other::int LIMIT 1);
    ELSE
  END CASE;

  FOREACH candidate IN ARRAY ARRAY[(1 + is_other::int)::text, '0', 'empty', '{}', '', '192.0.2.1', '(1,1)', 'POINT(1 1)',
      '[1' || repeat(',1', least(modifier, 16000) - 1) || ']'] LOOP
    BEGIN
      EXECUTE format('SELECT %L::%s::text', candidate, format_type(type, modifier)) INTO candidate;
      RETURN quote_literal(candidate);
    EXCEPTION WHEN OTHERS THEN -- the type may accept the next one
    END;
  END LOOP;
  RETURN NULL;
END $$;

-- Returns the values of a constraint such as CHECK (state IN ('draft', 'sent')), as literals.
CREATE FUNCTION pg_temp.dbbot_list_allowed_values(constraint_id oid) RETURNS text[] LANGUAGE sql AS $$
  SELECT array_agg(literal[1])
  FROM regexp_matches(substring(pg_get_constraintdef(constraint_id) FROM '= ANY \(+ARRAY\[(.*)'), '''(?:[^'']|'''')*''', 'g') literal
$$;

-- Fills dbbot_columns. A row has what an application must send, and its references. Supabase's users have some more.
CREATE FUNCTION pg_temp.dbbot_choose_values(target regclass, refers_to_rows bool) RETURNS void LANGUAGE plpgsql AS $$
DECLARE
  c record;
  value text;
  other_value text;
  is_auth_table bool := target::text = 'auth.users';
BEGIN
  DELETE FROM pg_temp.dbbot_columns WHERE relation = target;
  FOR c IN
    SELECT a.attnum, a.attname, a.atttypid, a.atttypmod, a.attnotnull OR typnotnull AS is_required, a.atthasdef, typcategory, parent.sql,
      EXISTS (SELECT FROM pg_index WHERE indrelid = target AND indisunique AND (a.attnum = ANY (indkey) OR indexprs IS NOT NULL
        AND typcategory = 'S')) AS is_unique,
      (SELECT max(pg_temp.dbbot_list_allowed_values(oid)) FROM pg_constraint
        WHERE conrelid = target AND contype = 'c' AND conkey = ARRAY[a.attnum]) AS allowed
    FROM pg_attribute a JOIN pg_type t ON t.oid = a.atttypid LEFT JOIN LATERAL (
      SELECT format('SELECT quote_literal(%I) FROM %s WHERE ctid = %L', p.attname, confrelid::regclass,
        coalesce((SELECT place FROM pg_temp.dbbot_rows WHERE relation = confrelid), '(0,1)')) AS sql
      FROM pg_constraint JOIN pg_attribute p ON (p.attrelid, p.attnum) = (confrelid, confkey[array_position(conkey, a.attnum)])
      WHERE conrelid = target AND contype = 'f' AND conparentid = 0 LIMIT 1) parent ON true
    WHERE a.attrelid = target AND a.attnum > 0 AND NOT a.attisdropped AND a.attgenerated = '' AND a.attidentity = ''
  LOOP
    value := NULL;
    other_value := coalesce(c.allowed[2], pg_temp.dbbot_make_value(c.atttypid, c.atttypmod, true));
    IF c.sql IS NOT NULL THEN
      IF refers_to_rows THEN EXECUTE c.sql INTO value; END IF;
    ELSIF is_auth_table AND c.attname = 'email' THEN
      value := quote_literal('someone@example.com');
      other_value := quote_literal('newcomer@example.com');
    ELSIF c.is_required AND NOT c.atthasdef OR c.atttypid = 'uuid'::regtype
        OR is_auth_table AND c.attname IN ('raw_user_meta_data', 'raw_app_meta_data', 'created_at', 'updated_at', 'aud', 'role') THEN
      value := coalesce(c.allowed[1], pg_temp.dbbot_make_value(c.atttypid, c.atttypmod, false));
    END IF;

    INSERT INTO pg_temp.dbbot_columns VALUES (target, c.attnum, quote_ident(c.attname), value, other_value,
      c.is_unique AND c.sql IS NULL, NOT c.is_unique AND c.sql IS NULL AND c.atttypid <> 'uuid'::regtype,
      c.typcategory = 'D' AND value IS NULL AND NOT c.atthasdef);
  END LOOP;
END $$;

-- is_other asks for a second row, with other keys.
CREATE FUNCTION pg_temp.dbbot_build_insert(target regclass, inserter name, is_other bool) RETURNS text LANGUAGE plpgsql AS $$
BEGIN
  RETURN (SELECT 'INSERT INTO ' || target || coalesce(' (' || string_agg(name, ', ') || ') VALUES ('
      || string_agg(CASE WHEN is_other AND is_unique THEN coalesce(other_value, value) ELSE value END, ', ') || ')', ' DEFAULT VALUES')
    FROM pg_temp.dbbot_columns WHERE relation = target AND value IS NOT NULL AND has_column_privilege(inserter, target, number, 'INSERT'));
END $$;

-- Drops each CHECK that a made-up value fails. One that fails on defaults alone stays, so that the probes find it.
CREATE FUNCTION pg_temp.dbbot_insert_row(target regclass) RETURNS void LANGUAGE plpgsql AS $$
DECLARE
  sql text;
  place tid;
  broken text;
BEGIN
  PERFORM pg_temp.dbbot_choose_values(target, true);
  sql := pg_temp.dbbot_build_insert(target, current_user, false) || ' RETURNING ctid';
  LOOP
    BEGIN
      PERFORM set_config('search_path', current_setting('dbbot.path'), true);
      EXECUTE sql INTO place;
      SET LOCAL search_path = pg_catalog;
      INSERT INTO pg_temp.dbbot_rows VALUES (target, place);
      RETURN;
    EXCEPTION WHEN check_violation THEN
      GET STACKED DIAGNOSTICS broken = CONSTRAINT_NAME;
    WHEN OTHERS THEN
      RETURN;
    END;

    SELECT CASE WHEN contypid = 0 THEN format('ALTER TABLE %s', target) ELSE format('ALTER DOMAIN %s', contypid::regtype) END
        || format(' DROP CONSTRAINT %I', conname) INTO broken
      FROM pg_constraint WHERE conname = broken AND conrelid IN (0, target) AND coninhcount = 0 AND NOT pg_temp.dbbot_checks_only_defaults(oid);
    EXIT WHEN NOT FOUND;
    EXECUTE broken;
  END LOOP;
EXCEPTION WHEN OTHERS THEN -- the table stays empty
END $$;

CREATE FUNCTION pg_temp.dbbot_checks_only_defaults(constraint_id oid) RETURNS bool LANGUAGE sql AS $$
  SELECT coalesce(bool_and(atthasdef AND attgenerated = '' AND value IS NULL), false)
  FROM pg_constraint JOIN pg_attribute ON attrelid = conrelid AND attnum = ANY (conkey)
    LEFT JOIN pg_temp.dbbot_columns ON (relation, number) = (attrelid, attnum)
  WHERE oid = constraint_id
$$;

CREATE FUNCTION pg_temp.dbbot_run_if_allowed(commands text[]) RETURNS void LANGUAGE plpgsql AS $$
DECLARE command text;
BEGIN
  FOREACH command IN ARRAY coalesce(commands, '{}') LOOP
    BEGIN
      EXECUTE command;
    EXCEPTION WHEN insufficient_privilege THEN -- the object belongs to another role
    END;
  END LOOP;
END $$;

-- Fills the tables in their order, without triggers and policies.
CREATE FUNCTION pg_temp.dbbot_fill_tables(tables oid[], is_owner_exempt bool) RETURNS void LANGUAGE plpgsql AS $$
DECLARE
  target oid;
  preparations text[];
  repairs text[];
BEGIN
  SELECT array_agg(preparation), array_agg(repair) FILTER (WHERE repair <> '') INTO preparations, repairs FROM (
    SELECT format('ALTER TABLE %s DISABLE TRIGGER %I', tgrelid::regclass, tgname), format('ALTER TABLE %s ENABLE TRIGGER %I', tgrelid::regclass, tgname)
      FROM pg_trigger WHERE tgrelid = ANY (tables) AND NOT tgisinternal AND tgenabled IN ('O', 'A') AND tgtype & 4 > 0 -- on INSERT
    UNION ALL SELECT format('ALTER TABLE %s NO FORCE ROW LEVEL SECURITY', oid::regclass),
        CASE WHEN NOT is_owner_exempt THEN format('ALTER TABLE %s FORCE ROW LEVEL SECURITY', oid::regclass) END
      FROM pg_class WHERE oid = ANY (tables) AND relforcerowsecurity
    -- A rollback undoes nextval only for a sequence that the transaction has altered. Files may rely on its first value.
    UNION ALL SELECT format('ALTER SEQUENCE %s CACHE 1', seqrelid::regclass), '' FROM pg_sequence
      WHERE NOT EXISTS (SELECT FROM pg_depend WHERE classid = 'pg_class'::regclass AND objid = seqrelid AND refobjsubid > 0 AND refobjid <> ALL (tables))
    UNION ALL SELECT format('GRANT TEMPORARY ON DATABASE %I TO PUBLIC', current_database()), ''
  ) commands (preparation, repair);
  PERFORM pg_temp.dbbot_run_if_allowed(preparations);

  SET CONSTRAINTS ALL IMMEDIATE;
  FOREACH target IN ARRAY tables || tables LOOP -- tables that refer to each other need a second attempt
    CONTINUE WHEN EXISTS (SELECT FROM pg_temp.dbbot_rows WHERE relation = target);
    PERFORM pg_temp.dbbot_insert_row(target);
  END LOOP;
  SET CONSTRAINTS ALL DEFERRED;

  PERFORM pg_temp.dbbot_run_if_allowed(repairs);
END $$;
