-- The WAL files on the server's disk, and how much the server keeps without a special reason.
SELECT json_build_object('bytes', coalesce(sum(size), 0)::bigint,
  'usual', greatest(pg_size_bytes(current_setting('max_wal_size')), pg_size_bytes(current_setting('wal_keep_size'))))
FROM pg_ls_waldir()
