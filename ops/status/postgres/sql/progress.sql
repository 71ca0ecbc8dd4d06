-- The progress of all commands that report it. The phase decides which of the counters is moving. A base backup concerns the
-- whole server.
WITH progress AS (
  SELECT 'VACUUM' AS what, pid, relid, phase,
    CASE phase WHEN 'vacuuming heap' THEN heap_blks_vacuumed WHEN 'vacuuming indexes' THEN {{indexes vacuumed}} ELSE heap_blks_scanned END AS done,
    CASE phase WHEN 'vacuuming indexes' THEN {{indexes to vacuum}} ELSE heap_blks_total END AS total
    FROM pg_stat_progress_vacuum WHERE datname = current_database()
  UNION ALL SELECT command, pid, relid, phase,
    CASE WHEN phase LIKE 'waiting%' THEN lockers_done WHEN blocks_total > 0 THEN blocks_done ELSE tuples_done END,
    CASE WHEN phase LIKE 'waiting%' THEN lockers_total WHEN blocks_total > 0 THEN blocks_total ELSE tuples_total END
    FROM pg_stat_progress_create_index WHERE datname = current_database()
  UNION ALL SELECT 'ANALYZE', pid, relid, phase, sample_blks_scanned, sample_blks_total
    FROM pg_stat_progress_analyze WHERE datname = current_database()
  UNION ALL SELECT command, pid, relid, phase, heap_blks_scanned, heap_blks_total
    FROM pg_stat_progress_cluster WHERE datname = current_database()
  UNION ALL SELECT command, pid, relid, tuples_processed || ' rows', bytes_processed, bytes_total
    FROM pg_stat_progress_copy WHERE datname = current_database()
  UNION ALL SELECT 'base backup', pid, NULL, phase, backup_streamed, backup_total
    FROM pg_stat_progress_basebackup)
SELECT coalesce(json_agg(json_build_object(
  'what', what, 'pid', pid, 'relation', nullif(relid, 0)::regclass::text, 'phase', phase, 'done', done, 'total', total)
  ORDER BY pid), '[]')
FROM (SELECT * FROM progress LIMIT 100) p
