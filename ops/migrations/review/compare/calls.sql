-- The ways in which code can call the functions of the application: with all arguments and with the required ones, by
-- position and by name, and with all columns of the result.
-- For procedures and for functions with flexible arguments, the statement only finds the signature.
WITH functions AS MATERIALIZED (
  SELECT p.*, format('%I.%I', nspname, proname) AS name FROM pg_proc p JOIN pg_namespace n ON n.oid = pronamespace
  WHERE nspname !~ '^(pg_|information_schema$)' AND prorettype NOT IN ('trigger'::regtype, 'event_trigger'::regtype)
    AND NOT EXISTS (SELECT FROM pg_depend WHERE classid = 'pg_proc'::regclass AND objid = p.oid AND deptype IN ('e', 'i'))
)
SELECT DISTINCT proname::text, prokind <> 'p',
  CASE WHEN prokind = 'f' AND provariadic = 0 AND NOT coalesce(has_pseudo_type, false)
    THEN format('SELECT %s%s(%s)', outputs.columns || ' FROM ', name, arguments)
    ELSE format('SELECT %L::pg_catalog.regprocedure', format('%s(%s)', name, types)) END,
  coalesce(NOT uses_names AND given > 0 AND '' <> ALL (names) AND prokind = 'f' AND provariadic = 0 AND NOT has_pseudo_type, false)
FROM functions f, unnest(ARRAY[pronargs, pronargs - pronargdefaults]) given, unnest(ARRAY[false, true]) uses_names,
  LATERAL (SELECT array_agg(a.name ORDER BY a.n) AS names FROM unnest(proargnames, proargmodes) WITH ORDINALITY a (name, mode, n)
    WHERE coalesce(a.mode, 'i') IN ('i', 'b', 'v')) inputs,
  LATERAL (SELECT CASE WHEN count(*) > 1 THEN string_agg(quote_ident(a.name), ', ') END AS columns
    FROM unnest(proargnames, proargmodes) a (name, mode) WHERE a.mode IN ('o', 'b', 't') AND a.name <> '') outputs,
  LATERAL (SELECT bool_or(typtype = 'p') AS has_pseudo_type, string_agg(type, ', ' ORDER BY a.n) AS types,
      string_agg(CASE WHEN uses_names AND '' <> ALL (names) THEN quote_ident(names[a.n]) || ' => ' ELSE '' END || '$' || a.n || '::' || type,
        ', ' ORDER BY a.n) FILTER (WHERE a.n <= given) AS arguments
    FROM unnest(proargtypes::oid[]) WITH ORDINALITY a (oid, n) JOIN pg_type t ON t.oid = a.oid,
      format('%s.%I', typnamespace::regnamespace, typname) type) call
ORDER BY 1, 3
