-- Drizzle keeps a row for each applied migration. The version is the time at which the migration was generated. Only Drizzle 1.0 has the
-- column name; without it, the name refers to the outer query. The limit of twenty thousand rows is also the limit for the files in a
-- folder. For TABLESAMPLE and coalesce see migrations_golang_migrate.sql.
SELECT pg_catalog.json_build_object('running', EXISTS (SELECT FROM pg_catalog.pg_stat_activity a
  WHERE a.application_name OPERATOR(pg_catalog.~~) 'dbbot migration %/%'::pg_catalog.text AND a.datname OPERATOR(pg_catalog.=) pg_catalog.current_database()),
  'may_be_misplaced', pg_catalog.current_setting('dbbot.history_is_elsewhere', true) OPERATOR(pg_catalog.=) 'true'::pg_catalog.text
    OR pg_catalog.count(*) OPERATOR(pg_catalog.=) 0::pg_catalog.int8, 'rows', coalesce(pg_catalog.json_agg(pg_catalog.json_build_object(
  'name', coalesce(m.name, ''::pg_catalog.text), 'version', pg_catalog.to_char(pg_catalog.timezone('UTC'::pg_catalog.text,
    pg_catalog.to_timestamp((coalesce(m.created_at, 0::pg_catalog.int8) OPERATOR(pg_catalog./) 1000::pg_catalog.int8)::pg_catalog.float8)), 'YYYYMMDDHH24MISS'::pg_catalog.text))
  ORDER BY m.created_at), '[]'))
FROM (SELECT NULL::pg_catalog.text AS name) others,
  LATERAL (SELECT created_at, name FROM __drizzle_migrations TABLESAMPLE pg_catalog.system (100) ORDER BY created_at DESC LIMIT 20000) m
