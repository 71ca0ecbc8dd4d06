-- Scheduled and requested checkpoints. The server requests one each time the WAL has grown by a part of max_wal_size, so the
-- amount of WAL shows how often that happened at most. Commands caused the others: DROP DATABASE, CREATE DATABASE, CHECKPOINT
-- or a base backup.
WITH c AS ({{checkpoints}}),
wal AS (SELECT wal_bytes * greatest(1, extract(epoch FROM clock_timestamp() - c.stats_reset) / extract(epoch FROM clock_timestamp() - w.stats_reset)) AS written
  FROM c, pg_stat_wal w),
step AS (SELECT greatest(1, floor(pg_size_bytes(current_setting('max_wal_size')) / segment / (1 + current_setting('checkpoint_completion_target')::float)) - 1) * segment AS bytes
  FROM (SELECT pg_size_bytes(current_setting('wal_segment_size'))) s (segment))
SELECT json_build_object(
  'timed', timed, 'requested', requested, 'commanded', greatest(0, requested - ceil(coalesce(written, 0)::float / bytes))::bigint,
  'since', extract(epoch FROM clock_timestamp() - c.stats_reset))
FROM c, wal, step
