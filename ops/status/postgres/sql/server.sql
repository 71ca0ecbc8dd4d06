-- Version, uptime and provider of the server, dbbot's role there, and whether the role may see other roles' sessions. ALTER
-- SYSTEM can be switched off since PostgreSQL 17. After a crash, the main process goes on and starts all others again, so a
-- checkpointer that is much younger shows the crash. Recovery empties unlogged tables.
WITH crash AS MATERIALIZED (
  SELECT extract(epoch FROM clock_timestamp() - min(backend_start)) AS age FROM pg_stat_activity
  WHERE backend_type = 'checkpointer' AND backend_start > pg_postmaster_start_time() + interval '10 s')
SELECT json_build_object(
  'version', current_setting('server_version'),
  'up', extract(epoch FROM clock_timestamp() - pg_postmaster_start_time()),
  'crashed', (SELECT age FROM crash),
  'emptied', CASE WHEN (SELECT age FROM crash) < 86400 AND NOT pg_is_in_recovery() THEN (
    SELECT json_build_object('count', count(*), 'first', (array_agg(oid::regclass::text ORDER BY oid))[:10])
    FROM pg_class WHERE relpersistence = 'u' AND relkind = 'r'
      AND relnamespace IS DISTINCT FROM to_regnamespace('dbbot_migrations')) END,
  'replica', pg_is_in_recovery(),
  'host', CASE
    WHEN to_regrole('rds_superuser') IS NOT NULL THEN 'Amazon RDS'
    WHEN to_regrole('azure_pg_admin') IS NOT NULL THEN 'Azure'
    WHEN to_regrole('alloydbsuperuser') IS NOT NULL THEN 'AlloyDB'
    WHEN to_regrole('cloudsqlsuperuser') IS NOT NULL THEN 'Cloud SQL'
    WHEN coalesce(current_setting('neon.timeline_id', true), '') <> '' THEN 'Neon'
    WHEN to_regrole('supabase_admin') IS NOT NULL THEN 'Supabase' END,
  'configured', coalesce(current_setting('allow_alter_system', true) = 'off', false),
  'loads_statements', current_setting('pg_stat_statements.max', true) IS NOT NULL,
  'has_log', to_regnamespace('dbbot_log') IS NOT NULL,
  'user', current_user,
  'database', current_database(),
  'backend', pg_backend_pid(),
  'sees_all', pg_has_role('pg_read_all_stats', 'USAGE'))
