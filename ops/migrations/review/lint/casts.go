package lint

import (
	"fmt"
	"slices"
	"strings"

	pg "github.com/pganalyze/pg_query_go/v6"

	"github.com/dbbot/dbbot/ops/migrations/review/access"
	"github.com/dbbot/dbbot/ops/migrations/review/lint/safersql"
	"github.com/dbbot/dbbot/ops/migrations/review/lint/schema"
	"github.com/dbbot/dbbot/ops/migrations/rowcheck"
	"github.com/dbbot/dbbot/ops/pg/script"
	"github.com/dbbot/dbbot/ops/pg/sqltree"
)

// Which casts cannot fail, and which run only PostgreSQL's own code. The catalogue says whether a cast keeps the bytes
// or calls a custom function. It does not say whether one of PostgreSQL's own functions can fail.

// floatTypes is sorted like exactNumberTypes.
var floatTypes = []string{schema.SystemSchema + ".float4", schema.SystemSchema + ".float8"}

// acceptsAllValues reports whether a cast cannot fail. It ignores the constraints of a domain.
func (j *judgedStatement) acceptsAllValues(from, to schema.StoredType) bool {
	becomesAnyText := slices.Contains(textTypes, to.Key) && len(to.Modifiers) == 0
	_, keepsBytes := j.schema.BinaryCoercible[from.Key][to.Key]

	switch {
	case j.hasCustomCast(from, to):
		return false
	case to.IsArray:
		return from.IsArray && becomesAnyText
	case from.Key == to.Key:
		return schema.FitsLengthAndPrecision(from, to)
	case isTimestamp(from.Key) && isTimestamp(to.Key):
		return true
	case len(to.Modifiers) > 0:
		return false
	}
	return becomesAnyText || !from.IsArray && (keepsBytes || isWiderNumber(from.Key, to.Key))
}

// onlyWidens reports whether a change of a column's type keeps each value, also in a cast of USING.
// A way through a third type proves nothing: 1 may become the text 1.0.
func (j *judgedStatement) onlyWidens(column schema.Column, changed *pg.ColumnDef) bool {
	types := []*pg.TypeName{changed.GetTypeName()}
	using := changed.GetRawDefault()
	if cast := using.GetTypeCast(); j.schema.TypeKey(cast.GetTypeName()) == j.schema.TypeKey(types[0]) {
		types = append(types, cast.GetTypeName())
		using = cast.GetArg()
	}
	if using != nil && sqltree.UnqualifiedName(using.GetColumnRef().GetFields()) != column.Name {
		return false
	}

	from := j.schema.ResolveColumnType(column)
	if from.IsArray { // the catalogue calls the array of text _text
		from.Key = strings.Replace(from.Key, "._", ".", 1)
	}
	for _, name := range slices.Backward(types) {
		_, to := j.schema.StoredTypes(column, name)
		if from.IsArray != to.IsArray || j.hasCustomCast(from, to) || !isWideningCast(j.schema, from, to) {
			return false
		}
		from = to
	}
	return true
}

// isWideningCast is true if a cast rounds and cuts nothing. It may refuse a number that is too large.
func isWideningCast(state *schema.State, from, to schema.StoredType) bool {
	_, isFromInteger := integerRanges[from.Key]
	_, isToInteger := integerRanges[to.Key]
	_, keepsBytes := state.BinaryCoercible[from.Key][to.Key]
	_, fromName := schema.SplitKey(from.Key)
	_, toName := schema.SplitKey(to.Key)

	switch {
	case to.Key == numericType && len(to.Modifiers) > 0:
		hasFixedScale := isFromInteger || (from.Key == numericType && len(from.Modifiers) > 0)
		return hasFixedScale && schema.NumericScale(from.Modifiers) <= schema.NumericScale(to.Modifiers)
	case len(to.Modifiers) > 0: // those of an interval also name its fields
		return from.Key == to.Key && toName != "interval" && schema.FitsLengthAndPrecision(from, to)
	case toName == "float8":
		return slices.Contains([]string{"int2", "int4", "float4", "float8"}, fromName)
	case toName == "text" || toName == "varchar": // these types lose blanks at their end, or depend on settings
		return !slices.Contains([]string{"bpchar", "float4", "float8", "money"}, fromName)
	}
	return from.Key == to.Key || keepsBytes || (isFromInteger && (isToInteger || to.Key == numericType))
}

