-- name: relations
SELECT c.oid::bigint,
       c.tableoid AS system_table,
       nspname AS schema,
       relname AS name,
       nspname || '.' || relname AS key,
       c.oid::regclass AS sql_name,
       CASE relkind
         WHEN 'r' THEN 'table' WHEN 'p' THEN 'partitioned table' WHEN 'f' THEN 'foreign table'
         WHEN 'v' THEN 'view' WHEN 'm' THEN 'materialized view' WHEN 'S' THEN 'sequence'
       END AS kind,
       pg_get_userbyid(relowner) AS owner,
       pg_get_userbyid(nspowner) AS schema_owner,
       coalesce(relacl, acldefault('r', relowner)) AS acl,
       relpersistence = 'u' AS is_unlogged,
       relrowsecurity AS has_row_security,
       relforcerowsecurity AS forces_row_security,
       EXISTS (SELECT FROM pg_depend WHERE classid = c.tableoid AND objid = c.oid AND deptype = 'e') AS is_of_extension,
       (SELECT home.nspname || '.' || whole.relname
        FROM pg_inherits
        JOIN pg_class whole ON whole.oid = inhparent
        JOIN pg_namespace home ON home.oid = whole.relnamespace
        WHERE c.relispartition AND inhrelid = c.oid) AS partition_of
FROM pg_class c
JOIN pg_namespace n ON n.oid = relnamespace
WHERE c.oid = selected.oid;

-- name: partitioning
-- May wait for a lock on a partition.
SELECT (SELECT array_agg(nspname || '.' || relname ORDER BY nspname, relname)
        FROM pg_partition_tree(parent.oid)
        JOIN user_relations r ON r.oid = relid
        WHERE parent.kind = 'partitioned table' AND level > 0) AS partitions,
       (SELECT array_agg(attname ORDER BY position)
        FROM pg_partitioned_table
        CROSS JOIN unnest(partattrs::smallint[]) WITH ORDINALITY parts (number, position)
        LEFT JOIN pg_attribute ON attrelid = partrelid AND attnum = number
        WHERE partrelid = parent.oid) AS partition_key,
       EXISTS (SELECT FROM pg_partitioned_table WHERE partdefid = parent.oid) AS is_default_partition;

-- name: constraints
-- May wait for a lock if a constraint has an expression.
SELECT oid::bigint,
       conname AS name,
       contype AS kind,
       pg_get_constraintdef(oid) AS definition,
       conkey AS column_numbers,
       (SELECT array_agg(attname ORDER BY position)
        FROM unnest(conkey) WITH ORDINALITY parts (number, position)
        JOIN pg_attribute ON attrelid = conrelid AND attnum = number) AS columns,
       convalidated AS is_valid,
       condeferrable AS is_deferrable,
       condeferred AS is_deferred,
       conparentid <> 0 AS is_inherited,
       confrelid::bigint AS referenced_oid,
       (SELECT nspname || '.' || relname
        FROM pg_class c JOIN pg_namespace n ON n.oid = relnamespace
        WHERE contype = 'f' AND c.oid = confrelid) AS referenced_table,
       CASE confdeltype
         WHEN 'a' THEN 'NO ACTION' WHEN 'r' THEN 'RESTRICT' WHEN 'c' THEN 'CASCADE'
         WHEN 'n' THEN 'SET NULL' WHEN 'd' THEN 'SET DEFAULT'
       END AS on_delete
FROM pg_constraint
WHERE conrelid = parent.oid
ORDER BY conname;

-- name: constraint_trigger
-- May wait for a lock.
SELECT pg_get_triggerdef(oid) AS trigger_sql
FROM pg_trigger
WHERE parent.kind = 't' AND tgconstraint = parent.oid;

-- name: triggers
-- May wait for a lock.
SELECT t.oid::bigint,
       tgname AS name,
       pg_get_triggerdef(t.oid) AS definition,
       tgenabled IN ('O', 'A') AS is_enabled,
       tgparentid <> 0 AS is_inherited,
       tgtype & 16 > 0 AS fires_on_update,
       tgfoid::bigint AS function_oid,
       prosrc AS function_source,
       prosecdef AS runs_as_owner
FROM pg_trigger t
JOIN pg_proc p ON p.oid = tgfoid
WHERE tgrelid = parent.oid AND NOT tgisinternal
ORDER BY tgname;

-- name: active_triggers
SELECT tgname AS name,
       array_remove(ARRAY[CASE WHEN tgtype & 4 > 0 THEN 'INSERT' END,
                          CASE WHEN tgtype & 8 > 0 THEN 'DELETE' END,
                          CASE WHEN tgtype & 16 > 0 THEN 'UPDATE' END], NULL) AS events,
       ARRAY(SELECT attname FROM pg_attribute WHERE attrelid = tgrelid AND attnum = ANY (tgattr)) AS columns
FROM pg_trigger
WHERE tgrelid = parent.oid AND NOT tgisinternal AND tgenabled IN ('O', 'A')
ORDER BY tgname;

-- name: indirect_writes
-- The writes that can cause other ones without a trigger: by a view, a rule, a child table or a default's function.
SELECT ARRAY['INSERT', 'UPDATE', 'DELETE'] AS events
FROM pg_class
WHERE oid = parent.oid AND (relkind IN ('v', 'f') OR relhasrules OR (relkind = 'r' AND relhassubclass))
UNION ALL
SELECT ARRAY['INSERT']
FROM pg_attrdef d
JOIN pg_depend ON classid = d.tableoid AND objid = d.oid AND refclassid = 'pg_proc'::regclass
JOIN pg_proc p ON p.oid = refobjid
JOIN pg_language l ON l.oid = prolang
WHERE adrelid = parent.oid AND provolatile = 'v' AND lanname <> 'c';

-- name: relation_fragments
-- Rules, defaults, indexes, inheritance and the types of columns. Indexes and sequences have a row without SQL.
-- May wait for a lock.
SELECT relname AS name, string_agg(sql, ' ') AS sql
FROM pg_class c
LEFT JOIN (
  SELECT ev_class, pg_get_ruledef(oid) FROM pg_rewrite WHERE oid >= 16384 AND rulename <> '_RETURN'
  UNION ALL
  SELECT adrelid, pg_get_expr(adbin, adrelid) FROM pg_attrdef
  UNION ALL
  SELECT indrelid, concat_ws(' ', indexrelid::regclass, pg_get_expr(indexprs, indrelid), pg_get_expr(indpred, indrelid))
  FROM pg_index
  UNION ALL
  SELECT inhrelid, inhparent::regclass::text FROM pg_inherits
  UNION ALL
  SELECT inhparent, inhrelid::regclass::text FROM pg_inherits
  UNION ALL
  SELECT attrelid, atttypid::regtype::text FROM pg_attribute WHERE atttypid >= 16384
) fragments (relation, sql) ON relation = c.oid
WHERE c.oid >= 16384
GROUP BY relname;
