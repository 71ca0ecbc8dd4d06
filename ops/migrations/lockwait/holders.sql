-- Lists the transactions for which the locks $1 would wait, and those of $3 that are still open.
-- A name without a schema is searched in the schemas $2.
WITH needed AS MATERIALIZED (
  SELECT "Statement" AS statement, "Conflicts" AS conflicts, coalesce(nullif("OID", 0), (
    SELECT c.oid
    FROM parse_ident(nullif("Relation", '')) parts, pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace
    WHERE c.relname = parts[cardinality(parts)]::name
      AND n.nspname = ANY (CASE cardinality(parts) WHEN 1 THEN $2::text[] ELSE parts[:1] END)
    ORDER BY array_position($2, n.nspname::text)
    LIMIT 1)) AS relation
  FROM json_to_recordset($1::text::json) AS needed("Relation" text, "OID" oid, "Statement" int, "Conflicts" text[])
), locks AS MATERIALIZED (
  SELECT * FROM pg_locks WHERE pid IS DISTINCT FROM pg_backend_pid() AND mode <> 'SIReadLock'
), held AS (
  SELECT virtualtransaction, pid, granted, relation, statement
  FROM locks JOIN needed USING (relation)
  WHERE locktype = 'relation' AND replace(mode, 'Lock', '') = ANY (conflicts)
    AND database = (SELECT oid FROM pg_database WHERE datname = current_database())
  UNION
  SELECT virtualtransaction, pid, granted, NULL, NULL
  FROM locks WHERE granted AND virtualxid = virtualtransaction AND virtualxid = ANY ($3::text[])
), holders AS (
  SELECT DISTINCT ON (virtualtransaction) * FROM held ORDER BY virtualtransaction, granted DESC, statement
)
SELECT h.virtualtransaction, h.pid, a.application_name, a.usename::text, host(a.client_addr),
  a.xact_start, a.backend_start, a.query_start, coalesce(a.state, ''),
  -- A role without pg_read_all_stats sees only that autovacuum has no user.
  a.pid IS NOT NULL AND a.usesysid IS NULL AND coalesce(a.backend_type, 'autovacuum worker') = 'autovacuum worker',
  coalesce(c.relname::text, ''), coalesce(CASE WHEN c.relkind = 'r' THEN c.oid::regclass::text END, ''),
  coalesce(h.statement, -1), coalesce(extract(epoch FROM clock_timestamp() - a.xact_start), 0)::float8
FROM holders h LEFT JOIN pg_stat_activity a USING (pid) LEFT JOIN pg_class c ON c.oid = h.relation
ORDER BY h.granted DESC, a.xact_start, a.leader_pid IS NOT NULL, h.pid
