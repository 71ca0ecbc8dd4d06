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

func checkBlockingConstraintIndex(s *judgedStatement, table string, c *pg.AlterTableCmd) {
	con, d, f := c.GetDef().GetConstraint(), c.GetDef().GetColumnDef(), Finding{Table: table}
	consequence := " blocks reads and writes of " + schema.DisplayName(table) + " while its index is built."
	kind := con.GetContype()
	switch {
	case sqltree.IsUniqueColumn(d):
		f.SaferSQL = safersql.AddColumn(s.schema.Facts, table, c)
		f.Message = "The new column " + truncateName(d.GetColname()) + " brings a unique index, which blocks reads and writes of " +
			schema.DisplayName(table) + " while it is built."
	case con.GetIndexname() != "":
	case kind == pg.ConstrType_CONSTR_UNIQUE:
		f.Message, f.SaferSQL = "A unique constraint"+consequence, safersql.Unique(s.schema.Facts, table, con)
	case kind == pg.ConstrType_CONSTR_PRIMARY:
		f.Message, f.SaferSQL = "A primary key"+consequence, safersql.Unique(s.schema.Facts, table, con)
	case kind == pg.ConstrType_CONSTR_EXCLUSION:
		f.Message = "An exclusion constraint" + consequence
		f.Why = "Queries on the table wait until then. PostgreSQL has no other way, so run it at a quiet time."
	}
	s.addRelevantFinding(f)
}

func checkNewCheck(s *judgedStatement, table string, c *pg.AlterTableCmd) {
	con, d := c.GetDef().GetConstraint(), c.GetDef().GetColumnDef()
	switch {
	case c.GetSubtype() == pg.AlterTableType_AT_AlterColumnType:
		checkRecheckedConstraints(s, table, c)
	case sqltree.FindConstraint(d, pg.ConstrType_CONSTR_CHECK) != nil:
		f := Finding{Table: table, SaferSQL: safersql.AddColumn(s.schema.Facts, table, c)}
		s.addRelevantFinding(f.withMessage("The new column %s has a CHECK, which reads every row of %s.",
			truncateName(d.GetColname()), schema.DisplayName(table)))
	case con.GetContype() == pg.ConstrType_CONSTR_CHECK && !con.GetSkipValidation():
		name := s.schema.NewConstraintName(table, con)
		f := Finding{Table: table, SaferSQL: safersql.AddThenValidateConstraint(table, name, con)}
		s.addRelevantFinding(f.withMessage("The new CHECK reads every row of %s.", schema.DisplayName(table)))
	}
}

// checkRecheckedConstraints finds CHECK constraints that PostgreSQL checks again for a new type although it need not rewrite
// the rows.
func checkRecheckedConstraints(s *judgedStatement, table string, c *pg.AlterTableCmd) {
	constraints := s.schema.RecheckedConstraints(table, c.GetName())
	if len(constraints) == 0 || s.schema.PredictTypeChange(table, c).RewritesRows { // the rule type-rewrites reports a rewrite
		return
	}
	var names, drop, add, validate []string
	for _, con := range constraints {
		name := sqltree.QuoteIdentifier(con.Name)
		names = append(names, truncateName(con.Name))
		drop = append(drop, safersql.AlterTable(table, "DROP CONSTRAINT %s", name))
		add = append(add, safersql.AlterTable(table, "ADD CONSTRAINT %s %s NOT VALID", name, con.Definition))
		validate = append(validate, safersql.AlterTable(table, "VALIDATE CONSTRAINT %s", name))
	}
	f := Finding{Table: table, SaferSQL: safersql.JoinLines(
		"-- in one transaction:", safersql.JoinLines(drop...), safersql.AlterCommand(table, proto.Clone(c).(*pg.AlterTableCmd)), safersql.JoinLines(add...),
		safersql.InLaterMigration, safersql.JoinLines(validate...),
	)}
	s.addRelevantFinding(f.withMessage("The new type of %s makes PostgreSQL check every row of %s again (%s).",
		truncateName(c.GetName()), schema.DisplayName(table), strings.Join(names, ", ")))
}

