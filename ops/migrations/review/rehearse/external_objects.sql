-- The objects of a scratch database that could act outside it, each with the command that removes it.
-- $1 has the names of such extensions. $2 matches code as people wrote it, and $3 code as PostgreSQL prints it.
-- Indexes and generated columns accept only immutable functions, so they go with a function that they call.
WITH members AS MATERIALIZED (
  SELECT classid, objid, extname FROM pg_depend JOIN pg_extension e ON e.oid = refobjid WHERE deptype = 'e'
), trigger_owners AS MATERIALIZED ( -- an extension's event trigger goes only with its extension
  SELECT objid, extname FROM members WHERE classid = 'pg_event_trigger'::regclass
), senders AS MATERIALIZED (
  {real functions}
), relations AS MATERIALIZED (
  SELECT oid::regclass AS relation, relkind FROM pg_class
  WHERE oid >= 16384 AND oid NOT IN (SELECT objid FROM members WHERE classid = 'pg_class'::regclass)
), parts (kind, name, command, default_key) AS (
  SELECT 'default', format('of %s.%I', relation, attname),
      format('ALTER TABLE ONLY %s ALTER %I DROP DEFAULT', relation, attname),
      'default ' || (pg_identify_object('pg_class'::regclass, relation, attnum)).identity
    FROM pg_attrdef JOIN relations ON relation = adrelid JOIN pg_attribute ON (attrelid, attnum) = (adrelid, adnum)
    WHERE attgenerated = '' AND pg_get_expr(adbin, adrelid) ~* $3
  UNION ALL
  SELECT 'default', format('of %s', oid::regtype), format('ALTER DOMAIN %s DROP DEFAULT', oid::regtype), ''
    FROM pg_type WHERE oid >= 16384 AND typtype = 'd' AND pg_get_expr(typdefaultbin, 0) ~* $3
  UNION ALL
  SELECT 'constraint', quote_ident(conname), format('ALTER TABLE %s DROP CONSTRAINT %I', relation, conname), ''
    FROM pg_constraint JOIN relations ON relation = conrelid
    WHERE coninhcount = 0 AND pg_get_expr(conbin, conrelid) ~* $3
  UNION ALL
  SELECT 'constraint', quote_ident(conname),
      format('ALTER DOMAIN %s DROP CONSTRAINT %I', contypid::regtype, conname), ''
    FROM pg_constraint WHERE contypid >= 16384 AND pg_get_expr(conbin, conrelid) ~* $3
), objects (kind, name) AS (
  SELECT 'event trigger', quote_ident(evtname) FROM pg_event_trigger WHERE oid NOT IN (SELECT objid FROM trigger_owners)
  UNION ALL
  SELECT 'extension', quote_ident(extname) FROM pg_extension WHERE extname = ANY ($1)
    OR extname IN (SELECT extname FROM trigger_owners)
    OR extname IN (SELECT extname FROM members WHERE classid = 'pg_proc'::regclass AND objid IN (TABLE senders))
  UNION ALL
  SELECT 'foreign data wrapper', quote_ident(fdwname) FROM pg_foreign_data_wrapper
    WHERE oid NOT IN (SELECT objid FROM members WHERE extname = ANY ($1))
  UNION ALL
  SELECT CASE prokind WHEN 'a' THEN 'aggregate' WHEN 'p' THEN 'procedure' ELSE 'function' END, p.oid::regprocedure::text
    FROM pg_proc p JOIN pg_language l ON l.oid = prolang LEFT JOIN pg_aggregate ON aggfnoid = p.oid
    WHERE p.oid >= 16384 AND p.oid NOT IN (SELECT objid FROM members WHERE classid = 'pg_proc'::regclass)
      AND (concat_ws(' ', prosrc, aggtransfn, aggfinalfn, aggmtransfn, aggminvtransfn, aggmfinalfn) ~* $2
        OR concat_ws(' ', pg_get_function_sqlbody(p.oid), pg_get_expr(proargdefaults, 0)) ~* $3
        OR p.oid IN (TABLE senders)
        OR NOT lanpltrusted AND lanname NOT IN ('c', 'internal'))
  UNION ALL
  SELECT 'operator', oid::regoperator::text FROM pg_operator
    WHERE oid >= 16384 AND oprcode::oid::regprocedure::text ~* $3
      AND oid NOT IN (SELECT objid FROM members WHERE classid = 'pg_operator'::regclass)
  UNION ALL
  SELECT CASE relkind WHEN 'v' THEN 'view' ELSE 'materialized view' END, relation::text FROM relations
    WHERE relkind IN ('v', 'm') AND pg_get_viewdef(relation) ~* $3
  UNION ALL
  SELECT 'rule', format('%I on %s', rulename, relation) FROM pg_rewrite JOIN relations ON relation = ev_class
    WHERE rulename <> '_RETURN' AND pg_get_ruledef(oid) ~* $3
  UNION ALL
  SELECT 'policy', format('%I on %s', polname, relation) FROM pg_policy JOIN relations ON relation = polrelid
    WHERE concat_ws(' ', pg_get_expr(polqual, polrelid), pg_get_expr(polwithcheck, polrelid)) ~* $3
  UNION ALL
  SELECT 'trigger', format('%I on %s', tgname, relation) FROM pg_trigger JOIN relations ON relation = tgrelid
    WHERE tgparentid = 0 AND NOT tgisinternal AND pg_get_triggerdef(oid) ~* $3
)
SELECT kind, name, command, default_key FROM (
  SELECT kind, name, command, default_key, 1 FROM parts -- before a CASCADE removes what they belong to
  UNION ALL
  SELECT kind, name, format('DROP %s IF EXISTS %s CASCADE', kind, name), '',
      CASE WHEN kind = 'event trigger' THEN 0 -- each other command could fire it
        WHEN kind = 'extension' AND name IN (SELECT quote_ident(extname) FROM trigger_owners) THEN 0
        ELSE 2 END
    FROM objects
) removals (kind, name, command, default_key, stage)
ORDER BY stage, kind, name
