package catalog

import "fmt"

// operatorSchemaSQL follows domains to their base type. PostgreSQL's own types have OIDs below 16384.
const operatorSchemaSQL = `CASE WHEN %[1]s >= 16384 THEN (
	WITH RECURSIVE bases (oid) AS (
		SELECT %[1]s UNION SELECT typbasetype FROM bases JOIN pg_catalog.pg_type USING (oid))
	SELECT nullif(pg_catalog.quote_ident(nspname), 'pg_catalog')
	FROM bases
	JOIN pg_catalog.pg_opclass ON opcintype = bases.oid AND opcdefault
	JOIN pg_catalog.pg_am am ON am.oid = opcmethod AND amname = 'btree'
	JOIN pg_catalog.pg_amop ON (amopfamily, amoplefttype, amoprighttype) = (opcfamily, opcintype, opcintype)
	JOIN pg_catalog.pg_operator operator ON operator.oid = amopopr
	JOIN pg_catalog.pg_namespace home ON home.oid = oprnamespace
	LIMIT 1) END`

// OperatorSchemaSQL returns an expression with the quoted schema of the operators by which a type is sorted and
// indexed. It is NULL for PostgreSQL's own operators.
func OperatorSchemaSQL(typeOIDSQL string) string { return fmt.Sprintf(operatorSchemaSQL, typeOIDSQL) }

// QualifyOperator takes a result of OperatorSchemaSQL. Without its schema, the operator depends on the search path:
// `citext` is then compared as text, and loses its index.
func QualifyOperator(schema, operator string) string {
	if schema == "" {
		return operator
	}
	return "OPERATOR(" + schema + "." + operator + ")"
}
