-- The newest unresolved migration in Prisma's history, the table $1. For query_to_xml see error_sequence.sql. Columns of other types
-- than Prisma's could run somebody's code. The result is hexadecimal, so that XML needs no escapes.
SELECT json_build_object('is_read', answer IS NOT NULL, 'failed', convert_from(decode(answer, 'hex'), 'UTF8')::json)
FROM (
  SELECT CASE WHEN has_schema_privilege(relnamespace, 'USAGE') AND has_table_privilege(oid, 'SELECT') AND NOT row_security_active(oid) AND 5 = (
    SELECT count(*) FROM pg_attribute WHERE attrelid = c.oid AND attname IN ('migration_name', 'logs', 'started_at', 'finished_at', 'rolled_back_at')
      AND atttypid IN ('text'::regtype, 'varchar'::regtype, 'timestamptz'::regtype))
  THEN substring(query_to_xml(format($read$
    SELECT encode(convert_to(coalesce((
      SELECT json_build_object('name', migration_name, 'log', left(logs, 4000))::text FROM ONLY %s
      WHERE finished_at IS NULL AND rolled_back_at IS NULL ORDER BY started_at DESC LIMIT 1), 'null'), 'UTF8'), 'hex') AS json
    $read$, oid::regclass), false, true, '')::text FROM '<json>(.*)</json>') END AS answer
  FROM pg_class c WHERE oid = $1::oid OFFSET 0) checked