func isTimestamp(typeKey string) bool {
	return typeKey == schema.SystemSchema+".timestamp" || typeKey == schema.SystemSchema+".timestamptz"
}

func isWiderNumber(from, to string) bool {
	comesLater := func(types []string) bool {
		return slices.Contains(types, from) && slices.Index(types, to) > slices.Index(types, from)
	}

	_, isInteger := integerRanges[from]
	return comesLater(exactNumberTypes) || comesLater(floatTypes) || isInteger && slices.Contains(floatTypes, to)
}

func isSystemType(typeKey string) bool { return strings.HasPrefix(typeKey, schema.SystemSchema+".") }

func (j *judgedStatement) hasCustomCast(from, to schema.StoredType) bool {
	return j.plan.hasNewCasts || slices.Contains(j.schema.CustomCasts[from.Key], to.Key)
}

// castsWithSystemCode reports whether PostgreSQL's own code converts a column to one of PostgreSQL's types.
func (j *judgedStatement) castsWithSystemCode(column schema.Column, target *pg.TypeName) bool {
	from, to := j.schema.StoredTypes(column, target)
	if column.TypeKey == "" || to.IsArray || !isSystemType(j.schema.TypeKey(target)) || j.hasCustomCast(from, to) {
		return false
	}

	_, keepsBytes := j.schema.BinaryCoercible[from.Key][to.Key]
	_, isEnumOrRange := j.schema.Objects["type "+from.Key]
	return isSystemType(from.Key) || keepsBytes || isEnumOrRange
}

// findCustomValues returns the references to columns of custom types, except those that a cast makes harmless.
func (j *judgedStatement) findCustomValues(query *pg.Node, customColumns []schema.Column) map[*pg.Node]bool {
	values, castTargets := map[*pg.Node]bool{}, map[*pg.Node]*pg.TypeName{}
	sqltree.Walk(query, func(n *pg.Node) { // it visits a cast before its argument
		if cast := n.GetTypeCast(); cast != nil {
			castTargets[cast.GetArg()] = cast.GetTypeName()
		}

		name := sqltree.UnqualifiedName(n.GetColumnRef().GetFields())
		for _, column := range customColumns {
			if column.Name == name && (castTargets[n] == nil || !j.castsWithSystemCode(column, castTargets[n])) {
				values[n] = true
			}
		}
	})
	return values
}

// findOwnColumn returns the column of the written table that a value names.
func (w *writeCheck) findOwnColumn(value *pg.Node) (_ schema.Column, isFound bool) {
	column, isFound := w.table.Column(sqltree.UnqualifiedName(value.GetColumnRef().GetFields()))
	if !isFound || w.schema.RanUnknownCode() || w.Node.GetInsertStmt() != nil {
		return schema.Column{}, false
	}

	_, otherTables := sqltree.SearchCondition(w.Node)
	hasSubquery := containsNode(w.Node, func(n *pg.Node) bool { return n.GetSubLink() != nil })
	return column, len(otherTables) == 0 && !hasSubquery
}

// resolveCopiedType returns the type of a value that is a column of the written table, after casts that cannot fail.
func (w *writeCheck) resolveCopiedType(value *pg.Node) (_ schema.StoredType, isCopy bool) {
	cast := value.GetTypeCast()
	if cast == nil {
		column, isFound := w.findOwnColumn(value)
		return w.schema.ResolveColumnType(column), isFound
	}

	from, isCopy := w.resolveCopiedType(cast.GetArg())
	_, to := w.schema.StoredTypes(schema.Column{}, cast.GetTypeName())
	return to, isCopy && !w.schema.IsConstrainedDomain(cast.GetTypeName()) && w.acceptsAllValues(from, to)
}

// hasTypeOf reports whether a value is a column with the same type. PostgreSQL then checks no constraint of a domain.
func (w *writeCheck) hasTypeOf(value *pg.Node, target schema.Column) bool {
	source, isFound := w.findOwnColumn(value)
	return isFound && source.ResolveTypeKey() == target.ResolveTypeKey() && source.Type == target.Type
}

// alwaysFits reports whether a value is a column whose values the type of the target always accepts.
func (w *writeCheck) alwaysFits(value *pg.Node, target schema.Column) bool {
	from, isCopy := w.resolveCopiedType(value)
	to := w.schema.ResolveColumnType(target)
	return w.hasTypeOf(value, target) || isCopy && isSystemType(to.Key) && w.acceptsAllValues(from, to)
}

