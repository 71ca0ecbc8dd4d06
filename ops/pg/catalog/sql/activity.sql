-- name: relation_locks
-- The locks of others in this database. A prepared transaction has no session.
SELECT l.relation, l.mode, l.granted, l.pid,
       a.usename, a.application_name, a.state, a.backend_type, a.backend_start, a.query_start,
       coalesce(a.xact_start, x.prepared) AS transaction_start,
       -- now() is the start of this transaction, and another one may have begun since.
       (extract(epoch FROM greatest(now(), a.xact_start, x.prepared) - coalesce(a.xact_start, x.prepared))
         * 1e9)::bigint AS transaction_nanoseconds
FROM pg_locks l
LEFT JOIN pg_stat_activity a USING (pid)
LEFT JOIN pg_prepared_xacts x ON l.pid IS NULL AND l.virtualtransaction = '-1/' || x.transaction
WHERE l.locktype = 'relation'
  AND l.pid IS DISTINCT FROM pg_backend_pid()
  AND l.database = (SELECT oid FROM pg_database WHERE datname = current_database());

-- name: holders
-- Without autovacuum, which gives up its lock for others.
SELECT pid,
       usename AS role,
       application_name AS application,
       state,
       backend_start AS session_start,
       transaction_start,
       transaction_nanoseconds AS transaction_age,
       query_start,
       array_agg(replace(mode, 'Lock', '')) AS modes
FROM relation_locks
WHERE relation = parent.oid AND granted AND backend_type IS DISTINCT FROM 'autovacuum worker'
GROUP BY pid, usename, application_name, state, backend_start, transaction_start, transaction_nanoseconds, query_start
ORDER BY transaction_start;

-- name: relation_size
-- pg_table_size waits for locks, so it only measures tables that have no statistics and are not locked.
-- May wait for a lock on a partition.
SELECT reltuples::bigint AS rows,
       CASE
         WHEN relkind IN ('v', 'f') THEN 0
         WHEN reltuples < 0 AND oid NOT IN (SELECT relation FROM relation_locks WHERE mode = 'AccessExclusiveLock')
           THEN pg_table_size(oid)
         ELSE (SELECT sum(relpages) * 8192 FROM pg_class WHERE oid IN (c.oid, c.reltoastrelid))
       END AS bytes
FROM pg_class c
WHERE parent.kind <> 'partitioned table' AND oid = parent.oid
UNION ALL
SELECT CASE WHEN bool_or(isleaf AND reltuples < 0) THEN -1 ELSE sum(reltuples) FILTER (WHERE isleaf) END::bigint,
       sum(relpages) * 8192
FROM pg_partition_tree(parent.oid)
JOIN pg_class c ON c.oid = relid
HAVING parent.kind = 'partitioned table';

-- name: relation_use
-- The period is at least ten minutes, so that a table that was filled a moment ago does not look busy.
WITH period AS MATERIALIZED (
  SELECT greatest(extract(epoch FROM now() - coalesce(stats_reset, pg_postmaster_start_time())), 600) AS seconds
  FROM pg_stat_database
  WHERE datname = current_database()
)
SELECT (seq_scan + coalesce(idx_scan, 0)) / seconds AS scans_per_second,
       (n_tup_ins + n_tup_upd + n_tup_del) / seconds AS writes_per_second,
       (SELECT max(transaction_nanoseconds)
        FROM relation_locks
        WHERE relation = parent.oid AND granted) AS longest_transaction
FROM period
LEFT JOIN pg_stat_user_tables ON relid = parent.oid;
