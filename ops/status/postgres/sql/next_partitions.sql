-- Partitioned tables that have no partition for the next row, so that its INSERT fails, or will have none within a day. Only the
-- first column of the key counts: a time, for which the next row has the present, or a number that counts up by a sequence. Without a
-- sequence, a number can be a time in seconds, ms or µs since 1970, if its partitions last whole hours. Hash partitions must cover all remainders. A default partition takes every row. Partitions of partitions are left out, because their
-- part of the rows may be complete. If the application gives the time itself, the table may be an archive that nobody writes any
-- more, so its end matters only for a while. Of each table, the newest thousand partitions are read.
WITH parent AS MATERIALIZED (
  SELECT c.oid, c.relnamespace, c.relname, p.partstrat = 'h' AS hashed, a.atttypid::regtype::text AS kind, a.atttypid IN ('int2'::regtype, 'int4'::regtype, 'int8'::regtype) AS counted,
    coalesce(pg_get_expr(e.adbin, e.adrelid) ~* 'now\(\)|current_|clock_|localtime', false) AS automatic
  FROM pg_partitioned_table p JOIN pg_class c ON c.oid = p.partrelid AND NOT c.relispartition
  JOIN pg_attribute a ON a.attrelid = c.oid AND a.attnum = p.partattrs[0] LEFT JOIN pg_attrdef e ON e.adrelid = c.oid AND e.adnum = a.attnum
  WHERE p.partdefid = 0 AND (p.partstrat = 'h' OR p.partstrat = 'r'
    AND a.atttypid IN ('date'::regtype, 'timestamp'::regtype, 'timestamptz'::regtype, 'int2'::regtype, 'int4'::regtype, 'int8'::regtype))),
following AS MATERIALIZED (
  SELECT p.*, CASE WHEN counted THEN (
    SELECT coalesce(pg_sequence_last_value(s.seqrelid) + s.seqincrement, s.seqstart) FROM pg_sequence s JOIN pg_depend d ON d.objid = s.seqrelid
    WHERE d.classid = 'pg_class'::regclass AND d.refclassid = 'pg_class'::regclass AND d.deptype IN ('a', 'i') AND d.refobjid = p.oid
      AND has_sequence_privilege(s.seqrelid, 'SELECT') LIMIT 1) ELSE extract(epoch FROM now()) END AS next
  FROM parent p),
bound AS MATERIALIZED (
  SELECT p.*, regexp_match(text, 'FROM \(''?([^,'')]+).* TO \(''?([^,'')]+)') AS range, substring(text FROM 'modulus (\d+)')::int AS modulus
  FROM following p, LATERAL (SELECT inhrelid FROM pg_inherits WHERE inhparent = p.oid AND NOT inhdetachpending ORDER BY inhrelid DESC LIMIT 1000) i
  JOIN pg_class c ON c.oid = i.inhrelid, pg_get_expr(c.relpartbound, c.oid) text),
part AS MATERIALIZED (
  SELECT *, CASE WHEN range[1] = 'MINVALUE' THEN '-Infinity' WHEN counted THEN range[1]::numeric ELSE extract(epoch FROM range[1]::timestamptz) END AS low,
    CASE WHEN range[2] = 'MAXVALUE' THEN 'Infinity' WHEN counted THEN range[2]::numeric ELSE extract(epoch FROM range[2]::timestamptz) END AS high
  FROM bound),
unit AS MATERIALIZED (
  SELECT oid AS parent, u AS per_second FROM part, unnest(ARRAY[1, 1000, 1000000]) u WHERE counted AND next IS NULL
  GROUP BY 1, 2 HAVING max(high) BETWEEN 1e9 * u AND 5e9 * u AND bool_and(floor((high - low) / (3600e0 * u)) * 3600e0 * u = high - low)),
timed AS MATERIALIZED (
  SELECT oid, relnamespace, relname, hashed, counted AND per_second IS NULL AS counted, kind, automatic, per_second, modulus,
    CASE WHEN per_second IS NULL THEN next ELSE extract(epoch FROM now()) END AS next, low / coalesce(per_second, 1) AS low, high / coalesce(per_second, 1) AS high
  FROM part LEFT JOIN unit ON parent = oid),
missing AS MATERIALIZED (
  SELECT oid, relnamespace, relname, hashed, counted, kind, automatic, next, per_second, CASE WHEN per_second IS NULL THEN current_setting('TimeZone') ELSE 'UTC' END AS zone,
    max(high) AS high, (array_agg(high - low ORDER BY high DESC))[1] AS width
  FROM timed GROUP BY 1, 2, 3, 4, 5, 6, 7, 8, 9
  HAVING CASE WHEN hashed THEN sum(1.0 / modulus) < 0.9999 WHEN NOT coalesce(bool_or(low <= next AND next < high), true) THEN counted OR automatic OR next - max(high) < 100 * 86400
    ELSE automatic AND max(high) - next < 86400 AND max(high - low) >= 7 * 86400 END),
created AS MATERIALIZED (
  SELECT *, CASE WHEN hashed OR counted OR width = 'Infinity' THEN NULL
    WHEN width BETWEEN 28 * 86400 AND 31 * 86400 THEN date_trunc('month', to_timestamp(greatest(next, high)), zone)
    ELSE to_timestamp(high + greatest(0, floor((next - high) / width)) * width) END AS start
  FROM missing)
SELECT coalesce(json_agg(json_build_object('name', oid::regclass::text, 'critical', hashed OR counted OR automatic AND next >= high,
  'ended', CASE WHEN NOT hashed AND NOT counted THEN next - high END,
  'fix', coalesce((SELECT format('CREATE TABLE %s.%I PARTITION OF %s FOR VALUES FROM (%L) TO (%L)', relnamespace::regnamespace, relname || to_char(start AT TIME ZONE zone, '_YYYY_MM_DD'), oid::regclass,
      CASE WHEN per_second > 0 THEN (extract(epoch FROM start) * per_second)::bigint::text WHEN kind = 'date' THEN start::date::text ELSE start::text END,
      CASE WHEN per_second > 0 THEN (extract(epoch FROM stop) * per_second)::bigint::text WHEN kind = 'date' THEN stop::date::text ELSE stop::text END)
    FROM (SELECT CASE WHEN width BETWEEN 28 * 86400 AND 31 * 86400 THEN (start AT TIME ZONE zone + interval '1 month') AT TIME ZONE zone ELSE start + width * interval '1 s' END) s (stop)
    WHERE start IS NOT NULL), '')) ORDER BY oid), '[]')
FROM created
