-- Whether the next value of the sequence $1 is not above all values of the column $3 in the table $2. query_to_xml runs its
-- statement only if the role may read both, so the server logs no refusal. Row security could run somebody's code.
SELECT json_build_object('is_read', answer IS NOT NULL, 'is_behind', answer = 'true')
FROM (
  SELECT CASE WHEN has_schema_privilege(s.relnamespace, 'USAGE') AND has_sequence_privilege(s.oid, 'SELECT')
    AND has_schema_privilege(t.relnamespace, 'USAGE') AND has_table_privilege(t.oid, 'SELECT') AND NOT row_security_active(t.oid)
  THEN substring(query_to_xml(format(
    'SELECT coalesce((SELECT max(%I) FROM %s) >= last_value::numeric + is_called::int * %s, false) AS behind FROM %s',
    $3::text, t.oid::regclass, seqincrement, s.oid::regclass), false, true, '')::text FROM '<behind>(\w+)</behind>') END AS answer
  FROM pg_class s JOIN pg_sequence ON seqrelid = s.oid, pg_class t
  WHERE s.oid = $1::oid AND t.oid = $2::oid AND t.relkind IN ('r', 'p') OFFSET 0) checked
