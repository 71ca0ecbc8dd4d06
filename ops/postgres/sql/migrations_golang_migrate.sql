-- golang-migrate keeps one row: the version, and whether the last run was interrupted. The table's owner may have created
-- anything under this name. TABLESAMPLE fails for a view, which could run other code. coalesce accepts only PostgreSQL's own
-- types, so that no user-defined cast runs.
SELECT pg_catalog.json_build_object('running', EXISTS (SELECT FROM pg_catalog.pg_stat_activity a
  WHERE a.application_name OPERATOR(pg_catalog.~~) 'dbbot migration %/%'::pg_catalog.text AND a.datname OPERATOR(pg_catalog.=) pg_catalog.current_database()),
  'may_be_misplaced', pg_catalog.current_setting('dbbot.history_is_elsewhere', true) OPERATOR(pg_catalog.=) 'true'::pg_catalog.text
    OR pg_catalog.count(*) OPERATOR(pg_catalog.=) 0::pg_catalog.int8, 'rows', coalesce(pg_catalog.json_agg(pg_catalog.json_build_object(
  'version', coalesce(version, 0)::pg_catalog.text, 'dirty', coalesce(dirty, false))), '[]'))
FROM (SELECT version, dirty FROM schema_migrations TABLESAMPLE pg_catalog.system (100) LIMIT 2) m
