-- The settings in the configuration files, compared with the running ones. Only the last line of a setting counts. PostgreSQL
-- reports "could not be applied" for settings that need a restart; pg_settings has better information about these.
SELECT coalesce(json_agg(json_build_object('name', name, 'file', file, 'line', line, 'error', error, 'kind', kind, 'unit', unit, 'value', value, 'runs', runs)), '[]')
FROM (
  SELECT DISTINCT ON (coalesce(f.name, f.seqno::text)) coalesce(f.name, '') AS name, regexp_replace(f.sourcefile, '.*/', '') AS file, f.sourceline AS line,
    CASE WHEN f.error <> 'setting could not be applied' OR s.context <> 'postmaster' THEN f.error END AS error,
    coalesce(s.vartype, '') AS kind, coalesce(s.unit, '') AS unit,
    CASE WHEN s.vartype <> 'string' THEN f.setting END AS value,
    CASE WHEN s.vartype <> 'string' AND s.context <> 'postmaster' AND s.source IN ('configuration file', 'default') THEN s.setting END AS runs
  FROM pg_file_settings f LEFT JOIN pg_settings s ON lower(s.name) = lower(f.name)
  ORDER BY coalesce(f.name, f.seqno::text), f.seqno DESC) f
WHERE error IS NOT NULL OR runs IS NOT NULL
