-- The time since this server was promoted to the primary, or was restored from a backup. Both begin a new timeline, whose
-- history file stays.
SELECT coalesce(to_json(extract(epoch FROM clock_timestamp() - max(modification))), 'null') FROM pg_ls_waldir() WHERE name LIKE '%.history'
