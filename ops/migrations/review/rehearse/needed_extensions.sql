-- The extensions, and whether the application or the files use them. $1 has the words of the files, and "name(" for
-- each call. $2 has the schemas of the search path.
WITH members AS MATERIALIZED (
  SELECT refobjid AS extension, classid, objid FROM pg_depend WHERE deptype = 'e'
), own_schemas AS MATERIALIZED (
  SELECT oid, quote_ident(nspname) AS name FROM pg_namespace WHERE oid IN ({schemas})
), dependents AS ( -- a trigger, an index or a default stands for its table
  SELECT DISTINCT m.extension,
    coalesce(parent.refclassid, d.classid) AS classid, coalesce(parent.refobjid, d.objid) AS objid
  FROM members m
    JOIN pg_depend d ON (d.refclassid, d.refobjid) = (m.classid, m.objid) AND d.deptype = 'n'
    LEFT JOIN pg_depend parent ON (parent.classid, parent.objid) = (d.classid, d.objid)
      AND parent.deptype IN ('a', 'i')
), words AS MATERIALIZED (
  SELECT unnest($1::text[]) AS word
  UNION
  SELECT lower(found[1]) || found[2] FROM pg_proc p, regexp_matches(prosrc, '(\w+)"?\s*(\(?)', 'g') found
  WHERE pronamespace IN (SELECT oid FROM own_schemas)
    AND p.oid NOT IN (SELECT objid FROM members WHERE classid = 'pg_proc'::regclass)
), names (extension, namespace, word) AS (
  SELECT extension, pronamespace, proname || '(' FROM members JOIN pg_proc p ON (p.tableoid, p.oid) = (classid, objid)
  UNION ALL
  SELECT extension, typnamespace, typname FROM members JOIN pg_type t ON (t.tableoid, t.oid) = (classid, objid)
  UNION ALL
  SELECT extension, relnamespace, relname FROM members JOIN pg_class c ON (c.tableoid, c.oid) = (classid, objid)
), used AS (
  SELECT extension FROM dependents
  WHERE (classid, objid) NOT IN (SELECT classid, objid FROM members)
    AND (pg_identify_object(classid, objid, 0)).schema IN (SELECT name FROM own_schemas)
  UNION
  SELECT extension FROM names JOIN pg_namespace n ON n.oid = namespace
  WHERE lower(word) IN (SELECT word FROM words)
    AND (nspname = ANY ($2::text[]) OR nspname = 'pg_catalog' OR lower(nspname) IN (SELECT word FROM words))
)
SELECT extname::text, nspname::text,
  e.oid IN (SELECT extension FROM used) OR extname::text IN (SELECT word FROM words)
FROM pg_extension e JOIN pg_namespace n ON n.oid = extnamespace
WHERE extname <> 'plpgsql'
ORDER BY 1
