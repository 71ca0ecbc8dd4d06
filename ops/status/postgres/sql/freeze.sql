-- How many transaction ids the oldest database has used up, and what prevents VACUUM from removing and freezing old rows there
-- and here. The whole server stops accepting writes when the ids of that database are used up.
-- VACUUM removes no row that was deleted after a blocker began. A transaction blocks from its snapshot or from its own id on,
-- because an idle transaction that has written holds no snapshot. Only sessions of the same database block, and replicas,
-- which report what their queries read (hot_standby_feedback), through a slot or without one. VACUUM itself does not block,
-- nor does a slot on a replica.
-- Transactions that begin while an old one runs have the same age in transaction ids. Of these, the one that began first is
-- the cause. A slot without a reader is the cause rather than the replica that has left it.
WITH worst AS MATERIALIZED (
  SELECT datname, age(datfrozenxid) AS transactions, mxid_age(datminmxid) AS multixacts FROM pg_database
  ORDER BY greatest(age(datfrozenxid), mxid_age(datminmxid)) DESC, datname = current_database() DESC LIMIT 1),
holder AS MATERIALIZED (
  SELECT CASE backend_type WHEN 'walsender' THEN 'replica' ELSE 'session' END AS kind,
    CASE backend_type WHEN 'walsender' THEN application_name ELSE pid::text END AS name,
    CASE WHEN backend_type <> 'walsender' THEN datname END AS database,
    greatest(age(backend_xid), age(backend_xmin)) AS age, extract(epoch FROM clock_timestamp() - xact_start) AS held,
    false AS catalogue, false AS unread,
    json_build_object('pid', pid, 'user', usename, 'application', application_name, 'state', state, 'wait', wait_event_type,
      'transaction_age', extract(epoch FROM clock_timestamp() - xact_start), 'query_age', extract(epoch FROM clock_timestamp() - query_start),
      'state_age', extract(epoch FROM clock_timestamp() - state_change), 'query', left(query, 1000),
      'purpose', {{purpose}},
      'started', backend_start, 'transaction', xact_start, 'query_start', query_start) AS session
  FROM pg_stat_activity
  WHERE coalesce(backend_xid, backend_xmin) IS NOT NULL AND pid <> pg_backend_pid() AND NOT {{session of dbbot}}
    AND (datname IS NOT NULL OR backend_type = 'walsender') AND pid NOT IN (SELECT pid FROM pg_stat_progress_vacuum)
  UNION ALL SELECT 'prepared transaction', gid, database, age(transaction), extract(epoch FROM clock_timestamp() - prepared), false, false, NULL
  FROM pg_prepared_xacts
  UNION ALL SELECT 'slot', slot_name, NULL, age(oldest), NULL, catalogue, NOT active, NULL
  FROM pg_replication_slots, LATERAL (VALUES (xmin, false), (catalog_xmin, true)) AS kept (oldest, catalogue)
  WHERE oldest IS NOT NULL AND NOT pg_is_in_recovery())
SELECT json_build_object(
  'transactions', transactions,
  'multixacts', multixacts,
  'neighbour', CASE WHEN datname <> current_database() THEN datname ELSE '' END,
  'holder', (SELECT to_json(h) FROM holder h WHERE coalesce(database = datname, true)
    ORDER BY age DESC, held DESC NULLS LAST, unread DESC LIMIT 1),
  'row_holder', (SELECT to_json(h) FROM holder h WHERE coalesce(database = current_database(), NOT catalogue)
    ORDER BY age DESC, held DESC NULLS LAST, unread DESC LIMIT 1))
FROM worst
