-- Defects that cause no error until it is too late: indexes sorted by an older collation version than the server has now,
-- published tables whose rows cannot be identified, partitions whose DETACH was interrupted, extensions older
-- than their files, and errors in the configuration files that prevent the next start of the server.
-- The files are read through query_to_xml, which runs its query only if the role may do that. Without that, the server would
-- log a refusal every minute. The result is hexadecimal, so that XML needs no escapes.
WITH here AS MATERIALIZED (SELECT * FROM pg_database WHERE datname = current_database()),
sorted AS MATERIALIZED (
  SELECT c.oid, c.collname, c.collversion FROM pg_collation c WHERE collversion IS NOT NULL
    AND c.oid IN (SELECT refobjid FROM pg_depend WHERE refclassid = 'pg_collation'::regclass)),
published AS MATERIALIZED (
  SELECT DISTINCT c.oid FROM pg_publication p, LATERAL pg_get_publication_tables(p.pubname) t,
    LATERAL (SELECT t.relid UNION SELECT relid FROM pg_partition_tree(t.relid) WHERE isleaf) leaf (oid) JOIN pg_class c ON c.oid = leaf.oid
  WHERE (p.pubupdate OR p.pubdelete) AND c.relkind = 'r' AND c.relpersistence = 'p' AND (c.relreplident = 'n' OR c.relreplident <> 'f'
    AND NOT EXISTS (SELECT FROM pg_index i WHERE i.indrelid = c.oid AND i.indisvalid AND i.indimmediate
      AND CASE c.relreplident WHEN 'd' THEN i.indisprimary ELSE i.indisreplident END)))
SELECT json_build_object(
  'database', (SELECT quote_ident(datname) FROM here),
  'resorted', coalesce({{older collation}}, (SELECT min(collname) FROM sorted WHERE collversion <> pg_collation_actual_version(oid)), ''),
  'keyless', (SELECT json_build_object('count', count(*), 'first', (array_agg(oid::regclass::text ORDER BY oid))[:10]) FROM published),
  'detaching', (SELECT json_build_object('count', count(*), 'first', (array_agg(inhrelid::regclass::text ORDER BY inhrelid))[:10],
    'mends', (array_agg(format('ALTER TABLE %s DETACH PARTITION %s FINALIZE', inhparent::regclass, inhrelid::regclass) ORDER BY inhrelid))[:10])
    FROM pg_inherits WHERE inhdetachpending),
  'outdated', (SELECT json_build_object('count', count(*), 'first', (array_agg(quote_ident(extname) ORDER BY extname))[:10])
    FROM pg_extension JOIN pg_available_extensions() a ON a.name = extname WHERE default_version <> extversion),
  'files', CASE WHEN has_function_privilege('pg_show_all_file_settings()', 'EXECUTE') THEN convert_from(decode(substring(query_to_xml($file$
    SELECT encode(convert_to(coalesce(json_agg(json_build_object('name', coalesce(f.name, ''), 'line', f.sourceline, 'error', f.error,
      'file', regexp_replace(f.sourcefile, '.*/', ''))), '[]')::text, 'UTF8'), 'hex') AS json
    FROM pg_show_all_file_settings() f LEFT JOIN pg_settings s ON lower(s.name) = lower(f.name)
    WHERE f.error IS NOT NULL AND (f.error <> 'setting could not be applied' OR s.context <> 'postmaster')
    $file$, false, true, '')::text FROM '<json>(.*)</json>'), 'hex'), 'UTF8')::json END)
