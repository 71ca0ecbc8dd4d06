package fromcopy

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/jackc/pgerrcode"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/connect"
	"github.com/dbbot/dbbot/ops/pg/sqltree"
	"github.com/dbbot/dbbot/ops/rows/relation"
)

// Misfit is a column for which dbbot does not know the value of returning rows, or in which PostgreSQL would refuse it.
type Misfit struct {
	Table, Column string
	Reason        string // half a sentence about the column: "is required, and the copy has no value for it"
	Example       string // of an assigned value, with a placeholder
}

const (
	newValueExample      = "<value>"
	computedValueExample = "<SQL that computes it from the old value>"
)

// MisfitError means that the rows can only return with Assignments.
type MisfitError struct{ Misfits []Misfit }

func (m *MisfitError) Error() string { return "rows of the copy do not fit the live tables" }

// checkRowsFit returns a *MisfitError. It reads rows only for the rules that the copy does not have.
func (c *comparison) checkRowsFit(ctx context.Context, plan *writePlan) error {
	var misfits []Misfit
	for _, t := range plan.tables {
		pair := c.findPairOfLiveTable(t.table)
		if t.kinds()&relation.Inserts == 0 {
			continue
		}

		misfits = append(misfits, pair.listColumnsWithoutValue()...)

		computed, err := c.checkAlteredColumns(ctx, pair)
		if err != nil {
			return err
		}
		misfits = append(misfits, computed...)

		found, err := c.findRefusedValues(ctx, pair, t)
		misfits = append(misfits, found...)
		if err != nil && len(found) == 0 {
			return err
		}
		if err != nil { // the transaction has failed
			break
		}
	}

	if len(misfits) > 0 {
		return &MisfitError{keepFirstOfEachColumn(misfits)}
	}
	return nil
}

func keepFirstOfEachColumn(misfits []Misfit) (kept []Misfit) {
	for _, misfit := range misfits {
		isSameColumn := func(m Misfit) bool { return m.Table == misfit.Table && m.Column == misfit.Column }
		if !slices.ContainsFunc(kept, isSameColumn) {
			kept = append(kept, misfit)
		}
	}
	return kept
}

// listColumnsWithoutValue returns the new columns for which the default is impossible, or would lose moved values.
func (t *tablePair) listColumnsWithoutValue() (misfits []Misfit) {
	for _, name := range t.AddedColumns {
		source, example := t.similarColumns[name], newValueExample
		if source != "" {
			example = FormatComputedValue(cmp.Or(t.copied.FindColumn(source).StoredName, source))
		}

		switch {
		case t.live.FindColumn(name).IsRequired():
			misfits = append(misfits, Misfit{t.Table, name, "is new and required, and has no default", example})
		case source != "" && t.live.FindColumn(source) == nil:
			reason := "is new, and may have replaced " + ops.PrintableName(source)
			misfits = append(misfits, Misfit{t.Table, name, reason, example})
		}
	}
	return misfits
}

// listNewRules returns the rules of the live table that the rows of the copy may break.
func (t *tablePair) listNewRules(written []string) (rules []relation.ValueRule) {
	isSet := func(name string) bool { return t.newValuesSQL[name] != "" }

	for _, name := range written {
		live := t.live.FindColumn(name)
		copied := t.copied.FindColumn(name)
		quoted := connect.QuoteIdent(name)
		if live.IsNotNull && (isSet(name) || !copied.IsNotNull) {
			example := newValueExample
			if copied != nil {
				example = "coalesce(" + sqltree.QuoteIdentifier(cmp.Or(copied.StoredName, name)) + ", <value>)"
			}
			rules = append(rules, relation.ValueRule{
				Columns: []string{name}, ConditionSQL: quoted + " IS NOT NULL",
				Reason:  "is required now, and some of the rows have no value",
				Example: example,
			})
		} else if isSet(name) || live.Type != copied.Type || !relation.ContainsAll(live.EnumLabels, copied.EnumLabels) {
			convertsSQL := quoted + "::text IS NOT NULL OR NULL" // is never false, but makes PostgreSQL read the value
			rules = append(rules, relation.ValueRule{Columns: []string{name}, ConditionSQL: convertsSQL})
		}
	}

	for _, check := range t.live.Checks {
		isOld := slices.ContainsFunc(t.copied.Checks, func(old relation.ValueRule) bool {
			return old.IsValidated && old.ConditionSQL == check.ConditionSQL
		})
		canTest := len(check.Columns) > 0 && relation.ContainsAll(written, check.Columns)
		if canTest && (!isOld || slices.ContainsFunc(check.Columns, isSet)) {
			check.Reason = "must meet the constraint " + ops.PrintableName(check.Name) + ", and some of the rows do not"
			check.Example = computedValueExample
			rules = append(rules, check)
		}
	}
	return rules
}

// findRefusedValues returns a misfit together with its error if PostgreSQL could not convert a value.
func (c *comparison) findRefusedValues(ctx context.Context, pair *tablePair, t *tablePlan) (misfits []Misfit, _ error) {
	for _, rule := range pair.listNewRules(t.columns) {
		isBroken, err := c.isRuleBroken(ctx, t, rule)
		if isValueError(err) { // its text may have values of rows
			reason := "has the type " + t.table.FindColumn(rule.Columns[0]).DeclaredType +
				", and some values do not fit"
			return append(misfits, Misfit{pair.Table, rule.Columns[0], reason, computedValueExample}), err
		}
		if err != nil {
			return nil, err
		}
		if isBroken {
			misfits = append(misfits, Misfit{pair.Table, rule.Columns[0], rule.Reason, rule.Example})
		}
	}
	return misfits, nil
}

func isValueError(err error) bool {
	failure, isFailure := errors.AsType[*pgconn.PgError](err)
	return isFailure &&
		(pgerrcode.IsDataException(failure.Code) || pgerrcode.IsIntegrityConstraintViolation(failure.Code))
}

func (c *comparison) isRuleBroken(ctx context.Context, t *tablePlan, rule relation.ValueRule) (isBroken bool, _ error) {
	const brokenSQL = "SELECT pg_catalog.count(*) FILTER (WHERE (%s) IS FALSE) > 0 FROM %s"
	sql := connect.MarkOwnQuery(fmt.Sprintf(brokenSQL, rule.ConditionSQL, givenValuesSQL(t.table, rule.Columns)))
	inserted := ops.Filter(t.groups, func(group *writeGroup) bool { return group.kind == relation.Inserts })

	for page := range relation.SplitIntoPages(rowsOfGroups(inserted), relation.PageRows) {
		rows, err := t.source.ReadValues(ctx, listAddresses(page), rule.Columns)
		if err != nil {
			return false, err
		}

		states := ops.Map(rows, func(values relation.RowValues) rowState { return rowState{values: values} })
		err = c.live.Conn.QueryRow(ctx, sql, encodeColumns(states, rule.Columns)...).Scan(&isBroken)
		if err != nil || isBroken {
			return isBroken, err
		}
	}
	return false, nil
}
