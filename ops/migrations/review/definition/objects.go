package definition

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/catalog"
	"github.com/dbbot/dbbot/ops/pg/sqltree"
)

// object is a definition in one reading of the catalogue.
type object struct {
	kind      Kind
	name, key string // as in Change
	signature string // unique among the objects with its kind and key
	identity  string // the same in both readings, unless the object was dropped
	family    string // the same for objects of one kind that may replace each other under another signature

	sql          string // with its secrets
	fingerprint  string // changes with the meaning, but not with every new name
	isUnreadable bool
}

// listObjects names tables as they are called in the later reading. It omits what belongs to tables that are gone then.
func listObjects(database, later *catalog.Database) (objects []*object) {
	countByName := map[string]int{}
	for _, f := range database.Functions {
		countByName[f.Schema+"."+f.Name]++
	}
	for _, f := range database.Functions {
		objects = append(objects, newFunction(f, countByName[f.Schema+"."+f.Name] > 1))
	}

	laterKeys := map[int64]string{}
	existsLater := map[string]bool{}
	for _, r := range later.Relations {
		laterKeys[r.OID] = r.Key
		existsLater[r.Key] = true
	}

	for i := range database.Relations {
		r := &database.Relations[i]
		key := cmp.Or(laterKeys[r.OID], r.Key)
		if r.ViewSQL != "" && !r.IsOfExtension {
			objects = append(objects, newView(r))
		}
		if existsLater[key] {
			objects = append(objects, listParts(r, key)...)
		}
	}
	return objects
}

func listParts(r *catalog.Relation, key string) (parts []*object) {
	for _, p := range r.Policies {
		parts = append(parts, newPolicy(p, key))
	}
	for _, t := range r.Triggers {
		if !t.IsInherited {
			parts = append(parts, newTrigger(t, key))
		}
	}
	return parts
}

func newFunction(f catalog.Function, isOverloaded bool) *object {
	key := f.Schema + "." + f.Name
	o := &object{
		kind:         Function,
		name:         strings.TrimPrefix(key, "public."),
		key:          key,
		signature:    f.Signature,
		identity:     fmt.Sprint(Function, f.OID),
		family:       key,
		sql:          cmp.Or(strings.TrimPrefix(f.Definition, "CREATE OR REPLACE "), f.Source),
		isUnreadable: f.Definition == "",
	}
	if isOverloaded {
		o.name = f.Signature
	}

	_, o.fingerprint, _ = strings.Cut(o.sql, "(") // without its name
	if o.isUnreadable {
		o.fingerprint = o.sql
	}
	return o
}

func newView(r *catalog.Relation) *object {
	sql := r.ViewSQL
	if len(r.Options) > 0 {
		sql = "WITH (" + strings.Join(slices.Sorted(slices.Values(r.Options)), ", ") + ")\n" + sql
	}

	return &object{
		kind:        View,
		name:        strings.TrimPrefix(r.Key, "public."),
		key:         r.Key,
		identity:    fmt.Sprint(View, r.OID),
		family:      r.Key,
		sql:         sql,
		fingerprint: sql,
	}
}

func newPolicy(p catalog.Policy, table string) *object {
	roles := ops.Map(p.Roles, func(role string) string { return sqltree.QuoteIdentifier(cmp.Or(role, "public")) })
	slices.Sort(roles)

	clauses := []string{"FOR " + p.Command + " TO " + strings.Join(roles, ", ")}
	if p.Restrictive {
		clauses = append(clauses, "AS RESTRICTIVE")
	}
	fingerprint := fmt.Sprint(clauses, p.Checksum)

	if p.Using != "" {
		clauses = append(clauses, "USING "+p.Using)
	}
	if p.Check != "" {
		clauses = append(clauses, "WITH CHECK "+p.Check)
	}

	return &object{
		kind:        Policy,
		name:        p.Name,
		key:         table,
		signature:   p.Name,
		identity:    fmt.Sprintf("%s %q %q", Policy, table, p.Name),
		family:      table + " " + p.Command,
		sql:         strings.Join(clauses, "\n"),
		fingerprint: fingerprint,
	}
}

func newTrigger(t catalog.Trigger, table string) *object {
	sql := removeNamesOfTrigger(t.Definition)
	if !t.IsEnabled {
		sql += "\nDISABLED"
	}

	return &object{
		kind:        Trigger,
		name:        t.Name,
		key:         table,
		signature:   t.Name,
		identity:    fmt.Sprint(Trigger, t.OID),
		family:      fmt.Sprint(table, " ", t.FunctionOID),
		sql:         sql,
		fingerprint: sql,
	}
}

// removeNamesOfTrigger leaves out "CREATE TRIGGER name" and "ON table", so that a rename is no difference.
func removeNamesOfTrigger(sql string) string {
	var kept strings.Builder
	isName := true
	for kind, token := range splitTokens(sql) {
		switch {
		case kind != ops.SQLWord:
		case token == "ON":
			isName = true
		case slices.Contains(wordsAfterNames, token):
			isName = false
		}

		if !isName {
			kept.WriteString(token)
		}
	}
	return kept.String()
}

// wordsAfterNames can follow the name of a trigger or of its table. PostgreSQL writes only keywords in capitals.
var wordsAfterNames = []string{"BEFORE", "AFTER", "INSTEAD", "FROM", "NOT", "DEFERRABLE", "REFERENCING", "FOR"}
