-- Settings of the whole server, and the roles that work in this database without timeouts. $1 is true if dbbot's own
-- connection sets timeouts, which hide those of the server. Superusers do maintenance, which takes long, so they are left out.
-- The exception is dbbot's own role, if other programs use it as well.
-- Its other roles are known by their names, because a pooler keeps their sessions under its own application name.
WITH here AS MATERIALIZED (SELECT oid, datdba, datname FROM pg_database WHERE datname = current_database()),
told AS MATERIALIZED (
  SELECT setrole, setdatabase, split_part(line, '=', 1) AS name, substr(line, strpos(line, '=') + 1) AS value
  FROM pg_db_role_setting, unnest(setconfig) line WHERE setdatabase IN (0, (SELECT oid FROM here))),
busy AS MATERIALIZED (
  SELECT DISTINCT usesysid AS oid FROM pg_stat_activity, here WHERE datid = here.oid AND coalesce(application_name !~ '^dbbot($|[ :/])', true)),
worker AS MATERIALIZED (
  SELECT r.oid, quote_ident(r.rolname) AS name FROM pg_roles r, here
  WHERE CASE WHEN r.rolsuper THEN r.oid = datdba AND r.rolname = current_user AND r.oid IN (SELECT oid FROM busy)
    ELSE r.oid = datdba OR r.rolname <> current_user AND r.oid IN (SELECT oid FROM busy)
      AND r.rolname !~ '^dbbot_'
      AND NOT pg_has_role(r.oid, 'pg_monitor', 'MEMBER') AND NOT pg_has_role(r.oid, 'pg_read_all_data', 'MEMBER') END),
setting AS MATERIALIZED (
  SELECT name, reset_val, source FROM pg_settings
  WHERE source = 'command line' OR name IN ('statement_timeout', 'idle_in_transaction_session_timeout')),
timeout AS MATERIALIZED (
  SELECT s.name, CASE WHEN NOT $1::boolean AND NOT EXISTS (
    SELECT FROM told t WHERE t.name = s.name AND t.setrole = (SELECT oid FROM pg_roles WHERE rolname = current_user))
    THEN s.reset_val END AS ours
  FROM setting s WHERE s.name IN ('statement_timeout', 'idle_in_transaction_session_timeout')),
limited AS MATERIALIZED (
  SELECT t.name, w.name AS worker, coalesce((SELECT value FROM told WHERE told.name = t.name AND setrole IN (0, w.oid)
    AND (setrole <> 0 OR ours IS NULL) ORDER BY setrole <> 0 DESC, setdatabase <> 0 DESC LIMIT 1), ours) AS value
  FROM timeout t, worker w)
SELECT json_build_object(
  'ssl', current_setting('ssl') = 'on',
  'addresses', current_setting('listen_addresses'),
  'encrypted', coalesce((SELECT ssl FROM pg_stat_ssl WHERE pid = pg_backend_pid()), false),
  'hashing', current_setting('password_encryption'),
  'checksums', current_setting('data_checksums') = 'on',
  'checksum_failures', (SELECT json_build_object('count', coalesce(sum(checksum_failures), 0),
    'last', extract(epoch FROM clock_timestamp() - max(checksum_last_failure)),
    'databases', array_agg(coalesce(quote_ident(datname), 'the shared system tables') ORDER BY checksum_failures DESC))
    FROM pg_stat_database WHERE checksum_failures > 0),
  'zeroes_pages', current_setting('zero_damaged_pages') = 'on',
  'durable', current_setting('fsync') = 'on' AND current_setting('full_page_writes') = 'on',
  'counts_statements', EXISTS (SELECT FROM pg_extension WHERE extname = 'pg_stat_statements'),
  'loads_statements', current_setting('pg_stat_statements.max', true) IS NOT NULL,
  'database', (SELECT quote_ident(datname) FROM here),
  'started', (SELECT json_agg(name) FROM setting WHERE source = 'command line'),
  'timeouts', (SELECT json_agg(t) FROM (
    SELECT name, count(*) FILTER (WHERE value IS NULL) AS hidden,
      json_build_object('count', count(*) FILTER (WHERE value ~ '^0+ *[a-z]*$'),
        'first', (array_agg(worker ORDER BY worker) FILTER (WHERE value ~ '^0+ *[a-z]*$'))[:10]) AS unset
    FROM limited GROUP BY name ORDER BY name DESC) t))
