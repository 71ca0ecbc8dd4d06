package relation

import (
	"fmt"
	"slices"
	"strings"

	"github.com/dbbot/dbbot/ops"
)

// RowComparison compares columns of a table with values, in the order of an index on them.
type RowComparison struct {
	Table     *Table
	Columns   []string
	ColumnSQL func(name string) string
	ValueSQL  func(name string) string
}

// BuildSQL takes =, <, <=, > or >=.
func (r RowComparison) BuildSQL(operator string) string {
	branches := r.ListBranches(operator)
	if len(branches) == 1 {
		return branches[0]
	}
	return "(" + strings.Join(branches, " OR ") + ")"
}

// ListBranches returns conditions that exclude each other, and each of which is one range of the index. A comparison
// of rows has only one operator. So columns whose operators are in different schemas need a condition each.
func (r RowComparison) ListBranches(operator string) (branches []string) {
	first := r.Table.FindColumn(r.Columns[0])
	hasOtherSchema := func(name string) bool { return r.Table.FindColumn(name).OperatorSchema != first.OperatorSchema }
	if !slices.ContainsFunc(r.Columns, hasOtherSchema) {
		return []string{fmt.Sprintf("(%s) %s (%s)", JoinWithCommas(r.Columns, r.ColumnSQL),
			first.QualifyOperator(operator), JoinWithCommas(r.Columns, r.ValueSQL))}
	}

	equalities := ops.Map(r.Columns, func(name string) string { return r.compareColumn(name, "=") })
	if operator == "=" {
		return []string{strings.Join(equalities, " AND ")}
	}
	for i, name := range r.Columns {
		decisive := r.compareColumn(name, operator)
		if i < len(r.Columns)-1 {
			decisive = r.compareColumn(name, strings.TrimSuffix(operator, "="))
		}
		branches = append(branches, strings.Join(append(slices.Clone(equalities[:i]), decisive), " AND "))
	}
	return branches
}

func (r RowComparison) compareColumn(name, operator string) string {
	return r.ColumnSQL(name) + " " + r.Table.FindColumn(name).QualifyOperator(operator) + " " + r.ValueSQL(name)
}
