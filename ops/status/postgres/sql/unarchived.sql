-- WAL that waits for the archive, and stays on this server's disk until then.
SELECT json_build_object('files', count(*),
  'bytes', count(*) * pg_size_bytes(current_setting('wal_segment_size')),
  'oldest', extract(epoch FROM clock_timestamp() - min(modification)))
FROM pg_ls_archive_statusdir() WHERE name LIKE '%.ready'
