package saved

import (
	"context"
	"fmt"
	"slices"

	"github.com/jackc/pgerrcode"
	"github.com/jackc/pgx/v5"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/connect"
	"github.com/dbbot/dbbot/ops/rows/relation"
)

// judgedRows is a row of judgementSQL.
type judgedRows struct {
	Table     TableName
	Kind      Kind
	Reason    Reason
	Rule      string
	Rows      int64
	Keys      []map[string]string
	Addresses string
}

// Forecast says what the statements of ListReturnStatements would do now. It only reads.
func (r Rows) Forecast(ctx context.Context, c *Counter) (forecast Outcome) {
	r = r.withNamesAfter()
	isDerivedSQL := "false"
	for _, t := range ops.Filter(r.Tables, func(t Table) bool { return t.IsDerived }) {
		isDerivedSQL += " OR relation = " + t.Name.FormatLiteral()
	}

	counts, isComplete := r.judgeRows(ctx, c, isDerivedSQL)
	var derived []Count
	for _, count := range counts {
		switch count.Reason {
		case reasonNeedless:
			forecast.Needless = append(forecast.Needless, count)
		case "":
			count.Reason = MissesTrigger
			derived = append(derived, count)
		default:
			forecast.Named = append(forecast.Named, count)
		}
	}

	forecast.countReturned(r.Tables)
	for i := range forecast.Returned {
		forecast.Returned[i].IsUpperLimit = !isComplete || r.mayCountDeletedRows(forecast.Returned[i])
	}
	forecast.isIncomplete = !isComplete
	forecast.derived = derived
	forecast.nameDerivedRows()
	return forecast
}

// ReadOutcome names the rows that the statements have left in the undo table. The forecast is from before them.
func (r Rows) ReadOutcome(ctx context.Context, c *Counter, forecast Outcome) Outcome {
	r.OverwritesEdits = false
	r.Others = nil
	outcome := Outcome{Needless: forecast.Needless, derived: forecast.derived}

	counts, _ := r.judgeRows(ctx, c, "true")
	for _, count := range counts {
		switch count.Reason {
		case reasonNeedless: // the application has written the old values since
			continue
		case "":
			count.Reason = Refused
		}
		outcome.Named = append(outcome.Named, count)
	}

	outcome.countReturned(r.Tables)
	for i, count := range outcome.Returned {
		outcome.Returned[i].IsUpperLimit = count.IsUpperLimit || r.mayCountDeletedRows(count)
	}
	outcome.nameDerivedRows()
	return outcome
}

// mayCountDeletedRows is true for the dropped values of a large table, whose rows were not looked up.
func (r Rows) mayCountDeletedRows(count Count) bool {
	t, _ := r.findTable(count.Table)
	return count.Kind == Updated && t.skipsDroppedValues()
}

// withNamesAfter returns rows whose statements use the names that the change has left.
func (r Rows) withNamesAfter() Rows {
	r.Tables = slices.Clone(r.Tables)
	for i := range r.Tables {
		r.Tables[i].hasNamesAfter = true
	}
	r.Others = ops.Map(r.Others, Rows.withNamesAfter)
	return r
}

// judgeRows counts the rows that do not simply return, and those that meet a condition. If the change has renamed what
// a foreign key names, it judges each row alone, and isComplete is false.
func (r Rows) judgeRows(ctx context.Context, c *Counter, isIncludedSQL string) (_ []Count, isComplete bool) {
	tables := ops.Filter(r.Tables, Table.needsJudgement)
	if len(tables) == 0 {
		return nil, true
	}

	var judged []judgedRows
	judge := func(needs []string) bool {
		sql := r.buildJudgementSQL(needs, isIncludedSQL)
		return c.try(ctx, relation.ByOneScan.ListSettings("off"), sql, func(query *pgx.QueuedQuery) {
			query.Query(connect.CollectInto(&judged, pgx.RowToStructByPos[judgedRows]))
		})
	}

	isComplete = judge(r.listNeeds())
	lacksName := pgerrcode.IsSyntaxErrororAccessRuleViolation(connect.SQLState(c.Cause))
	if isComplete || (lacksName && judge(nil)) {
		return ops.Map(judged, r.toCount), isComplete
	}
	return ops.Map(tables, func(t Table) Count {
		return Count{Table: t.Name, Reason: Unjudged, IsUnknown: true}
	}), false
}

func (r Rows) toCount(judged judgedRows) Count {
	t, _ := r.findTable(judged.Table)
	count := Count{
		Table:     t.Name,
		Kind:      judged.Kind,
		Reason:    judged.Reason,
		Rule:      ops.PrintableName(judged.Rule),
		Rows:      judged.Rows,
		IsDerived: t.IsDerived,
		Keys:      t.formatKeys(judged.Keys),
	}
	if r.showsValues(t, count) {
		count.ValuesSQL = r.buildValuesSQL(t, judged.Addresses)
	}
	return count
}

// BuildHasSavedValueSQL returns a condition for a forecast: the row t still has what a column became, so it gets its
// old value. The column has its name from after the change.
func (r Rows) BuildHasSavedValueSQL(t Table, nameAfter string) string {
	t.hasNamesAfter = true
	c, _ := ops.Find(t.Columns, func(c Column) bool { return c.NameAfter == nameAfter })
	return fmt.Sprintf("EXISTS (SELECT FROM %s AND k.was ? %s AND %s AND %s)",
		r.buildFromSQL(t), c.BuildFieldSQL(), t.BuildHasKeySQL("t"), t.buildHasValueSQL(c, "became"))
}

// BuildIsSavedRowSQL returns a condition for a forecast: the row t of a table is among its saved rows.
func (r Rows) BuildIsSavedRowSQL(t Table) string {
	t.hasNamesAfter = true
	return "EXISTS (SELECT FROM " + r.buildFromSQL(t) + " AND " + t.BuildHasKeySQL("t") + ")"
}