// checkNewForeignKey reports the scan and the locks of a new foreign key. For a new table, only checkReferencedTableLocks has
// findings.
func checkNewForeignKey(s *judgedStatement, table string, c *pg.AlterTableCmd) {
	con := c.GetDef().GetConstraint()
	if con.GetContype() == pg.ConstrType_CONSTR_FOREIGN && !con.GetSkipValidation() {
		f := Finding{Table: table, SaferSQL: safersql.ForeignKey(s.schema.Facts, table, con)}
		s.addRelevantFinding(f.withMessage("The new foreign key reads all of %s and blocks writes to it and to %s.",
			schema.DisplayName(table), schema.DisplayName(s.schema.KeyOfRelation(con.GetPktable()))))
	}
}

// checkReferencedTableLocks reports short locks on existing tables to which a new table or a new column refers.
func checkReferencedTableLocks(s *judgedStatement) {
	keys := sqltree.ForeignKeys(s.Node.GetCreateStmt())
	table := s.schema.KeyOfRelation(cmp.Or(s.Node.GetCreateStmt().GetRelation(), s.Node.GetAlterTableStmt().GetRelation()))
	for _, c := range sqltree.AlterCommands(s.Node) {
		keys = append(keys, sqltree.FindConstraint(c.GetDef().GetColumnDef(), pg.ConstrType_CONSTR_FOREIGN))
		if !s.schema.ExistedBeforePlan(table) {
			keys = append(keys, c.GetDef().GetConstraint())
		}
	}
	for _, fk := range keys {
		if other := s.schema.KeyOfRelation(fk.GetPktable()); other != table && other != "" {
			f := Finding{Table: other}
			s.addBriefLockFinding(f.withMessage("The reference from %s blocks writes to %s for a moment.",
				schema.DisplayName(table), schema.DisplayName(other)))
		}
	}
}

// addBriefLockFinding adds a finding about a short lock on an existing table. It is only a note unless a transaction has used
// the table for long.
func (j *judgedStatement) addBriefLockFinding(f Finding) {
	f.IsAboutLock = true
	f.Level = Note
	if j.schema.TableWithPartitions(f.Table).HasLongTransaction() {
		f.Level = Warning
	}
	if j.schema.ExistedBeforePlan(f.Table) {
		j.addRelevantFinding(f)
	}
}

func checkValidateInSameTransaction(s *judgedStatement, table string, c *pg.AlterTableCmd) {
	if _, isNew := s.transaction.notValidConstraints[table+" "+c.GetName()]; isNew && s.transaction.isOpen {
		f := Finding{Table: table, SaferSQL: "-- validate it in a migration of its own"}
		s.addRelevantFinding(f.withMessage("%s is added and validated in one transaction.", truncateName(c.GetName())))
	}
}

func checkSetNotNull(s *judgedStatement, table string, c *pg.AlterTableCmd) {
	if !s.schema.IsProvenNotNull(table, c.GetName()) {
		f := Finding{Table: table, SaferSQL: safersql.NotNull(s.schema.Facts, table, c.GetName())}
		s.addRelevantFinding(f.withMessage("SET NOT NULL on %s reads every row of %s.",
			truncateName(c.GetName()), schema.DisplayName(table)))
	}
}

// checkDroppedForeignKeyLocks reports locks on other tables because a foreign key is dropped or created again. Both tables of a
// foreign key have triggers for it.
func checkDroppedForeignKeyLocks(s *judgedStatement) {
	altered := s.alteredTable()
	if altered == "" && s.Node.GetDropStmt().GetRemoveType() != pg.ObjectType_OBJECT_TABLE {
		return
	}
	change := "is dropped"
	if sqltree.HasAlterCommand(s.Node, pg.AlterTableType_AT_AlterColumnType) {
		change = "is recreated"
	}
	for _, l := range s.locks {
		kind := s.schema.Tables[l.Relation].Kind
		isView := kind == schema.View || kind == schema.MaterialisedView
		if l.Mode != locking.AccessExclusive || l.Relation == altered || isView || !s.mayShareForeignKey(altered, l.Relation) {
			continue
		}
		if s.isTableDropped(l.Relation) || s.schema.IsPartition(altered, l.Relation) || s.isAttachedOrDetached(l.Relation) { // locked for another reason
			continue
		}
		name := schema.DisplayName(l.Relation)
		message := "A foreign key between this table and " + name + " " + change + ", which blocks reads and writes of " + name + " "
		if l.Scan && s.schema.ExistedBeforePlan(l.Relation) {
			s.addRelevantFinding(Finding{Table: l.Relation, Message: message + "while every row is checked."})
		} else {
			s.addBriefLockFinding(Finding{Table: l.Relation, Message: message + "for a moment."})
		}
	}
}

