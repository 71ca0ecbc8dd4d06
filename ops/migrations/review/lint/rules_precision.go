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
		f, count := Finding{Table: table, LosesData: true}, schema.FormatRows(rows)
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
	hasFixedScale := isOneOf(to.Key, "int2", "int4", "int8") || isOneOf(to.Key, "numeric") && len(to.Modifiers) > 0

	switch {
	case from.IsArray || to.IsArray:
	case isOneOf(from.Key, "timestamp", "timestamptz") && isOneOf(to.Key, "date"):
		return name + "::time <> '00:00'", "drops the time of day"
	case schema.UsingChangesValues(changed.GetRawDefault(), column.Name, changed.GetTypeName()): // for example euros to cents
	case from.Key == to.Key && len(from.Modifiers) > 0 && schema.NumericScale(from.Modifiers) <= schema.NumericScale(to.Modifiers):
	case isOneOf(from.Key, "numeric", "float4", "float8") && hasFixedScale:
		return fmt.Sprintf("%s::numeric <> round(%[1]s::numeric, %d)", name, schema.NumericScale(to.Modifiers)), "rounds values"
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
