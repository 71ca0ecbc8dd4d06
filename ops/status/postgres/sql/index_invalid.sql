-- Indexes that no query uses although every write updates them: the remains of a failed CREATE INDEX CONCURRENTLY or REINDEX
-- CONCURRENTLY. An index that is being built is not valid yet either. The build holds a lock on the table, which every role
-- may see, so the indexes of such tables are left out.
WITH here AS (SELECT oid FROM pg_database WHERE datname = current_database()),
lock AS MATERIALIZED (
  SELECT pid, relation, mode FROM pg_locks WHERE locktype = 'relation' AND database = (SELECT oid FROM here)),
building AS MATERIALIZED (
  SELECT DISTINCT relation FROM lock JOIN pg_stat_progress_create_index USING (pid)),
invalid AS MATERIALIZED (
  SELECT i.indexrelid, i.indrelid, c.relpages, c.relkind, i.indisunique
  FROM pg_index i JOIN pg_class c ON c.oid = i.indexrelid
  WHERE NOT (i.indisvalid AND i.indisready AND i.indislive) AND c.relpersistence <> 't' AND i.indrelid NOT IN (SELECT relation FROM building))
SELECT json_build_object(
  'count', (SELECT count(*) FROM invalid),
  'indexes', (SELECT coalesce(json_agg(t), '[]') FROM (
    SELECT indexrelid::regclass::text AS name, indrelid::regclass::text AS table, relkind = 'I' AS partitioned, indisunique AS unique,
      CASE WHEN relkind = 'I' OR indexrelid IN (SELECT relation FROM lock WHERE mode = 'AccessExclusiveLock')
        THEN relpages::bigint * current_setting('block_size')::int ELSE pg_relation_size(indexrelid) END AS bytes
    FROM invalid ORDER BY relpages DESC, indexrelid LIMIT 100) t))
