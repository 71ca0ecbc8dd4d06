SELECT count(*) || '/' || sum(hashtextextended(version, 0))
FROM (
  SELECT query_to_xml(format(
    'SELECT /* dbbot */ count(*), sum(hashtextextended(xmin::text, 0)) AS %I FROM pg_catalog.%1$I', relname),
    false, true, '')::text
  FROM pg_class
  WHERE relnamespace = 'pg_catalog'::regnamespace AND relkind = 'r' AND has_table_privilege(oid, 'SELECT')
    AND (NOT relisshared OR relname IN ('pg_auth_members', 'pg_parameter_acl', 'pg_tablespace'))
    AND relname NOT IN ('pg_statistic', 'pg_statistic_ext_data', 'pg_largeobject', 'pg_largeobject_metadata')
  UNION ALL SELECT r::text FROM pg_roles r
  UNION ALL SELECT m::text FROM pg_user_mappings m
  UNION ALL SELECT (oid, xmin)::text FROM pg_database WHERE datname = current_database()
  UNION ALL SELECT s::text FROM pg_db_role_setting s LEFT JOIN pg_database d ON d.oid = setdatabase
    WHERE setdatabase = 0 OR datname = current_database()
) catalog (version)
