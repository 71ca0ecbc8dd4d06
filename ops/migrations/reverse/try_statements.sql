-- Runs the statements of the setting dbbot.waiting, and postpones those that fail. It ends when none succeeds any more.
-- dbbot.done then has the order that worked, and dbbot.waiting the rest.
DO $try$
DECLARE
  waiting jsonb := pg_catalog.current_setting('dbbot.waiting');
  done text[] := '{}';
  failed jsonb;
  change jsonb;
BEGIN
  LOOP
    failed := '[]';
    FOR change IN SELECT pg_catalog.jsonb_array_elements(waiting) LOOP
      BEGIN
        EXECUTE change ->> 'SQL';
        done := done || (change ->> 'SQL');
      EXCEPTION
        WHEN undefined_object OR undefined_table OR undefined_column OR undefined_function THEN
          IF NOT (change -> 'IsDrop')::boolean THEN
            failed := failed || change;
          END IF;
        WHEN OTHERS THEN
          failed := failed || change;
      END;
    END LOOP;
    EXIT WHEN failed = waiting;
    waiting := failed;
  END LOOP;

  PERFORM pg_catalog.set_config('dbbot.done', pg_catalog.to_jsonb(done)::text, true);
  PERFORM pg_catalog.set_config('dbbot.waiting', waiting::text, true);
END $try$
