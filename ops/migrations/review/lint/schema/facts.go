// Package schema simulates migrations. Facts describes a database that exists, and comes from package catalog. State
// changes the facts as the statements of migrations would change the database. Keys such as "public.orders" identify
// relations, see names.go. The package opens no connection. Read facts.go and state.go first.
//
// Its tests are in ops/migrations/review/lint.
package schema

import (
	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/pg/toolhistory"
)

// Facts describes a database. The zero value means that nothing is known.
type Facts struct {
	History toolhistory.TableName `json:"-"` // the table of the configured migration tool

	Tool planner.Tool // the configured migration tool

	Version           int      // the server's major version, for example 15; 0 if unknown
	SearchPath        []string // where PostgreSQL looks for names, without pg_catalog; empty means public
	SearchPathSetting string   // the setting search_path at the beginning of each file; if empty, SearchPath applies
	Role              string   // the role at the beginning of each file
	Schemas           []string // existing schemas; nil if unknown
	Superusers        []string // roles that are superusers
	UTC               bool     // TimeZone is UTC, so that timestamp and timestamptz have the same bytes
	Superuser         bool     // the role that applies the migrations is a superuser
	BypassRLSRoles    []string // roles to which row security never applies, besides superusers
	Extensions        []string // installed extensions
	ExposesNewTables  bool     // Supabase's API reaches tables from outside, as far as grants and policies allow

	RowSecurityTrigger string // an event trigger that may turn on the row security of new tables

	Members       map[string][]string // by role: the roles that have its rights, too
	DefaultGrants []DefaultGrants
	// AssumedGrants are the default grants on tables in the schema public that the database may lack, see FolderFacts.
	AssumedGrants []Grant
	// CommonGrants are the grants that all tables of a schema have, by schema, and those of all its functions,
	// by "function " and schema.
	CommonGrants map[string][]Grant
	Objects      map[string]Access // functions, types and schemas, with the keys of objects.go

	// The keys of these maps come from RelationKey. The last three maps have SQL as keys.

	Domains map[string]Domain
	// BinaryCoercible has, for each type of a column, the types with the same bytes.
	// The value is true if indexes stay valid, too.
	BinaryCoercible map[string]map[string]bool
	Casts           map[string][]string // automatic ones, by the type of a column; nil if unknown
	CustomCasts     map[string][]string // like Casts: those that call a function of the application or an extension
	Tables          map[string]Table    // nil if unknown; otherwise a missing table does not exist
	CountedRows     map[string]int64    // results of lint.FactQueries.RowCounts that could run
	EstimatedRows   map[string]int64    // the planner's estimates for lint.RowEstimateQueries
	AnalyzedQueries map[string]string   // results of lint.FactQueries.ToAnalyze: PostgreSQL's error, or ""

	// CalledFunctions has the definitions of the stored functions that the plan may call, by name without a schema.
	// A function that cannot change values has its name there, but no definition.
	CalledFunctions      map[string][]string `json:"-"`
	LacksCalledFunctions bool                `json:"-"` // they could not be read

	// mentionedBy has, for the key of a relation, the tables whose facts mention it or once did.
	// Only the facts of a State have it.
	mentionedBy map[string]map[string]bool
}
