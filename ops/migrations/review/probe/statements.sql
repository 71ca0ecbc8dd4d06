-- Temporary functions that use one relation or function as the caller in the settings dbbot.acting_role and dbbot.path.
-- They return a list of results, or NULL if they have not tried. They catch all errors, which would fill the server's log.

-- Counts the endless recursions of a caller. A sequence keeps its value after a rollback.
CREATE TEMP SEQUENCE dbbot_recursions MINVALUE 0;

-- Each recursion is slow, and usually they all have one cause.
CREATE FUNCTION pg_temp.dbbot_may_continue() RETURNS bool LANGUAGE plpgsql AS $$
BEGIN
  RETURN current_setting('dbbot.acting_role') <> '' AND currval('pg_temp.dbbot_recursions') < 2
    AND clock_timestamp() < now() + current_setting('dbbot.timeout')::interval;
END $$;

-- Runs a statement and undoes it.
CREATE FUNCTION pg_temp.dbbot_run(sql text) RETURNS jsonb LANGUAGE plpgsql AS $$
DECLARE
  row_count bigint;
  context text;
  schema_name text;
  table_name text;
  column_name text;
  constraint_name text;
  table_id oid;
  constraint_id oid;
  ignored text;
BEGIN
  ignored := set_config('role', current_setting('dbbot.acting_role'), true) || set_config('search_path', current_setting('dbbot.path'), true);
  EXECUTE sql;
  GET DIAGNOSTICS row_count = ROW_COUNT;
  SET CONSTRAINTS ALL IMMEDIATE;
  RAISE SQLSTATE 'UNDO0';
EXCEPTION WHEN SQLSTATE 'UNDO0' THEN
  RETURN jsonb_build_object('RowCount', row_count);
WHEN OTHERS OR assert_failure THEN
  GET STACKED DIAGNOSTICS context = PG_EXCEPTION_CONTEXT, schema_name = SCHEMA_NAME, table_name = TABLE_NAME,
    column_name = COLUMN_NAME, constraint_name = CONSTRAINT_NAME;
  IF SQLSTATE = '54001' THEN PERFORM nextval('pg_temp.dbbot_recursions'); END IF;
  IF table_name <> '' AND schema_name <> '' THEN
    table_id := to_regclass(format('%I.%I', schema_name, table_name));
    SELECT oid INTO constraint_id FROM pg_constraint WHERE conrelid = table_id AND conname = constraint_name;
  END IF;

  RETURN jsonb_build_object('Code', SQLSTATE, 'Message', left(SQLERRM, 1000), 'Context', left(context, 8000),
    'Column', column_name, 'Constraint', constraint_name,
    'ReferencedOID', (SELECT confrelid::bigint FROM pg_constraint WHERE oid = constraint_id),
    'IsFreeText', EXISTS (SELECT FROM pg_attribute WHERE attrelid = table_id AND attname = column_name AND attcollation <> 0
      AND NOT EXISTS (SELECT FROM pg_constraint WHERE conrelid = table_id AND contype = 'f' AND attnum = ANY (conkey))),
    'ChecksList', SQLSTATE = '23514' AND pg_temp.dbbot_list_allowed_values(constraint_id) IS NOT NULL,
    'ChecksOnlyDefaults', SQLSTATE = '23514' AND pg_temp.dbbot_checks_only_defaults(constraint_id));
END $$;

-- Runs an INSERT whose key the made-up row has taken, after deleting that row.
CREATE FUNCTION pg_temp.dbbot_replace_row(target regclass, sql text) RETURNS jsonb LANGUAGE plpgsql AS $$
DECLARE result jsonb;
BEGIN
  EXECUTE format('SELECT set_config(''search_path'', %L, true); DELETE FROM %s', current_setting('dbbot.path'), target);
  result := pg_temp.dbbot_run(sql);
  RAISE SQLSTATE 'UNDO0';
EXCEPTION WHEN OTHERS THEN
  RETURN result;
END $$;

-- Lists the statements that the caller's privileges and policies allow. UPDATE and DELETE read a column, because only then
-- do the policies for SELECT apply to them.
CREATE FUNCTION pg_temp.dbbot_list_statements(target regclass, is_stranger bool)
RETURNS TABLE (command text, variant text, sql text) LANGUAGE plpgsql AS $$
DECLARE
  caller name := current_setting('dbbot.acting_role');
  c pg_class;
  readable text[];
  condition text;
  insertion text;
  is_limited bool; -- by policies
  policies "char"[] := '{*}';
