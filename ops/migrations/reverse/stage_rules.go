package reverse

import (
	"fmt"
	"slices"
	"strings"

	pg "github.com/pganalyze/pg_query_go/v6"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/script"
	"github.com/dbbot/dbbot/ops/pg/sqltree"
	"github.com/dbbot/dbbot/ops/rows/saved"
)

// The indexes and constraints of a large table are built or checked under other names, without a long lock. The
// transaction renames them. A rule stays in the transaction if it needs something that only returns there.

// returningRule is a statement of Last that reads all rows of its table.
type returningRule struct {
	sql   string
	node  *pg.Node
	table *pg.RangeVar

	constraint *pg.Constraint // nil for an index and for NOT NULL
	column     string         // of NOT NULL, without quotes
}

func parseRule(sql string) (_ returningRule, isRule bool) {
	if !strings.HasPrefix(sql, "ALTER TABLE ") && !strings.Contains(sql, " INDEX ") {
		return returningRule{}, false
	}
	statements := script.Parse([]byte(sql)).Statements
	if len(statements) != 1 {
		return returningRule{}, false
	}

	node := statements[0].Node
	rule := returningRule{sql: sql, node: node, table: node.GetAlterTableStmt().GetRelation()}
	if index := node.GetIndexStmt(); index != nil {
		rule.table = index.GetRelation()
		return rule, true
	}

	for _, command := range sqltree.AlterCommands(node) {
		rule.constraint = command.GetDef().GetConstraint()
		if command.GetSubtype() == pg.AlterTableType_AT_SetNotNull {
			rule.column = command.GetName()
		}
	}
	return rule, rule.column != "" || rule.isKey() || rule.isValidated()
}

// isKey is false for a deferrable key, because its temporary index would check each row at once.
func (r returningRule) isKey() bool {
	kind := r.constraint.GetContype()
	isUnique := kind == pg.ConstrType_CONSTR_PRIMARY || kind == pg.ConstrType_CONSTR_UNIQUE
	return isUnique && !r.constraint.GetDeferrable() && !strings.Contains(r.sql, " WITHOUT OVERLAPS")
}

func (r returningRule) isValidated() bool {
	kind := r.constraint.GetContype()
	isChecked := kind == pg.ConstrType_CONSTR_CHECK || kind == pg.ConstrType_CONSTR_FOREIGN
	return isChecked && !r.constraint.GetSkipValidation()
}

func nameTable(table *pg.RangeVar) saved.TableName {
	schema := sqltree.QuoteIdentifier(table.GetSchemaname())
	return saved.TableName(schema + "." + sqltree.QuoteIdentifier(table.GetRelname()))
}

func parseTableName(name saved.TableName) *pg.RangeVar {
	truncate := script.Parse([]byte("TRUNCATE " + name)).Statements[0].Node.GetTruncateStmt()
	return truncate.Relations[0].GetRangeVar()
}

func (r *Reverse) listTablesWithRules() (names []string) {
	for _, sql := range r.Last {
		if rule, isRule := parseRule(sql); isRule {
			names = ops.AppendNew(names, string(nameTable(rule.table)))
		}
	}
	return names
}

// isOwnIndex reports whether a statement gives a dropped table an index that needs nothing else, with a free name.
func (s *stagedReverse) isOwnIndex(t saved.Table, sql string) bool {
	rule, isRule := parseRule(sql)
	name := rule.node.GetIndexStmt().GetIdxname()
	if rule.isKey() {
		name = rule.constraint.GetConname()
	}
	if !isRule || name == "" || nameTable(rule.table) != t.Name {
		return false
	}

	isTaken := slices.ContainsFunc(s.original.First, func(first string) bool {
		return strings.HasPrefix(first, "DROP TABLE ") || hasName(first, sqltree.QuoteIdentifier(name))
	})
	return !isTaken && len(s.listMentionedKeys(sql, "TABLE "+string(t.Name))) == 0
}

// planRules leaves the foreign keys for last, because they act on the application's deletions from then on.
func (s *stagedReverse) planRules() {
	replacements := map[string][]string{}
	isOther := func(sql string) bool { return !addsForeignKey(sql) }
	for _, sql := range slices.Concat(ops.Filter(s.final.Last, isOther), ops.Filter(s.final.Last, addsForeignKey)) {
		if rule, isRule := parseRule(sql); isRule && s.canStage(rule) {
			replacements[sql] = s.planRule(rule)
		}
	}

	var last []string
	for _, sql := range s.final.Last {
		if replacement := replacements[sql]; replacement != nil {
			last = append(last, replacement...)
		} else {
			last = append(last, sql)
		}
	}
	s.final.Last = last
}

