-- The ids of all objects that depend on those in $1, also indirectly. The rule of a view stands for that view.
-- A column is only reached from its enum. ALTER COLUMN TYPE rebuilds its indexes and constraints by itself.
WITH RECURSIVE found (class, oid, number) AS (
  SELECT split_part(id, ' ', 1)::oid, split_part(id, ' ', 2)::oid, split_part(id, ' ', 3)::int
  FROM unnest($1::text[]) id
  UNION
  SELECT CASE WHEN w.oid IS NULL THEN classid ELSE 'pg_catalog.pg_class'::regclass::oid END,
    coalesce(w.ev_class, objid), objsubid
  FROM found JOIN pg_catalog.pg_depend ON (refclassid, refobjid) = (class, found.oid) AND number IN (0, refobjsubid)
    LEFT JOIN pg_catalog.pg_rewrite w ON (w.tableoid, w.oid) = (classid, objid) AND rulename = '_RETURN'
  WHERE deptype IN ('n', 'a', 'i')
    AND (number = 0 OR classid NOT IN ('pg_catalog.pg_class'::regclass, 'pg_catalog.pg_constraint'::regclass))
)
SELECT concat(class, ' ', oid, ' ', number) FROM found