BEGIN
  SELECT * INTO c FROM pg_class WHERE oid = target;
  IF NOT has_schema_privilege(caller, c.relnamespace, 'USAGE') THEN RETURN; END IF;
  is_limited := c.relrowsecurity AND (c.relforcerowsecurity OR NOT pg_has_role(caller, c.relowner, 'USAGE'));
  IF is_limited AND NOT pg_has_role(caller, c.relowner, 'USAGE') THEN
    policies := ARRAY(SELECT polcmd FROM pg_policy, unnest(polroles) bound
      WHERE polrelid = target AND polpermissive AND (bound = 0 OR pg_has_role(caller, bound, 'USAGE')));
    IF policies = '{}' THEN RETURN; END IF;
  END IF;

  readable := ARRAY(SELECT quote_ident(attname) FROM pg_attribute
    WHERE attrelid = target AND attnum > 0 AND NOT attisdropped AND has_column_privilege(caller, target, attnum, 'SELECT'));
  condition := ' WHERE ' || CASE WHEN c.relkind <> 'v' AND has_table_privilege(caller, target, 'SELECT')
    THEN coalesce('ctid = ' || (SELECT quote_literal(place) FROM pg_temp.dbbot_rows WHERE relation = target), 'ctid < ''(1,0)''')
    ELSE coalesce(readable[1] || ' IS NULL OR ', '') || 'true' END;
  IF NOT is_stranger AND has_any_column_privilege(caller, target, 'INSERT') THEN
    insertion := pg_temp.dbbot_build_insert(target, caller, true);
  END IF;

  RETURN QUERY SELECT s.command, s.variant, s.sql
    FROM (SELECT 'UPDATE ' || target || ' SET ' AS opening,
        string_agg(name || ' = ' || CASE WHEN name = ANY (readable) THEN name ELSE coalesce(value, 'DEFAULT') END, ', ') AS same,
        string_agg(name || ' = ' || other_value, ', ') FILTER (WHERE is_empty_time) AS times,
        string_agg(name || ' = ' || other_value, ', ') FILTER (WHERE is_changeable AND NOT is_empty_time) AS changes,
        EXISTS (SELECT FROM pg_trigger WHERE tgrelid = target AND NOT tgisinternal) AS has_triggers
      FROM pg_temp.dbbot_columns WHERE relation = target AND has_column_privilege(caller, target, number, 'UPDATE')) u,
    LATERAL (VALUES
      ('r', 'SELECT', '', CASE WHEN readable <> '{}' THEN format('SELECT %s FROM %s%s LIMIT 100', array_to_string(readable, ', '), target, condition) END),
      ('a', 'INSERT', '', insertion),
      ('a', 'INSERT', 'returning', CASE WHEN is_limited THEN insertion || ' RETURNING ' || readable[1] END),
      ('w', 'UPDATE', '', CASE WHEN has_triggers OR is_limited THEN opening || same || condition END),
      ('w', 'UPDATE', 'times', CASE WHEN NOT is_stranger AND (has_triggers OR is_limited) THEN opening || times || condition END),
      ('w', 'UPDATE', 'changes', CASE WHEN NOT is_stranger AND has_triggers THEN opening || changes || condition END),
      ('d', 'DELETE', '', CASE WHEN has_table_privilege(caller, target, 'DELETE') THEN 'DELETE FROM ' || target || condition END)
    ) s (policy, command, variant, sql)
    WHERE s.sql IS NOT NULL AND policies && ARRAY['*', policy]::"char"[] AND (c.relkind <> 'v' OR s.command = 'SELECT');
END $$;

-- It writes only to tables that dbbot_fill_tables has prepared. For others it plans the statements, and reads a few rows.
CREATE FUNCTION pg_temp.dbbot_use_relation(target regclass, is_stranger bool, is_prepared bool) RETURNS jsonb LANGUAGE plpgsql AS $$
DECLARE
  s record;
  result jsonb;
  replacement jsonb;
  results jsonb := '[]';
  is_view bool := (SELECT relkind = 'v' FROM pg_class WHERE oid = target);
BEGIN
  IF NOT pg_temp.dbbot_may_continue() THEN RETURN NULL; END IF;
  IF NOT is_prepared THEN PERFORM pg_temp.dbbot_choose_values(target, false); END IF;

  FOR s IN SELECT * FROM pg_temp.dbbot_list_statements(target, is_stranger) LOOP
    result := pg_temp.dbbot_run(CASE WHEN is_prepared OR s.command = 'SELECT' AND NOT is_view THEN '' ELSE 'EXPLAIN ' END || s.sql);
    IF result ->> 'Code' ~ '^(42|3F|0A)' THEN
      result := result || jsonb_build_object('FailsInPlan', pg_temp.dbbot_run('EXPLAIN ' || s.sql) ? 'Code');
    END IF;
    results := results || (result || jsonb_build_object('Command', s.command, 'Variant', s.variant));
    EXIT WHEN result ->> 'Code' = '54001';

    IF s.command = 'INSERT' AND s.variant = '' AND result ->> 'Code' = '23505' AND is_prepared
        AND EXISTS (SELECT FROM pg_trigger WHERE tgrelid = target AND NOT tgisinternal AND tgtype & 4 > 0) THEN
      replacement := pg_temp.dbbot_replace_row(target, s.sql) || '{"Command": "INSERT", "Variant": "replacement"}';
      results := results || coalesce(replacement, '[]');
    END IF;
  END LOOP;
  RETURN results;
