package lint

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	pg "github.com/pganalyze/pg_query_go/v6"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrate/lint/locking"
	"github.com/dbbot/dbbot/ops/migrate/lint/safersql"
	"github.com/dbbot/dbbot/ops/migrate/lint/schema"
	"github.com/dbbot/dbbot/ops/sql/script"
	"github.com/dbbot/dbbot/ops/sql/sqltree"
)

const usersFailText = "Code that still uses it fails."

// markDataLoss marks a finding about lost rows or values. An empty table loses nothing, so its finding is only a warning.
func (j *judgedStatement) markDataLoss(f Finding) Finding {
	_, known := j.schema.Tables[f.Table]
	_, hasContent := levelBySize(j.schema.TableWithPartitions(f.Table))
	if known && !hasContent {
		f.Level = Warning
		f.Why = "It is empty now. " + usersFailText
		return f
	}
	f.LosesData = true
	return f
}

// estimatedValuesSQL asks the planner's statistics how many values a column of a large table has.
const estimatedValuesSQL = `SELECT (reltuples * (1 - null_frac))::bigint FROM pg_catalog.pg_stats, pg_catalog.pg_class c
	WHERE schemaname || '.' || tablename = %s AND attname = %s AND c.oid = pg_catalog.to_regclass(%s)`

func checkDropColumn(s *judgedStatement, table string, c *pg.AlterTableCmd) {
	t, known := s.schema.Tables[table]
	column, exists := t.Column(c.GetName())
	isIgnored := known && !exists && c.GetMissingOk()
	if s.schema.IsCreated(table) || column.AddedByPlan || isIgnored { // nobody uses the column yet, or there is none
		return
	}

	tableName, name := schema.DisplayName(table), truncateName(c.GetName())
	f := s.markDataLoss(Finding{Table: table, Name: c.GetName()}.withMessage("The column %s of %s is dropped.", name, tableName))
	switch count, isExact := s.countValues(table, c.GetName()); {
	case isExact && count == 0:
		f.Level, f.LosesData, f.Why = Warning, false, "It has no values now. "+usersFailText
	case isExact:
		f = f.withMessage("Deletes %s of %s.%s.", ops.FormatCount(int(count), "value"), tableName, name)
	case count > 0:
		f = f.withMessage("Deletes the values of %s.%s in about %s.", tableName, name, schema.FormatRows(count))
	}

	if newName := s.findPossibleNewName(table, c.GetName()); newName != "" && f.LosesData {
		f.SaferSQL = safersql.AlterTable(table, "RENAME COLUMN %s TO %s", sqltree.QuoteIdentifier(c.GetName()), sqltree.QuoteIdentifier(newName))
		f.Why = "This may be a rename to " + truncateName(newName) + ". A rename keeps the values."
	}
	s.addRelevantFinding(f)
}

// countValues counts the values of a column if that takes about a second at most, and otherwise estimates them. It returns 0 and
// false if their number is unknown.
func (j *judgedStatement) countValues(table, column string) (count int64, isExact bool) {
	schemaName, name := schema.SplitKey(table)
	before, _ := j.schema.TableBeforePlan(table)
	_, existed := before.Column(column)
	mayBeRenamed := j.schema.RanUnknownCode() || j.schema.MayHaveCreated(name) || j.schema.MayHaveCreated(column)
	if !existed || mayBeRenamed {
		return 0, false
	}

	tableSQL := sqltree.TableSQL(schemaName, name)
	if size := j.schema.TableWithPartitions(table); size.RowCount() < largeTableRows && size.Bytes < scanRate {
		return j.readOrQueueNumber("SELECT count(" + sqltree.QuoteIdentifier(column) + ") FROM " + tableSQL)
	}
	count, _ = j.readOrQueueNumber(fmt.Sprintf(estimatedValuesSQL, ops.QuoteLiteral(table), ops.QuoteLiteral(column), ops.QuoteLiteral(tableSQL)))
	return count, false
}

