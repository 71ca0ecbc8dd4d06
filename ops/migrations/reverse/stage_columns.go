package reverse

import (
	"fmt"
	"hash/crc32"
	"slices"
	"strings"

	pg "github.com/pganalyze/pg_query_go/v6"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/lockwait"
	"github.com/dbbot/dbbot/ops/pg/sqltree"
	"github.com/dbbot/dbbot/ops/rows/saved"
)

// A dropped column of a large table is added and filled under another name. It gets its own name last, so that the
// application never reads a missing value. It has its default from the beginning, for the rows added meanwhile.

// returningColumn has the statements of First that add a column, taken apart.
type returningColumn struct {
	saved.Column // NameAfter is the temporary name

	addSQL      string
	declaration string
	defaultSQL  string // or the chosen value; may be empty
	isChosen    bool
	enumKey     string // of its type, if the reverse creates that too
}

// nameTemporaryObject gives the same name in each run of a reverse.
func (s *stagedReverse) nameTemporaryObject(definition ...string) string {
	sum := crc32.ChecksumIEEE([]byte(strings.Join(definition, " ")))
	return saved.NameTemporaryObject(s.original.UndoTable, fmt.Sprintf("%08x", sum))
}

// planColumns leaves a table to the transaction unless all its dropped columns can be filled before.
func (s *stagedReverse) planColumns(t saved.Table) {
	if !s.choices.LargeTables[t.Name] || !t.CanPrefill() || s.castsColumnsOf(t.Name) || s.leavesActions(t) {
		return
	}

	var columns []returningColumn
	for _, c := range t.ListDroppedColumns() {
		column, isPossible := s.describeReturningColumn(t, c)
		if !isPossible {
			return
		}
		columns = append(columns, column)
	}

	prefill := saved.Prefill{Table: t}
	var additions []string
	for i := range columns {
		s.planEnum(&columns[i])
		additions = append(additions, s.planColumn(t, columns[i])...)
		prefill.Columns = append(prefill.Columns, columns[i].Column)
	}

	activity := "returning the values of " + t.Name.Describe()
	s.stages = append(s.stages, stage{activity: activity, statements: additions, locks: lockTables(t.NameAfter)})
	s.planFills(prefill, activity)
	for _, c := range ops.Filter(columns, returningColumn.hasVolatileDefault) {
		s.addBatches(prefill, activity, string(t.NameAfter), prefill.ListDefaultStatements(c.Column))
	}

	s.prefills = append(s.prefills, prefill)
	s.markPrefilled(t.Name)
	s.returned = append(s.returned, prefill.BuildIsReturnedSQL(s.rows))
}

func lockTables(names ...saved.TableName) []lockwait.Lock {
	return ops.Map(names, func(name saved.TableName) lockwait.Lock {
		return lockwait.Lock{Relation: string(name), Mode: "AccessExclusive"}
	})
}

// castsColumnsOf reports whether the reverse may rewrite a table anyway.
func (s *stagedReverse) castsColumnsOf(name saved.TableName) bool {
	return slices.ContainsFunc(s.original.First, func(sql string) bool {
		_, command, isOfTable := strings.Cut(sql, "ALTER TABLE "+string(name)+" ALTER COLUMN ")
		return isOfTable && strings.Contains(command, " TYPE ") && strings.Contains(command, " USING ")
	})
}

// leavesActions reports whether only the transaction could find the rows whose parents are gone.
func (s *stagedReverse) leavesActions(t saved.Table) bool {
	return s.rows.AppliesDeletions && slices.ContainsFunc(t.ListKeysWithActions(), func(key saved.ForeignKey) bool {
		returnsWhole := s.original.After["TABLE "+string(key.ReferencedTable)] == "" &&
			slices.ContainsFunc(s.rows.Tables, func(t saved.Table) bool {
				return t.Name == key.ReferencedTable && t.IsDropped()
			})
		return !returnsWhole && !s.isParentReady(key.ReferencedTable)
	})
}

// describeReturningColumn is false for a column that needs other objects of the reverse, except for a new enum.
func (s *stagedReverse) describeReturningColumn(t saved.Table, c saved.Column) (_ returningColumn, isPossible bool) {
	findRest := func(beginning string) (sql, rest string) {
		sql, _ = ops.Find(s.original.First, func(sql string) bool { return strings.HasPrefix(sql, beginning) })
		return sql, strings.TrimPrefix(sql, beginning)
	}

	column := returningColumn{Column: c}
	alterSQL := "ALTER TABLE " + string(t.Name)
	column.addSQL, column.declaration = findRest(alterSQL + " ADD COLUMN " + c.Name + " ")
	_, column.defaultSQL = findRest(alterSQL + " ALTER COLUMN " + c.Name + " SET DEFAULT ")

	value, isChosen := s.choices.Values[t.Label(c)]
	if column.isChosen = isChosen; isChosen {
		column.defaultSQL = ops.QuoteLiteral(value)
	}
	column.NameAfter = s.nameTemporaryObject(string(t.Name), c.Name, fmt.Sprint(isChosen), value)

	key := "TYPE " + strings.TrimSuffix(c.Type, "[]")
	isCreated := func(sql string) bool { return strings.HasPrefix(sql, "CREATE "+key+" AS ENUM (") }
	if s.original.After[key] == "" && slices.ContainsFunc(s.original.First, isCreated) {
		column.enumKey = key
	}

	needsOthers := len(s.listMentionedKeys(column.declaration+" "+column.defaultSQL, column.enumKey)) > 0
	mayKeepNull := column.hasVolatileDefault() && !c.IsRequired // a saved NULL would look like a newer row
	return column, column.addSQL != "" && !needsOthers && !mayKeepNull
}

