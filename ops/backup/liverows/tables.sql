-- Lists all tables except partitions and the tables of extensions. The columns are the fields of the type table.
WITH whole AS (
	SELECT c.*, nspname, ARRAY(SELECT c.oid UNION SELECT relid::oid FROM pg_partition_tree(c.oid)) AS parts
	FROM pg_class c JOIN pg_namespace n ON n.oid = relnamespace
	WHERE relkind IN ('r', 'p') AND NOT relispartition AND nspname NOT LIKE 'pg\_%'
		AND NOT EXISTS (SELECT FROM pg_depend WHERE (classid, objid, deptype) = ('pg_class'::regclass, c.oid, 'e')))
SELECT nspname::text, relname::text, t.oid::regclass::text,
	(SELECT coalesce(jsonb_object_agg(quote_ident(attname), format_type(atttypid, atttypmod)), '{}') FROM pg_attribute
		WHERE attrelid = t.oid AND attnum > 0 AND NOT attisdropped AND attgenerated = ''),
	relkind = 'p',
	(SELECT bool_and(pg_has_role(p.relowner, 'USAGE')) FROM pg_class p WHERE p.oid = ANY (parts)),
	row_security_active(t.oid),
	EXISTS (SELECT FROM pg_foreign_table WHERE ftrelid = ANY (parts)),
	ARRAY(SELECT DISTINCT coalesce(pg_partition_root(conrelid), conrelid::regclass)::text FROM pg_constraint
		WHERE contype = 'f' AND confrelid = ANY (parts) ORDER BY 1)
FROM whole t ORDER BY 1, 2
