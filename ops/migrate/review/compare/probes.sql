-- What each role may do with each table and view, and a statement that does it. The statement is empty if privileges
-- alone decide whether it works. $1 are roles to omit.
-- UPDATE and DELETE read a column, because only then do the policies for SELECT apply to them.
WITH relations AS MATERIALIZED (
  SELECT c.*, nspname || '.' || relname AS key, format('%I.%I', nspname, relname) AS name
  FROM pg_class c JOIN pg_namespace n ON n.oid = relnamespace
  WHERE relkind IN ('r', 'p', 'v', 'm') AND NOT relispartition AND nspname !~ '^(pg_|information_schema$)'
    AND NOT EXISTS (SELECT FROM pg_depend WHERE classid = 'pg_class'::regclass AND objid = c.oid AND deptype = 'e')
), users (oid) AS MATERIALIZED (
  SELECT relowner FROM relations
  UNION SELECT grantee FROM relations, aclexplode(relacl)
  UNION SELECT grantee FROM relations r JOIN pg_attribute ON attrelid = r.oid AND NOT attisdropped, aclexplode(attacl)
  UNION SELECT unnest(polroles) FROM pg_policy WHERE polroles <> '{0}'
), roles AS MATERIALIZED (
  SELECT rolname AS name, oid FROM pg_roles
  WHERE oid IN (SELECT oid FROM users) AND rolname <> ALL ($1::text[])
    AND NOT rolsuper AND rolname !~ '^pg_'
  UNION ALL SELECT 'public', NULL WHERE 0 IN (SELECT oid FROM users)
)
SELECT o.name::text, r.key, p.command,
  CASE WHEN relkind = 'v' OR relrowsecurity AND (relforcerowsecurity OR NOT coalesce(pg_has_role(o.oid, relowner, 'USAGE'), false))
    THEN p.sql ELSE '' END,
  CASE WHEN p.command = 'SELECT' AND relrowsecurity THEN format('SELECT count(*) FROM %s WHERE ctid < ''(1,0)''', r.name) ELSE '' END
FROM relations r CROSS JOIN roles o
  CROSS JOIN LATERAL (
    SELECT min(quote_ident(attname)) FILTER (WHERE has_column_privilege(o.name, r.oid, attnum, 'UPDATE')) AS written,
      coalesce(' WHERE ' || min(quote_ident(attname)) FILTER (WHERE has_column_privilege(o.name, r.oid, attnum, 'SELECT'))
        || ' IS NOT NULL', '') AS condition
    FROM pg_attribute WHERE attrelid = r.oid AND attnum > 0 AND NOT attisdropped) a
  CROSS JOIN LATERAL (VALUES
    (1, 'SELECT', has_any_column_privilege(o.name, r.oid, 'SELECT'), format('SELECT FROM %s', r.name)),
    (2, 'INSERT', has_any_column_privilege(o.name, r.oid, 'INSERT'), format('INSERT INTO %s DEFAULT VALUES', r.name)),
    (3, 'UPDATE', a.written IS NOT NULL, format('UPDATE %s SET %s = DEFAULT%s', r.name, a.written, a.condition)),
    (4, 'DELETE', has_table_privilege(o.name, r.oid, 'DELETE'), format('DELETE FROM %s%s', r.name, a.condition))
  ) p (place, command, is_allowed, sql)
WHERE p.is_allowed AND has_schema_privilege(o.name, relnamespace, 'USAGE') AND (relkind IN ('r', 'p') OR p.command = 'SELECT')
ORDER BY r.key, o.name, p.place
