package compare

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/jackc/pgerrcode"
	pg "github.com/pganalyze/pg_query_go/v6"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/review/access"
	"github.com/dbbot/dbbot/ops/migrations/review/lint"
	"github.com/dbbot/dbbot/ops/migrations/review/lint/schema"
	"github.com/dbbot/dbbot/ops/migrations/review/probe"
	"github.com/dbbot/dbbot/ops/pg/catalog"
	"github.com/dbbot/dbbot/ops/pg/sqltree"
)

// Restriction is a change after which PostgreSQL refuses some values. A statement can then be planned and still fail, and
// pg_stat_statements does not record values.
type Restriction struct {
	Object
	Kind   RestrictionKind
	IsUsed bool // a recorded statement names the column, or writes to the table of the constraint

	OnlyWidens bool // by its definition, the new type or constraint accepts all that the old one did
}

type RestrictionKind int

const (
	NewNotNull RestrictionKind = iota
	NewType
	NewEnum // a column that accepted other values
	NewConstraint
)

// restrictionFormats take the name of a column or a constraint.
var restrictionFormats = map[RestrictionKind]string{
	NewNotNull:    "Live code may still write NULL to %v.",
	NewType:       "Values of live code may not fit the new type of %v.",
	NewEnum:       "Live code may send values for %v that the enum lacks. Letter case matters.",
	NewConstraint: "Rows of live code may violate %v.",
}

// DescribeRisk says which values of the application may be refused.
func (r Restriction) DescribeRisk() string { return fmt.Sprintf(restrictionFormats[r.Kind], r.Object) }

func (r Restriction) MayRefuseValues() bool { return !r.OnlyWidens }

// tableUse is a recorded statement that names a table.
type tableUse struct {
	RecordedStatement
	statement int // index in the workload
	deletes   bool
	updates   bool
	inserts   []*pg.InsertStmt
}

func (use tableUse) writes() bool { return use.updates || len(use.inserts) > 0 }

func (use tableUse) needs(privilege string) bool {
	switch privilege {
	case "INSERT":
		return len(use.inserts) > 0
	case probe.CommandReturning: // Supabase's API returns a constant if the client asks for no row
		return slices.ContainsFunc(use.inserts, func(insert *pg.InsertStmt) bool {
			return slices.ContainsFunc(insert.GetReturningList(), func(n *pg.Node) bool { return n.GetResTarget().GetVal().GetColumnRef() != nil })
		})
	case "UPDATE":
		return use.updates
	case "DELETE":
		return use.deletes
	}
	return use.updates || len(use.inserts) == 0 || len(use.inserts[0].GetReturningList()) > 0
}

// compareAcceptedValues adds to the report which values the table refuses after the migration. It stores an error in the
// outcomes of INSERTs that leave out a newly required column.
func (t tablePair) compareAcceptedValues(report *Report, workload Workload, outcomes []outcome) {
	restrictions := append(t.findColumnRestrictions(report), t.findNewConstraints()...)
	var required []catalog.Column
	for _, c := range t.after.Columns {
		if c.IsFilled {
			report.FilledColumns = append(report.FilledColumns, string(t.after.Key)+"."+c.Name)
		} else if c.IsNotNull && !isRequired(t.findColumnBefore(c.Number)) {
			required = append(required, c)
			report.RequiredColumns = append(report.RequiredColumns, Object{t.after.Key, c.Name})
		}
	}
	if len(restrictions)+len(required) == 0 {
		return
	}

	uses := findTableUses(workload, t.before.Key)
	for _, c := range required {
		switch column := t.checkInserts(c, uses, outcomes); {
		case len(column.OmittingIDs) > 0:
			report.OmittedColumns = append(report.OmittedColumns, column)
		case len(column.FillingIDs) > 0:
			report.FilledColumns = append(report.FilledColumns, column.Key)
		}
	}

	for _, r := range restrictions {
		r.IsUsed = slices.ContainsFunc(uses, func(use tableUse) bool {
			isConcerned := r.Kind == NewConstraint || use.mentions(r.Name)
			return isConcerned && (use.writes() || r.Kind == NewType || r.Kind == NewEnum)
		})
		r.OnlyWidens = t.onlyWidens(r)
		report.Restrictions = append(report.Restrictions, r)
	}
}

