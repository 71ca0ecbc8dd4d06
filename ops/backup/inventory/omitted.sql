-- Lists all tables, with what decides whether a backup can leave out their rows. It locks none of them.
WITH RECURSIVE reader (source, view) AS (
	SELECT refobjid, ev_class FROM pg_depend d JOIN pg_rewrite w ON w.oid = objid
	WHERE classid = 'pg_rewrite'::regclass AND refclassid = 'pg_class'::regclass AND rulename = '_RETURN'
		AND refobjid <> ev_class AND ev_class >= 16384),
source_of_view (source, view) AS (
	SELECT source, view FROM reader JOIN pg_class v ON v.oid = view WHERE relkind = 'm' AND relispopulated
	UNION SELECT reader.source, s.view FROM source_of_view s JOIN reader ON reader.view = s.source),
views AS (
	SELECT source AS oid, array_agg(nspname || '.' || relname) AS names
	FROM source_of_view JOIN pg_class v ON v.oid = view JOIN pg_namespace n ON n.oid = relnamespace GROUP BY source),
children AS (SELECT inhparent AS oid, array_agg(inhrelid::int8) AS oids FROM pg_inherits GROUP BY inhparent),
referrers AS (
	SELECT confrelid AS oid, array_agg(DISTINCT conrelid::int8) AS oids
	FROM pg_constraint WHERE contype = 'f' GROUP BY confrelid)
SELECT coalesce(json_agg(json_build_object(
	'OID', c.oid::int8, 'Schema', nspname, 'Name', relname, 'IsPartitioned', relkind = 'p',
	'IsHistory', c.oid IN (:records), 'Children', children.oids, 'Referrers', referrers.oids, 'Views', views.names,
	'Pattern', encode(convert_to(format('"%s"."%s"', replace(nspname, '"', '""'), replace(relname, '"', '""')),
		getdatabaseencoding()), 'base64')
) ORDER BY nspname COLLATE "C", relname COLLATE "C"), '[]')
FROM pg_class c JOIN pg_namespace n ON n.oid = relnamespace
	LEFT JOIN children ON children.oid = c.oid
	LEFT JOIN referrers ON referrers.oid = c.oid
	LEFT JOIN views ON views.oid = c.oid
WHERE relkind IN ('r', 'p') AND nspname NOT LIKE 'pg\_%' AND nspname <> 'information_schema'