// mayShareForeignKey reports whether there may be a foreign key between two tables. Without one, the other relation, for example a
// view, is locked for another reason.
func (j *judgedStatement) mayShareForeignKey(table, other string) bool {
	t, known := j.schema.Tables[table]
	if !known || slices.Contains(j.schema.ReferencingTables(table), other) {
		return true
	}
	return slices.ContainsFunc(t.Constraints, func(c schema.Constraint) bool { return c.ReferencedTable == other })
}

// isTableDropped reports whether the statement drops the table, its parent or one of its partitions.
func (j *judgedStatement) isTableDropped(key string) bool {
	return slices.ContainsFunc(j.Node.GetDropStmt().GetObjects(), func(o *pg.Node) bool {
		dropped := j.schema.KeyOfNode(o)
		return dropped == key || j.schema.IsPartition(dropped, key) || j.schema.Tables[dropped].Parent == key
	})
}

// isAttachedOrDetached reports whether the statement attaches or detaches the table, or its parent, as a partition.
func (j *judgedStatement) isAttachedOrDetached(key string) bool {
	return slices.ContainsFunc(sqltree.AlterCommands(j.Node), func(c *pg.AlterTableCmd) bool {
		partition := c.GetDef().GetPartitionCmd().GetName()
		table := j.schema.KeyOfRelation(partition)
		return partition != nil && (table == key || j.schema.IsPartition(table, key))
	})
}

func checkAddedDomainConstraint(s *judgedStatement) {
	d := s.Node.GetAlterDomainStmt()
	added := d.GetDef().GetConstraint()
	if added.GetSkipValidation() || added.GetContype() != pg.ConstrType_CONSTR_CHECK {
		return
	}
	domain := s.schema.KeyOfNameParts(sqltree.StringValues(d.GetTypeName()))
	schemaName, name := schema.SplitKey(domain)
	addNotValid := proto.Clone(s.Node).(*pg.Node)
	con := addNotValid.GetAlterDomainStmt().GetDef().GetConstraint()
	con.Conname = cmp.Or(con.Conname, schema.GenerateObjectName(name, nil, "holds"))
	con.SkipValidation = true
	con.InitiallyValid = false
	if schemaName != "public" {
		addNotValid.GetAlterDomainStmt().TypeName = []*pg.Node{pg.MakeStrNode(schemaName), pg.MakeStrNode(name)}
	}
	validate := "ALTER DOMAIN " + safersql.Relation(domain) + " VALIDATE CONSTRAINT " + sqltree.QuoteIdentifier(con.Conname) + ";"
	f := Finding{SaferSQL: safersql.JoinLines(sqltree.Deparse(addNotValid), safersql.InLaterMigration, validate)}
	s.addRelevantFinding(f.withMessage("A CHECK is added to the domain %s and checked in all tables that use it.", schema.DisplayName(domain)))
}

func checkNotNullWithoutDefault(s *judgedStatement, table string, c *pg.AlterTableCmd) {
	d := c.GetDef().GetColumnDef()
	if !sqltree.IsNotNullColumn(d) || sqltree.HasAutomaticValue(d) {
		return
	}
	f := Finding{Table: table, SaferSQL: safersql.AddColumn(s.schema.Facts, table, c)}
	if t := s.schema.TableWithPartitions(table); t.RowCount() > 0 && s.schema.ExistedBeforePlan(table) {
		f.Level = Severe
	} else if t.IsBusy() {
		f.Level = Warning
	}

	if !c.GetMissingOk() && !s.IsConditional && s.hasUnchangedRows(table) {
		f.Level, f.IsConfirmed, f.Why = Severe, true, "The table has rows, so PostgreSQL refuses it."
	}
	s.addRelevantFinding(f.withMessage("The new column %s of %s is NOT NULL and has no default.", truncateName(d.GetColname()), schema.DisplayName(table)))
}