func (t tablePair) findColumnRestrictions(report *Report) (restrictions []Restriction) {
	for _, old := range t.before.Columns {
		c := t.findColumnAfter(old.Number)
		object := Object{t.after.Key, c.Name}
		lostValues := ops.Subtract(old.EnumValues, c.EnumValues)
		if c.IsNotNull && !old.IsNotNull {
			restrictions = append(restrictions, Restriction{Object: object, Kind: NewNotNull})
		}

		switch {
		case c.Name == "":
		case c.EnumValues != nil && old.EnumValues == nil:
			restrictions = append(restrictions, Restriction{Object: object, Kind: NewEnum})
		case c.EnumValues != nil && len(lostValues) > 0:
			restrictions = append(restrictions, Restriction{Object: object, Kind: NewType})
			if c.TypeOID != old.TypeOID { // otherwise the values have new names
				report.Findings = append(report.Findings, lint.Finding{
					Rule: "enum-replaced", Level: lint.Warning, Table: string(t.after.Key),
					Name:    strings.Trim(old.BareType, `"[]`),
					Message: fmt.Sprintf("%s no longer accepts %s.", object, ops.JoinNames(lostValues, len(lostValues))),
					Why:     "Code that still sends such a value fails.",
				})
			}
		case c.EnumValues == nil && !acceptsOldValues(c, old):
			restrictions = append(restrictions, Restriction{Object: object, Kind: NewType})
		}
	}
	return restrictions
}

// numberTypes each hold all values of those before them.
var numberTypes = []string{"smallint", "integer", "bigint", "numeric"}

func acceptsOldValues(c, old catalog.Column) bool {
	if c.BareType == old.BareType {
		return c.Modifier < 0 || old.Modifier >= 0 && c.Modifier >= old.Modifier
	}

	oldRank := slices.Index(numberTypes, old.BareType)
	isWiderNumber := oldRank >= 0 && slices.Index(numberTypes, c.BareType) > oldRank
	return c.Modifier < 0 && (isWiderNumber || c.BareType == "text" || c.BareType == "character varying")
}

// findNewConstraints omits constraints of new columns, which live code does not write.
func (t tablePair) findNewConstraints() (restrictions []Restriction) {
	add := func(name string, columnNumbers []int) {
		if slices.ContainsFunc(columnNumbers, func(n int) bool { return t.findColumnBefore(n).Name != "" }) {
			restrictions = append(restrictions, Restriction{Object: Object{t.after.Key, name}, Kind: NewConstraint})
		}
	}

	oldChecks, oldKeys := t.before.listChecks(), t.before.listUniqueKeys()
	for _, c := range t.after.listChecks() {
		isSame := func(old catalog.Constraint) bool { return old.OID == c.OID || old.Definition == c.Definition }
		if !slices.ContainsFunc(oldChecks, isSame) {
			add(c.Name, c.ColumnNumbers)
		}
	}
	for _, key := range t.after.listUniqueKeys() {
		impliesKey := func(old uniqueKey) bool { return old.OID == key.OID || key.isImpliedBy(old) }
		if !slices.ContainsFunc(oldKeys, impliesKey) {
			add(key.Name, key.ColumnNumbers)
		}
	}
	return restrictions
}

func findTableUses(workload Workload, table TableKey) (uses []tableUse) {
	_, name := schema.SplitKey(string(table))
	isTable := table.isNamedBy

	for i, statement := range workload.Statements {
		use := tableUse{RecordedStatement: statement, statement: i}
		if !use.mentions(name) {
			continue
		}

		tree := schema.ParseStatement(sqltree.RepairRecordedSyntax(statement.Text))
		sqltree.Walk(tree, func(n *pg.Node) { // PostgreSQL cannot plan a statement with an error either
			if insert := n.GetInsertStmt(); isTable(insert.GetRelation()) {
				use.inserts = append(use.inserts, insert)
				use.updates = use.updates || len(insert.GetOnConflictClause().GetTargetList()) > 0
			}
			updated := cmp.Or(n.GetUpdateStmt().GetRelation(), n.GetMergeStmt().GetRelation())
			use.updates = use.updates || isTable(updated)
			use.deletes = use.deletes || isTable(n.GetDeleteStmt().GetRelation())
		})
		uses = append(uses, use)
	}
	return uses
}

