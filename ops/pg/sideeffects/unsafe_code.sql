-- The first function that a SELECT could run although it may have side effects, with the object that leads to it.
-- $1 are the relations, $2 the functions, $3 their schemas, $4 the operators and $5 the types. $6 also refuses harmless volatile functions.
-- A name counts for everything that it can mean, unless the parse tree in $7 lacks the object's number.
WITH RECURSIVE
named (oid, function, arguments, source) AS (
  SELECT p.oid, p.oid, p.proargtypes::oid[], '' FROM pg_proc p JOIN pg_namespace n ON n.oid = p.pronamespace
  WHERE p.proname = ANY ($2::name[]) AND n.nspname = ANY (current_setting('dbbot.path')::name[] || $3::name[])
  UNION ALL
  SELECT oid, oprcode, ARRAY[oprleft, oprright], 'the operator ' || oprname FROM pg_operator WHERE oprname = ANY ($4::name[])),
in_tree (oids) AS MATERIALIZED (SELECT ARRAY(SELECT DISTINCT regexp_split_to_table($7::text, '\D+'))),
-- The named relations, and those that views and policies read.
relation (oid) AS (
  SELECT unnest($1::oid[])
  UNION
  SELECT behind[1]::oid FROM relation r CROSS JOIN LATERAL (
    SELECT ev_action::text FROM pg_rewrite JOIN pg_class c ON c.oid = ev_class WHERE ev_class = r.oid AND c.relkind = 'v'
    UNION ALL
    SELECT polqual::text FROM pg_policy WHERE polrelid = r.oid AND row_security_active(r.oid) AND polcmd IN ('r', '*')
      AND current_setting('row_security') = 'on'
      AND EXISTS (SELECT FROM unnest(polroles) role WHERE role = 0 OR pg_has_role(nullif(role, 0), 'USAGE'))
  ) source (tree) CROSS JOIN regexp_matches(source.tree, ':relid (\d+)', 'g') behind),
-- A cast can also be written like a call, and a cast to a domain runs the checks of all types inside it. So does a constant argument.
type (oid) AS (
  SELECT oid FROM pg_type WHERE typname = ANY ($2::name[] || $5::name[])
  UNION
  SELECT unnest(arguments) FROM named WHERE oid >= 16384
  UNION
  SELECT inner_type FROM type JOIN pg_type t USING (oid) CROSS JOIN LATERAL (
    VALUES (t.typbasetype), (t.typelem) UNION ALL SELECT atttypid FROM pg_attribute WHERE attrelid = t.typrelid
  ) i (inner_type)),
-- Policies may call the application's functions unless these are volatile, because the asker controls no argument.
stored (tree, source, kind) AS (
  SELECT w.ev_action::text, 'the view ' || c.relname, 'view'
  FROM relation r JOIN pg_class c USING (oid) JOIN pg_rewrite w ON w.ev_class = r.oid WHERE c.relkind = 'v'
  UNION ALL
  SELECT p.polqual::text, 'a policy of ' || c.relname, 'policy'
  FROM relation r JOIN pg_class c USING (oid) JOIN pg_policy p ON p.polrelid = r.oid
  WHERE row_security_active(r.oid) AND p.polcmd IN ('r', '*') AND current_setting('row_security') = 'on'
    AND EXISTS (SELECT FROM unnest(p.polroles) role WHERE role = 0 OR pg_has_role(nullif(role, 0), 'USAGE'))
  UNION ALL
  SELECT k.conbin::text, 'the domain ' || t.typname, 'domain'
  FROM type JOIN pg_type t USING (oid) JOIN pg_constraint k ON k.contypid = t.oid),
called (oid, source, kind) AS (
  SELECT function, source, 'call' FROM named, in_tree WHERE $7 = '' OR oid::text = ANY (oids)
  UNION ALL
  SELECT castfunc, 'a cast', 'call' FROM pg_cast, in_tree
  WHERE oid >= 16384 AND (castcontext = 'i' OR casttarget IN (SELECT oid FROM type)) AND ($7 = '' OR castfunc::text = ANY (oids))
  UNION ALL
  SELECT found[1]::oid, source, kind FROM stored
  CROSS JOIN regexp_matches(tree, '(?:funcid|aggfnoid|winfnoid) (\d+)', 'g') found),
reached (oid, source, kind) AS (
  SELECT * FROM called
  UNION ALL
  SELECT step, 'the aggregate ' || a.aggfnoid::text, c.kind FROM called c JOIN pg_aggregate a ON a.aggfnoid = c.oid
  CROSS JOIN unnest(ARRAY[a.aggtransfn, a.aggfinalfn, a.aggmtransfn, a.aggminvtransfn, a.aggmfinalfn]::oid[]) step)
-- The parser runs the checks of a domain for some constants.
SELECT p.proname::text, r.source, r.kind = 'domain' AS runs_in_parser
FROM reached r JOIN pg_proc p USING (oid) JOIN pg_language l ON l.oid = p.prolang
WHERE CASE
  WHEN p.pronamespace IN ('pg_catalog'::regnamespace, 'information_schema'::regnamespace) THEN
    p.provolatile = 'v' AND ($6::boolean OR p.proname NOT IN (
      'random', 'gen_random_uuid', 'clock_timestamp', 'timeofday', 'pg_database_size', 'pg_indexes_size',
      'pg_relation_size', 'pg_table_size', 'pg_total_relation_size'))
    -- These read tables that the statement does not name, or the SQL of other sessions.
    OR p.proname ~ '_to_xml|^pg_stat_get_(backend_)?activity$'
  WHEN r.kind = 'policy' THEN p.provolatile = 'v'
  -- Extensions such as citext write some of their pure functions in SQL.
  WHEN p.provolatile = 'i' AND l.lanname = 'sql' AND EXISTS (
    SELECT FROM pg_depend WHERE classid = 'pg_proc'::regclass AND objid = p.oid AND deptype = 'e') THEN p.prosecdef
  -- The application's own functions are refused, because STABLE proves nothing.
  -- Functions of extensions that return a set, such as crosstab, can run SQL from a string.
  ELSE p.provolatile = 'v' OR p.prosecdef OR l.lanname NOT IN ('internal', 'c') OR p.proretset AND p.provolatile <> 'i'
END
UNION ALL
SELECT '', 'the foreign table ' || c.relname, false FROM relation JOIN pg_class c USING (oid) WHERE c.relkind = 'f'
ORDER BY runs_in_parser DESC LIMIT 1
