package probe

import (
	"cmp"
	"slices"
	"strings"

	"github.com/dbbot/dbbot/ops/migrations/review/access"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/script"
)

// Gap is an object of the application that the scratch database lacks. Its names have no schema.
type Gap struct {
	Kind  string // "trigger"
	Name  string
	Table string // to which it belongs; empty for a function, view or table
	Code  string // names what it uses, and may contain secrets
}

// Describe returns a text such as "the trigger notify of orders".
func (g Gap) Describe() string {
	description := "the " + g.Kind + " " + ops.PrintableName(g.Name)
	if g.Table == "" {
		return description
	}
	return description + " of " + ops.PrintableName(g.Table)
}

// findNode returns the name under which the graph has the gap.
func (g Gap) findNode() string { return findFirstWord(cmp.Or(g.Table, g.Name)) }

// RemoveNamesakes removes a missing table such as stripe.customers if the copy has public.customers. Words cannot tell
// the two apart, so only the errors of probes show who needs the missing one.
func (c *Catalogue) RemoveNamesakes(gaps []Gap) []Gap {
	return ops.Filter(gaps, func(g Gap) bool {
		_, hasNamesake := c.Code[g.Name]
		return g.Kind != "table" || !hasNamesake
	})
}

// Coverage says what the gaps of a scratch database keep from being tried.
type Coverage struct {
	gaps     []Gap
	affected []string // by the migration
	ofWrites []string // a write that names one of these may reach a gap
	ofReads  []string // so may any statement
}

// FindCoverage takes the changed tables without their schemas.
func (c *Catalogue) FindCoverage(gaps []Gap, migration []script.Statement, changedTables []string) Coverage {
	names := collectNames(migration)
	names.changed = append(names.changed, ops.Map(changedTables, findFirstWord)...)

	nodes := ops.Map(gaps, Gap.findNode)
	graph := c.buildNameGraph(slices.Concat(names.functions, nodes))
	for _, g := range gaps {
		for _, used := range listWords(g.Code) {
			if _, isObject := graph.needs[used]; isObject {
				graph.users[used] = append(graph.users[used], g.findNode())
			}
		}
	}

	coverage := Coverage{gaps: gaps, affected: access.ListReachable(names.changed, graph.users)}
	coverage.ofWrites = access.ListReachable(nodes, graph.users)
	coverage.ofReads = ops.Filter(coverage.ofWrites, func(name string) bool {
		isItsPolicy := func(g Gap) bool { return g.Kind == "policy" && g.findNode() == name }
		return !slices.Contains(graph.tables, name) || slices.ContainsFunc(gaps, isItsPolicy)
	})
	return coverage
}

// ListAffectedGaps returns those that the migration may change or break.
func (c Coverage) ListAffectedGaps() []Gap {
	return ops.Filter(c.gaps, func(g Gap) bool { return slices.Contains(c.affected, g.findNode()) })
}

// MayReachGap reports whether a statement may do more in the real database than in the scratch database.
func (c Coverage) MayReachGap(statement string) bool {
	if len(c.gaps) == 0 {
		return false
	}

	words := listWords(statement)
	mayWrite := ops.ContainsAny(words, []string{"insert", "update", "delete", "merge"})
	return ops.ContainsAny(words, c.ofReads) || (mayWrite && ops.ContainsAny(words, c.ofWrites))
}

// ListMissedNames returns the objects whose absence has stopped a probe of something that the migration affects.
// findMissing returns the name of such an object in an error, or "".
func (e *Examination) ListMissedNames(c Coverage, findMissing func(code, message string) string) (names []string) {
	for _, s := range e.subjects {
		for _, r := range e.results[s] {
			missing := findMissing(r.Code, r.Message)
			if missing == "" {
				continue
			}

			name := cmp.Or(e.findFunction(s.signature).Name, e.findRelation(s.table).Name)
			if slices.Contains(c.affected, findFirstWord(name)) {
				names = append(names, strings.TrimPrefix(missing, "public."))
			}
		}
	}
	return ops.SortedUnique(names)
}
