-- The statements of the application in this database, the most frequent first. $1 limits their number, and $2 the length
-- of a text. The filters omit utility statements other than REFRESH, queries of catalogues and of migration tools,
-- and dbbot's own queries, also those with which backups read sequences.
-- Statements that match one of the patterns in $4 are listed before all others.
WITH /* dbbot */ recorded AS MATERIALIZED (
  SELECT *, sum(calls) OVER (PARTITION BY queryid)::bigint AS calls_of_all_roles FROM {{schema}}.pg_stat_statements
  WHERE dbid = (SELECT oid FROM pg_database WHERE datname = current_database()) AND toplevel
), statements AS MATERIALIZED (
  SELECT r.*, rolname, lower(query COLLATE "C") LIKE ANY ($4::text[]) AS is_related
  FROM recorded r JOIN pg_roles ON pg_roles.oid = userid
  WHERE left(query, 2000)
      ~* '^(\s|\(|--[^\n]*\n|/\*([^*]|\*[^/])*\*/)*(select|insert|update|delete|merge|with|refresh)\M'
    AND left(query, 100) !~* '^\s*select\s+((\$\d+(::\w+)?[\s,;]*)+$|pg_|set_config|current_|(version|now)\()'
    AND query !~* '/\* dbbot \*/|\mdbbot(_\w+)?"?\.|\minformation_schema\.'
    AND query !~* $3 -- matches statements on migration histories
    AND query !~* '\mfrom\s+only\s|\m(from|join)[\s(]+(pg_catalog\.)?pg_'
    AND query !~ '\m(to_regclass|has_[a-z]+_privilege|pg_(try_)?advisory_(un)?lock)\('
    AND query !~ 'last_value, is_called FROM |\mpg_is_in_recovery\(|^SELECT coalesce\(pg_catalog\.'
), listed AS (
  SELECT s.*, greatest(i.stats_reset, (to_jsonb(s) ->> 'stats_since')::timestamptz) AS since -- the column exists from PostgreSQL 17 on
  FROM (SELECT * FROM statements WHERE length(query) <= $2 ORDER BY is_related DESC, calls DESC, queryid LIMIT $1) s,
    {{schema}}.pg_stat_statements_info i
), unlisted AS (
  SELECT * FROM statements WHERE (queryid, userid) NOT IN (SELECT queryid, userid FROM listed)
)
SELECT json_build_object(
  'Total', (SELECT count(*) FROM statements),
  'UnlistedCount', (SELECT count(*) FROM unlisted WHERE is_related AND calls_of_all_roles > 1),
  'OneOffCount', (SELECT count(*) FROM unlisted WHERE calls_of_all_roles <= 1),
  'HiddenCount', (SELECT count(*) FROM recorded WHERE queryid IS NULL),
  'TemporaryNames', (SELECT json_agg(DISTINCT substring(lower(left(query, 500) COLLATE "C")
      FROM '\m(?:create|replace|local|global|into)\s+temp(?:orary)?\s+'
        '(?:table\s+|view\s+)?(?:if\s+not\s+exists\s+)?"?([^\s"(;]+)'))
    FROM recorded WHERE left(query, 500) COLLATE "C" ~* '\m(create|replace|local|global|into)\s+temp(orary)?\s'),
  'Statements', (SELECT json_agg(json_build_object('ID', queryid, 'Role', rolname, 'Text', query, 'Calls', calls, 'Since', since,
      'CallsOfAllRoles', calls_of_all_roles, 'CallsPerMinute',
      calls * 60 / greatest(extract(epoch FROM now() - since), 1)) ORDER BY calls DESC, queryid) FROM listed),
  'SearchPaths', (SELECT json_object_agg(rolname, substr(setting, length('search_path=') + 1) ORDER BY setdatabase)
    FROM pg_db_role_setting JOIN pg_roles ON pg_roles.oid = setrole, unnest(setconfig) setting
    WHERE starts_with(setting, 'search_path=') AND setdatabase IN (0, (SELECT oid FROM pg_database WHERE datname = current_database()))))
