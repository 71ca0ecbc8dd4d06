package lint

import (
	"cmp"
	"slices"
	"strings"

	pg "github.com/pganalyze/pg_query_go/v6"
	"google.golang.org/protobuf/proto"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/lazyregexp"
	"github.com/dbbot/dbbot/ops/migrations/review/lint/locking"
	"github.com/dbbot/dbbot/ops/migrations/review/lint/safersql"
	"github.com/dbbot/dbbot/ops/migrations/review/lint/schema"
	"github.com/dbbot/dbbot/ops/pg/script"
	"github.com/dbbot/dbbot/ops/pg/sqltree"
)

// maxHarmlessRows is how many rows a statement may change without a finding, however slow it is.
const maxHarmlessRows = 1000

// checkManyChangedRows reports statements that change many rows. checkMissingWhere reports those without WHERE.
func checkManyChangedRows(s *judgedStatement) {
	key, verb := locking.ChangedTable(s.Node, s.schema.Facts)
	if key == "" || !s.schema.ExistedBeforePlan(key) || changesEveryRow(s.Node) {
		return
	}

	fillsNewColumn := s.Tag == "UPDATE" && ops.ContainsAny(assignedColumns(s.Node), s.plan.addedColumns)
	rows, isEstimated := s.findRowEstimate(key)
	message, isSlow := "%s %s about %s of %s, as PostgreSQL estimates.", s.work.Duration >= MinWarningWait
	counted, isCounted, isShared := s.countChangedRows(key)
	if isCounted && isShared {
		rows = counted
		message = "%s %s up to %s of %s, as counted on a copy."
	} else if isCounted {
		rows = counted
		message = "%s %s %s of %s, as counted on a copy."
	} else if s.isBatch() {
		rows, message = s.schema.TableWithPartitions(key).RowCount(), "%s %s up to %s of %s, in batches."
	} else if !isEstimated && fillsNewColumn && !s.isInDoBlock() { // for example from a new table
		rows, message = s.estimateChangedRows(key), "%s %s up to %s of %s."
	}
	if rows <= maxHarmlessRows || (rows < smallTableRows && !isSlow) {
		return
	}

	f := Finding{Table: key}.withMessage(message, s.Tag, verb, schema.FormatRows(rows), schema.DisplayName(key))
	f.Rows = &ChangedRows{Count: rows, AreDeleted: s.Tag == "DELETE", IsCounted: isCounted}
	if u := s.Node.GetUpdateStmt(); u != nil && s.overwritesValues(key, u) {
		f.LosesData, f.Why = true, "Only a backup has the old values. The rows stay locked until the transaction ends."
	}

	isLoss := f.LosesData || s.Tag == "DELETE"
	if isLoss { // however fast it is
		f.Level = JudgeLoss(rows)
	}

	if !s.isBatch() {
		s.addRelevantFinding(s.withBatchAdvice(f))
	} else if isLoss {
		f.Level, f.Why = Warning, "Only a backup has the old values."
		s.addRelevantFinding(f)
	}
}

// maxQuickRows limits the trust in a measured change of rows. A copy has neither other writers nor the same work on the disk.
const maxQuickRows = 100_000

func (j *judgedStatement) withBatchAdvice(f Finding) Finding {
	if j.work.IsMeasured && f.Level == "" && !f.LosesData && j.estimateChangedRows(f.Table) > maxQuickRows {
		f.Level = Warning
	}

	f.IsAboutLock, f.SaferSQL = true, "-- in batches, each in its own transaction, outside of the migration"
	isWhole := j.Text != "" && !j.isInDoBlock() && !j.HasSecret() // a part of a statement may depend on the rest
	if isWhole && safersql.CanRunInBatches(j.Node, j.schema.Facts) {
		f.BatchedSQL = j.formatForBatches(f.Table)
		f.SaferSQL = "-- with /db run, which uses batches; then in a later migration, only for unfinished rows"
	}
	return f
}

// formatForBatches returns the statement for a time when the application writes the columns that the plan adds.
// A fill of such columns then must skip the rows that already have a value.
func (j *judgedStatement) formatForBatches(key string) string {
	statement := proto.Clone(j.Node).(*pg.Node)
	update := statement.GetUpdateStmt()
	for _, name := range targetColumns(update.GetTargetList()) {
		column, _ := j.schema.Tables[key].Column(name)
		isChecked := slices.Contains(sqltree.ReferencedColumns(update.WhereClause), name)
		test := " IS NULL"
		if column.HasDefault {
			test = " IS NOT DISTINCT FROM (" + column.FilledValueSQL + ")"
		}

		table := cmp.Or(update.Relation.GetAlias().GetAliasname(), update.Relation.GetRelname())
		isEmpty := sqltree.ParseExpression(sqltree.TableSQL(table, name) + test)
		if !column.AddedByPlan || isChecked || isEmpty == nil { // nil if the default differs in each row
			continue
		}

		if update.WhereClause != nil {
			isEmpty = pg.MakeBoolExprNode(pg.BoolExprType_AND_EXPR, []*pg.Node{update.WhereClause, isEmpty}, 0)
		}
		update.WhereClause = isEmpty
	}
	return strings.TrimSuffix(sqltree.Deparse(statement), ";")
}

var (
	commitInLoop = lazyregexp.New(`(?is)\bloop\b.*\bcommit\s*;.*\bend\s+loop\b`)
	otherCode    = lazyregexp.New(`(?i)\b(?:execute|call)\s`)
)

// commitsInLoop reports whether the statement is a DO block, or part of one, that shows all its SQL and commits in a loop.
func (j *judgedStatement) commitsInLoop() bool {
	block := j.file.Script.Statements[j.index]
	if !block.ForbidsTransaction || len(block.ExecutedStatements()) < 2 || j.schema.Tables == nil {
		return false
	}

	body := script.FindOption(block.Node.GetDoStmt().GetArgs(), "as").GetArg().GetString_().GetSval()
	code := script.MaskLiterals(body)
	return commitInLoop.MatchString(code) && !otherCode.MatchString(code)
}

// isBatch reports whether such a loop limits the rows of the statement: by a small LIMIT, or by a variable, which keeps the
// planner from estimating them.
func (j *judgedStatement) isBatch() bool {
	key, _ := locking.ChangedTable(j.Node, j.schema.Facts)
	if key == "" || !j.commitsInLoop() {
		return false
	}

	_, isEstimated := j.findRowEstimate(key)
	where, _ := sqltree.SearchCondition(j.Node)
	isLimited := !isEstimated && slices.ContainsFunc(sqltree.ReferencedColumns(where), func(name string) bool {
		_, isColumn := j.schema.Tables[key].Column(name)
		return !isColumn || slices.Contains(j.schema.Tables[key].PrimaryKey(), name)
	})
	return isLimited || containsNode(j.Node, func(n *pg.Node) bool {
		limit := n.GetSelectStmt().GetLimitCount()
		rows := limit.GetAConst().GetIval().GetIval()
		return limit.GetColumnRef() != nil || (rows > 1 && rows <= smallTableRows)
	})
}