func listLiveUses(workload Workload, table TableKey) (uses []access.Use) {
	for _, use := range findTableUses(workload, table) {
		for _, privilege := range ops.Filter(schema.RowPrivileges, use.needs) {
			uses = append(uses, access.Use{Role: use.Role, Table: string(table), Privilege: privilege})
		}
	}
	return uses
}

// checkInserts finds out which INSERTs give the column a value. The others get an error.
func (t tablePair) checkInserts(c catalog.Column, uses []tableUse, outcomes []outcome) lint.OmittedColumn {
	found := lint.OmittedColumn{Key: string(t.after.Key) + "." + c.Name}
	for _, use := range uses {
		if len(use.inserts) == 0 {
			continue
		}

		if !slices.ContainsFunc(use.inserts, func(insert *pg.InsertStmt) bool { return t.omitsColumn(insert, c) }) {
			found.FillingIDs = append(found.FillingIDs, use.ID)
			continue
		}

		found.OmittingIDs = append(found.OmittingIDs, use.ID)
		if result := &outcomes[use.statement]; result.err == nil {
			column := Object{t.after.Key, c.Name}
			message := fmt.Sprintf("it gives no value for %s, which is now required", column)
			result.err = &ServerError{Code: pgerrcode.NotNullViolation, Message: message, Cause: column}
		}
	}
	return found
}

// omitsColumn also returns true for DEFAULT, which Drizzle sends for each column that the code leaves out.
func (t tablePair) omitsColumn(insert *pg.InsertStmt, c catalog.Column) bool {
	position := slices.IndexFunc(insert.GetCols(), func(n *pg.Node) bool { return n.GetResTarget().GetName() == c.Name })
	if len(insert.GetCols()) == 0 && insert.GetSelectStmt() != nil {
		position = slices.IndexFunc(t.before.Columns, func(old catalog.Column) bool { return old.Name == c.Name })
	}

	return position < 0 || slices.ContainsFunc(insert.GetSelectStmt().GetSelectStmt().GetValuesLists(), func(row *pg.Node) bool {
		values := row.GetList().GetItems()
		return position >= len(values) || values[position].GetSetToDefault() != nil
	})
}

// onlyWidens reports whether the table still accepts all values that it accepted before the change. False means that
// dbbot cannot prove it.
func (t tablePair) onlyWidens(r Restriction) bool {
	switch r.Kind {
	case NewType:
		return slices.ContainsFunc(t.after.Columns, func(c catalog.Column) bool {
			old := t.findColumnBefore(c.Number)
			return c.Name == r.Name && (gainsTimeZone(old, c) || acceptsBaseOfDomain(old, c))
		})
	case NewConstraint:
		oldChecks := t.before.listChecks()
		return slices.ContainsFunc(t.after.listChecks(), func(c catalog.Constraint) bool {
			isImpliedBy := func(old catalog.Constraint) bool { return impliesConstraint(old, c) }
			return c.Name == r.Name && slices.ContainsFunc(oldChecks, isImpliedBy)
		})
	}
	return false
}

func gainsTimeZone(old, c catalog.Column) bool {
	return old.BareType == "timestamp without time zone" && c.BareType == "timestamp with time zone"
}

// acceptsBaseOfDomain reports whether the old type is a domain, and the new one accepts all values of its base type.
func acceptsBaseOfDomain(old, c catalog.Column) bool {
	return old.BaseType != "" && acceptsOldValues(c, catalog.Column{BareType: old.BaseType, Modifier: -1})
}

func impliesConstraint(old, c catalog.Constraint) bool {
	switch {
	case old.Kind != c.Kind:
		return false
	case c.Kind == catalog.ForeignKey:
		return impliesForeignKey(old, c)
	}

	oldCondition := sqltree.ParseExpression(strings.TrimPrefix(old.Definition, "CHECK "))
	condition := sqltree.ParseExpression(strings.TrimPrefix(c.Definition, "CHECK "))
	return c.Kind == catalog.CheckConstraint && oldCondition != nil && impliesCondition(oldCondition, condition)
}