END $$;

-- A function's schema is on the path, because the function that calls it may have set that.
CREATE FUNCTION pg_temp.dbbot_call_function(target oid) RETURNS jsonb LANGUAGE plpgsql AS $$
DECLARE
  caller name := current_setting('dbbot.acting_role');
  f pg_proc;
  arguments text;
BEGIN
  IF NOT pg_temp.dbbot_may_continue() THEN RETURN NULL; END IF;
  SELECT * INTO f FROM pg_proc WHERE oid = target AND prokind = 'f' AND (prorettype <> 'record'::regtype OR proallargtypes IS NOT NULL)
    AND has_function_privilege(caller, target, 'EXECUTE') AND has_schema_privilege(caller, pronamespace, 'USAGE');
  IF NOT FOUND THEN RETURN '[]'; END IF;

  SELECT string_agg(concat(CASE WHEN f.provariadic <> 0 AND n = f.pronargs THEN 'VARIADIC ' END,
      coalesce(pg_temp.dbbot_make_value(type, -1, false), 'NULL'), '::', type::regtype), ', ' ORDER BY n)
    INTO arguments FROM unnest(f.proargtypes::oid[]) WITH ORDINALITY a (type, n) WHERE n <= f.pronargs - f.pronargdefaults;
  PERFORM set_config('dbbot.path', concat_ws(', ', nullif(current_setting('dbbot.path'), ''), f.pronamespace::regnamespace), true);
  RETURN jsonb_build_array(pg_temp.dbbot_run(format('SELECT %s.%I(%s) LIMIT 100', f.pronamespace::regnamespace, f.proname, arguments))
    || '{"Command": "call"}');
END $$;

-- Creates a temporary function with the name, arguments and search path of the target, and calls it. Its body plans the
-- target's statements, and raises the list of their errors.
CREATE FUNCTION pg_temp.dbbot_plan_body(target oid, trigger_id oid, usual_path text, body text) RETURNS jsonb LANGUAGE plpgsql AS $$
DECLARE
  f pg_proc;
  t pg_trigger;
  parameters text := pg_get_function_arguments(target);
  head text;
  errors jsonb;
  sql text;
BEGIN
  IF NOT pg_temp.dbbot_may_continue() THEN RETURN NULL; END IF;
  SELECT * INTO f FROM pg_proc WHERE oid = target;
  SELECT * INTO t FROM pg_trigger WHERE oid = trigger_id;
  IF FOUND THEN
    parameters := format('new %1$s = NULL, old %1$s = NULL, tg_op text = NULL, tg_name name = NULL, tg_when text = NULL, tg_level text = NULL,
      tg_relid oid = NULL, tg_relname name = NULL, tg_table_name name = NULL, tg_table_schema name = NULL, tg_nargs int = NULL,
      tg_argv text[] = NULL', t.tgrelid::regclass);
    SELECT string_agg(format('CREATE TEMP VIEW %I AS TABLE %s;', name, t.tgrelid::regclass), '') INTO sql
      FROM unnest(ARRAY[t.tgoldtable, t.tgnewtable]) name WHERE name IS NOT NULL;
  END IF;

  head := format('CREATE OR REPLACE FUNCTION pg_temp.%I(%s) %s LANGUAGE plpgsql AS ', f.proname, parameters,
    CASE WHEN f.proretset THEN 'RETURNS ' || pg_get_function_result(target) WHEN f.proargmodes && '{o,b}' THEN '' ELSE 'RETURNS void' END);
  EXECUTE concat('SET LOCAL check_function_bodies = off;', sql, head, quote_literal(body));
  SELECT format('SELECT pg_temp.%I(%s)', f.proname,
      string_agg(concat(CASE WHEN f.provariadic <> 0 AND n = f.pronargs THEN 'VARIADIC ' END, 'NULL::', type::regtype), ', ' ORDER BY n))
    INTO sql FROM unnest(f.proargtypes::oid[]) WITH ORDINALITY a (type, n);

  BEGIN
    PERFORM set_config('search_path', coalesce(
      (SELECT substr(setting, length('search_path=') + 1) FROM unnest(f.proconfig) setting WHERE starts_with(setting, 'search_path=')), usual_path), true);
    EXECUTE sql;
  EXCEPTION WHEN SQLSTATE 'PLAN0' THEN
    errors := SQLERRM;
  WHEN undefined_object OR undefined_table OR undefined_column OR invalid_schema_name THEN -- the type of a variable
    errors := jsonb_build_array(jsonb_build_object('Code', SQLSTATE, 'Message', SQLERRM));
  END;

  EXECUTE head || '''BEGIN END'';' || sql; -- only this frees the plans before the session ends
  RETURN errors;
EXCEPTION WHEN OTHERS THEN
  RETURN NULL;
END $$;
