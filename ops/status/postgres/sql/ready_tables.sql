-- Tables without a primary key, invalid indexes, and constraints that were never checked for the existing rows. An index that
-- is being built is not valid yet. A role that may not see the progress of the build still sees the lock on the table.
WITH relation AS MATERIALIZED (
  SELECT c.* FROM pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace
  WHERE {{people's schemas}} AND c.relkind IN ('r', 'p') AND c.relpersistence <> 't' AND NOT EXISTS (
    SELECT FROM pg_depend WHERE classid = 'pg_class'::regclass AND objid = c.oid AND deptype = 'e')),
built AS MATERIALIZED (
  SELECT index_relid AS index, NULL::oid AS relation FROM pg_stat_progress_create_index
  UNION ALL SELECT NULL, relation FROM pg_locks WHERE mode = 'ShareUpdateExclusiveLock' AND NOT pg_has_role('pg_read_all_stats', 'USAGE'))
SELECT json_build_object(
  'keyless', (SELECT json_build_object('count', count(*), 'first', (array_agg(oid::regclass::text ORDER BY reltuples DESC, relname))[:10])
    FROM relation c WHERE NOT relispartition AND NOT EXISTS (
      SELECT FROM pg_index i WHERE i.indrelid = c.oid AND (i.indisprimary OR i.indisunique AND i.indpred IS NULL AND i.indexprs IS NULL
        AND NOT EXISTS (SELECT FROM pg_attribute a WHERE a.attrelid = c.oid AND a.attnum = ANY (i.indkey) AND NOT a.attnotnull)))),
  'invalid', (SELECT json_build_object('count', count(*), 'first', (array_agg(i.indexrelid::regclass::text ORDER BY i.indexrelid))[:10])
    FROM pg_index i JOIN relation c ON c.oid = i.indrelid WHERE c.relkind = 'r' AND NOT (i.indisvalid AND i.indisready)
      AND NOT EXISTS (SELECT FROM built b WHERE b.index = i.indexrelid OR b.relation = i.indrelid)),
  'unvalidated', (SELECT json_build_object('count', count(*), 'first',
      (array_agg(format('ALTER TABLE %s VALIDATE CONSTRAINT %I', conrelid::regclass, conname) ORDER BY conname))[:10])
    FROM pg_constraint k JOIN relation c ON c.oid = k.conrelid WHERE NOT k.convalidated AND {{enforced}} AND k.conparentid = 0))
