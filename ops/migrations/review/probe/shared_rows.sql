-- One user owns all made-up rows. But a trigger often writes a row for somebody else, such as a notification for the author
-- of a post. These functions give one column at a time to a second user, and repeat the writes of a signed-in user.

-- Lists the columns that refer to Supabase's users or to their profiles, in a table and in those to which it refers.
CREATE FUNCTION pg_temp.dbbot_list_user_columns(target regclass)
RETURNS TABLE (relation regclass, number smallint, name name, foreign_key name) LANGUAGE sql AS $$
  WITH RECURSIVE tables (oid) AS (
    SELECT target::oid UNION SELECT confrelid FROM tables JOIN pg_constraint ON conrelid = tables.oid AND contype = 'f'
  )
  SELECT conrelid, attnum, attname, conname
  FROM tables JOIN pg_constraint k ON conrelid = tables.oid JOIN pg_attribute ON attrelid = conrelid AND ARRAY[attnum] = conkey
  WHERE (confrelid = to_regclass('auth.users')
      OR EXISTS (SELECT FROM pg_constraint WHERE (conrelid, conkey, confrelid) = (k.confrelid, k.confkey, to_regclass('auth.users'))))
    AND NOT EXISTS (SELECT FROM pg_constraint WHERE (conrelid, conkey) = (k.conrelid, k.conkey) AND contype IN ('p', 'u'))
  ORDER BY conrelid <> target, conrelid DESC, attnum LIMIT 6
$$;

-- Reports whether the policies for INSERT ask who is in the column.
CREATE FUNCTION pg_temp.dbbot_is_checked(target regclass, number smallint) RETURNS bool LANGUAGE sql AS $$
  SELECT EXISTS (SELECT FROM pg_policy p JOIN pg_depend ON classid = 'pg_policy'::regclass AND objid = p.oid
    WHERE polrelid = target AND polcmd IN ('a', '*') AND refobjid = target AND refobjsubid = number)
$$;

-- Returns only refusals, and only while the caller can still read the other user's row.
CREATE FUNCTION pg_temp.dbbot_use_shared_rows(target regclass) RETURNS jsonb LANGUAGE plpgsql AS $$
DECLARE
  c record;
  other_user text := pg_temp.dbbot_make_value('uuid'::regtype, -1, true);
  new_place tid;
  is_recipient bool;
  refusals jsonb;
BEGIN
  FOR c IN SELECT * FROM pg_temp.dbbot_list_user_columns(target) LOOP
    is_recipient := c.relation = target AND NOT pg_temp.dbbot_is_checked(target, c.number) AND EXISTS (
      SELECT FROM pg_temp.dbbot_list_user_columns(target) WHERE relation = target AND pg_temp.dbbot_is_checked(target, number));
    BEGIN
      EXECUTE format('ALTER TABLE %s DROP CONSTRAINT %I, DISABLE TRIGGER USER', c.relation, c.foreign_key);
      EXECUTE format('UPDATE %s SET %I = %s WHERE ctid = $1 RETURNING ctid', c.relation, c.name, other_user)
        INTO STRICT new_place USING (SELECT place FROM pg_temp.dbbot_rows WHERE relation = c.relation);
      EXECUTE format('ALTER TABLE %s ENABLE TRIGGER USER', c.relation);
      UPDATE pg_temp.dbbot_rows SET place = new_place WHERE relation = c.relation;
      UPDATE pg_temp.dbbot_columns SET value = other_user WHERE (relation, number) = (target, c.number) AND is_recipient;

      IF pg_temp.dbbot_run(format('SELECT FROM %s WHERE ctid = %L', c.relation, new_place)) ->> 'RowCount' = '1' THEN
        SELECT jsonb_agg(result || '{"Variant": "shared"}') INTO refusals
          FROM jsonb_array_elements(pg_temp.dbbot_use_relation(target, false, true)) result
          WHERE result ->> 'Code' = '42501' AND result ->> 'Context' ~ 'SQL function (?!pg_temp)';
      END IF;
      RAISE SQLSTATE 'UNDO0';
    EXCEPTION WHEN OTHERS THEN
      EXIT WHEN refusals IS NOT NULL;
    END;
  END LOOP;
  RETURN refusals;
END $$;
