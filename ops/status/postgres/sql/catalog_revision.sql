-- A value that changes with every change of the schema, of privileges and of roles. Such a change adds or removes a row
-- of a catalogue, or gives one a new xmin. VACUUM and ANALYZE do neither. It takes no lock on the application's tables.
SELECT to_json(count(*) || '/' || sum(hashtextextended(version, 0)))
FROM (
  SELECT r::text FROM pg_roles r
  UNION ALL SELECT xmin::text FROM pg_database WHERE datname = current_database()
  UNION ALL SELECT xmin::text FROM pg_am
  UNION ALL SELECT xmin::text FROM pg_attrdef
  UNION ALL SELECT xmin::text FROM pg_attribute
  UNION ALL SELECT xmin::text FROM pg_auth_members
  UNION ALL SELECT xmin::text FROM pg_class
  UNION ALL SELECT xmin::text FROM pg_collation
  UNION ALL SELECT xmin::text FROM pg_constraint
  UNION ALL SELECT xmin::text FROM pg_default_acl
  UNION ALL SELECT xmin::text FROM pg_depend
  UNION ALL SELECT xmin::text FROM pg_enum
  UNION ALL SELECT xmin::text FROM pg_event_trigger
  UNION ALL SELECT xmin::text FROM pg_extension
  UNION ALL SELECT xmin::text FROM pg_foreign_server
  UNION ALL SELECT xmin::text FROM pg_index
  UNION ALL SELECT xmin::text FROM pg_inherits
  UNION ALL SELECT xmin::text FROM pg_language
  UNION ALL SELECT xmin::text FROM pg_namespace
  UNION ALL SELECT xmin::text FROM pg_opclass
  UNION ALL SELECT xmin::text FROM pg_operator
  UNION ALL SELECT xmin::text FROM pg_partitioned_table
  UNION ALL SELECT xmin::text FROM pg_policy
  UNION ALL SELECT xmin::text FROM pg_proc
  UNION ALL SELECT xmin::text FROM pg_rewrite
  UNION ALL SELECT xmin::text FROM pg_sequence
  UNION ALL SELECT xmin::text FROM pg_trigger
  UNION ALL SELECT xmin::text FROM pg_ts_config
  UNION ALL SELECT xmin::text FROM pg_type
) catalog (version)
