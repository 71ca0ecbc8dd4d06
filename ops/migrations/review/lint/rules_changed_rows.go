package lint

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	pg "github.com/pganalyze/pg_query_go/v6"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/review/lint/locking"
	"github.com/dbbot/dbbot/ops/migrations/review/lint/schema"
	"github.com/dbbot/dbbot/ops/migrations/rowcheck"
	"github.com/dbbot/dbbot/ops/pg/sqltree"
)

func checkMissingWhere(s *judgedStatement) {
	key, _ := locking.ChangedTable(s.Node, s.schema.Facts)
	losesValues := s.overwritesValues(key, s.Node.GetUpdateStmt()) // its count must be queued before that of matchesEveryRow is known
	switch {
	case !changesEveryRow(s.Node) && !s.matchesEveryRow(key):
		if losesValues && s.matchesNearlyEveryRow(key) {
			f := Finding{Table: key, LosesData: true, Why: "Only a backup has the old values."}
			s.addRelevantFinding(f.withMessage("UPDATE changes nearly every row of %s.", schema.DisplayName(key)))
		}
	case s.Node.GetUpdateStmt() != nil:
		f := s.withBatchAdvice(Finding{Table: key, LosesData: losesValues})
		if f.LosesData {
			f.Why = "It locks every row, and only a backup has the old values."
		}
		s.addRelevantFinding(f.withMessage("UPDATE changes every row of %s.", schema.DisplayName(key)))
	case s.schema.ExistedBeforePlan(key):
		f := Finding{Table: key, LosesData: true, Level: Severe, Why: "Only a backup has them afterwards."}
		s.addRelevantFinding(f.withMessage("DELETE deletes every row of %s.", schema.DisplayName(key)))
	}
}

// changesEveryRow reports whether a statement is an UPDATE or DELETE without a condition, or with one that is always true. If other tables
// are joined, a condition that does not name the changed table chooses none of its rows.
func changesEveryRow(n *pg.Node) bool {
	where, otherTables := sqltree.SearchCondition(n)
	if n.GetUpdateStmt() == nil && n.GetDeleteStmt() == nil {
		return false
	}
	if len(otherTables) > 0 {
		relation := cmp.Or(n.GetUpdateStmt().GetRelation(), n.GetDeleteStmt().GetRelation())
		return !namesTable(cmp.Or(relation.GetAlias().GetAliasname(), relation.GetRelname()), append(otherTables, where))
	}
	return !slices.ContainsFunc(sqltree.Conjuncts(where), func(condition *pg.Node) bool {
		value, isConstant := sqltree.ConstantCondition(condition)
		return !(isConstant && value) && !holdsForAllIDs(condition)
	})
}

// namesTable reports whether a column of the table, or one without the name of its table, is in the expressions.
func namesTable(table string, expressions []*pg.Node) bool {
	return containsNode(pg.MakeListNode(expressions), func(n *pg.Node) bool {
		fields := sqltree.StringValues(n.GetColumnRef().GetFields())
		return len(fields) == 1 || (len(fields) > 1 && fields[len(fields)-2] == table)
	})
}

// holdsForAllIDs recognizes conditions such as id > 0, with which people satisfy tools that demand a condition.
func holdsForAllIDs(condition *pg.Node) bool {
	if test := condition.GetNullTest(); test != nil {
		return test.GetNulltesttype() == pg.NullTestType_IS_NOT_NULL && sqltree.UnqualifiedName(test.GetArg().GetColumnRef().GetFields()) == "id"
	}
	e := condition.GetAExpr()
	number := e.GetRexpr().GetAConst()
	isNumber := number.GetIval() != nil || number != nil && number.GetVal() == nil && !number.GetIsnull() // the parser leaves out 0
	if !isNumber || sqltree.UnqualifiedName(e.GetLexpr().GetColumnRef().GetFields()) != "id" {
		return false
	}
	value := number.GetIval().GetIval()
	switch sqltree.UnqualifiedName(e.GetName()) {
	case ">", "<>":
		return value <= 0
	case ">=":
		return value <= 1
	}
	return false
}

// minRowsForFullUpdate is the size of a table from which it is suspicious that the condition of an UPDATE chooses all rows. In a
// smaller table, that happens by chance.
const minRowsForFullUpdate = 100

