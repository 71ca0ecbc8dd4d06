-- pg_database_size reads only files and takes no locks on tables, so it does not wait for ACCESS EXCLUSIVE locks. Neon refuses
-- writes that would make all databases of a branch larger than its limit, which is 512 MB on the free plan. A setting has this
-- limit.
SELECT json_build_object('bytes', pg_database_size(current_database()), 'limit', most, 'branch', CASE WHEN most > 0 THEN (
  SELECT sum(pg_database_size(oid)) FROM pg_database WHERE has_database_privilege(oid, 'CONNECT') OR pg_has_role('pg_read_all_stats', 'USAGE')) END)
FROM (SELECT pg_size_bytes(nullif(current_setting('neon.max_cluster_size', true), ''))) s (most)