func checkColumnRewrite(s *judgedStatement, table string, c *pg.AlterTableCmd) {
	d := c.GetDef().GetColumnDef()
	if reason := s.schema.NewColumnRewriteReason(d); reason != "" {
		f := Finding{Table: table, SaferSQL: safersql.AddColumn(s.schema.Facts, table, c)}
		s.addRelevantFinding(f.withMessage("The new column %s has %s.", truncateName(d.GetColname()), reason))
	}
}

func checkTypeChangeToSerial(s *judgedStatement, table string, c *pg.AlterTableCmd) {
	to := c.GetDef().GetColumnDef().GetTypeName()
	if !sqltree.IsSerial(to) {
		return
	}
	integerType := map[string]string{"int8": "bigint", "int4": "integer", "int2": "smallint"}[sqltree.SerialTypes[sqltree.UnqualifiedTypeName(to)]]
	name := sqltree.QuoteIdentifier(c.GetName())
	f := Finding{Table: table, SaferSQL: safersql.AlterTable(table, "ALTER COLUMN %s TYPE %s", name, integerType)}
	if old, _ := s.schema.Tables[table].Column(c.GetName()); old.NarrowSequence != "" && integerType == "bigint" {
		f.SaferSQL = safersql.JoinLines(f.SaferSQL, "ALTER SEQUENCE "+safersql.Relation(old.NarrowSequence)+" AS bigint;")
	}
	s.addRelevantFinding(f.withMessage("%[2]s cannot change to %[1]s.", strings.ToUpper(sqltree.UnqualifiedTypeName(to)), truncateName(c.GetName())))
}

// sequenceStart matches the ways in which a file can set the next value of a sequence.
var sequenceStart = lazyregexp.New(`(?i)\b(?:setval|restart|start)\b`)

func findLastSequenceStart(statements []script.Statement) int {
	for i, s := range slices.Backward(statements) {
		if sequenceStart.MatchString(s.Text) {
			return i
		}
	}
	return -1
}

// checkSequenceStart finds a sequence that begins at 1 for a key column that already has values, or gets values from an INSERT.
func checkSequenceStart(s *judgedStatement) {
	checkRestartedSequence(s)
	checkInsertedNumbers(s)
	table, column, sequence := s.findKeyColumnWithNewSequence()
	if insertTable, insertColumn := s.findInsertIntoNewSerial(); insertColumn != "" {
		table, column = insertTable, insertColumn
	}
	if column == "" || s.findLastSequenceStart() >= 0 || !s.markReportedIfNew("numbers", table) {
		return
	}
	sequence = cmp.Or(sequence, "pg_get_serial_sequence("+ops.QuoteLiteral(safersql.Relation(table))+", "+ops.QuoteLiteral(column)+")")
	f := Finding{Table: table, SaferSQL: buildSetvalSQL(sequence, table, column)}
	if s.Node.GetInsertStmt() != nil { // nobody uses the new table yet, and it has few rows
		f.Level = Warning
	}
	s.addRelevantFinding(f.withMessage("The sequence of %s in %s starts at 1, but rows already use these numbers.",
		truncateName(column), schema.DisplayName(table)))
}

// findKeyColumnWithNewSequence finds a unique column with values to which the statement gives a new sequence. The result sequence is a SQL
// string, or empty for an identity column.
func (j *judgedStatement) findKeyColumnWithNewSequence() (table, column, sequence string) {
	table = j.alteredTable()
	t := j.schema.Tables[table]
	for _, c := range sqltree.AlterCommands(j.Node) {
		isUniqueKey := func(i schema.Index) bool { return i.Unique && slices.Contains(i.Columns, c.GetName()) }
		if t.RowCount() == 0 || !slices.ContainsFunc(t.Indexes, isUniqueKey) {
			continue
		}
		if c.GetSubtype() == pg.AlterTableType_AT_AddIdentity {
			column = c.GetName()
		}
		sqltree.Walk(c.GetDef(), func(n *pg.Node) { // nextval('…')
			name := n.GetAConst().GetSval().GetSval()
			key := j.schema.KeyOfNameParts(schema.ParseIdentifiers(strings.ReplaceAll(name, ".", ",")))
			if name != "" && j.schema.IsCreated(key) {
				column, sequence = c.GetName(), ops.QuoteLiteral(name)
			}
		})
	}
	return table, column, sequence
}

