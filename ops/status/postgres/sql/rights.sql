-- What dbbot's reading role may not see of everything that dbbot reads. $1 is true if this role also reads the migration
-- history. $2 and $3 are the schema and the name of its configured table.
WITH account AS MATERIALIZED (SELECT 'read' AS duty, rolname AS name, oid FROM pg_roles WHERE rolname = current_user),
schema AS MATERIALIZED (SELECT n.* FROM pg_namespace n WHERE {{people's schemas}}),
relation AS MATERIALIZED (SELECT c.* FROM pg_class c JOIN schema s ON s.oid = c.relnamespace),
history AS MATERIALIZED (SELECT * FROM relation WHERE $1::boolean AND relkind = 'r' AND oid IN ({{histories}}))
SELECT coalesce(json_agg(json_build_object('duty', duty, 'sql', sql, 'brings', brings) ORDER BY place, sql), '[]')
FROM ({{lacking rights}}) lacking WHERE NOT optional
