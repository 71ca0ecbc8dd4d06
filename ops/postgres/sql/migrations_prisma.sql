-- Prisma keeps a row for each attempt. The limit of twenty thousand rows is also the limit for the files in a folder. For
-- TABLESAMPLE and coalesce see migrations_golang_migrate.sql.
SELECT pg_catalog.json_build_object('running', EXISTS (SELECT FROM pg_catalog.pg_stat_activity a
  WHERE a.application_name OPERATOR(pg_catalog.~~) 'dbbot migration %/%'::pg_catalog.text AND a.datname OPERATOR(pg_catalog.=) pg_catalog.current_database()),
  'may_be_misplaced', pg_catalog.current_setting('dbbot.history_is_elsewhere', true) OPERATOR(pg_catalog.=) 'true'::pg_catalog.text
    OR pg_catalog.count(*) OPERATOR(pg_catalog.=) 0::pg_catalog.int8, 'rows', coalesce(pg_catalog.json_agg(pg_catalog.json_build_object(
  'name', coalesce(migration_name, ''::pg_catalog.text), 'finished', finished_at IS NOT NULL, 'rolled_back', rolled_back_at IS NOT NULL)
  ORDER BY started_at), '[]'))
FROM (SELECT * FROM _prisma_migrations TABLESAMPLE pg_catalog.system (100) ORDER BY started_at DESC LIMIT 20000) m
