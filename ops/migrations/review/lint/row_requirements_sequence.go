package lint

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	pg "github.com/pganalyze/pg_query_go/v6"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/review/lint/safersql"
	"github.com/dbbot/dbbot/ops/migrations/review/lint/schema"
	"github.com/dbbot/dbbot/ops/migrations/rowcheck"
	"github.com/dbbot/dbbot/ops/pg/script"
	"github.com/dbbot/dbbot/ops/pg/sqltree"
)

const (
	// SequenceRule is the rule of a sequence that will return numbers that rows already have.
	SequenceRule        = "numbers-begin-anew"
	repeatedNumbersText = "INSERT fails with a duplicate key until the sequence has passed them."
)

// reportRepeatedNumbers counts rows that already use the next numbers of a sequence. PostgreSQL accepts the statement,
// but a later INSERT fails. If the file sets the sequence again, only the last statement counts.
func (j *judgedStatement) reportRepeatedNumbers(key, column, query, insert string) {
	if j.findLastSequenceStart() <= j.index {
		r := rowcheck.Requirement{OffendingRowsSQL: query, Table: key, IsOptional: true}
		r.Problem = fmt.Sprintf("the sequence will return their %s again, so that %s fails", column, insert)
		j.reportOffendingRowsOrQueueCount(r)
	}
}

// buildSetvalSQL returns the advice to continue a sequence after the highest number of a column.
func buildSetvalSQL(sequenceSQL, table, column string) string {
	lastValue := "(SELECT max(" + sqltree.QuoteIdentifier(column) + ") FROM " + safersql.Relation(table) + ")"
	return "SELECT setval(" + sequenceSQL + ", " + lastValue + "); -- after it, in the same file"
}

// lastValueSQL returns the last number that a sequence has returned.
func lastValueSQL(sequenceKey string) string {
	return "coalesce(pg_catalog.pg_sequence_last_value(" + ops.QuoteLiteral(sqltree.TableSQL(schema.SplitKey(sequenceKey))) + "), 0)"
}

// checkInsertedNumbers finds numbers in an INSERT that the sequence of their column has not returned yet.
func checkInsertedNumbers(j *judgedStatement) {
	key := j.schema.KeyOfRelation(j.Node.GetInsertStmt().GetRelation())
	rows, names := j.insertedRows()
	for i, name := range names {
		c, _ := j.schema.Tables[key].Column(name)
		isUnique := slices.ContainsFunc(j.schema.Tables[key].Indexes, func(i schema.Index) bool { return i.Unique && slices.Equal(i.Columns, []string{name}) })
		if c.Sequence == "" || !isUnique {
			continue
		}
		var numbers []string
		for _, row := range rows {
			if items := row.GetList().GetItems(); i < len(items) && items[i].GetAConst().GetIval() != nil {
				numbers = append(numbers, "("+sqltree.ExpressionSQL(items[i])+")")
			}
		}
		if len(numbers) > 0 {
			values := "(VALUES " + strings.Join(numbers, ", ") + ") new (n)"
			query := "SELECT n FROM " + values + " WHERE n > " + lastValueSQL(c.Sequence)
			j.reportRepeatedNumbers(key, truncateName(name), query, "a later INSERT")
		}
	}
}

func checkRestartedSequence(s *judgedStatement) {
	restarted := s.findRestartedSequence()
	if restarted.nextValueSQL == "" {
		return
	}
	for key, t := range s.schema.Tables {
		c, isFound := ops.Find(t.Columns, func(c schema.Column) bool { return restarted.belongsTo(key, c) })
		if isFound {
			query := fmt.Sprintf("SELECT %s FROM %s WHERE %[1]s >= (%[3]s)",
				sqltree.QuoteIdentifier(c.Name), formatTableKey(key), restarted.nextValueSQL)
			s.reportRepeatedNumbers(key, truncateName(c.Name), query, "the next INSERT")
			return
		}
	}
}

// restartedSequence is a sequence to which a statement gives another next value. The statement names either the sequence or its column.
type restartedSequence struct {
	sequence      *pg.RangeVar
	table, column string
	nextValueSQL  string // empty if the statement sets no sequence
}

