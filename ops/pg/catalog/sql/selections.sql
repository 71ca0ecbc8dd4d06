-- These queries choose the objects of a reading. PostgreSQL's own objects have OIDs below 16384.

-- name: user_relations
SELECT c.oid, nspname, relname, relkind
FROM pg_class c
JOIN pg_namespace n ON n.oid = relnamespace
WHERE relkind IN ('r', 'p', 'v', 'm', 'f') AND nspname !~ '^(pg_|information_schema$)';

-- name: user_functions
-- Without those of extensions.
SELECT oid, proname, pronamespace, proowner, proacl, prorettype
FROM pg_proc
WHERE oid >= 16384
  AND oid NOT IN (SELECT objid FROM pg_depend WHERE classid = 'pg_proc'::regclass AND deptype = 'e');

-- name: all_schemas
SELECT oid FROM pg_namespace WHERE nspname !~ '^pg_(temp|toast)';

-- name: all_relations
SELECT oid FROM user_relations ORDER BY nspname, relname;

-- name: all_functions
SELECT oid FROM user_functions ORDER BY proname, oid;

-- name: named_functions
SELECT oid FROM user_functions WHERE $1::text[] IS NULL OR proname = ANY ($1);

-- name: named_relations
-- The name of an index or a sequence stands for its table.
SELECT oid FROM user_relations WHERE $1::text[] IS NULL OR relname = ANY ($1)
UNION
SELECT indrelid FROM pg_index JOIN pg_class c ON c.oid = indexrelid WHERE relname = ANY ($1)
UNION
SELECT refobjid
FROM pg_class c
JOIN pg_depend ON classid = 'pg_class'::regclass AND objid = c.oid
WHERE relname = ANY ($1) AND relkind = 'S' AND refclassid = 'pg_class'::regclass AND deptype IN ('a', 'i');

-- name: related_relations
-- The named relations with their partitions and parents, the sources of views, and both ends of foreign keys.
WITH RECURSIVE with_partitions AS (
  SELECT oid FROM named_relations
  UNION
  SELECT CASE WHEN inhparent = known.oid THEN inhrelid ELSE inhparent END
  FROM with_partitions known
  JOIN pg_inherits ON known.oid IN (inhparent, inhrelid)
  JOIN pg_partitioned_table ON partrelid = inhparent
)
SELECT oid FROM user_relations
INTERSECT (
  SELECT oid FROM with_partitions
  UNION ALL
  SELECT refobjid
  FROM pg_rewrite r
  JOIN pg_depend ON classid = 'pg_rewrite'::regclass AND objid = r.oid AND refclassid = 'pg_class'::regclass
  WHERE ev_type = '1' AND ev_class = ANY (ARRAY(TABLE with_partitions))
  UNION ALL
  SELECT confrelid FROM pg_constraint WHERE contype = 'f' AND conrelid = ANY (ARRAY(TABLE with_partitions))
  UNION ALL
  SELECT conrelid FROM pg_constraint WHERE contype = 'f' AND confrelid = ANY (ARRAY(TABLE with_partitions))
);