// findPossibleNewName returns a column of the same type that the file adds and does not fill. Prisma and Drizzle write a rename
// like this. If the file adds or drops several columns, the names must be similar.
func (j *judgedStatement) findPossibleNewName(table, name string) string {
	dropped, _ := j.schema.FindTable(table).Column(name)
	statements := j.file.Script.Statements
	var candidates []string
	changeCount := 0
	for _, s := range statements {
		if j.schema.KeyOfRelation(s.Node.GetAlterTableStmt().GetRelation()) != table {
			continue
		}
		for _, c := range sqltree.AlterCommands(s.Node) {
			added := c.GetDef().GetColumnDef()
			isAdded := c.GetSubtype() == pg.AlterTableType_AT_AddColumn
			if isAdded || c.GetSubtype() == pg.AlterTableType_AT_DropColumn {
				changeCount++
			}
			if isAdded && added.GetColname() != name && j.schema.TypeKey(added.GetTypeName()) == dropped.ResolveTypeKey() {
				candidates = append(candidates, added.GetColname())
			}
		}
	}

	simplify := func(name string) string { return strings.ToLower(strings.ReplaceAll(name, "_", "")) }
	for _, candidate := range candidates {
		fills := func(s script.Statement) bool { return slices.Contains(assignedColumns(s.Node), candidate) }
		isSimilar := strings.Contains(simplify(candidate), simplify(name)) || strings.Contains(simplify(name), simplify(candidate))
		if (changeCount == 2 || isSimilar) && !slices.ContainsFunc(statements, fills) {
			return candidate
		}
	}
	return ""
}

func checkDropTable(s *judgedStatement) {
	n := s.Node.GetDropStmt()
	for _, o := range n.GetObjects() {
		key := s.schema.KeyOfNode(o)
		message := schema.DisplayName(key) + " is dropped" + sizeInBrackets(s.schema.Facts, key) + "."
		f := s.markDataLoss(Finding{Table: key, Message: message})
		switch n.GetRemoveType() {
		case pg.ObjectType_OBJECT_TABLE:
		case pg.ObjectType_OBJECT_MATVIEW, pg.ObjectType_OBJECT_FOREIGN_TABLE: // the rows come from elsewhere
			f.Level, f.LosesData, f.Why = Warning, false, usersFailText
			if s.createsRelationLater(key) {
				f.Level, f.Why = Note, "The file creates it again."
			}
		default:
			return
		}
		isIgnored := s.schema.IsNewRelation(key) && n.GetMissingOk()
		if !s.schema.IsCreated(key) && !isIgnored {
			s.addRelevantFinding(f)
		}
	}
}

func checkDropSchemaOrDatabase(s *judgedStatement) {
	switch n := s.Node.GetNode().(type) {
	case *pg.Node_DropStmt:
		if n.DropStmt.GetRemoveType() != pg.ObjectType_OBJECT_SCHEMA {
			return
		}
		for _, o := range n.DropStmt.GetObjects() {
			f := Finding{
				LosesData: true,
				Message:   "The schema " + truncateName(strings.Join(sqltree.NameParts(o), ".")) + " is dropped.",
			}
			if n.DropStmt.GetBehavior() != pg.DropBehavior_DROP_CASCADE {
				f.Level, f.LosesData, f.Why = Note, false, "PostgreSQL refuses it unless the schema is empty."
			}
			s.addRelevantFinding(f)
		}
	case *pg.Node_DropdbStmt:
		f := Finding{LosesData: true}
		s.addRelevantFinding(f.withMessage("The database %s is dropped.", truncateName(n.DropdbStmt.GetDbname())))
	case *pg.Node_DropOwnedStmt:
		s.addRelevantFinding(Finding{LosesData: true, Message: "Everything that a role owns in this database is dropped."})
	}
}

func checkTruncate(s *judgedStatement) {
	addLoss := func(key, format string) {
		f := Finding{Table: key}.withMessage(format, schema.DisplayName(key), sizeInBrackets(s.schema.Facts, key))
		s.addRelevantFinding(s.markDataLoss(f))
	}

	n := s.Node.GetTruncateStmt()
	for _, r := range n.GetRelations() {
		key := s.schema.KeyOfRelation(r.GetRangeVar())
		if !s.schema.ExistedBeforePlan(key) {
			continue
		}

		addLoss(key, "%s is emptied%s.")
		if n.GetBehavior() == pg.DropBehavior_DROP_CASCADE {
			for _, other := range s.schema.ReferencingTables(key) {
				addLoss(other, "%s refers to it and is emptied, too%s.")
			}
		}
	}
}