// hasVolatileDefault reports whether ADD COLUMN might rewrite the table for the default.
func (r returningColumn) hasVolatileDefault() (isVolatile bool) {
	sqltree.Walk(sqltree.ParseExpression(r.defaultSQL), func(n *pg.Node) {
		name := sqltree.UnqualifiedName(n.GetFuncCall().GetFuncname())
		isVolatile = isVolatile || !slices.Contains([]string{"", "now", "timezone"}, name)
	})
	return isVolatile
}

// planEnum creates the column's enum in dbbot's schema, from where the transaction moves it.
func (s *stagedReverse) planEnum(c *returningColumn) {
	if c.enumKey == "" {
		return
	}

	name := strings.TrimPrefix(c.enumKey, "TYPE ")
	bareName := s.nameTemporaryObject(c.enumKey)
	temporary := saved.Schema + "." + bareName
	c.Type = strings.Replace(c.Type, name, temporary, 1)
	c.declaration = strings.Replace(c.declaration, name, temporary, 1)
	c.defaultSQL = strings.ReplaceAll(c.defaultSQL, "::"+name, "::"+temporary)

	createSQL := s.findCreation(c.enumKey, " AS ENUM (")
	if createSQL == "" { // another column has it too
		return
	}
	sql := buildFallbackSQL(strings.Replace(createSQL, name, temporary, 1), "duplicate_object", "NULL")
	s.stages = append(s.stages, stage{activity: "creating a type", statements: []string{sql}})
	s.temporaryNames = append(s.temporaryNames, bareName)

	parts := sqltree.ParseExpression("NULL::" + name).GetTypeCast().GetTypeName().GetNames()
	schema := sqltree.QuoteIdentifier(parts[0].GetString_().GetSval())
	s.replaceFirst(createSQL,
		"ALTER TYPE "+temporary+" SET SCHEMA "+schema,
		"ALTER TYPE "+schema+"."+bareName+" RENAME TO "+sqltree.QuoteIdentifier(sqltree.UnqualifiedName(parts)))
}

func (s *stagedReverse) replaceFirst(sql string, statements ...string) {
	i := slices.Index(s.final.First, sql)
	s.final.First = slices.Replace(s.final.First, i, i+1, statements...)
}

// planColumn returns the statements that add the temporary column.
func (s *stagedReverse) planColumn(t saved.Table, c returningColumn) []string {
	s.temporaryNames = append(s.temporaryNames, c.NameAfter)
	renames := []string{fmt.Sprintf("ALTER TABLE %s RENAME COLUMN %s TO %s", t.Name, c.NameAfter, c.Name)}
	if c.isChosen {
		renames = append(renames, fmt.Sprintf("ALTER TABLE %s ALTER COLUMN %s DROP DEFAULT", t.Name, c.Name))
	}
	s.replaceFirst(c.addSQL, renames...)

	addSQL := fmt.Sprintf("ALTER TABLE %s ADD COLUMN IF NOT EXISTS %s %s", t.NameAfter, c.NameAfter, c.declaration)
	switch {
	case c.defaultSQL == "":
		return []string{addSQL}
	case c.hasVolatileDefault():
		const defaultSQL = "ALTER TABLE %s ALTER COLUMN %s SET DEFAULT %s"
		return []string{addSQL, fmt.Sprintf(defaultSQL, t.NameAfter, c.NameAfter, c.defaultSQL)}
	}
	return []string{addSQL + " DEFAULT (" + c.defaultSQL + ")"}
}

// planFills keeps the rows recognizable that the application has written, if the transaction looks for such rows. The
// first batches skip them, and only those batches count as dbbot's own.
func (s *stagedReverse) planFills(prefill saved.Prefill, activity string) {
	if isWatchedSQL := s.buildIsWatchedSQL(prefill.Table); isWatchedSQL != "" {
		statements := prefill.ListFillStatements(s.rows, "("+isWatchedSQL+") IS NOT TRUE")
		s.addBatches(prefill, activity, s.original.UndoTable, statements)
		s.stages[len(s.stages)-1].isUnnoticed = true
	}
	s.addBatches(prefill, activity, s.original.UndoTable, prefill.ListFillStatements(s.rows, "true"))
}

// firstLateSetting has the oldest transaction whose writes the backup of the undo may lack. It is empty without one.
const firstLateSetting = "dbbot.first_late_transaction"

// buildIsWatchedSQL returns a condition for the rows t that the transaction names or saves. It may be empty.
func (s *stagedReverse) buildIsWatchedSQL(t saved.Table) string {
	const isLateSQL = "coalesce(pg_catalog.age(t.xmin) <= pg_catalog.age(nullif(pg_catalog.current_setting('" +
		firstLateSetting + "', true), '')::xid), true)"

	r := s.original
	var conditions []string
	for _, a := range ops.Filter(r.Additions, func(a Addition) bool { return a.Table == t.NameAfter }) {
		conditions = append(conditions, a.buildHasValueSQL()+" AND "+isLateSQL)
	}
	hasRules := slices.ContainsFunc(r.Rules, func(rule ChangedRule) bool { return rule.Table == t.NameAfter })
	if hasRules || len(t.Converted) > 0 {
		conditions = append(conditions, r.Snapshot.BuildIsLaterSQL("t"))
	}

	if len(conditions) == 0 {
		return ""
	}
	return s.rows.Transactions.BuildIsOtherSQL("t") + " AND (" + strings.Join(conditions, "\n  OR ") + ")"
}

func (s *stagedReverse) addBatches(prefill saved.Prefill, activity, pagesOf string, statements []string) {
	batches := stage{activity: activity, statements: statements, pagesOf: pagesOf}
	if len(prefill.Table.Triggers) > 0 {
		batches.withTriggers = []saved.TableName{prefill.Table.NameAfter}
	}
	s.stages = append(s.stages, batches)
}