// findInsertIntoNewSerial finds a serial or identity column of a table from the same file for which the INSERT gives values.
func (j *judgedStatement) findInsertIntoNewSerial() (table, column string) {
	insert := j.Node.GetInsertStmt()
	key := j.schema.KeyOfRelation(insert.GetRelation())
	if insert == nil || !j.schema.IsCreated(key) {
		return "", ""
	}
	for _, earlier := range j.file.Script.Statements[:j.index] {
		created := earlier.Node.GetCreateStmt()
		if created == nil || j.schema.KeyOfRelation(created.GetRelation()) != key {
			continue
		}
		for _, e := range created.GetTableElts() {
			d := e.GetColumnDef()
			hasSequence := sqltree.IsSerial(d.GetTypeName()) || sqltree.FindConstraint(d, pg.ConstrType_CONSTR_IDENTITY) != nil
			if hasSequence && slices.Contains(targetColumns(insert.GetCols()), d.GetColname()) {
				table, column = key, d.GetColname()
			}
		}
	}
	return table, column
}

func checkTypeRewrite(s *judgedStatement, table string, c *pg.AlterTableCmd) {
	to := c.GetDef().GetColumnDef().GetTypeName()
	if !sqltree.IsSerial(to) && s.schema.PredictTypeChange(table, c).RewritesRows { // the rule serial-is-no-type reports a serial
		s.addRelevantFinding(Finding{Table: table, Message: s.describeTypeChange(table, c) + ".", SaferSQL: safersql.TypeChange(table, c.GetName(), to)})
	}
}

// describeTypeChange returns a sentence about a column's new type, without the full stop.
func (j *judgedStatement) describeTypeChange(table string, c *pg.AlterTableCmd) string {
	to := sqltree.DisplayType(c.GetDef().GetColumnDef().GetTypeName())
	if old, known := j.schema.Tables[table].Column(c.GetName()); known {
		return "The type of " + truncateName(c.GetName()) + " in " + schema.DisplayName(table) + " changes from " + old.Type + " to " + to
	}
	return "The type of " + truncateName(c.GetName()) + " in " + schema.DisplayName(table) + " becomes " + to
}

// checkIndexRebuild finds indexes that PostgreSQL rebuilds for a new type although it need not rewrite the rows.
func checkIndexRebuild(s *judgedStatement, table string, c *pg.AlterTableCmd) {
	change := s.schema.PredictTypeChange(table, c)
	if !change.RewritesRows && len(change.RebuiltIndexes) > 0 {
		f := Finding{Table: table, SaferSQL: safersql.TypeChange(table, c.GetName(), c.GetDef().GetColumnDef().GetTypeName())}
		indexes := truncateText(strings.Join(change.RebuiltIndexes, ", "))
		s.addRelevantFinding(f.withMessage("%s, and PostgreSQL rebuilds %s.", s.describeTypeChange(table, c), indexes))
	}
}

func checkTableRewrite(s *judgedStatement, table string, c *pg.AlterTableCmd) {
	command := map[pg.AlterTableType]string{
		pg.AlterTableType_AT_SetLogged: "SET LOGGED", pg.AlterTableType_AT_SetUnLogged: "SET UNLOGGED",
		pg.AlterTableType_AT_SetTableSpace: "SET TABLESPACE", pg.AlterTableType_AT_SetAccessMethod: "SET ACCESS METHOD",
		pg.AlterTableType_AT_SetExpression: "SET EXPRESSION",
	}[c.GetSubtype()]
	if locking.RewritesTable(s.schema.Facts, table, c) {
		s.addRelevantFinding(Finding{Table: table, Message: command + " rewrites " + schema.DisplayName(table) + "."})
	}
}
