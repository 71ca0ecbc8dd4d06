-- What the most expensive statements of this database have cost since the server began to count, and the largest indexes that
-- queries have read. dbbot stores this, and compares it after a release. Indexes of constraints are left out, because nobody
-- drops them by mistake.
WITH recorded AS MATERIALIZED (
  SELECT * FROM {{schema of pg_stat_statements}}.pg_stat_statements(false)
  WHERE dbid = (SELECT oid FROM pg_database WHERE datname = current_database()) AND queryid IS NOT NULL),
frequent AS (SELECT queryid, sum(calls)::bigint AS calls FROM recorded WHERE toplevel GROUP BY queryid ORDER BY calls DESC LIMIT 2000),
statement AS MATERIALIZED (
  SELECT queryid, sum(calls)::bigint AS calls, round(sum(total_exec_time)::numeric, 3) AS ms, sum(rows)::bigint AS rows,
    sum(shared_blks_hit + shared_blks_read)::bigint AS blocks, round(max(max_exec_time)::numeric, 3) AS longest
  FROM recorded GROUP BY queryid ORDER BY ms DESC LIMIT 200),
index AS MATERIALIZED (
  SELECT c.oid, c.relname, i.indrelid, i.indkey[0] AS key FROM pg_index i JOIN pg_class c ON c.oid = i.indexrelid
  WHERE i.indisvalid AND c.relkind = 'i' AND pg_stat_get_numscans(c.oid) > 0
    AND c.relnamespace IN (SELECT n.oid FROM pg_namespace n WHERE {{people's schemas}})
    AND NOT EXISTS (SELECT FROM pg_constraint k WHERE k.conindid = c.oid)
  ORDER BY c.relpages DESC, c.oid LIMIT 100)
SELECT json_build_object(
  'started', pg_postmaster_start_time(), 'reset', stats_reset, 'evictions', dealloc,
  'counted', extract(epoch FROM clock_timestamp() - stats_reset),
  'statements', (SELECT coalesce(json_object_agg(queryid, json_build_object('calls', calls, 'ms', ms, 'rows', rows, 'blocks', blocks, 'longest', longest)), '{}') FROM statement),
  'calls', (SELECT json_object_agg(queryid, calls) FROM frequent),
  'indexes', (SELECT coalesce(json_agg(json_build_object(
    'name', relname, 'table', indrelid::regclass::text, 'sql', pg_get_indexdef(oid),
    'column', (SELECT attname FROM pg_attribute WHERE attrelid = indrelid AND attnum = key))), '[]') FROM index))
FROM {{schema of pg_stat_statements}}.pg_stat_statements_info
