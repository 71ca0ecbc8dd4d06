package schema

import (
	"slices"

	pg "github.com/pganalyze/pg_query_go/v6"

	"github.com/dbbot/dbbot/ops/pg/sqltree"
)

// IsConstrainedDomain reports whether a type is a domain with constraints. PostgreSQL rewrites all rows to check them for a new
// column, even if the column has no values yet. It does not do so for an array of the domain.
func (f Facts) IsConstrainedDomain(t *pg.TypeName) bool {
	return len(t.GetArrayBounds()) == 0 && f.Domains[f.TypeKey(t)].HasConstraints
}

// NewColumnRewriteReason returns why PostgreSQL must rewrite every row for a new column. The text follows the word "with". It is empty
// if PostgreSQL need not.
func (f Facts) NewColumnRewriteReason(d *pg.ColumnDef) string {
	switch {
	case f.IsConstrainedDomain(d.GetTypeName()):
		return "a domain with constraints that PostgreSQL checks in every row (" + sqltree.UnqualifiedTypeName(d.GetTypeName()) + ")"
	case sqltree.IsSerial(d.GetTypeName()):
		return "a number for every row (" + sqltree.UnqualifiedTypeName(d.GetTypeName()) + ")"
	case sqltree.FindConstraint(d, pg.ConstrType_CONSTR_IDENTITY) != nil:
		return "a number for every row (identity)"
	case sqltree.FindConstraint(d, pg.ConstrType_CONSTR_GENERATED) != nil:
		return "a value computed for every row"
	}
	defaultValue := sqltree.FindConstraint(d, pg.ConstrType_CONSTR_DEFAULT).GetRawExpr()
	if function := FirstVolatileFunction(defaultValue); function != "" {
		return "a different default for each row (" + function + "())"
	}
	return ""
}

var stableFunctions = []string{
	"now", "transaction_timestamp", "statement_timestamp", "date_trunc", "to_timestamp", "make_interval", "make_date", "timezone",
	"current_setting", "lower", "upper", "concat", "coalesce", "md5", "length", "round", "abs", "json_build_object", "jsonb_build_object",
	"json_build_array", "jsonb_build_array", "to_json", "to_jsonb", "array_fill", "repeat", "current_schema", "extract", "date_part",
	"age", "encode", "decode", "left", "right", "substr", "substring", "trim", "btrim", "rtrim", "pg_input_is_valid",
	"format", "uuid_nil", "int4range", "tstzrange", "daterange", "point", "greatest", "least",
	"char_length", "octet_length", "num_nonnulls", "num_nulls", "jsonb_typeof", "json_typeof", "array_length",
	"cardinality", "jsonb_array_length", "position", "strpos", "starts_with", "replace", "regexp_replace", "split_part",
}

// IsStableFunction reports whether a function certainly returns the same value for all rows of a statement.
func IsStableFunction(name string) bool { return slices.Contains(stableFunctions, name) }

// FirstVolatileFunction returns the first function of an expression that may return another value for each row.
func FirstVolatileFunction(expr *pg.Node) string {
	found := ""
	sqltree.Walk(expr, func(n *pg.Node) {
		if name := sqltree.UnqualifiedName(n.GetFuncCall().GetFuncname()); found == "" && !IsStableFunction(name) {
			found = name
		}
	})
	return found
}