func (s *stagedReverse) canStage(rule returningRule) bool {
	name := nameTable(rule.table)
	_, isLarge := s.choices.LargeTables[name]
	if !isLarge || s.castsColumnsOf(name) || s.original.tolerateMissingValues(rule.sql) != rule.sql {
		return false
	}
	if parent := rule.constraint.GetPktable(); parent != nil && !s.isParentReady(nameTable(parent)) {
		return false
	}
	return len(s.listMentionedKeys(rule.sql, "TABLE "+string(name))) == 0
}

func (s *stagedReverse) renamesSomething() bool {
	return slices.ContainsFunc(s.original.First, func(sql string) bool {
		isReplacement := strings.Contains(sql, " TO "+replacedColumnPrefix)
		return (strings.Contains(sql, " RENAME ") && !isReplacement) || strings.Contains(sql, " SET SCHEMA ")
	})
}

// isParentReady reports whether a foreign key can refer to a table before the transaction.
func (s *stagedReverse) isParentReady(parent saved.TableName) bool {
	isSaved := slices.ContainsFunc(s.original.Tables, func(t SavedTable) bool { return t.Name == parent })
	getsKey := slices.ContainsFunc(s.original.Last, func(sql string) bool {
		rule, _ := parseRule(sql)
		isUnique := strings.Contains(sql, " UNIQUE ") || strings.Contains(sql, " PRIMARY KEY ")
		return rule.table != nil && nameTable(rule.table) == parent && isUnique
	})
	isChanged := slices.Contains(s.original.ChangedKeys, "TABLE "+string(parent))
	return !isSaved && !getsKey && !isChanged && !s.castsColumnsOf(parent) && !s.renamesSomething()
}

// findPresentColumn takes and returns names without quotes. It is empty if the column or its values are missing.
func (s *stagedReverse) findPresentColumn(table saved.TableName, name string) string {
	t, isSaved := ops.Find(s.rows.Tables, func(t saved.Table) bool { return t.Name == table })
	if !isSaved {
		isAdded := func(sql string) bool { return strings.HasPrefix(sql, "ALTER TABLE "+string(table)+" ADD COLUMN ") }
		if s.renamesSomething() || slices.ContainsFunc(s.original.First, isAdded) {
			return ""
		}
		return name
	}

	columns := t.Columns
	if prefill, isFilled := s.findPrefill(table); isFilled {
		columns = slices.Concat(prefill.Columns, columns)
	}
	c, _ := ops.Find(columns, func(c saved.Column) bool { return ops.UnquoteName(c.Name) == name })
	returnsLater := t.FindColumn(c.Name).NameAfter != "" && slices.Contains(t.UpdatedColumns, name)
	if returnsLater || t.Inserted > 0 || (t.Deleted > 0 && !s.returnsBatches) {
		return ""
	}
	return ops.UnquoteName(c.NameAfter)
}

func (s *stagedReverse) findPrefill(table saved.TableName) (_ saved.Prefill, isFilled bool) {
	return ops.Find(s.prefills, func(p saved.Prefill) bool { return p.Table.Name == table })
}

// renameColumns gives the rule the names that the stages meet. It reports whether all its columns are there.
func (s *stagedReverse) renameColumns(rule *returningRule) (isComplete bool) {
	table := nameTable(rule.table)
	isComplete = true
	rename := func(name *string) {
		*name = s.findPresentColumn(table, *name)
		isComplete = isComplete && *name != ""
	}

	if rule.column != "" {
		rename(&rule.column)
	}
	own := rule.constraint
	for _, name := range slices.Concat(own.GetKeys(), own.GetIncluding(), own.GetFkAttrs(), own.GetFkDelSetCols()) {
		rename(&name.GetString_().Sval)
	}
	sqltree.WalkMessages(rule.node.ProtoReflect(), func(message protoreflect.Message) {
		switch part := message.Interface().(type) {
		case *pg.IndexElem:
			if part.Name != "" {
				rename(&part.Name)
			}
		case *pg.ColumnRef:
			name := part.Fields[len(part.Fields)-1].GetString_()
			if isComplete = isComplete && name != nil; isComplete {
				rename(&name.Sval)
			}
		}
	})
	return isComplete
}

