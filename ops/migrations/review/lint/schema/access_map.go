package schema

import "strings"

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