func checkMissingWhere(s *judgedStatement) {
	key, _ := locking.ChangedTable(s.Node, s.schema.Facts)
	switch {
	case !changesEveryRow(s.Node) && !s.matchesEveryRow(key):
	case s.Node.GetUpdateStmt() != nil:
		f := Finding{Table: key, LosesData: s.overwritesValues(key, s.Node.GetUpdateStmt()), SaferSQL: inBatchesAdvice}
		if f.LosesData {
			f.Why = "It locks every row, and only a backup has the old values."
		}
		s.addRelevantFinding(f.withMessage("UPDATE changes every row of %s.", schema.DisplayName(key)))
	case s.schema.ExistedBeforePlan(key):
		s.addRelevantFinding(Finding{
			Table:     key,
			LosesData: true,
			Level:     Severe,
			Message:   "DELETE deletes every row of " + schema.DisplayName(key) + ".",
			Why:       "Only a backup has them afterwards.",
		})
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
	isNamed := false
	for _, e := range expressions {
		sqltree.Walk(e, func(n *pg.Node) {
			fields := sqltree.StringValues(n.GetColumnRef().GetFields())
			isNamed = isNamed || len(fields) == 1 || len(fields) > 1 && fields[len(fields)-2] == table
		})
	}
	return isNamed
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
	n := j.schema.AddSchemasToNames(j.Node)
	relation := cmp.Or(n.GetUpdateStmt().GetRelation(), n.GetDeleteStmt().GetRelation())
	if relation == nil || j.schema.TableWithPartitions(key).RowCount() < 2 {
		return false
	}

	allRows, rows := "SELECT 1 FROM "+fromAndWhereSQL(relation, nil), j.schema.TableWithPartitions(key).RowCount()
	if j.schema.Tables[key].Rows < 0 { // the size of a table without statistics says little about its rows
		rows, _ = j.countRows(RowRequirement{OffendingRowsSQL: allRows, Table: key, isOptional: true})
	}
	isTooSmall := rows < 2 || n.GetUpdateStmt() != nil && rows < minRowsForFullUpdate

	where, otherTables := sqltree.SearchCondition(n)
	query := allRows + " WHERE " + matchSQL(otherTables, where) + " IS NOT TRUE"
	otherRows, isCounted := j.countRows(RowRequirement{OffendingRowsSQL: query, Table: key, isOptional: true})
	return isCounted && otherRows == 0 && !isTooSmall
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
	return slices.ContainsFunc(targetColumns(u.GetTargetList()), func(name string) bool {
		column, _ := j.schema.Tables[key].Column(name)
		return !column.AddedByPlan && !onlyFills[name]
	})
}

func checkDeletedRows(s *judgedStatement) {
	key := s.schema.KeyOfRelation(s.Node.GetDeleteStmt().GetRelation())
	t, known := s.schema.Tables[key]
	if key == "" || changesEveryRow(s.Node) || !s.schema.ExistedBeforePlan(key) {
		return
	}
	isEmpty := known && s.schema.TableWithPartitions(key).RowCount() == 0
	if isEmpty && !t.IsBusy() {
		return
	}
	f := Finding{Table: key, LosesData: true, Message: "Rows of " + schema.DisplayName(key) + " are deleted."}
	if rows, found := s.schema.EstimatedRows[rowEstimateQuery(s.Statement, s.plan.addedColumns)]; found {
		if t.IsCounted { // without statistics, the planner assumes ten full pages
			rows = min(rows, t.Rows)
		}
		f = f.withMessage("It deletes about %s of %s, as PostgreSQL estimates.", schema.FormatRows(rows), schema.DisplayName(key))
		f.Why = "The rows are lost."
	}
	s.addRelevantFinding(f)
}

func checkRenameColumn(s *judgedStatement) {
	r := s.Node.GetRenameStmt()
	key := s.schema.KeyOfRelation(r.GetRelation())
	old, known := s.schema.Tables[key].Column(r.GetSubname())
	if r.GetRenameType() != pg.ObjectType_OBJECT_COLUMN || s.schema.IsCreated(key) || old.AddedByPlan {
		return
	}
	f := Finding{Table: key, SaferSQL: "-- add a column with the new name"}
	if known {
		f.SaferSQL = safersql.AlterTable(key, "ADD COLUMN %s %s", sqltree.QuoteIdentifier(r.GetNewname()), old.Type)
	}
	f.SaferSQL = safersql.JoinLines(f.SaferSQL,
		"-- copy the values with a trigger and in batches, release code that uses the new name, and then drop the old column")
	s.addRelevantFinding(f.withMessage("The column %s of %s becomes %s.", truncateName(r.GetSubname()), schema.DisplayName(key), truncateName(r.GetNewname())))
}

var renamedKinds = map[pg.ObjectType]string{
	pg.ObjectType_OBJECT_TABLE: "table", pg.ObjectType_OBJECT_VIEW: "view", pg.ObjectType_OBJECT_MATVIEW: "materialized view",
	pg.ObjectType_OBJECT_SCHEMA: "schema", pg.ObjectType_OBJECT_FUNCTION: "function", pg.ObjectType_OBJECT_PROCEDURE: "procedure",
	pg.ObjectType_OBJECT_TYPE: "type", pg.ObjectType_OBJECT_SEQUENCE: "sequence",
}

func checkRename(s *judgedStatement) {
	switch n := s.Node.GetNode().(type) {
	case *pg.Node_RenameStmt:
		checkRenameObject(s, n.RenameStmt)
	case *pg.Node_AlterEnumStmt:
		if v := n.AlterEnumStmt; v.GetOldVal() != "" {
			s.addRelevantFinding(Finding{Message: "The value " + truncateName(v.GetOldVal()) + " becomes " + truncateName(v.GetNewVal()) + "."})
		}
	case *pg.Node_AlterObjectSchemaStmt:
		if key := s.schema.KeyOfRelation(n.AlterObjectSchemaStmt.GetRelation()); key != "" && s.schema.ExistedBeforePlan(key) {
			f := Finding{Table: key}
			s.addRelevantFinding(f.withMessage("%s moves to the schema %s.", schema.DisplayName(key), truncateName(n.AlterObjectSchemaStmt.GetNewschema())))
		}
	}
}

func checkRenameObject(s *judgedStatement, r *pg.RenameStmt) {
	kind, key := renamedKinds[r.GetRenameType()], s.schema.KeyOfRelation(r.GetRelation())
	if kind == "" || s.schema.IsCreated(key) || s.schema.IsCreated(s.schema.KeyOfObject(r.GetRenameType(), r.GetObject())) {
		return
	}
	f := Finding{Table: key, Message: "A " + kind + " is renamed to " + truncateName(r.GetNewname()) + "."}
	if key != "" {
		f.Message = "The " + kind + " " + schema.DisplayName(key) + " becomes " + truncateName(r.GetNewname()) + "."
	}
	switch r.GetRenameType() {
	case pg.ObjectType_OBJECT_TYPE:
		f.Level = Warning
		f.Why = "Code that names the type, for example in a cast, fails."
	case pg.ObjectType_OBJECT_TABLE:
		schemaName, _ := schema.SplitKey(key)
		newKey := schema.RelationKey(schemaName, r.GetNewname())
		f.SaferSQL = safersql.JoinLines(
			safersql.AlterTable(key, "RENAME TO %s", sqltree.QuoteIdentifier(r.GetNewname())),
			"-- in the same transaction, until nobody uses the old name:",
			"CREATE VIEW "+safersql.Relation(key)+" AS SELECT * FROM "+safersql.Relation(newKey)+";",
		)
	}
	s.addRelevantFinding(f)
}

func checkChangeDefault(s *judgedStatement, table string, c *pg.AlterTableCmd) {
	change := "changes"
	if c.GetDef() == nil {
		change = "is dropped"
	}
	column, known := s.schema.FindTable(table).Column(c.GetName())
	isRequired := c.GetDef() == nil && column.NotNull // the rule required-column reports it
	if s.schema.ExistedBeforePlan(table) && (!known || column.HasDefault) && !isRequired {
		s.addRelevantFinding(Finding{Table: table}.withMessage("The default of %s in %s %s.", truncateName(c.GetName()), schema.DisplayName(table), change))
	}
}

func checkDropNotNull(s *judgedStatement, table string, c *pg.AlterTableCmd) {
	column, known := s.schema.FindTable(table).Column(c.GetName())
	if s.schema.ExistedBeforePlan(table) && (!known || column.NotNull) {
		s.addRelevantFinding(Finding{Table: table, Message: truncateName(c.GetName()) + " of " + schema.DisplayName(table) + " may be NULL."})
	}
}