// planRule adds the stages of a rule, and returns what the transaction does instead. It returns nil if it cannot.
func (s *stagedReverse) planRule(rule returningRule) []string {
	table := nameTable(rule.table)
	columnBefore := rule.column
	if !s.renameColumns(&rule) {
		return nil
	}

	live := table
	if t, isSaved := ops.Find(s.rows.Tables, func(t saved.Table) bool { return t.Name == table }); isSaved {
		live = t.NameAfter
	}
	liveTable := parseTableName(live)
	name := sqltree.QuoteIdentifier(rule.constraint.GetConname())
	alterSQL := "ALTER TABLE " + string(table)
	temporary := s.nameTemporaryObject(string(table), name, rule.node.GetIndexStmt().GetIdxname(), columnBefore, "rule")

	switch index := rule.node.GetIndexStmt(); {
	case index != nil:
		renameSQL := fmt.Sprintf("ALTER INDEX %s.%s RENAME TO %s",
			sqltree.QuoteIdentifier(rule.table.Schemaname), temporary, sqltree.QuoteIdentifier(index.Idxname))
		s.planIndex(index, liveTable, temporary)
		return []string{renameSQL}
	case rule.isKey():
		s.planIndex(buildKeyIndex(rule.constraint), liveTable, temporary)
		kind := "UNIQUE"
		if rule.constraint.Contype == pg.ConstrType_CONSTR_PRIMARY {
			kind = "PRIMARY KEY"
		}
		return []string{fmt.Sprintf("%s ADD CONSTRAINT %s %s USING INDEX %s", alterSQL, name, kind, temporary)}
	case rule.column != "":
		const checkSQL = "ALTER TABLE %s ADD CONSTRAINT %s CHECK (%s IS NOT NULL) NOT VALID"
		s.planAddition(fmt.Sprintf(checkSQL, live, temporary, sqltree.QuoteIdentifier(rule.column)), live)
		s.planValidation(live, temporary, false)
		return []string{rule.sql, alterSQL + " DROP CONSTRAINT " + temporary}
	}

	s.planConstraint(rule, liveTable, temporary)
	return []string{fmt.Sprintf("%s RENAME CONSTRAINT %s TO %s", alterSQL, temporary, name)}
}

func formatStatement(n *pg.Node) string { return strings.TrimSuffix(sqltree.Deparse(n), ";") }

func buildKeyIndex(key *pg.Constraint) *pg.IndexStmt {
	toElement := func(name *pg.Node) *pg.Node {
		return &pg.Node{Node: &pg.Node_IndexElem{IndexElem: &pg.IndexElem{Name: name.GetString_().GetSval()}}}
	}
	return &pg.IndexStmt{
		AccessMethod:         "btree",
		Unique:               true,
		NullsNotDistinct:     key.NullsNotDistinct,
		IndexParams:          ops.Map(key.Keys, toElement),
		IndexIncludingParams: ops.Map(key.Including, toElement),
	}
}

func (s *stagedReverse) planIndex(index *pg.IndexStmt, table *pg.RangeVar, name string) {
	index.Idxname = name
	index.Relation = table
	index.Concurrent = true
	s.stages = append(s.stages, stage{
		activity:   "building an index of " + nameTable(table).Describe(),
		statements: []string{formatStatement(&pg.Node{Node: &pg.Node_IndexStmt{IndexStmt: index}})},
	})
}

// planConstraint is for a check or a foreign key.
func (s *stagedReverse) planConstraint(rule returningRule, table *pg.RangeVar, name string) {
	before := nameTable(rule.table)
	objectKey := "CONSTRAINT " + sqltree.QuoteIdentifier(rule.constraint.Conname) + " ON " + string(before)
	rule.node.GetAlterTableStmt().Relation = table
	rule.constraint.Conname = name
	rule.constraint.SkipValidation = true
	rule.constraint.InitiallyValid = false

	live := nameTable(table)
	parent := rule.constraint.GetPktable()
	if parent == nil {
		s.planAddition(formatStatement(rule.node), live)
		s.planValidation(live, name, false)
		return
	}

	s.planAddition(formatStatement(rule.node), live, nameTable(parent))
	prefill, _ := s.findPrefill(before)
	for _, key := range prefill.Table.ListKeysWithActions() {
		if key.ObjectKey == objectKey && s.rows.AppliesDeletions {
			activity := "checking the rows of " + live.Describe()
			s.addBatches(prefill, activity, string(live), prefill.ListOrphanStatements(key))
		}
	}
	s.planValidation(live, name, s.rows.AppliesDeletions)
}

func (s *stagedReverse) planAddition(sql string, tables ...saved.TableName) {
	locks := lockTables(tables...)
	if len(tables) > 1 {
		for i := range locks {
			locks[i].Mode = "ShareRowExclusive"
		}
	}
	activity := "adding a constraint to " + tables[0].Describe()
	s.stages = append(s.stages, stage{activity: activity, statements: []string{sql}, locks: locks})
}

// planValidation leaves a foreign key NOT VALID if it tolerates orphans, as tolerateOrphans does.
func (s *stagedReverse) planValidation(table saved.TableName, name string, toleratesOrphans bool) {
	sql := fmt.Sprintf("ALTER TABLE %s VALIDATE CONSTRAINT %s", table, name)
	if toleratesOrphans {
		sql = buildFallbackSQL(sql, "foreign_key_violation", "NULL")
	}
	s.stages = append(s.stages, stage{activity: "checking the rows of " + table.Describe(), statements: []string{sql}})
}