// hasFallibleCast reports whether an expression has a cast that the values of a row may make fail.
func (w *writeCheck) hasFallibleCast(expression *pg.Node) bool {
	return containsNode(expression, func(n *pg.Node) bool {
		if len(sqltree.ReferencedColumns(n.GetTypeCast().GetArg())) == 0 {
			return false
		}

		_, isCopy := w.resolveCopiedType(n)
		return !isCopy
	})
}

func containsNode(tree *pg.Node, matches func(*pg.Node) bool) (isFound bool) {
	sqltree.Walk(tree, func(n *pg.Node) { isFound = isFound || matches(n) })
	return isFound
}

// checkLostPrecision asks the database whether a column has values that its new type would round or cut.
func checkLostPrecision(s *judgedStatement, table string, c *pg.AlterTableCmd) {
	column, known := s.schema.Tables[table].Column(c.GetName())
	if !known || column.AddedByPlan {
		return
	}
	condition, loss := describeLostPrecision(s.schema, column, c.GetDef().GetColumnDef())
	if condition == "" {
		return
	}

	query := "SELECT * FROM " + sqltree.TableSQL(schema.SplitKey(table)) + " WHERE " + condition
	if rows, _ := s.countRows(rowcheck.Requirement{OffendingRowsSQL: query, Table: table, IsOptional: true}); rows > 0 {
		f := Finding{Table: table, LosesData: true}
		count := schema.FormatRows(rows)
		if rows >= maxCountedRows {
			count = "at least " + count
		}
		s.addRelevantFinding(f.withMessage("%s, which %s in %s.", s.describeTypeChange(table, c), loss, count))
	}
}

// describeLostPrecision returns the condition for rows that lose a part of their value, or "" if no row can.
func describeLostPrecision(state *schema.State, column schema.Column, changed *pg.ColumnDef) (condition, loss string) {
	from, to := state.StoredTypes(column, changed.GetTypeName())
	isOneOf := func(key string, names ...string) bool {
		name, isBuiltIn := strings.CutPrefix(key, schema.SystemSchema+".")
		return isBuiltIn && slices.Contains(names, name)
	}
	name := sqltree.QuoteIdentifier(column.Name)
	hasFixedScale := isOneOf(to.Key, "int2", "int4", "int8") || (isOneOf(to.Key, "numeric") && len(to.Modifiers) > 0)

	switch {
	case from.IsArray || to.IsArray:
	case isOneOf(from.Key, "timestamp", "timestamptz") && isOneOf(to.Key, "date"):
		return name + "::time <> '00:00'", "drops the time of day"
	case schema.UsingChangesValues(changed.GetRawDefault(), column.Name, changed.GetTypeName()): // as euros to cents
	case from.Key == to.Key && len(from.Modifiers) > 0 &&
		schema.NumericScale(from.Modifiers) <= schema.NumericScale(to.Modifiers):
	case isOneOf(from.Key, "numeric", "float4", "float8") && hasFixedScale:
		scale := schema.NumericScale(to.Modifiers)
		return fmt.Sprintf("%s::numeric <> round(%[1]s::numeric, %d)", name, scale), "rounds values"
	}
	return "", ""
}

// checkNarrowSequence finds serial columns that are widened while their sequence keeps its old end.
func checkNarrowSequence(s *judgedStatement, table string, c *pg.AlterTableCmd) {
	old, _ := s.schema.FindTable(table).Column(c.GetName())
	if old.NarrowSequence == "" || !schema.IsWiderInteger(c.GetDef().GetColumnDef().GetTypeName(), old) {
		return
	}
	isSequenceAltered := slices.ContainsFunc(s.file.Script.Statements, func(other script.Statement) bool {
		a := other.Node.GetAlterSeqStmt()
		setsEnd := script.HasOption(a.GetOptions(), "as") || script.HasOption(a.GetOptions(), "maxvalue")
		return setsEnd && s.schema.KeyOfRelation(a.GetSequence()) == old.NarrowSequence
	})
	if !isSequenceAltered {
		f := Finding{Table: table, Effect: access.ShortSequence}
		f.SaferSQL = "ALTER SEQUENCE " + safersql.Relation(old.NarrowSequence) + " AS bigint;"
		s.addRelevantFinding(f.withMessage("The sequence %s still ends at the limit of the old type of %s.",
			schema.DisplayName(old.NarrowSequence), truncateName(c.GetName())))
	}
}
