-- The application's objects in the real database that a copy lacks, with their code. $1 has their kinds and names, as
-- in "trigger public.orders.notify". $2 has the schemas of the provider.
WITH /* dbbot */ own_schemas AS (
  SELECT oid FROM pg_namespace WHERE nspname <> ALL ($2::text[])
), parts (kind, name, relation, code) AS (
  SELECT 'trigger', tgname, tgrelid, proname::text FROM pg_trigger JOIN pg_proc p ON p.oid = tgfoid
  UNION ALL SELECT 'rule', rulename, ev_class, pg_get_ruledef(oid) FROM pg_rewrite WHERE rulename <> '_RETURN'
  UNION ALL SELECT 'constraint', conname, conrelid, confrelid::regclass::text FROM pg_constraint
    WHERE contype <> 'n' AND conparentid = 0 -- the others may have another name in the copy, or none
  UNION ALL SELECT 'default', attname, attrelid, '' FROM pg_attribute WHERE atthasdef
  UNION ALL SELECT 'policy', polname, polrelid,
    concat_ws(' ', pg_get_expr(polqual, polrelid), pg_get_expr(polwithcheck, polrelid)) FROM pg_policy
), missing (name) AS (
  SELECT regexp_replace(key, '^(foreign |materialized )?\w+ ', '') FROM unnest($1::text[]) key
)
SELECT kind, name::text, relname::text, code FROM parts JOIN pg_class c ON c.oid = relation
  WHERE format('%s %s.%I', kind, relation::regclass, name) = ANY ($1)
    AND NOT EXISTS (SELECT FROM pg_depend WHERE classid = c.tableoid AND objid = c.oid AND deptype = 'e')
UNION ALL
SELECT 'function', proname::text, '', concat(prosrc, pg_get_function_sqlbody(oid)) FROM pg_proc
  WHERE pronamespace IN (TABLE own_schemas) AND oid::regprocedure::text IN (TABLE missing)
    AND prorettype <> 'event_trigger'::regtype
UNION ALL
SELECT CASE WHEN relkind IN ('v', 'm') THEN 'view' ELSE 'table' END, relname::text, '', concat(pg_get_viewdef(oid))
  FROM pg_class
  WHERE relnamespace IN (TABLE own_schemas) AND oid::regclass::text IN (TABLE missing)
    AND relkind IN ('r', 'p', 'f', 'v', 'm')
ORDER BY 3 DESC, 1, 2
