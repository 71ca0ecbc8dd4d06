-- The replicas that stream from this server, with their lag at each step. How many synchronous replicas are missing, so that
-- commits wait. The slots that keep WAL. On a replica, how far it is behind.
WITH here AS MATERIALIZED (
  SELECT {{wal position}} AS lsn),
replica AS MATERIALIZED (
  SELECT application_name AS name, state, sync_state AS sync, coalesce(host(client_addr), '') AS client,
    pg_wal_lsn_diff(here.lsn, sent_lsn)::bigint AS unsent,
    pg_wal_lsn_diff(here.lsn, replay_lsn)::bigint AS bytes,
    extract(epoch FROM write_lag) AS written, extract(epoch FROM flush_lag) AS flushed, extract(epoch FROM replay_lag) AS lag
  FROM pg_stat_replication, here)
SELECT json_build_object(
  'hidden', (SELECT count(*) FROM replica WHERE state IS NULL),
  'missing', {{missing replicas}},
  'count', (SELECT count(*) FROM replica WHERE state IS DISTINCT FROM 'backup'),
  'replicas', (SELECT coalesce(json_agg(r), '[]') FROM (
    SELECT * FROM replica WHERE state <> 'backup' ORDER BY bytes DESC NULLS LAST, name LIMIT 1000) r),
  'kept', (SELECT count(*) FROM pg_replication_slots WHERE NOT temporary),
  'limit', (SELECT greatest(setting::bigint, 0) * 1024 * 1024 FROM pg_settings WHERE name = 'max_slot_wal_keep_size'),
  'slots', (SELECT coalesce(json_agg(s), '[]') FROM (
    SELECT slot_name AS name, slot_type AS kind, active, wal_status AS wal, coalesce(database, '') AS database,
      pg_wal_lsn_diff(here.lsn, restart_lsn)::bigint AS kept, safe_wal_size AS safe,
      pg_wal_lsn_diff(here.lsn, coalesce(confirmed_flush_lsn, restart_lsn))::bigint AS unread,
      extract(epoch FROM clock_timestamp() - {{slot inactive since}}) AS inactive,
      {{slot invalidation reason}} AS reason
    FROM pg_replication_slots WHERE NOT temporary
    ORDER BY active, 6 DESC NULLS LAST, 1 LIMIT 1000) s),
  'receiver', {{receiver}})
FROM here
