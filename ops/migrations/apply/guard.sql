-- Cancels the statement of a migration that waits for a lock while other sessions wait for the migration.
-- It runs in the server, so that it reacts within milliseconds at any distance. It ends when dbbot cancels it,
-- or when the session of the migration is gone. It also reports how long the migration blocks other clients.
DO $$
DECLARE
  migration constant int := current_setting('dbbot.migration_pid');
  wait_limit constant interval := current_setting('dbbot.wait_limit');
  adds_up_waits constant boolean := current_setting('dbbot.adds_up_waits');
  expects_no_wait constant boolean := current_setting('dbbot.expects_no_wait');
  short_work constant interval := current_setting('dbbot.short_work');
  blocked_for_sql constant text := current_setting('dbbot.blocked_for_sql');
  moment constant interval := '100 ms';
  pause constant interval := '2 ms';
  longest_pause constant interval := '20 ms';
  looked_at timestamptz;
  refreshed_at timestamptz := clock_timestamp();
  measured_at timestamptz := clock_timestamp();
  blocked_seconds float8 := 0;
  wait record;
  is_conflict boolean;
  is_unexpected boolean;
  last_transaction text;
  last_wait_start timestamptz;
  last_table_wait interval := '0';
  earlier_table_waits interval := '0';
BEGIN
  PERFORM pg_cancel_backend(NULL); -- fails without the right to call the function
  RAISE INFO 'ready';

  LOOP
    looked_at := clock_timestamp();
    IF looked_at > refreshed_at + interval '1 s' THEN
      PERFORM pg_stat_clear_snapshot();
      EXIT WHEN NOT EXISTS (SELECT FROM pg_stat_get_activity(migration));
      refreshed_at := looked_at;
    END IF;

    IF looked_at > measured_at + moment THEN
      EXECUTE blocked_for_sql INTO blocked_seconds USING migration;
      IF blocked_seconds > 0 THEN
        RAISE INFO 'blocking' USING DETAIL = blocked_seconds;
      END IF;
      measured_at := looked_at;
    END IF;

    -- The wait event is always current, and reading it is cheaper than reading pg_locks.
    IF (SELECT wait_event_type FROM pg_stat_get_activity(migration)) = 'Lock' THEN
      WITH RECURSIVE locks AS MATERIALIZED (
        SELECT *, (locktype, database, relation, page, tuple, virtualxid, transactionid, classid, objid)::text AS target
        FROM pg_locks WHERE pid = migration OR NOT granted
      ), blocked AS ( -- without sessions that only queue behind the migration: PostgreSQL lets those pass if necessary
        SELECT pid FROM locks
        WHERE NOT granted AND target IN (SELECT target FROM locks WHERE granted)
          AND migration = ANY (pg_blocking_pids(pid))
      ), blockers (pid) AS (
        SELECT unnest(pg_blocking_pids(migration))
        UNION SELECT unnest(pg_blocking_pids(pid)) FROM blockers
      )
      SELECT locktype, relation, mode, virtualtransaction, waitstart, clock_timestamp() - waitstart AS duration,
        EXISTS (SELECT FROM blockers JOIN blocked USING (pid)) AS is_circular,
        EXISTS (SELECT FROM blocked) AS is_blocking
      INTO wait FROM locks WHERE pid = migration AND NOT granted;

      IF wait.waitstart IS NOT NULL AND wait.is_blocking THEN
        IF wait.virtualtransaction IS DISTINCT FROM last_transaction OR NOT adds_up_waits THEN
          earlier_table_waits := '0';
        ELSIF wait.waitstart <> last_wait_start THEN
          earlier_table_waits := earlier_table_waits + last_table_wait;
        END IF;
        last_transaction := wait.virtualtransaction;
        last_wait_start := wait.waitstart;
        last_table_wait := CASE wait.locktype WHEN 'relation' THEN wait.duration ELSE '0' END;
      END IF;

      is_conflict := wait.is_circular OR (wait.is_blocking AND earlier_table_waits + wait.duration >= wait_limit);

      -- The holder may be old. Unless much work would be lost, dbbot first looks at it outside the queue.
      is_unexpected := false;
      IF expects_no_wait AND blocked_seconds > 0 AND wait.duration >= moment AND is_conflict IS NOT TRUE THEN
        PERFORM pg_stat_clear_snapshot();
        is_unexpected := (SELECT wait.waitstart < xact_start + short_work FROM pg_stat_get_activity(migration));
      END IF;

      IF is_conflict OR is_unexpected THEN
        PERFORM pg_stat_clear_snapshot();
        RAISE INFO 'conflict' USING DETAIL = json_build_object(
          'IsUnexpected', is_unexpected,
          'IsCircular', wait.is_circular, 'IsOnRow', wait.locktype IN ('transactionid', 'tuple'),
          'Relation', CASE wait.locktype WHEN 'relation' THEN wait.relation::bigint END, 'Mode', wait.mode,
          'Blocker', (
            SELECT to_json(session) FROM (
              SELECT pid AS "PID", application_name AS "Application", usename AS "Role", host(client_addr) AS "Client",
                xact_start AS "ConnectedAt", backend_start AS "SessionStart", query_start AS "QueryStart",
                state AS "State",
                (SELECT min(virtualtransaction) FROM pg_locks WHERE pid = activity.pid) AS "Transaction"
              FROM pg_stat_activity activity
              WHERE NOT wait.is_circular AND pid IN (SELECT unnest(pg_blocking_pids(migration)))
              ORDER BY xact_start NULLS LAST LIMIT 1) session));
        PERFORM pg_cancel_backend(migration);
      END IF;
    END IF;

    -- It pauses longer after a slow look, because reading pg_locks delays other sessions.
    PERFORM pg_sleep(extract(epoch FROM least(pause + 3 * (clock_timestamp() - looked_at), longest_pause)));
  END LOOP;
END $$
