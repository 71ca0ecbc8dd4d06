-- Whether finished WAL reaches the archive. A replica archives only if archive_mode is "always".
SELECT json_build_object(
  'on', current_setting('archive_mode') = 'always' OR current_setting('archive_mode') = 'on' AND NOT pg_is_in_recovery(),
  'nowhere', current_setting('archive_command') = '' AND coalesce(current_setting('archive_library', true), '') = '',
  'archived', archived_count, 'failed', failed_count,
  'failing', coalesce(last_failed_time > coalesce(last_archived_time, '-infinity'), false),
  'last', extract(epoch FROM clock_timestamp() - last_archived_time))
FROM pg_stat_archiver
