// Package schema simulates migrations. Facts describes a database that exists, and comes from package catalog. State
// changes the facts as the statements of migrations would change the database. Keys such as "public.orders" identify
// relations, see names.go. The package opens no connection. Read facts.go and state.go first.
//
// Its tests are in ops/migrations/review/lint.
package schema

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/dbbot/dbbot/ops"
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

// Catalogue says who may do what with the objects of a database at one moment.
type Catalogue struct {
	Facts   // for the roles
	objects map[string]Access
	later   map[string][]AccessChange // changes that objects has already, although they come after this moment
}

func (c Catalogue) Find(key string) (_ Access, exists bool) {
	if changes := c.later[key]; len(changes) > 0 {
		return changes[0].Before, changes[0].Existed
	}
	access, exists := c.objects[key]
	return access, exists
}

// ListKeys returns the keys that begin with the prefix, sorted.
func (c Catalogue) ListKeys(prefix string) []string {
	hasPrefix := func(key string) bool { return strings.HasPrefix(key, prefix) }
	return ops.Filter(slices.Sorted(maps.Keys(c.objects)), hasPrefix)
}

// SimulateCatalogues returns the catalogues that follow from the statements of the plan, and the keys of the objects
// that these change.
func (s *State) SimulateCatalogues() (before, after Catalogue, changedKeys []string) {
	after = Catalogue{Facts: s.Facts, objects: s.access.current}
	return s.CatalogueBeforePlan(), after, slices.Sorted(maps.Keys(s.access.changes))
}

func (s *State) CatalogueBeforePlan() Catalogue {
	return Catalogue{Facts: s.factsBeforePlan, objects: s.access.current, later: s.access.changes}
}

// ReadCatalogues returns the catalogues of a copy of the database, from its facts before and after the plan. The roles
// are those of the real database. In the copy, another role may have stood in for the one that migrates.
func (s *State) ReadCatalogues(factsBefore, factsAfter Facts) (before, after Catalogue) {
	before = Catalogue{Facts: s.Facts, objects: factsBefore.listObjects()}
	after = Catalogue{Facts: s.Facts, objects: factsAfter.listObjects()}

	formerKeys := map[int64]string{}
	for key, a := range before.objects {
		formerKeys[a.OID] = key
	}
	for _, objects := range []map[string]Access{before.objects, after.objects} {
		for key, a := range objects {
			a.FormerKey = formerKeys[a.OID]
			a.replaceRole(factsBefore.Role, cmp.Or(s.Role, factsBefore.Role))
			objects[key] = a
		}
	}
	return before, after
}

// listObjects returns the access to relations, functions, types and schemas, by key.
func (f Facts) listObjects() map[string]Access {
	objects := make(map[string]Access, len(f.Objects)+len(f.Tables))
	maps.Copy(objects, f.Objects)
	for key, t := range f.Tables {
		t.StoresRows = t.Kind != View
		t.IsPartition = t.Parent != ""
		objects[key] = t.Access
	}
	return objects
}

// accessMap has the owners and grants of relations, functions, types and schemas, by key. It logs the changes of the
// current plan, so that the state before the plan needs no copy.
type accessMap struct {
	current   map[string]Access
	changes   map[string][]AccessChange  // by key, oldest first
	overloads map[string]map[string]bool // keys of functions, by their key without arguments
	statement int                        // the position of the current statement in the plan
}

// AccessChange is what one statement does to an object. Before or After is zero if the object does not exist then.
type AccessChange struct {
	Before, After Access
	Existed       bool
	Statement     int // its position in the plan
}

func (a *accessMap) set(key string, access Access) {
	before, existed := a.current[key]
	a.changes[key] = append(a.changes[key], AccessChange{before, access, existed, a.statement})
	a.assume(key, access)
}

// assume adds an object that existed before the plan.
func (a *accessMap) assume(key string, access Access) {
	a.current[key] = access
	if kind, _, arguments := SplitObjectKey(key); kind == "function" && arguments != "" {
		addToSet(a.overloads, strings.TrimSuffix(key, arguments), key)
	}
}

func (a *accessMap) remove(key string) {
	a.set(key, Access{})
	delete(a.current, key)
	_, _, arguments := SplitObjectKey(key)
	delete(a.overloads[strings.TrimSuffix(key, arguments)], key)
}

func addToSet(sets map[string]map[string]bool, name, member string) {
	if sets[name] == nil {
		sets[name] = map[string]bool{}
	}
	sets[name][member] = true
}
