package probe

import (
	_ "embed"
	"slices"

	"github.com/jackc/pgx/v5"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/postgres/connect"
)

// maxFilledTables limits the tables that get a row. Each keeps about three locks, of which a small server has 4,000.
const maxFilledTables = 500

//go:embed catalogue.sql
var catalogueSQL string

// Catalogue lists the application's objects and roles in a scratch database.
type Catalogue struct {
	Roles       []string // without the session's own
	Settings    []setting
	Constraints []string // the names of the foreign keys
	Relations   []relation
	Functions   []function
	Code        map[string]string // by the name of an object: what it runs and consists of

	scope scope // see LimitToAffected
}

// setting is one of the application's own, which a policy or a function reads.
type setting struct {
	Name       string
	MayBeUnset bool // only triggers read it, and no role or database has a value
}

type relation struct {
	OID     int64
	Key     string // "public.orders"
	Name    string
	IsView  bool
	HasCode bool     // a query, policies or triggers
	Parents []int64  // the tables to which it refers
	Readers []string // only of a view

	ParentNames       string
	HasWritingTrigger bool     // with the caller's rights
	UpdateChecks      []string // identify the triggers and the constraints that an existing row meets only in an UPDATE
}

type function struct {
	OID                                 int64
	Schema, Name, Signature, Definition string
	IsPLpgSQL, IsTrigger, ReturnsRows   bool
	Triggers                            []trigger
}

type trigger struct {
	OID   int64
	Table string
}

// QueueCatalogue returns a catalogue that the batch fills.
func QueueCatalogue(batch *pgx.Batch, o Options) *Catalogue {
	c := &Catalogue{}
	omittedRoles := append([]string{o.OwnerRole}, o.ExemptRoles...)
	providerSchemas := append([]string{}, o.ProviderSchemas...)
	batch.Queue(catalogueSQL, omittedRoles, providerSchemas).QueryRow(connect.ScanInto(c))
	return c
}

// ListReaders returns the roles that may read a view, without the owner.
func (c *Catalogue) ListReaders(view string) []string { return c.findRelation(view).Readers }

// HasNewUpdateChecks reports whether a table has a trigger or a constraint that its existing rows have never met.
func (c *Catalogue) HasNewUpdateChecks(before *Catalogue, table string) bool {
	old := before.findRelation(table).UpdateChecks
	return slices.ContainsFunc(c.findRelation(table).UpdateChecks, func(check string) bool { return !slices.Contains(old, check) })
}

func (c *Catalogue) findRelation(key string) relation {
	r, _ := ops.Find(c.Relations, func(r relation) bool { return r.Key == key })
	return r
}

// findSource returns the definitions of all functions with this name.
func (c *Catalogue) findSource(name string) (source string) {
	for _, f := range c.Functions {
		if f.Name == name {
			source += f.Definition
		}
	}
	return source
}

// listTablesToFill puts parents before their children. Above the limit, it prefers tables with policies or triggers.
func (c *Catalogue) listTablesToFill() (tables []int64) {
	parents, isListed := map[int64][]int64{}, map[int64]bool{}
	for _, r := range c.Relations {
		parents[r.OID] = r.Parents
	}

	var add func(table int64)
	add = func(table int64) {
		if isListed[table] {
			return
		}
		isListed[table] = true
		for _, parent := range parents[table] {
			add(parent)
		}
		tables = append(tables, table)
	}

	withCode := ops.Filter(c.Relations, func(r relation) bool { return r.HasCode })
	for _, r := range slices.Concat(withCode, c.Relations) {
		if !r.IsView && !c.isOmitted(r.Name) {
			add(r.OID)
		}
	}
	return tables[:min(len(tables), maxFilledTables)]
}
