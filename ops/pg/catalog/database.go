// Package catalog is the model of what a database contains, and the queries that fill it. The linter, the comparison,
// the probes and pasted errors use it. It opens no connection. Read database.go first, then readings.go.
//
// A key such as "public.orders" is a schema and a name without quotes. In grants and policies, the empty role is
// PUBLIC. A comment such as "From relation_size" names the query in sql/ that fills the fields below it. They stay zero
// in a reading without that query.
package catalog

// Database is the result of one reading.
type Database struct {
	Session
	Roles         []Role          `json:"roles"`
	Schemas       []Schema        `json:"schemas"`
	Relations     []Relation      `json:"relations"`
	Functions     []Function      `json:"functions"`
	Types         []Type          `json:"types"`
	Casts         []Cast          `json:"casts"`
	DefaultGrants []DefaultGrants `json:"default_grants"`

	// These have all tables and functions, also if the reading describes only some.
	TableGroups    []GrantGroup `json:"table_groups"`
	FunctionGroups []GrantGroup `json:"function_groups"`

	RelationFragments []Fragment `json:"relation_fragments"`
	TypeFragments     []Fragment `json:"type_fragments"`

	// From row_security_trigger: an event trigger that may turn on the row security of new tables.
	RowSecurityTrigger string `json:"row_security_trigger"`

	// From setting_names.
	ExtensionSettings []string `json:"extension_settings"`
	StoredSettings    []string `json:"stored_settings"` // a role or a database has a value; in lower case

	SearchResult
}

// Session describes the server, and the session that has read the database.
type Session struct {
	Version     int      `json:"version"` // the major one
	CurrentRole string   `json:"role"`
	IsUTC       bool     `json:"is_utc"`
	Extensions  []string `json:"extensions"`
}

// SearchResult is what SearchSQL finds besides the objects themselves.
type SearchResult struct {
	TablesWithColumn []string `json:"tables_with_column"` // as SQL
	HasRelatedTable  bool     `json:"has_related_table"`
	KeysToRelated    []string `json:"keys_to_related"` // foreign keys between that table and the first relation
	TableCount       int      `json:"table_count"`     // of the whole database
}

type Role struct {
	Name                string   `json:"name"`
	IsSuperuser         bool     `json:"is_superuser"`
	BypassesRowSecurity bool     `json:"bypasses_row_security"`
	Members             []string `json:"members"` // the roles that have its rights, too
}

// Object is what schemas, relations, functions and types have in common.
type Object struct {
	OID         int64       `json:"oid"`
	Schema      string      `json:"schema"` // empty for a schema
	Name        string      `json:"name"`
	Owner       string      `json:"owner"`
	SchemaOwner string      `json:"schema_owner"` // may drop the object
	Grants      []Grant     `json:"grants"`       // including those of the owner
	Dependents  []Dependent `json:"dependents"`
}

// Grant is a right of a role, for example "SELECT".
type Grant struct {
	Role  string `json:"role"`
	Right string `json:"right"`
}

// DefaultGrants are the grants on new objects of a role, in one schema or in all of them.
type DefaultGrants struct {
	Kind   string  `json:"kind"` // "function", "type" or "schema"; empty for relations
	Role   string  `json:"role"`
	Schema string  `json:"schema"`
	Grants []Grant `json:"grants"`
}

// GrantGroup stands for the objects of one schema with the same grants.
type GrantGroup struct {
	Schema string  `json:"schema"`
	Grants []Grant `json:"grants"`
}

// Dependent is an object because of which another one cannot be dropped.
type Dependent struct {
	Column      string `json:"column"`      // the column that it needs; empty if it needs the whole object
	Kind        string `json:"kind"`        // such as "index", "table constraint" or "default value", in every language
	Description string `json:"description"` // for people, for example "rule _RETURN on view report"
	BelongsTo   string `json:"belongs_to"`  // name of its relation or function
}

type Schema struct {
	Object
	Users []string `json:"users"` // from schema_users: the roles with USAGE, without the owner
}

// Function may also be a procedure or an aggregate.
type Function struct {
	Object
	Signature      string `json:"signature"` // as SQL
	Language       string `json:"language"`
	ResultType     string `json:"result_type"` // as in pg_type
	ReturnsRows    bool   `json:"returns_rows"`
	IsTrigger      bool   `json:"is_trigger"`
	RunsAsOwner    bool   `json:"runs_as_owner"` // SECURITY DEFINER
	SetsSearchPath bool   `json:"sets_search_path"`
	HasOwnGrants   bool   `json:"has_own_grants"` // otherwise Grants are PostgreSQL's defaults

	// From function_arguments, which omits those for output.
	ArgumentNames     []string `json:"argument_names"`
	ArgumentTypes     []string `json:"argument_types"` // as in pg_type
	OptionalCount     int      `json:"optional_count"` // the last arguments have defaults
	HasPseudoArgument bool     `json:"has_pseudo_argument"`

	// From function_body. One of them is empty.
	Source     string `json:"source"`
	ParsedBody string `json:"parsed_body"` // with BEGIN ATOMIC or RETURN

	Definition string `json:"definition"` // from function_definition; only for SQL and PL/pgSQL
}

// Type is a domain, an enum or a range.
type Type struct {
	Object
	Domain // zero for other types
}

type Domain struct {
	BaseType       string `json:"base_type"`       // key of the type at the end of a chain of domains
	Type           string `json:"type"`            // the same type as format_type writes it
	HasConstraints bool   `json:"has_constraints"` // the domain, or one on which it is based, has constraints
}

// Cast converts between two types, which it names by their keys.
type Cast struct {
	Source      string `json:"source"`
	Target      string `json:"target"`
	IsAutomatic bool   `json:"is_automatic"`
	KeepsBytes  bool   `json:"keeps_bytes"`
	KeepsOrder  bool   `json:"keeps_order"` // so indexes stay valid
	IsCustom    bool   `json:"is_custom"`   // it calls a function of the application or of an extension
}

// Fragment is a piece of an object's definition that may name other objects, such as a default.
type Fragment struct {
	Name string `json:"name"` // of the object, without its schema
	SQL  string `json:"sql"`
}
