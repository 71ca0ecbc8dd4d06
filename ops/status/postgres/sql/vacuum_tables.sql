-- Tables with the number of dead rows at which autovacuum runs on them, which includes their own storage parameters
-- (PostgreSQL manual, 24.1.6). The counters are read with single functions, because pg_stat_user_tables joins every index.
-- "oldest" are the tables with the oldest transaction ids, temporary and system tables included. The age of a table is that of
-- its TOAST table if that one is older. After an upgrade, the counters do not know of any rows. Then the size of the file
-- shows whether there are some, unless the table is locked.
WITH relation AS MATERIALIZED (
  SELECT c.oid, c.reltuples, greatest(c.reltuples, 0) AS rows, coalesce(o.options, '{}') AS options,
    pg_stat_get_live_tuples(c.oid) AS live, pg_stat_get_dead_tuples(c.oid) AS dead,
    greatest(pg_stat_get_last_vacuum_time(c.oid), pg_stat_get_last_autovacuum_time(c.oid)) AS vacuumed,
    greatest(pg_stat_get_last_analyze_time(c.oid), pg_stat_get_last_autoanalyze_time(c.oid)) AS analyzed
  FROM pg_class c
  LEFT JOIN LATERAL (SELECT jsonb_object_agg(option_name, option_value) AS options FROM pg_options_to_table(c.reloptions)) o
    ON c.reloptions IS NOT NULL
  WHERE c.relkind IN ('r', 'm') AND c.relpersistence <> 't' AND c.oid >= 16384),
measured AS MATERIALIZED (
  SELECT oid, live, dead, vacuumed, analyzed, reltuples < 0 AS unknown,
    NOT coalesce((options->>'autovacuum_enabled')::boolean, true) AS off,
    least(
      coalesce((options->>'autovacuum_vacuum_threshold')::float, current_setting('autovacuum_vacuum_threshold')::float)
        + coalesce((options->>'autovacuum_vacuum_scale_factor')::float, current_setting('autovacuum_vacuum_scale_factor')::float) * rows,
      nullif(coalesce((options->>'autovacuum_vacuum_max_threshold')::float, {{most dead rows}}), -1)) AS due
  FROM relation),
guessed AS MATERIALIZED (
  SELECT oid, CASE WHEN oid NOT IN (SELECT relation FROM pg_locks WHERE locktype = 'relation' AND mode = 'AccessExclusiveLock') THEN pg_relation_size(oid) END AS bytes
  FROM (SELECT oid FROM measured WHERE unknown AND live = 0 ORDER BY oid LIMIT 1000) u),
named AS (
  SELECT oid::regclass::text AS name, live, dead, due::bigint, unknown, off, coalesce(bytes, 0) AS bytes,
    extract(epoch FROM clock_timestamp() - vacuumed) AS vacuumed, extract(epoch FROM clock_timestamp() - analyzed) AS analyzed
  FROM (SELECT * FROM measured LEFT JOIN guessed USING (oid)
    WHERE dead > 0 OR off OR unknown AND (live > 0 OR bytes > 0) ORDER BY dead / greatest(due, 1) DESC, dead DESC, oid LIMIT 1000) m)
SELECT json_build_object(
  'all', (SELECT count(*) FROM measured),
  'due', (SELECT count(*) FROM measured WHERE dead > due),
  'tables', (SELECT coalesce(json_agg(n), '[]') FROM named n),
  'oldest', (SELECT coalesce(json_agg(o), '[]') FROM (
    SELECT c.oid::regclass::text AS name, greatest(age(c.relfrozenxid), age(t.relfrozenxid)) AS age, c.relpersistence = 't' AS temporary,
      CASE WHEN c.relpersistence = 't' THEN {{session of a temporary schema}} END AS session
    FROM pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace LEFT JOIN pg_class t ON t.oid = c.reltoastrelid
    WHERE c.relkind IN ('r', 'm') ORDER BY age DESC, c.oid DESC LIMIT 3) o))