// matchesEveryRow reports whether the condition of an UPDATE or DELETE chooses all rows of the table, as counted before the plan.
func (j *judgedStatement) matchesEveryRow(key string) bool {
	otherRows, _, isCounted := j.countUnmatchedRows(key)
	return isCounted && otherRows == 0
}

// matchesNearlyEveryRow means nine tenths of a small table. checkManyChangedRows judges the larger ones.
func (j *judgedStatement) matchesNearlyEveryRow(key string) bool {
	otherRows, rows, isCounted := j.countUnmatchedRows(key)
	return isCounted && rows < smallTableRows && otherRows <= rows/10
}

// countUnmatchedRows counts the rows that an UPDATE or DELETE leaves alone. It ignores tables that are too small to judge.
func (j *judgedStatement) countUnmatchedRows(key string) (otherRows, rows int64, isCounted bool) {
	n := j.schema.AddSchemasToNames(j.Node)
	relation := cmp.Or(n.GetUpdateStmt().GetRelation(), n.GetDeleteStmt().GetRelation())
	if relation == nil || j.schema.TableWithPartitions(key).RowCount() < 2 {
		return 0, 0, false
	}

	allRows, rows := "SELECT 1 FROM "+fromAndWhereSQL(relation, nil), j.schema.TableWithPartitions(key).RowCount()
	if j.schema.Tables[key].Rows < 0 { // the size of a table without statistics says little about its rows
		rows, _ = j.countRows(rowcheck.Requirement{OffendingRowsSQL: allRows, Table: key, IsOptional: true})
	}
	isTooSmall := rows < 2 || n.GetUpdateStmt() != nil && rows < minRowsForFullUpdate

	where, otherTables := sqltree.SearchCondition(n)
	query := allRows + " WHERE " + matchSQL(otherTables, where) + " IS NOT TRUE"
	otherRows, isCounted = j.countRows(rowcheck.Requirement{OffendingRowsSQL: query, Table: key, IsOptional: true})
	return otherRows, rows, isCounted && otherRows != CountTimedOut && !isTooSmall
}

// overwritesValues reports whether an UPDATE replaces old values. If it only fills columns that the plan adds, it does not.
func (j *judgedStatement) overwritesValues(key string, u *pg.UpdateStmt) bool {
	if !j.schema.ExistedBeforePlan(key) {
		return false
	}
	onlyFills := map[string]bool{}
	for _, condition := range sqltree.Conjuncts(u.GetWhereClause()) {
		if test := condition.GetNullTest(); test.GetNulltesttype() == pg.NullTestType_IS_NULL {
			onlyFills[sqltree.UnqualifiedName(test.GetArg().GetColumnRef().GetFields())] = true
		}
	}
	oldColumns := ops.Filter(targetColumns(u.GetTargetList()), func(name string) bool {
		column, _ := j.schema.Tables[key].Column(name)
		return !column.AddedByPlan && !onlyFills[name]
	})
	return len(oldColumns) > 0 && !j.keptValuesInRehearsal(key, oldColumns) && !j.keepsAllValues(key, oldColumns)
}

// keptValuesInRehearsal reports whether the whole plan has changed no value of these columns except NULL, on real rows.
func (j *judgedStatement) keptValuesInRehearsal(key string, columns []string) bool {
	counts := j.file.Rehearsal.Effects.findCounts(key)
	return counts.RowsBefore > 0 && counts.Removed == 0 && len(ops.Subtract(columns, counts.KeptColumns)) == 0
}

// keepsAllValues reports whether a count has shown that an UPDATE changes no value of these columns except NULL.
func (j *judgedStatement) keepsAllValues(key string, columns []string) bool {
	u := j.schema.AddSchemasToNames(j.Node).GetUpdateStmt()
	if j.schema.HaveRowsChanged(key) || j.rowsAfterPlanSQL(key) != "" {
		return false
	}
	readsOtherTables := len(u.GetFromClause()) > 0 || u.GetWithClause() != nil

	var changes []string
	for _, node := range u.GetTargetList() {
		target, value := node.GetResTarget(), node.GetResTarget().GetVal()
		if !slices.Contains(columns, target.GetName()) {
			continue
		}

		column := sqltree.QuoteIdentifier(target.GetName())
		old, _ := j.schema.Tables[key].Column(target.GetName())
		isMadeFromOld := slices.Contains(sqltree.ReferencedColumns(value), target.GetName())
		switch {
		case keepsValueFirst(target):
		case isMadeFromOld && !readsOtherTables && value.GetMultiAssignRef() == nil:
			changes = append(changes, lostValueSQL(column, old.Type, value))
		case old.NotNull:
			return false
		default: // any other value is unlikely to stay the same
			changes = append(changes, column+" IS DISTINCT FROM NULL")
		}
	}
	if len(changes) == 0 {
		return true
	}

	query := "SELECT 1 FROM " + fromAndWhereSQL(u.GetRelation(), nil) + " WHERE " + strings.Join(changes, " OR ")
	rows, isCounted := j.countRows(rowcheck.Requirement{OffendingRowsSQL: query, Table: key, IsOptional: true})
	return isCounted && rows == 0
}

