package schema

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/dbbot/dbbot/ops"
)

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
	return ops.Filter(slices.Sorted(maps.Keys(c.objects)), func(key string) bool { return strings.HasPrefix(key, prefix) })
}

// SimulateCatalogues returns the catalogues that follow from the statements of the plan, and the keys of the objects that these change.
func (s *State) SimulateCatalogues() (before, after Catalogue, changedKeys []string) {
	return s.CatalogueBeforePlan(), Catalogue{Facts: s.Facts, objects: s.access.current}, slices.Sorted(maps.Keys(s.access.changes))
}

func (s *State) CatalogueBeforePlan() Catalogue {
	return Catalogue{Facts: s.factsBeforePlan, objects: s.access.current, later: s.access.changes}
}

// ReadCatalogues returns the catalogues of a copy of the database, from its facts before and after the plan. The roles are those of
// the real database. In the copy, another role may have stood in for the one that migrates.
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
		t.StoresRows, t.IsPartition = t.Kind != View, t.Parent != ""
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
