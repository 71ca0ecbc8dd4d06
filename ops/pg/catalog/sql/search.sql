-- These queries find the objects that an error names. Messages have names without quotes, and mostly without their
-- schema. Names that differ only in letter case are found too, after the exact ones.

-- name: wanted
SELECT *
FROM json_to_record($1::json)
  AS names ("table" text, model text, related text, "constraint" text, "column" text, function text, schema text);

-- name: searched_relations
SELECT c.oid, nspname, relname, relkind, ARRAY[lower(relname), lower(nspname || '.' || relname)] AS spellings
FROM pg_class c
JOIN pg_namespace n ON n.oid = relnamespace
WHERE relkind IN ('r', 'p', 'v', 'm', 'f', 'S') AND nspname !~ '^(pg_|information_schema$|dbbot$)';

-- name: candidates
-- The lowest rank is the best. Prisma names a model, whose table may be mapped to the plural or to snake case.
SELECT conrelid AS oid, 1 AS rank
FROM pg_constraint, wanted
WHERE lower(conname) = lower(wanted.constraint) AND conrelid <> 0
UNION
SELECT indrelid, 1
FROM pg_index JOIN pg_class c ON c.oid = indexrelid, wanted
WHERE lower(relname) = lower(wanted.constraint)
UNION
SELECT oid, 2 FROM searched_relations, wanted WHERE lower(wanted.table) = ANY (spellings)
UNION
SELECT oid, 3
FROM searched_relations, wanted
WHERE relkind <> 'S' AND wanted.table LIKE '%.%' AND lower(relname) = lower(substring(wanted.table FROM '[^.]*$'))
UNION
SELECT oid, 4 FROM searched_relations, wanted WHERE lower(relname) = lower(wanted.model)
UNION
SELECT oid, 5
FROM searched_relations, wanted, lower(wanted.model) AS word
WHERE relkind <> 'S'
  AND lower(replace(relname, '_', '')) IN (word, word || 's', word || 'es', regexp_replace(word, 'y$', 'ies'));

-- name: best_candidates
SELECT oid,
       row_number() OVER (
         ORDER BY (wanted.table IN (relname, nspname || '.' || relname) OR relname = wanted.model) IS TRUE DESC,
                  nspname = 'public' DESC,
                  oid
       ) AS position
FROM searched_relations JOIN candidates USING (oid), wanted
WHERE rank = (SELECT min(rank) FROM candidates);

-- name: found_relations
SELECT oid FROM best_candidates ORDER BY position LIMIT 5;

-- name: found_functions
SELECT p.oid
FROM pg_proc p JOIN pg_namespace n ON n.oid = pronamespace, wanted
WHERE wanted.function IS NOT NULL AND lower(proname) = lower(substring(wanted.function FROM '[^.]*$'))
ORDER BY nspname = 'public' DESC, p.oid
LIMIT 10;

-- name: found_schema
SELECT oid
FROM pg_namespace, wanted
WHERE lower(nspname) = lower(wanted.schema)
ORDER BY nspname = wanted.schema DESC
LIMIT 1;

-- name: search_result
WITH related AS (
  SELECT oid FROM searched_relations, wanted WHERE lower(wanted.related) = ANY (spellings)
)
SELECT EXISTS (SELECT FROM related) AS has_related_table,
       (SELECT array_agg(conname ORDER BY conname)
        FROM pg_constraint, best_candidates best, related
        WHERE contype = 'f' AND conparentid = 0 AND best.position = 1
          AND (conrelid, confrelid) IN ((best.oid, related.oid), (related.oid, best.oid))) AS keys_to_related,
       (SELECT (array_agg(r.oid::regclass::text ORDER BY r.oid))[:5]
        FROM pg_attribute JOIN searched_relations r ON r.oid = attrelid, wanted
        WHERE wanted.column IS NOT NULL AND lower(attname) = lower(wanted.column)
          AND NOT attisdropped AND relkind <> 'S') AS tables_with_column,
       (SELECT count(*) FROM searched_relations WHERE relkind IN ('r', 'p')) AS table_count;
