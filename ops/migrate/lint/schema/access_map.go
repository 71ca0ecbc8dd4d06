package schema

import "strings"

// accessMap has the owners and grants of relations, functions, types and schemas, by key. It logs the changes of the
// current plan, so that a snapshot copies no entries.
type accessMap struct {
	current   map[string]Access
	replaced  map[string][]replacedAccess // by key, oldest first
	overloads map[string]map[string]bool  // keys of functions, by their key without arguments
	version   int                         // counts the changes; the version of a snapshot stays behind
}

// replacedAccess is an entry as it was until a version.
type replacedAccess struct {
	access      Access
	existed     bool
	lastVersion int
}

func newAccessMap() accessMap {
	return accessMap{
		current:   map[string]Access{},
		replaced:  map[string][]replacedAccess{},
		overloads: map[string]map[string]bool{},
	}
}

func (a *accessMap) find(key string) (access Access, found bool) {
	access, found = a.current[key]
	log := a.replaced[key]
	for i := len(log) - 1; i >= 0 && log[i].lastVersion >= a.version; i-- {
		access, found = log[i].access, log[i].existed
	}
	return access, found
}

func (a *accessMap) get(key string) Access {
	access, _ := a.find(key)
	return access
}

func (a *accessMap) set(key string, access Access) {
	a.logChange(key)
	a.current[key] = access
	if kind, _, arguments := SplitObjectKey(key); kind == "function" && arguments != "" {
		addToSet(a.overloads, strings.TrimSuffix(key, arguments), key)
	}
}

func (a *accessMap) remove(key string) {
	a.logChange(key)
	delete(a.current, key)
	_, _, arguments := SplitObjectKey(key)
	delete(a.overloads[strings.TrimSuffix(key, arguments)], key)
}

func (a *accessMap) logChange(key string) {
	access, existed := a.current[key]
	a.replaced[key] = append(a.replaced[key], replacedAccess{access, existed, a.version})
	a.version++
}

func addToSet(sets map[string]map[string]bool, name, member string) {
	if sets[name] == nil {
		sets[name] = map[string]bool{}
	}
	sets[name][member] = true
}
