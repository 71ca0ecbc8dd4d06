-- What each statement of this database has cost since the counters were reset, with one array for each column. No statement
-- may be missing, because the recent costs are computed from these values. The texts are not read here: the
-- extension reads all of them from a file, or none. For 5,000 long texts, that takes thirty times as long as the numbers
-- (measured).
WITH statement AS MATERIALIZED (
  SELECT queryid, sum(calls)::bigint AS calls, sum(total_exec_time) AS spent, sum(total_exec_time) FILTER (WHERE toplevel) AS whole,
    max(max_exec_time) AS longest, max(stddev_exec_time) AS deviation, sum(rows)::bigint AS rows,
    sum(shared_blks_hit)::bigint AS hit, sum(shared_blks_read)::bigint AS read, sum(temp_blks_written)::bigint AS temp,
    sum({{statement io time}}) AS io, sum({{statement jit time}}) AS jit
  FROM {{schema of pg_stat_statements}}.pg_stat_statements(false)
  WHERE dbid = (SELECT oid FROM pg_database WHERE datname = current_database())
  GROUP BY queryid),
listed AS MATERIALIZED (
  SELECT * FROM (SELECT * FROM statement WHERE queryid IS NOT NULL ORDER BY spent DESC LIMIT 10000) s ORDER BY queryid)
SELECT json_build_object(
  'since', (SELECT extract(epoch FROM clock_timestamp() - stats_reset) FROM {{schema of pg_stat_statements}}.pg_stat_statements_info),
  'reset', (SELECT stats_reset FROM {{schema of pg_stat_statements}}.pg_stat_statements_info),
  'forgotten', (SELECT dealloc FROM {{schema of pg_stat_statements}}.pg_stat_statements_info),
  'kept', current_setting('pg_stat_statements.max', true)::int,
  'times_io', current_setting('track_io_timing')::boolean,
  'block', current_setting('block_size')::int,
  'hidden', (SELECT coalesce(sum(whole), 0) FROM statement WHERE queryid IS NULL),
  'spent', (SELECT coalesce(sum(whole), 0) FROM statement),
  'id', coalesce(json_agg(queryid), '[]'), 'calls', coalesce(json_agg(calls), '[]'),
  'ms', coalesce(json_agg(round(spent::numeric, 3)), '[]'), 'longest', coalesce(json_agg(round(longest::numeric, 3)), '[]'),
  'deviation', coalesce(json_agg(round(deviation::numeric, 3)), '[]'), 'rows', coalesce(json_agg(rows), '[]'),
  'hit', coalesce(json_agg(hit), '[]'), 'read', coalesce(json_agg(read), '[]'), 'temp', coalesce(json_agg(temp), '[]'),
  'io', coalesce(json_agg(round(io::numeric, 3)), '[]'), 'jit', coalesce(json_agg(round(jit::numeric, 3)), '[]'))
FROM listed
