package schema

import (
	"regexp"
	"slices"
	"strings"

	pg "github.com/pganalyze/pg_query_go/v6"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/lazyregexp"
	"github.com/dbbot/dbbot/ops/pg/sqltree"
)

// RecheckedConstraints returns the CHECK constraints that PostgreSQL checks again if the column's type changes. PostgreSQL does
// so even if it does not rewrite the rows.
func (f Facts) RecheckedConstraints(key, column string) []Constraint {
	return cloneWithout(f.Tables[key].Constraints, func(c Constraint) bool {
		return c.Kind != CheckConstraint || !c.Valid || !slices.Contains(c.Columns, column)
	})
}

var notNullCheck = lazyregexp.New(`^CHECK \(+"?(.*?)"? IS NOT NULL\)+(?: NOT VALID)?$`)

// IsProvenNotNull reports whether the column is NOT NULL, or a validated CHECK proves the same. Since PostgreSQL 12, SET NOT
// NULL needs no scan if there is such a CHECK.
func (f Facts) IsProvenNotNull(key, column string) bool {
	t := f.Tables[key]
	if c, known := t.Column(column); known && c.NotNull {
		return true
	}
	if f.Version > 0 && f.Version < 12 {
		return false
	}
	return slices.ContainsFunc(t.Constraints, func(c Constraint) bool {
		match := notNullCheck.FindStringSubmatch(c.Definition)
		return c.Kind == CheckConstraint && c.Valid && match != nil && match[1] == column
	})
}

// DefaultPartition returns the key of the default partition, or "" if there is none.
func (f Facts) DefaultPartition(parent string) string {
	part, _ := ops.Find(f.Tables[parent].Partitions, func(p string) bool {
		return f.Tables[p].IsDefaultPartition && f.Tables[p].Parent == parent
	})
	return part
}

// ChecksProveBounds reports whether PostgreSQL can probably attach a table without reading its rows, since its CHECK constraints
// prove the bounds. ChecksProveBounds does not repeat PostgreSQL's proof. It expects that the constraints mention all columns
// of the key, that these are not NULL, and every value of the bounds. Such constraints were made for this purpose.
func (f Facts) ChecksProveBounds(key, parent string, bounds *pg.PartitionBoundSpec) bool {
	checks, checkedColumns := "", []string{}
	for _, c := range f.Tables[key].Constraints {
		if c.Kind == CheckConstraint && c.Valid {
			checks += c.Definition + " "
			checkedColumns = append(checkedColumns, c.Columns...)
		}
	}
	for _, name := range f.Tables[parent].PartitionKey {
		isNotNull := f.IsProvenNotNull(key, name) || strings.Contains(checks, sqltree.QuoteIdentifier(name)+" IS NOT NULL")
		if !slices.Contains(checkedColumns, name) || !isNotNull {
			return false
		}
	}
	values := slices.Concat(bounds.GetListdatums(), bounds.GetLowerdatums(), bounds.GetUpperdatums()) // none for a hash or default partition
	isMissing := func(v *pg.Node) bool { return !mentionsValue(checks, v) }
	return len(values) > 0 && !slices.ContainsFunc(values, isMissing)
}

// mentionsValue reports whether a constraint's definition contains a value. PostgreSQL may have added a cast, or a time to a date.
func mentionsValue(definition string, value *pg.Node) bool {
	value = sqltree.WithoutCast(value)
	constant := value.GetAConst()
	if constant == nil {
		isMinOrMaxValue := value.GetColumnRef() != nil // these need no condition
		return isMinOrMaxValue
	}
	text := numberText(constant)
	if s := constant.GetSval(); s != nil {
		text = strings.ReplaceAll(s.GetSval(), "'", "''")
	}
	return regexp.MustCompile(`[^\w.-]` + regexp.QuoteMeta(text) + `(?:[^\w.-]|$)`).MatchString(definition)
}
