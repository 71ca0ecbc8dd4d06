package catalog

import (
	"strings"

	"github.com/dbbot/dbbot/ops/pg/catalog/ownership"
	"github.com/dbbot/dbbot/ops/pg/toolhistory"
)

// Each reading returns one JSON value, which decodes into a Database. None needs a privilege. The caller must put
// pg_catalog first in the search path, and should turn jit off.
//
// PostgreSQL locks a table to write one of its expressions as SQL. The comments in sql/ say which queries may wait for
// that lock. Do not add such a query to a reading of the live database.
//
// A fresh copy has wrong statistics about its catalogue. Try a new join with thousands of tables, and without ANALYZE.

// PlanSQL reads from the live database what a migration may change, with sizes and use. $1 has names of relations,
// indexes, sequences and functions, without their schemas. NULL means all. The result also has the related tables.
func PlanSQL(history toolhistory.TableName) string {
	grants, dependents := addList("grants"), addList("dependents")

	sql := buildReading([]string{"user_relations", "user_functions", "named_relations", "relation_locks"},
		addFields("session"),
		addList("roles"),
		addList("default_grants", grants),
		addList("table_groups", grants),
		addList("function_groups", grants),
		addList("casts"),
		addFields("row_security_trigger"),
		addList("types", grants, dependents, addFields("domain_base")),
		addSelected("schemas", "all_schemas", grants),
		addSelected("functions", "named_functions", grants, dependents,
			addFields("function_arguments"),
			addFieldsIf("runs_as_owner", "function_body"),
		),
		addSelected("relations", "related_relations", grants, dependents,
			addFields("relation_size"),
			addFields("relation_use"),
			addFields("partitioning"),
			addFields("view_properties"),
			addList("columns", addList("sequences"), addFields("column_planning")),
			addList("constraints", addFields("constraint_trigger")),
			addList("indexes", addFields("index_use"), addFields("index_dependencies"), addFields("index_operators")),
			addList("policies", addFields("policy_conditions")),
			addList("column_grants"),
			addList("provider_grants"),
			addList("active_triggers"),
			addList("indirect_writes"),
			addList("holders"),
		),
	)
	return strings.ReplaceAll(sql, "{{records of tools}}", ownership.RecordsSQL(history))
}

// CopySQL reads all objects with their code. It may wait for any table, so it is only for a scratch database.
func CopySQL() string {
	grants := addList("grants")

	return buildReading([]string{"user_relations", "user_functions"},
		addFields("session"),
		addFields("setting_names"),
		addList("roles"),
		addList("default_grants", grants),
		addList("relation_fragments"),
		addList("type_fragments"),
		addList("types", grants),
		addSelected("schemas", "all_schemas", grants),
		addSelected("functions", "all_functions", grants,
			addFields("function_arguments"),
			addFields("function_body"),
			addFields("function_definition"),
		),
		addSelected("relations", "all_relations", grants,
			addFields("view_properties"),
			addFields("view_definition"),
			addFields("view_access"),
			addList("columns", addList("sequences"), addFields("column_values")),
			addList("constraints"),
			addList("indexes", addFields("index_operators"), addFields("index_scope"), addFields("unique_index_parts")),
			addList("policies", addFields("policy_conditions")),
			addList("triggers"),
			addList("column_grants"),
			addList("provider_grants"),
		),
	)
}

// SearchSQL reads from the live database the few objects that the names in an error may mean, the most likely first.
// $1 is a JSON object with any of the keys table, model, related, constraint, column, function and schema.
func SearchSQL() string {
	return buildReading([]string{"wanted", "searched_relations", "candidates", "best_candidates"},
		addFields("search_result"),
		addSelected("schemas", "found_schema", addFields("schema_users")),
		addSelected("functions", "found_functions", addFields("function_arguments")),
		addSelected("relations", "found_relations",
			addList("grants"),
			addList("columns", addList("sequences")),
			addList("constraints"),
			addList("indexes", addFields("unique_index_definition")),
			addList("policies", addFields("policy_cycle")),
		),
	)
}
