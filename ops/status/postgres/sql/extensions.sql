-- The extensions of this database, and the versions to which ALTER EXTENSION … UPDATE would bring them. After an upgrade or a
-- restore, the files of an extension can be missing on the server.
SELECT coalesce(json_agg(json_build_object(
  'name', quote_ident(e.extname), 'schema', e.extnamespace::regnamespace::text, 'version', e.extversion, 'about', f.comment,
  'missing', f.name IS NULL,
  'newer', CASE WHEN f.default_version <> e.extversion THEN (
    SELECT target FROM pg_extension_update_paths(e.extname)
    WHERE source = e.extversion AND target = f.default_version AND path IS NOT NULL) END) ORDER BY e.extname), '[]')
FROM pg_extension e LEFT JOIN pg_available_extensions() f ON f.name = e.extname