// keepsValueFirst recognizes SET note = coalesce(note, …). A qualified name may be that of another table.
func keepsValueFirst(target *pg.ResTarget) bool {
	values := target.GetVal().GetCoalesceExpr().GetArgs()
	if len(values) == 0 || len(target.GetIndirection()) > 0 {
		return false
	}
	return slices.Equal(sqltree.StringValues(values[0].GetColumnRef().GetFields()), []string{target.GetName()})
}

// lostValueSQL returns the condition under which a new value loses the old one. A further key in a document loses nothing.
func lostValueSQL(column, columnType string, value *pg.Node) string {
	if columnType != "jsonb" {
		return fmt.Sprintf("%s IS NOT NULL AND %[1]s::text IS DISTINCT FROM (%s)::text", column, sqltree.ExpressionSQL(value))
	}

	call := value.GetFuncCall()
	if slices.Equal(sqltree.StringValues(call.GetFuncname()), []string{"jsonb_set"}) { // counts may not call it
		if args := ops.Map(call.GetArgs(), sqltree.ExpressionSQL); len(args) == 3 && args[0] == column {
			const isLost = "%s IS NOT NULL AND (%[1]s #> (%s) IS NOT NULL OR (%[2]s) IS NULL OR (%s) IS NULL)"
			return fmt.Sprintf(isLost, column, args[1], args[2])
		}
	}
	return fmt.Sprintf("%s IS NOT NULL AND (%[1]s <@ (%s)) IS NOT TRUE", column, sqltree.ExpressionSQL(value))
}

// ChangedRows is the number in a finding's message.
type ChangedRows struct {
	Count      int64 // 0 if the message has none
	AreDeleted bool  // otherwise they are updated
	IsCounted  bool  // otherwise Count is an estimate
}

// JudgeLoss returns the level of deleting or overwriting so many rows.
func JudgeLoss(rows int64) Level {
	if rows >= largeTableRows {
		return Severe
	}
	return Warning
}

// countChangedRows returns how many rows of its table an UPDATE or DELETE has changed on a copy of the real rows.
// isShared means that the count includes the other statements of its DO block, or of the plan if that block commits.
func (j *judgedStatement) countChangedRows(key string) (rows int64, isCounted, isShared bool) {
	written, isCounted := j.file.countWrittenRows(j.index, key, j.schema.Facts)
	if j.rehearsalTrace() == nil {
		counts := j.file.Rehearsal.Effects.findCounts(key)
		written = WrittenRows{Updated: counts.Changed, Deleted: counts.Removed}
		isCounted = counts.IsCounted
	}

	rows = written.Updated
	if j.Node.GetDeleteStmt() != nil {
		rows = written.Deleted
	} else if j.Node.GetUpdateStmt() == nil {
		return 0, false, false
	}
	return rows, isCounted, j.isInDoBlock() || j.rehearsalTrace() == nil
}

