package livefacts

import "context"

// calledFunctionsSQL selects the definitions of the application's functions with the names in $1, and of those whose
// names occur in them, at any depth.
const calledFunctionsSQL = `WITH RECURSIVE own AS MATERIALIZED (
	SELECT p.oid, proname::text AS name
	FROM pg_proc p
	JOIN pg_namespace n ON n.oid = pronamespace
	JOIN pg_language l ON l.oid = prolang
	WHERE prokind IN ('f', 'p') AND lanname NOT IN ('c', 'internal') AND nspname !~ '^(pg_|information_schema$)'
		AND NOT EXISTS (SELECT FROM pg_depend WHERE classid = p.tableoid AND objid = p.oid AND deptype = 'e')
), called AS (
	SELECT name, pg_get_functiondef(oid) AS definition FROM own WHERE name = ANY ($1)
	UNION
	SELECT own.name, pg_get_functiondef(own.oid)
	FROM called JOIN own ON strpos(lower(definition), lower(own.name)) > 0
)
SELECT json_object_agg(name, definitions)
FROM (SELECT name, array_agg(definition) AS definitions FROM called GROUP BY name) by_name`

// readCalledFunctions returns the definitions by name. It waits only briefly for a table that a body names.
func (r *Reader) readCalledFunctions(ctx context.Context, names []string) (definitions map[string][]string, _ error) {
	if len(names) == 0 {
		return nil, nil
	}
	err := r.conn.BriefLockReader().QueryRow(ctx, calledFunctionsSQL, names).Scan(&definitions)
	return definitions, err
}