func (r restartedSequence) belongsTo(table string, c schema.Column) bool {
	if r.column != "" {
		return r.table == table && r.column == c.Name
	}
	schemaName, name := schema.SplitKey(c.Sequence)
	hasSchema := r.sequence.GetSchemaname() == "" || r.sequence.GetSchemaname() == schemaName
	return name != "" && name == r.sequence.GetRelname() && hasSchema
}

func (j *judgedStatement) findRestartedSequence() (r restartedSequence) {
	if n := j.Node.GetAlterSeqStmt(); n != nil {
		return restartedSequence{sequence: n.GetSequence(), nextValueSQL: restartValueSQL(n.GetOptions())}
	}
	for _, c := range sqltree.AlterCommands(j.Node) {
		if sequence := j.existingSequenceOfDefault(c.GetDef()); c.GetSubtype() == pg.AlterTableType_AT_ColumnDefault && sequence != "" {
			return restartedSequence{table: j.alteredTable(), column: c.GetName(), nextValueSQL: lastValueSQL(sequence) + " + 1"}
		}
		if c.GetSubtype() == pg.AlterTableType_AT_SetIdentity {
			return restartedSequence{table: j.alteredTable(), column: c.GetName(), nextValueSQL: restartValueSQL(c.GetDef().GetList().GetItems())}
		}
	}
	query := j.Node.GetSelectStmt()
	if len(query.GetTargetList()) != 1 {
		return r
	}
	call := query.GetTargetList()[0].GetResTarget().GetVal().GetFuncCall()
	if sqltree.UnqualifiedName(call.GetFuncname()) != "setval" || len(call.GetArgs()) < 2 {
		return r
	}
	relation, column := schema.SequenceOfCall(call)
	if column != "" {
		r.table, r.column = j.schema.KeyOfRelation(relation), column
	}
	r.sequence = relation
	value := strings.TrimSuffix(sqltree.SelectSQL(call.GetArgs()[1], query.GetFromClause(), query.GetWhereClause()), ";")
	isNextValue := len(call.GetArgs()) == 3 && !call.GetArgs()[2].GetAConst().GetBoolval().GetBoolval()
	r.nextValueSQL = "(" + value + ")"
	if !isNextValue {
		r.nextValueSQL += " + 1"
	}
	return r
}

// existingSequenceOfDefault returns the sequence in nextval('…'), unless the plan creates it.
func (j *judgedStatement) existingSequenceOfDefault(value *pg.Node) string {
	call := value.GetFuncCall()
	if sqltree.UnqualifiedName(call.GetFuncname()) != "nextval" || len(call.GetArgs()) != 1 || !j.schema.ResolvesNamesAsBeforePlan(value) {
		return ""
	}
	name := sqltree.WithoutCast(call.GetArgs()[0])
	return j.schema.KeyOfNameParts(schema.ParseIdentifiers(strings.ReplaceAll(sqltree.StringConstant(name), ".", ",")))
}

// restartValueSQL returns the value of RESTART WITH, or "" if the options have no RESTART.
func restartValueSQL(options []*pg.Node) string {
	option := script.FindOption(options, "restart")
	switch {
	case option == nil:
		return ""
	case option.GetArg() == nil:
		return "1"
	case option.GetArg().GetInteger() != nil:
		return strconv.Itoa(int(option.GetArg().GetInteger().GetIval()))
	}
	return option.GetArg().GetFloat().GetFval() // a number that does not fit into 32 bits
}

// maxInsertBytes is the size of the largest INSERT whose values are compared with sequences and existing rows.
const maxInsertBytes = 64 << 10

// insertedRows returns the rows of an INSERT … VALUES, and the names of their columns.
func (j *judgedStatement) insertedRows() (rows []*pg.Node, names []string) {
	n := j.Node.GetInsertStmt()
	if n == nil || len(j.Text) > maxInsertBytes {
		return nil, nil
	}
	names = targetColumns(n.GetCols())
	if len(names) == 0 {
		names = ops.Map(j.schema.Tables[j.schema.KeyOfRelation(n.GetRelation())].Columns, func(c schema.Column) string { return c.Name })
	}
	whole := schema.ParseStatement(j.Text) // the node has only the first row
	return whole.GetInsertStmt().GetSelectStmt().GetSelectStmt().GetValuesLists(), names
}
