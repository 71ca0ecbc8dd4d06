-- Describes the table whose quoted name is in `wanted.name`, so that a run in batches notices a change of it.
-- A position is valid while the table has all of its marks: the files, and the columns `wanted.columns`.
-- A run stops at any change of the definition. Foreign keys appear there as triggers.
SELECT
    ARRAY(
        SELECT concat_ws(' ', 'file', oid, relfilenode) FROM pg_catalog.pg_class
        WHERE oid = ANY (root::oid || ARRAY(SELECT relid::oid FROM pg_catalog.pg_partition_tree(root)))
        UNION ALL
        SELECT concat_ws(' ', 'column', attnum, attname, atttypid, attcollation) FROM pg_catalog.pg_attribute
        WHERE attrelid = root AND attname = ANY (wanted.columns)) AS marks,
    ARRAY(
        SELECT concat_ws(' ', 'column', attnum, attname, atttypid, atttypmod) FROM pg_catalog.pg_attribute
        WHERE attrelid = root AND attnum > 0
        UNION ALL
        SELECT concat_ws(' ', 'trigger', oid, tgfoid, tgenabled) FROM pg_catalog.pg_trigger WHERE tgrelid = root
        ORDER BY 1)::text AS definition
FROM pg_catalog.to_regclass(wanted.name) root
