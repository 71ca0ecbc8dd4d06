-- A function or a trigger may write millions of rows, and the scratch database is often on the live server. Unlike a
-- short timeout, a limit on rows gives the same result on a fast server and on a busy one.

-- Counts the rows of one probe, and raises an error at the limit.
CREATE TEMP SEQUENCE dbbot_written_rows MINVALUE 0 MAXVALUE 10000;
GRANT USAGE ON SEQUENCE pg_temp.dbbot_written_rows TO PUBLIC;

-- No table inherits the constraint, because a function could then not attach a new partition.
CREATE FUNCTION pg_temp.dbbot_count_written_rows(tables oid[]) RETURNS void LANGUAGE sql AS $$
  SELECT pg_temp.dbbot_run_if_allowed(array_agg(format(
    'ALTER TABLE %s ADD CHECK (nextval(''pg_temp.dbbot_written_rows'') > 0) NO INHERIT NOT VALID', oid::regclass)))
  FROM pg_class
  WHERE relkind = 'r' AND coalesce(pg_partition_root(oid)::oid, oid) = ANY (tables)
$$;

-- Returns the results of a probe, or NULL if it has reached the limit on rows, time or temporary files. Other callers
-- then do not repeat it. A prepared statement records that, because it outlasts a rollback.
CREATE FUNCTION pg_temp.dbbot_run_within_limits(probe_name text, sql text) RETURNS jsonb LANGUAGE plpgsql AS $$
DECLARE
  marker text := 'dbbot_stopped_' || probe_name;
  counter regclass := 'pg_temp.dbbot_written_rows';
  max_rows bigint := (SELECT seqmax FROM pg_sequence WHERE seqrelid = counter);
  exceeds_temporary_files bool;
  results jsonb;
BEGIN
  IF EXISTS (SELECT FROM pg_prepared_statements WHERE name = marker) THEN
    RETURN NULL;
  END IF;

  BEGIN
    PERFORM setval(counter, 0);
    EXECUTE sql INTO results;

    exceeds_temporary_files := coalesce(results @> '[{"Code": "53400"}]', false);
    IF currval(counter) < max_rows AND NOT exceeds_temporary_files THEN
      RETURN results;
    END IF;
  EXCEPTION WHEN query_canceled THEN -- the time is over
  END;

  EXECUTE format('PREPARE %I AS SELECT', marker);
  RETURN NULL;
END $$;

-- The previous examination has used the same session.
DO $forget$
DECLARE marker text;
BEGIN
  FOR marker IN SELECT name FROM pg_prepared_statements WHERE starts_with(name, 'dbbot_stopped_') LOOP
    EXECUTE format('DEALLOCATE %I', marker);
  END LOOP;
END $forget$;
