-- Continues schema.sql with the facts by which an object of a usually harmless kind reaches existing statements.
-- They are no part of a checksum.
--   linked_table  the table to which a foreign key refers
, effects (object_key, effect, linked_table) AS (
  SELECT 'column ' || parent || '.' || quote_ident(attname), effect, ''
  FROM columns JOIN pg_type t ON t.oid = atttypid
    LEFT JOIN pg_attrdef d ON (adrelid, adnum) = (attrelid, attnum),
    LATERAL (SELECT CASE
      WHEN attnotnull THEN 'not null'
      WHEN attgenerated <> '' THEN 'generated'
      WHEN typtype = 'd' AND typnotnull THEN 'its domain is not null'
      -- Such a default needs a privilege, and can write. PostgreSQL records no dependency on its own functions.
      WHEN d.oid IN (SELECT objid FROM pg_depend WHERE classid = 'pg_attrdef'::regclass AND (
          refclassid = 'pg_class'::regclass AND refobjid IN (SELECT seqrelid FROM pg_sequence)
          OR refclassid = 'pg_proc'::regclass AND refobjid IN (SELECT oid FROM pg_proc WHERE provolatile = 'v')
            AND refobjid NOT IN (SELECT objid FROM members WHERE classid = 'pg_proc'::regclass)))
        THEN 'its default can write'
      END AS effect) e
  WHERE effect IS NOT NULL

  UNION ALL SELECT 'index ' || indexrelid::regclass, 'unique', '' FROM pg_index WHERE indisunique

  UNION ALL SELECT 'constraint ' || conrelid::regclass || '.' || quote_ident(conname),
    'refers to ' || confrelid::regclass, confrelid::regclass::text
  FROM pg_constraint WHERE contype = 'f'

  UNION ALL SELECT 'table ' || inhrelid::regclass, 'inherits from ' || inhparent::regclass, ''
  FROM pg_inherits WHERE inhseqno = 1

  UNION ALL SELECT
    CASE prokind WHEN 'p' THEN 'procedure ' WHEN 'a' THEN 'aggregate ' ELSE 'function ' END || p.oid::regprocedure,
    CASE WHEN prosecdef THEN 'security definer' ELSE 'another function has this name' END, ''
  FROM pg_proc p JOIN schemas s ON s.oid = pronamespace
  WHERE prosecdef OR proname IN (SELECT proname FROM pg_proc GROUP BY proname HAVING count(*) > 1)
)