func checkDeletedRows(s *judgedStatement) {
	key := s.schema.KeyOfRelation(s.Node.GetDeleteStmt().GetRelation())
	t, known := s.schema.Tables[key]
	if key == "" || changesEveryRow(s.Node) || !s.schema.ExistedBeforePlan(key) || s.matchesEveryRow(key) {
		return
	}
	isEmpty := known && s.schema.TableWithPartitions(key).RowCount() == 0
	if isEmpty && !t.IsBusy() {
		return
	}
	f := Finding{Table: key, LosesData: true, Message: "Rows of " + schema.DisplayName(key) + " are deleted."}
	rows, isCounted := s.countDeletedRows(key)
	onCopy, wasTried, _ := s.countChangedRows(key)
	if onCopy > 0 {
		rows = onCopy
		isCounted = true
		if !s.markReportedIfNew(fmt.Sprint(s.rule.name, s.index), key) { // the count has all deletions of a DO block
			return
		}
	}

	estimate, isEstimated := s.findRowEstimate(key)
	f.Rows = &ChangedRows{AreDeleted: true, IsCounted: isCounted || wasTried}
	switch {
	case isCounted && rows == 0:
		f.LosesData, f.Why = false, "It deletes those that meet it when it runs."
		f = f.withMessage("No row of %s meets the condition of the DELETE now.", schema.DisplayName(key))
	case isCounted:
		f.Rows.Count = rows
		f = f.withMessage("Deletes %s of %s.", ops.FormatCount(int(rows), "row"), schema.DisplayName(key))
		f.Why = "The rows are lost."
	case wasTried:
		const format = "The DELETE finds no row of %s on a copy, but may find some when it runs."
		f = f.withMessage(format, schema.DisplayName(key))
		f.Why = "Those rows are lost."
	case isEstimated:
		if t.IsCounted { // without statistics, the planner assumes ten full pages
			estimate = min(estimate, t.Rows)
		}
		f.Rows.Count = estimate
		f = f.withMessage("It deletes about %s of %s, as PostgreSQL estimates.", schema.FormatRows(estimate), schema.DisplayName(key))
		f.Why = "The rows are lost."
	}
	s.addRelevantFinding(f)
}

// countDeletedRows counts the rows that meet the condition of a DELETE, also after a backfill of its table.
func (j *judgedStatement) countDeletedRows(key string) (rows int64, isCounted bool) {
	n := j.schema.AddSchemasToNames(j.Node)
	relation := n.GetDeleteStmt().GetRelation()
	where, otherTables := sqltree.SearchCondition(n)
	source, condition := fromAndWhereSQL(relation, nil), matchSQL(otherTables, where)

	with := n.GetDeleteStmt().GetWithClause()
	if with.GetRecursive() || slices.ContainsFunc(with.GetCtes(), j.writesOrHidesTable) {
		return 0, false
	}

	if changedRows := j.rowsAfterPlanSQL(key); changedRows != "" {
		otherSources := schema.NamesInStatements(slices.Concat(sqltree.Conjuncts(where), otherTables, with.GetCtes())...)
		if slices.ContainsFunc(otherSources, func(s schema.RelationName) bool { return s.Name == relation.GetRelname() }) { // with its old rows
			return 0, false
		}
		source = "(" + changedRows + ") " + sqltree.QuoteIdentifier(cmp.Or(relation.GetAlias().GetAliasname(), relation.GetRelname()))
	}

	query := formatWithClause(with) + "SELECT 1 FROM " + source + " WHERE " + condition
	if strings.Contains(query, "count(*)") { // countRows would add up such counts
		return 0, false
	}

	rows, isCounted = j.countRows(rowcheck.Requirement{OffendingRowsSQL: query, Table: key, IsOptional: true})
	return rows, isCounted && rows != CountTimedOut && rows < maxCountedRows
}

func (j *judgedStatement) writesOrHidesTable(withQuery *pg.Node) bool {
	query := withQuery.GetCommonTableExpr()
	key := j.schema.KeyOfRelation(&pg.RangeVar{Relname: query.GetCtename()})
	isPlainSelect := query.GetCtequery().GetSelectStmt() != nil && len(query.GetAliascolnames()) == 0
	return !isPlainSelect || !j.schema.IsNewRelation(key)
}

func findWithClause(n *pg.Node) *pg.WithClause {
	return cmp.Or(n.GetSelectStmt().GetWithClause(), n.GetInsertStmt().GetWithClause(),
		n.GetUpdateStmt().GetWithClause(), n.GetDeleteStmt().GetWithClause())
}

// formatWithClause returns the beginning of a query, or "" for nil.
func formatWithClause(with *pg.WithClause) string {
	if with == nil {
		return ""
	}
	queries := ops.Map(with.GetCtes(), func(n *pg.Node) string {
		query := strings.TrimSuffix(sqltree.Deparse(n.GetCommonTableExpr().GetCtequery()), ";")
		return sqltree.QuoteIdentifier(n.GetCommonTableExpr().GetCtename()) + " AS (" + query + ")"
	})
	return "WITH " + strings.Join(queries, ", ") + " "
}
