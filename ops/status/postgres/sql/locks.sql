-- Who waits for whom. Reading pg_locks blocks the lock manager for a moment, so it is read only once. It shows the locks of
-- all roles to everybody. pg_blocking_pids blocks the lock manager as well, so it is called for at most fifty waiting
-- sessions: the first of each queue, then those that have waited longest. "more" of the first session counts the others in its
-- queue.
-- A transaction that has sent a NOTIFY locks "database 0" while it commits, which is called "notify" here.
-- A session that waits for a transaction waits for a row, in the table that it is changing. The texts of other databases are
-- left out: they can have another encoding, and one invalid byte would make the whole query fail. The lock table has room for
-- two holders of each lock.
-- A session of dbbot's own work counts as waiting only if another one waits for the same thing.
-- The session 0 is the oldest prepared transaction that blocks others.
-- "keeping" are idle sessions with an advisory lock. Another program that wants the same lock may have given up already, as
-- Prisma does after ten seconds.
-- "standbys" wait for an advisory lock, and do not count as waiting: fewer than five wait for the same holder, and they
-- hold nothing that others want.
WITH lock AS MATERIALIZED (
  SELECT pid, CASE WHEN locktype = 'object' AND classid = 'pg_database'::regclass AND objid = 0 THEN 'notify' ELSE locktype END AS kind, mode, granted, database, relation, waitstart, fastpath, virtualtransaction AS owner, transactionid AS xid,
    locktype,
    (locktype, database, relation, page, tuple, virtualxid, transactionid::text, classid, objid, objsubid)::text AS thing
  FROM pg_locks),
session AS MATERIALIZED (
  SELECT pid, datname, coalesce(usename::text, backend_type) AS user, application_name AS application, state, wait_event_type AS wait,
    extract(epoch FROM clock_timestamp() - xact_start) AS transaction_age,
    extract(epoch FROM clock_timestamp() - query_start) AS query_age,
    extract(epoch FROM clock_timestamp() - state_change) AS state_age,
    {{purpose by copied locks}} AS purpose,
    CASE WHEN datname = current_database() THEN left(query, 1000) END AS query, backend_start AS started, xact_start AS transaction, query_start
  FROM pg_stat_activity),
contested AS MATERIALIZED (
  SELECT DISTINCT pid, thing FROM lock WHERE granted AND thing IN (SELECT thing FROM lock WHERE NOT granted)),
advisory_wait AS MATERIALIZED (
  SELECT wanted.pid, mode, waitstart, held.pid AS holder, count(*) OVER (PARTITION BY held.pid) AS queue
  FROM lock wanted JOIN contested held USING (thing)
  WHERE kind = 'advisory' AND NOT granted AND held.pid <> wanted.pid
    AND database = (SELECT oid FROM pg_database WHERE datname = current_database())),
standby AS MATERIALIZED (
  SELECT pid, 'advisory' AS kind, mode, extract(epoch FROM clock_timestamp() - waitstart) AS waited,
    array_agg(holder ORDER BY holder) AS blockers
  FROM advisory_wait
  WHERE pid NOT IN (SELECT pid FROM contested WHERE pid IS NOT NULL)
  GROUP BY pid, mode, waitstart HAVING max(queue) < 5),
waits AS MATERIALIZED (
  SELECT pid, kind, mode, relation, extract(epoch FROM clock_timestamp() - waitstart) AS waited,
    count(*) OVER (PARTITION BY thing, mode) AS queue, first_value(pid) OVER (PARTITION BY thing, mode ORDER BY waitstart, pid) AS first
  FROM lock JOIN session USING (pid)
  WHERE NOT granted AND datname = current_database() AND pid NOT IN (SELECT pid FROM standby)
    AND thing IN (SELECT thing FROM lock JOIN pg_stat_activity USING (pid) WHERE NOT granted AND NOT {{session of dbbot}})),
