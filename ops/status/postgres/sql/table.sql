-- One table, by the name that somebody typed ($1): exactly as typed, with or without its schema, or else in any case. If
-- several tables match, the one in public is described. If none of them is in public, only their names are returned. If no
-- table matches, the names of about the same length are returned, for "did you mean". pg_relation_size waits for ACCESS
-- EXCLUSIVE locks, so the sizes of locked tables come from the system catalogue.
WITH typed AS MATERIALIZED (SELECT replace($1::text, '"', '') AS name),
relation AS MATERIALIZED (
  SELECT c.oid, n.nspname AS schema, c.relname AS name, replace(c.relname, '"', '') AS bare, replace(n.nspname || '.' || c.relname, '"', '') AS full_name
  FROM pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace
  WHERE c.relkind IN ('r', 'p', 'm', 'f', 'v') AND n.nspname NOT IN ('pg_catalog', 'information_schema', 'pg_toast')),
match AS MATERIALIZED (
  SELECT r.oid, r.schema, typed.name IN (r.bare, r.full_name) AS exact
  FROM relation r, typed WHERE lower(typed.name) IN (lower(r.bare), lower(r.full_name))),
meant AS MATERIALIZED (
  SELECT oid, schema, count(*) OVER () AS all FROM match WHERE exact = (SELECT bool_or(exact) FROM match)),
this AS MATERIALIZED (
  SELECT c.* FROM pg_class c JOIN meant m ON m.oid = c.oid WHERE m.all = 1 OR m.schema = 'public'),
shut AS MATERIALIZED (
  SELECT relation FROM pg_locks WHERE locktype = 'relation' AND mode = 'AccessExclusiveLock'
    AND database = (SELECT oid FROM pg_database WHERE datname = current_database())),
building AS MATERIALIZED (
  SELECT l.relation FROM pg_locks l JOIN pg_stat_progress_create_index USING (pid)
  WHERE l.locktype = 'relation' AND l.database = (SELECT oid FROM pg_database WHERE datname = current_database())),
heap AS MATERIALIZED (
  SELECT c.oid, c.reltoastrelid, c.reltuples FROM pg_class c
  WHERE c.oid IN (SELECT oid FROM this UNION SELECT t.relid FROM this, pg_partition_tree(this.oid) t WHERE this.relkind = 'p')
    AND c.relkind IN ('r', 'm')),
part AS MATERIALIZED (
  SELECT p.part, c.oid, c.oid IN (SELECT relation FROM shut) AS about,
    CASE WHEN c.oid IN (SELECT relation FROM shut) OR clock_timestamp() > statement_timestamp() + interval '300 ms'
      THEN c.relpages::bigint * current_setting('block_size')::int ELSE pg_relation_size(c.oid) END AS bytes
  FROM (SELECT 'rows' AS part, oid FROM heap UNION ALL SELECT 'toast', reltoastrelid FROM heap
    UNION ALL SELECT 'index', indexrelid FROM pg_index WHERE indrelid IN (SELECT oid FROM heap)) p JOIN pg_class c USING (oid)),
named AS MATERIALIZED (
  SELECT attrelid, attnum, quote_ident(attname) AS name FROM pg_attribute
  WHERE attrelid IN (SELECT oid FROM this) OR attrelid IN (SELECT k.conrelid FROM pg_constraint k, this WHERE k.confrelid = this.oid)),
keys AS MATERIALIZED (
  SELECT k.*, (SELECT string_agg(n.name, ', ' ORDER BY u.place) FROM unnest(k.conkey) WITH ORDINALITY u (attnum, place)
    JOIN named n ON n.attrelid = k.conrelid AND n.attnum = u.attnum) AS columns
  FROM pg_constraint k, this WHERE this.oid IN (k.conrelid, k.confrelid) AND k.conparentid = 0)
