-- The rows of some tables, by their OID. $1 has the number of rows after which each count may stop.
-- A table that this role may not read completely is in the answer only if its files are empty.
WITH part AS MATERIALIZED (
  SELECT wanted.key AS root,
    CASE
      WHEN pg_relation_size(c.oid) = 0 THEN 0
      WHEN has_schema_privilege(c.relnamespace, 'USAGE')
        AND has_table_privilege(c.oid, 'SELECT')
        AND NOT row_security_active(c.oid)
      THEN substring(
        query_to_xml(
          format('SELECT count(*) FROM (SELECT FROM ONLY %s LIMIT %s) t', c.oid::regclass, wanted.value::bigint),
          false, true, ''
        )::text FROM '<count>(.*)</count>'
      )::bigint
    END AS rows
  FROM jsonb_each_text($1::jsonb) wanted
  JOIN pg_class c ON coalesce(pg_partition_root(c.oid)::oid, c.oid) = wanted.key::oid
  WHERE c.relkind = 'r'
)
SELECT coalesce(json_object_agg(root, rows), '{}')
FROM (SELECT root, sum(rows) AS rows FROM part GROUP BY root HAVING count(rows) = count(*)) counted