waiting AS MATERIALIZED (
  SELECT w.*, coalesce(relation, CASE WHEN kind = 'transactionid' THEN (
      SELECT CASE WHEN count(*) = 1 THEN max(l.relation) END FROM lock l JOIN pg_class c ON c.oid = l.relation AND c.relkind = 'r'
      WHERE l.pid = w.pid AND l.granted AND l.mode = 'RowExclusiveLock') END) AS about,
    CASE WHEN pid = first THEN queue - count(*) OVER (PARTITION BY first) ELSE 0 END AS more, pg_blocking_pids(w.pid) AS blockers
  FROM (SELECT * FROM waits ORDER BY pid = first DESC, waited DESC NULLS LAST, pid LIMIT 50) w)
SELECT json_build_object(
  'waiting', (SELECT count(*) FROM waits),
  'waits', (SELECT coalesce(json_agg(json_build_object(
      'pid', pid, 'kind', kind, 'mode', mode, 'relation', about::regclass::text, 'waited', waited, 'queue', queue, 'more', more,
      'blockers', blockers) ORDER BY waited DESC NULLS LAST, pid), '[]') FROM waiting),
  'sessions', (SELECT coalesce(json_agg(s), '[]') FROM (
    SELECT * FROM session WHERE pid IN (SELECT pid FROM waiting UNION SELECT unnest(blockers) FROM waiting)
    UNION ALL (SELECT 0, NULL, p.owner, gid, 'prepared', NULL, extract(epoch FROM clock_timestamp() - prepared),
        NULL, NULL, '', NULL, NULL, prepared, NULL
      FROM pg_prepared_xacts p WHERE 0 = ANY (SELECT unnest(blockers) FROM waiting) AND EXISTS (
        SELECT FROM lock own JOIN lock held USING (owner) JOIN lock wanted ON wanted.thing = held.thing
        WHERE own.xid = p.transaction AND own.granted AND own.pid IS NULL AND held.granted AND NOT wanted.granted)
      ORDER BY prepared LIMIT 1)) s),
  'standbys', (SELECT json_agg(s ORDER BY waited DESC NULLS LAST, pid) FROM standby s
    WHERE pid IN (SELECT pid FROM pg_stat_activity WHERE NOT {{session of dbbot}})),
  'exclusive', (SELECT coalesce(json_agg(e), '[]') FROM (
    SELECT l.pid, l.relation::regclass::text AS relation, s.transaction_age
    FROM lock l LEFT JOIN session s USING (pid)
    WHERE l.granted AND l.mode = 'AccessExclusiveLock' AND l.kind = 'relation' AND l.relation >= 16384
      AND l.database = (SELECT oid FROM pg_database WHERE datname = current_database())
      AND EXISTS (SELECT FROM pg_class c WHERE c.oid = l.relation AND c.relkind IN ('r', 'p', 'm') AND c.relpersistence <> 't')
    ORDER BY 3 DESC NULLS LAST LIMIT 3) e),
  'keeping', (SELECT coalesce(json_agg(s), '[]') FROM (
    SELECT * FROM session WHERE state = 'idle' AND datname = current_database() AND application !~ '^dbbot($|[ :/])'
      AND purpose = 'holder' ORDER BY state_age DESC LIMIT 3) s),
  'taken', (SELECT greatest(count(DISTINCT thing), count(*) / 2) FROM lock WHERE NOT fastpath),
  'room', current_setting('max_locks_per_transaction')::int * (current_setting('max_connections')::int + current_setting('autovacuum_max_workers')::int
    + current_setting('max_worker_processes')::int + current_setting('max_wal_senders')::int + current_setting('max_prepared_transactions')::int + 1),
  'keeper', (SELECT to_json(k) FROM (
    SELECT pid, count(*) AS locks, max(application) AS application FROM lock LEFT JOIN session USING (pid)
    WHERE NOT fastpath AND pid IS NOT NULL GROUP BY pid ORDER BY 2 DESC, 1 LIMIT 1) k))