SELECT json_build_object(
  'names', (SELECT coalesce(json_agg(t.name), '[]') FROM (
    SELECT oid::regclass::text AS name FROM meant ORDER BY oid IN (SELECT oid FROM this) DESC, 1 LIMIT 20) t),
  'near', (SELECT coalesce(json_agg(t.name), '[]') FROM (
    SELECT DISTINCT r.name FROM relation r, typed
    WHERE NOT EXISTS (SELECT FROM match) AND (abs(length(r.name) - length(regexp_replace(typed.name, '^.*\.', ''))) <= 3
      OR starts_with(lower(r.name), lower(typed.name))) ORDER BY 1 LIMIT 10000) t),
  'table', (SELECT json_build_object(
    'oid', this.oid::text, 'name', this.oid::regclass::text, 'kind', relkind, 'unlogged', relpersistence = 'u', 'owner', pg_get_userbyid(relowner),
    'settings', coalesce(to_json(reloptions), '[]'),
    'row_security', relrowsecurity, 'policies', (SELECT count(*) FROM pg_policy WHERE polrelid = this.oid),
    'partition_of', CASE WHEN relispartition THEN (
      SELECT inhparent::regclass::text FROM pg_inherits WHERE inhrelid = this.oid) END,
    'detaching', EXISTS (SELECT FROM pg_inherits WHERE inhrelid = this.oid AND inhdetachpending),
    'partitions', CASE WHEN relkind = 'p' THEN (SELECT count(*) FROM heap) ELSE 0 END,
    'rows', (SELECT sum(coalesce(nullif(pg_stat_get_live_tuples(oid), 0), greatest(reltuples, 0)::bigint)) FROM heap),
    'bytes', json_build_object(
      'rows', (SELECT coalesce(sum(bytes), 0) FROM part WHERE part = 'rows'),
      'toast', (SELECT coalesce(sum(bytes), 0) FROM part WHERE part = 'toast'),
      'indexes', (SELECT coalesce(sum(bytes), 0) FROM part WHERE part = 'index'),
      'about', (SELECT coalesce(bool_or(about), false) FROM part)),
    'locked', this.oid IN (SELECT relation FROM shut)) FROM this),
  'activity', (SELECT json_build_object(
    'live', sum(pg_stat_get_live_tuples(oid)), 'dead', sum(pg_stat_get_dead_tuples(oid)),
    'whole_reads', sum(pg_stat_get_numscans(oid)),
    'index_reads', (SELECT sum(pg_stat_get_numscans(oid)) FROM part WHERE part = 'index'),
    'inserts', sum(pg_stat_get_tuples_inserted(oid)), 'updates', sum(pg_stat_get_tuples_updated(oid)),
    'deletes', sum(pg_stat_get_tuples_deleted(oid)), 'changed', sum(pg_stat_get_mod_since_analyze(oid)),
    'vacuum', extract(epoch FROM clock_timestamp() - max(pg_stat_get_last_vacuum_time(oid))),
    'autovacuum', extract(epoch FROM clock_timestamp() - max(pg_stat_get_last_autovacuum_time(oid))),
    'analyze', extract(epoch FROM clock_timestamp() - max(pg_stat_get_last_analyze_time(oid))),
    'autoanalyze', extract(epoch FROM clock_timestamp() - max(pg_stat_get_last_autoanalyze_time(oid))),
    'since', (SELECT extract(epoch FROM clock_timestamp() - stats_reset) FROM pg_stat_database WHERE datname = current_database())) FROM heap),
  'columns', (SELECT coalesce(json_agg(json_build_object(
      'name', a.attname, 'type', format_type(a.atttypid, a.atttypmod), 'not_null', a.attnotnull, 'identity', a.attidentity <> '',
      'generated', a.attgenerated <> '', 'default', CASE WHEN a.attgenerated = '' THEN pg_get_expr(d.adbin, 0) END) ORDER BY a.attnum), '[]')
    FROM this JOIN pg_attribute a ON a.attrelid = this.oid AND a.attnum > 0 AND NOT a.attisdropped
    LEFT JOIN pg_attrdef d ON d.adrelid = a.attrelid AND d.adnum = a.attnum),
  'indexes', (SELECT coalesce(json_agg(json_build_object(
      'name', c.oid::regclass::text, 'primary', i.indisprimary, 'unique', i.indisunique, 'valid', i.indisvalid, 'building', NOT i.indisvalid AND i.indrelid IN (SELECT relation FROM building), 'partial', i.indpred IS NOT NULL,
      'method', m.amname, 'bytes', coalesce(p.bytes, 0), 'scans', pg_stat_get_numscans(c.oid),
      'columns', (SELECT string_agg(coalesce(n.name, 'an expression'), ', ' ORDER BY u.place)
        FROM unnest(i.indkey::int2[]) WITH ORDINALITY u (attnum, place) LEFT JOIN named n ON n.attrelid = i.indrelid AND n.attnum = u.attnum
        WHERE u.place <= i.indnkeyatts)) ORDER BY i.indisprimary DESC, p.bytes DESC, c.relname), '[]')
    FROM this JOIN pg_index i ON i.indrelid = this.oid JOIN pg_class c ON c.oid = i.indexrelid JOIN pg_am m ON m.oid = c.relam
    LEFT JOIN part p ON p.oid = c.oid),
  'refers_to', (SELECT coalesce(json_agg(t), '[]') FROM (
    SELECT k.columns, k.confrelid::regclass::text AS table, k.confdeltype AS on_delete
    FROM keys k, this WHERE k.contype = 'f' AND k.conrelid = this.oid ORDER BY k.conname LIMIT 100) t),
  'referred_by', (SELECT coalesce(json_agg(t), '[]') FROM (
    SELECT k.columns, k.conrelid::regclass::text AS table, k.confdeltype AS on_delete
    FROM keys k, this WHERE k.contype = 'f' AND k.confrelid = this.oid ORDER BY 2, k.conname LIMIT 100) t),
  'referrers', (SELECT count(*) FROM keys k, this WHERE k.contype = 'f' AND k.confrelid = this.oid),
  'unvalidated', (SELECT coalesce(json_agg(quote_ident(k.conname) ORDER BY k.conname), '[]')
    FROM keys k, this WHERE k.conrelid = this.oid AND NOT k.convalidated AND {{enforced}}),
  'triggers', (SELECT coalesce(json_agg(json_build_object('name', t.tgname, 'function', t.tgfoid::regproc::text, 'off', t.tgenabled = 'D') ORDER BY t.tgname), '[]')
    FROM pg_trigger t, this WHERE t.tgrelid = this.oid AND NOT t.tgisinternal),
  'writers', (SELECT coalesce(json_agg(t), '[]') FROM (
    SELECT CASE g.grantee WHEN 0 THEN 'everybody' ELSE pg_get_userbyid(g.grantee) END AS role, string_agg(lower(g.privilege_type), ', ' ORDER BY g.privilege_type) AS may
    FROM this, aclexplode(coalesce(relacl, acldefault('r', relowner))) g
    WHERE g.privilege_type IN ('INSERT', 'UPDATE', 'DELETE', 'TRUNCATE') AND g.grantee <> relowner
    GROUP BY g.grantee ORDER BY g.grantee LIMIT 50) t))
