-- Groups rows by the keys that their documents have at any depth. The placeholders are the row's checksum, the document
-- and the table. A key is the checksum of its path, without positions in arrays. A key with the value null is absent.
SELECT coalesce(json_agg(json_build_object('Keys', keys, 'Rows', rows)), '[]')
FROM (
  SELECT keys, array_agg(id) AS rows
  FROM (
    SELECT id, ARRAY(
      WITH RECURSIVE parts (path, value) AS (
        SELECT 0::bigint, document
        UNION ALL
        SELECT hashtextextended(child.key, path), child.value
        FROM parts, jsonb_path_query(parts.value, 'lax $[*] ? (@.type() == "object")') object, jsonb_each(object) child
        WHERE jsonb_typeof(parts.value) IN ('object', 'array') AND child.value <> 'null')
      SELECT DISTINCT hashint8(path) FROM parts WHERE path <> 0 ORDER BY 1) AS keys
    FROM (SELECT %s AS id, %s AS document FROM %s) documents
    WHERE document IS NOT NULL) keys_by_row
  GROUP BY keys) shapes
