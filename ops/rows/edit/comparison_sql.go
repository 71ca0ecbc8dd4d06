package edit

import (
	"fmt"
	"slices"
	"strings"

	"github.com/dbbot/dbbot/ops"
)

// rowComparison compares columns of a table with values, in the order of an index on them.
type rowComparison struct {
	table     *table
	columns   []string
	columnSQL func(name string) string
	valueSQL  func(name string) string
}

// buildSQL takes =, <, <=, > or >=.
func (r rowComparison) buildSQL(operator string) string {
	branches := r.listBranches(operator)
	if len(branches) == 1 {
		return branches[0]
	}
	return "(" + strings.Join(branches, " OR ") + ")"
}

// listBranches returns conditions that exclude each other, and each of which is one range of the index. A comparison
// of rows has only one operator. So columns whose operators are in different schemas need a condition each.
func (r rowComparison) listBranches(operator string) (branches []string) {
	first := r.table.findColumn(r.columns[0])
	hasOtherSchema := func(name string) bool { return r.table.findColumn(name).OperatorSchema != first.OperatorSchema }
	if !slices.ContainsFunc(r.columns, hasOtherSchema) {
		return []string{fmt.Sprintf("(%s) %s (%s)", joinWithCommas(r.columns, r.columnSQL),
			first.qualifyOperator(operator), joinWithCommas(r.columns, r.valueSQL))}
	}

	equalities := ops.Map(r.columns, func(name string) string { return r.compareColumn(name, "=") })
	if operator == "=" {
		return []string{strings.Join(equalities, " AND ")}
	}
	for i, name := range r.columns {
		decisive := r.compareColumn(name, operator)
		if i < len(r.columns)-1 {
			decisive = r.compareColumn(name, strings.TrimSuffix(operator, "="))
		}
		branches = append(branches, strings.Join(append(slices.Clone(equalities[:i]), decisive), " AND "))
	}
	return branches
}

func (r rowComparison) compareColumn(name, operator string) string {
	return r.columnSQL(name) + " " + r.table.findColumn(name).qualifyOperator(operator) + " " + r.valueSQL(name)
}