// impliesForeignKey is true for the same key with other actions, unless it now refuses more or is checked earlier.
func impliesForeignKey(old, c catalog.Constraint) bool {
	refusesDeletes := func(key catalog.Constraint) bool {
		return key.OnDelete == "NO ACTION" || key.OnDelete == "RESTRICT"
	}
	isStricter := (refusesDeletes(c) && !refusesDeletes(old)) || (old.IsDeferrable && c.IsDeferred != old.IsDeferred)
	return !isStricter && c.IsDeferrable == old.IsDeferrable && removeActions(old) == removeActions(c)
}

func removeActions(key catalog.Constraint) string {
	definition, _, _ := strings.Cut(key.Definition, " ON UPDATE ")
	definition, _, _ = strings.Cut(definition, " ON DELETE ")
	return definition
}

// impliesCondition reports whether every row that passes the old check passes the new one.
func impliesCondition(old, condition *pg.Node) bool {
	impliesPart := func(part *pg.Node) bool { return impliesCondition(old, part) }
	isImpliedByPart := func(part *pg.Node) bool { return impliesCondition(part, condition) }

	if parts := listOperands(condition, pg.BoolExprType_AND_EXPR); parts != nil {
		return len(ops.Filter(parts, impliesPart)) == len(parts)
	}
	if parts := listOperands(old, pg.BoolExprType_OR_EXPR); parts != nil {
		return len(ops.Filter(parts, isImpliedByPart)) == len(parts)
	}

	return isSameExpression(old, condition) || impliesComparison(old.GetAExpr(), condition.GetAExpr()) ||
		slices.ContainsFunc(listOperands(condition, pg.BoolExprType_OR_EXPR), impliesPart) ||
		slices.ContainsFunc(listOperands(old, pg.BoolExprType_AND_EXPR), isImpliedByPart)
}

func listOperands(n *pg.Node, operator pg.BoolExprType) []*pg.Node {
	if n.GetBoolExpr().GetBoolop() != operator {
		return nil
	}
	return n.GetBoolExpr().GetArgs()
}

// impliesComparison knows longer lists of values, and wider limits for whole numbers.
func impliesComparison(old, e *pg.A_Expr) bool {
	if old == nil || e == nil || !isSameExpression(old.GetLexpr(), e.GetLexpr()) {
		return false
	}

	operator := sqltree.UnqualifiedName(e.GetName())
	if operator != sqltree.UnqualifiedName(old.GetName()) {
		return false
	}

	oldLimit := sqltree.WithoutCast(old.GetRexpr()).GetAConst().GetIval()
	limit := sqltree.WithoutCast(e.GetRexpr()).GetAConst().GetIval()
	hasLimits := oldLimit != nil && limit != nil
	switch operator {
	case "<", "<=":
		return hasLimits && limit.GetIval() >= oldLimit.GetIval()
	case ">", ">=":
		return hasLimits && limit.GetIval() <= oldLimit.GetIval()
	case "=":
		oldValues := listAllowedValues(old)
		values := listAllowedValues(e)
		isLost := func(value string) bool { return value == "" || !slices.Contains(values, value) }
		return len(oldValues) > 0 && !slices.ContainsFunc(oldValues, isLost)
	}
	return false
}

// listAllowedValues takes a comparison with the operator =. PostgreSQL stores IN as = ANY.
func listAllowedValues(e *pg.A_Expr) []string {
	switch e.GetKind() {
	case pg.A_Expr_Kind_AEXPR_OP:
		return []string{sqltree.ExpressionSQL(e.GetRexpr())}
	case pg.A_Expr_Kind_AEXPR_OP_ANY:
		return ops.Map(sqltree.WithoutCast(e.GetRexpr()).GetAArrayExpr().GetElements(), sqltree.ExpressionSQL)
	}
	return nil
}

func isSameExpression(a, b *pg.Node) bool {
	text := sqltree.ExpressionSQL(a)
	return text != "" && text == sqltree.ExpressionSQL(b)
}
