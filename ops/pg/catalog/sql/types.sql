-- name: types
SELECT t.oid::bigint,
       t.tableoid AS system_table,
       nspname AS schema,
       typname AS name,
       pg_get_userbyid(typowner) AS owner,
       pg_get_userbyid(nspowner) AS schema_owner,
       coalesce(typacl, acldefault('T', typowner)) AS acl
FROM pg_type t
JOIN pg_namespace n ON n.oid = typnamespace
WHERE t.oid >= 16384 AND typtype IN ('d', 'e', 'r');

-- name: domain_base
-- A domain may be based on another domain.
WITH RECURSIVE domains AS (
  SELECT oid, typbasetype, typtypmod, typnotnull FROM pg_type WHERE oid = parent.oid AND typtype = 'd'
  UNION ALL
  SELECT t.oid, t.typbasetype, t.typtypmod, t.typnotnull
  FROM domains JOIN pg_type t ON t.oid = domains.typbasetype AND t.typtype = 'd'
)
SELECT nspname || '.' || base.typname AS base_type,
       format_type(base.oid, (SELECT max(typtypmod) FROM domains)) AS type,
       (SELECT bool_or(d.typnotnull OR EXISTS (SELECT FROM pg_constraint WHERE contypid = d.oid))
        FROM domains d) AS has_constraints
FROM domains
JOIN pg_type base ON base.oid = domains.typbasetype AND base.typtype <> 'd'
JOIN pg_namespace n ON n.oid = base.typnamespace;

-- name: casts
-- A type without a default operator class is sorted like a type with the same bytes.
WITH own_classes AS (
  SELECT o.oid AS class, opcintype AS type, typispreferred
  FROM pg_opclass o
  JOIN pg_am m ON m.oid = opcmethod
  JOIN pg_type t ON t.oid = opcintype
  WHERE amname = 'btree' AND opcdefault
), usable_classes AS (
  SELECT type, class, true AS is_own, typispreferred FROM own_classes
  UNION ALL
  SELECT castsource, class, false, typispreferred
  FROM own_classes JOIN pg_cast ON casttarget = type AND castmethod = 'b' AND castcontext = 'i'
), default_classes AS (
  SELECT DISTINCT ON (type) type, class FROM usable_classes ORDER BY type, is_own DESC, typispreferred DESC
), type_keys AS NOT MATERIALIZED (
  SELECT t.oid, nspname || '.' || typname AS key FROM pg_type t JOIN pg_namespace n ON n.oid = typnamespace
)
SELECT (SELECT key FROM type_keys WHERE oid = castsource) AS source,
       (SELECT key FROM type_keys WHERE oid = casttarget) AS target,
       castcontext <> 'e' AS is_automatic,
       castmethod = 'b' AS keeps_bytes,
       castfunc >= 16384 AS is_custom,
       source_order.class IS NOT DISTINCT FROM target_order.class AS keeps_order
FROM pg_cast
LEFT JOIN default_classes source_order ON source_order.type = castsource
LEFT JOIN default_classes target_order ON target_order.type = casttarget
WHERE castcontext <> 'e' OR castmethod = 'b' OR castfunc >= 16384;

-- name: type_fragments
-- The base types, defaults and constraints of domains, and the functions of aggregates. Enums have a row without SQL.
SELECT typname AS name, concat_ws(' ', nullif(typbasetype, 0)::regtype, typdefault) AS sql
FROM pg_type
WHERE oid >= 16384 AND typtype IN ('e', 'd')
UNION ALL
SELECT typname, pg_get_expr(conbin, 0)
FROM pg_constraint JOIN pg_type t ON t.oid = contypid
WHERE t.oid >= 16384
UNION ALL
SELECT proname, concat_ws(' ', aggtransfn, aggfinalfn)
FROM pg_aggregate JOIN pg_proc p ON p.oid = aggfnoid
WHERE p.oid >= 16384;
