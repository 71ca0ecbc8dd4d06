-- Only one version of dbbot uses these tables. Versions up to 0.19 read this number, and refuse the tables.
UPDATE dbbot.compatible SET since = 12;

-- The tables of the former queue, River.
DO $$
DECLARE
    unused text;
BEGIN
    FOR unused IN SELECT format('TABLE dbbot.%I', relname) FROM pg_class
                  WHERE relnamespace = 'dbbot'::regnamespace AND relkind = 'r' AND starts_with(relname, 'river_')
                  UNION ALL SELECT 'FUNCTION ' || oid::regprocedure FROM pg_proc
                  WHERE pronamespace = 'dbbot'::regnamespace AND starts_with(proname, 'river_')
                  UNION ALL SELECT 'TYPE ' || oid::regtype FROM pg_type
                  WHERE typnamespace = 'dbbot'::regnamespace AND typtype = 'e' AND starts_with(typname, 'river_') LOOP
        EXECUTE 'DROP ' || unused || ' CASCADE';
    END LOOP;
END $$;

-- Requests from before the column result have only the view of their outcome.
DO $$
DECLARE
    request record;
BEGIN
    FOR request IN SELECT id, outcome FROM dbbot.requests WHERE result IS NULL AND outcome <> '' LOOP
        BEGIN
            UPDATE dbbot.requests SET result = (
                SELECT jsonb_build_object(
                    'version', 1,
                    'finished_steps', count(*) FILTER (WHERE section @> '{"ID": "migration", "Verdict": "good"}'),
                    'is_retried', bool_or(section @> '{"ID": "next_attempt"}'),
                    'can_undo_rows', bool_or(section @> '{"Buttons": [{"Call": {"command": "undo"}}]}'))
                FROM jsonb_path_query(convert_from(request.outcome, 'UTF8')::jsonb, '$.Parts[*].Section') section)
            WHERE id = request.id;
        EXCEPTION WHEN data_exception THEN
            NULL; -- a view that PostgreSQL cannot read must not prevent the start
        END;
    END LOOP;
END $$;
