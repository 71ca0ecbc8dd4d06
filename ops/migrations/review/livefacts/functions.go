package livefacts

import (
	"context"

	"github.com/dbbot/dbbot/ops/migrations/review/lint/schema"
)

// calledFunctionsSQL selects the definitions of the functions with the names in $1, and of those whose names occur in
// them, at any depth. It omits those of PostgreSQL and of the extensions in $2. Of other extensions, and in C, only
// volatile functions can write.
const calledFunctionsSQL = `WITH RECURSIVE own AS MATERIALIZED (
	SELECT p.oid, proname::text AS name
	FROM pg_proc p
	JOIN pg_namespace n ON n.oid = pronamespace
	JOIN pg_language l ON l.oid = prolang
	LEFT JOIN pg_depend ON classid = p.tableoid AND objid = p.oid AND deptype = 'e'
	LEFT JOIN pg_extension e ON e.oid = refobjid
	WHERE prokind IN ('f', 'p') AND nspname !~ '^(pg_|information_schema$)' AND coalesce(extname, '') <> ALL ($2)
		AND (provolatile = 'v' OR (extname IS NULL AND lanname NOT IN ('c', 'internal')))
), called AS (
	SELECT name, pg_get_functiondef(oid) AS definition FROM own WHERE name = ANY ($1)
	UNION
	SELECT own.name, pg_get_functiondef(own.oid)
	FROM called JOIN own ON strpos(lower(definition), lower(own.name)) > 0
), known AS (
	TABLE called UNION ALL SELECT proname, NULL FROM pg_proc WHERE proname = ANY ($1)
)
SELECT json_object_agg(name, definitions)
FROM (SELECT name, array_remove(array_agg(definition), NULL) AS definitions FROM known GROUP BY name) by_name`

// readCalledFunctions returns the definitions by name. It waits only briefly for a table that a body names.
func (r *Reader) readCalledFunctions(ctx context.Context, names []string) (definitions map[string][]string, _ error) {
	if len(names) == 0 {
		return nil, nil
	}
	row := r.conn.BriefLockReader().QueryRow(ctx, calledFunctionsSQL, names, schema.ValueGeneratingExtensions)
	err := row.Scan(&definitions)
	return definitions, err
}
