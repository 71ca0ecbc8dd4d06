-- The statements with an id, or with an id whose hexadecimal digits begin with $1. Also the search path on which their tables
-- are found: the one of the role that has spent the most time on them, or else the default one.
WITH counted AS MATERIALIZED (
  SELECT queryid, userid, query, calls, rows, shared_blks_hit + shared_blks_read AS blocks, total_exec_time AS spent,
    {{statement jit time}} AS jit, {{statement of dbbot}} AS own, local_blks_hit + local_blks_read AS local_blocks
  FROM {{schema of pg_stat_statements}}.pg_stat_statements
  WHERE dbid = (SELECT oid FROM pg_database WHERE datname = current_database())
    AND (queryid::text = $1 OR lpad(to_hex(queryid), 16, '0') LIKE $1 || '%')),
found AS (
  SELECT queryid, sum(calls)::bigint AS calls, sum(rows)::bigint AS rows, sum(spent) AS spent, sum(jit) AS jit, bool_or(own) AS own,
    sum(blocks)::bigint AS blocks, sum(local_blocks) > 0 AS temporary,
    (array_agg(query ORDER BY spent DESC))[1] AS query, (array_agg(userid ORDER BY spent DESC))[1] AS role
  FROM counted GROUP BY queryid)
SELECT coalesce(json_agg(json_build_object(
  'id', queryid, 'calls', calls, 'rows', rows, 'blocks', blocks, 'ms', spent, 'jit', jit, 'own', own, 'text', query, 'role', role::text,
  'temporary', temporary,
  'path', format('SELECT set_config(%L, %L, true)', 'search_path', replace(
    coalesce(
      (SELECT substr(setting, length('search_path=') + 1)
       FROM pg_db_role_setting s CROSS JOIN unnest(s.setconfig) setting
       WHERE setting LIKE 'search\_path=%' AND s.setrole IN (0, f.role)
         AND s.setdatabase IN (0, (SELECT oid FROM pg_database WHERE datname = current_database()))
       ORDER BY s.setrole = 0, s.setdatabase = 0 LIMIT 1),
      (SELECT reset_val FROM pg_settings WHERE name = 'search_path')),
    '"$user"', coalesce((SELECT quote_ident(rolname) FROM pg_roles WHERE oid = f.role), '"$user"'))))), '[]')
FROM (SELECT * FROM found ORDER BY spent DESC LIMIT 5) f
