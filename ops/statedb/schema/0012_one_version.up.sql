-- The tables themselves say what is to be done, and a notification starts the work at once. This file drops the tables of the
-- former queue, River. If an older program uses them at this moment, they stay until somebody drops them.
DO $$
DECLARE
    unused text;
BEGIN
    IF EXISTS (SELECT FROM pg_locks WHERE locktype = 'advisory' AND classid = 1684144129 AND objsubid = 2 -- a living worker
               AND database = (SELECT oid FROM pg_database WHERE datname = current_database())) THEN
        RETURN;
    END IF;
    FOR unused IN SELECT format('TABLE dbbot.%I', relname) FROM pg_class
                  WHERE relnamespace = 'dbbot'::regnamespace AND relkind = 'r' AND starts_with(relname, 'river_')
                  UNION ALL SELECT 'FUNCTION ' || oid::regprocedure FROM pg_proc
                  WHERE pronamespace = 'dbbot'::regnamespace AND starts_with(proname, 'river_')
                  UNION ALL SELECT 'TYPE ' || oid::regtype FROM pg_type
                  WHERE typnamespace = 'dbbot'::regnamespace AND typtype = 'e' AND starts_with(typname, 'river_') LOOP
        EXECUTE 'DROP ' || unused || ' CASCADE';
    END LOOP;
END $$;
