package compare

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	pg "github.com/pganalyze/pg_query_go/v6"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/review/lint"
	"github.com/dbbot/dbbot/ops/pg/catalog"
	"github.com/dbbot/dbbot/ops/pg/sqltree"
)

// findChangedDefaults returns the defaults that decide which rows a recorded statement finds. Another value is
// usually the purpose of the file, so it is only a note. A test for NULL certainly gets the opposite result.
func (s *Snapshot) findChangedDefaults(after *Snapshot, pair tablePair) (findings []lint.Finding) {
	for _, old := range pair.before.Columns {
		c := pair.findColumnAfter(old.Number)
		if c.DefaultSQL == old.DefaultSQL || c.Name != old.Name || c.IsIdentity || isRequired(c) {
			continue
		}

		oldValue, value := normalizeDefault(old), normalizeDefault(c)
		key := string(pair.after.Key)
		if value == oldValue || !after.isFilteredBy(key, c.Name, "") || !s.isLeftOut(pair, c) {
			continue
		}

		column := Object{pair.after.Key, c.Name}
		f := lint.Finding{
			Rule: lint.DefaultRule, Level: lint.Note, Table: key, Name: c.Name, NeedsJudgement: true,
			Message: fmt.Sprintf("New rows get another value for %s, and live statements filter by it.", column),
			Why:     "They may then find other rows.",
		}
		switch {
		case pair.after.mayFillByTrigger(c):
			f.Message = fmt.Sprintf("A trigger may set %s, so dbbot does not know what new rows get.", column)
			f.Why = "Live statements filter by it."
		case oldValue == nullDefault && after.isFilteredBy(key, c.Name, " IS NULL"):
			f.Level = lint.Warning
			f.Message = fmt.Sprintf("New rows no longer have NULL in %s.", column)
			f.Why = "Live statements that look for NULL there will miss these rows."
		case value == nullDefault && !after.isFilteredBy(key, c.Name, " IS NULL"):
			f.Level = lint.Warning
			f.Message = fmt.Sprintf("New rows get NULL in %s, because a live INSERT leaves it out.", column)
			f.Why = "Live statements that filter by it may miss these rows."
		}
		findings = append(findings, f)
	}
	return findings
}

// mayFillByTrigger is also true if a trigger gets the column's name as an argument.
func (t table) mayFillByTrigger(c catalog.Column) bool {
	getsName := func(trigger catalog.Trigger) bool {
		events, arguments, _ := strings.Cut(trigger.Definition, " EXECUTE FUNCTION ")
		firesBeforeInsert := trigger.IsEnabled && strings.Contains(events, " BEFORE INSERT ")
		return firesBeforeInsert && strings.Contains(arguments, ops.QuoteLiteral(c.Name))
	}
	return c.IsSetByTrigger || slices.ContainsFunc(t.Triggers, getsName)
}

const nullDefault = "NULL"

// keyFunctions return a new key on each call. They belong to PostgreSQL, uuid-ossp and pg_uuidv7.
var keyFunctions = []string{
	"nextval", "gen_random_uuid", "uuidv4", "uuidv7",
	"uuid_generate_v1", "uuid_generate_v1mc", "uuid_generate_v4", "uuid_generate_v7",
}

// normalizeDefault returns the same text for defaults that give the same kind of value.
func normalizeDefault(c catalog.Column) string {
	value := sqltree.WithoutCast(sqltree.ParseExpression(cmp.Or(c.DefaultSQL, nullDefault)))
	function := sqltree.UnqualifiedName(value.GetFuncCall().GetFuncname())

	switch {
	case value == nil:
		return c.DefaultSQL
	case sqltree.IsPresentTime(value):
		return "the present time"
	case c.IsIdentity, slices.Contains(keyFunctions, function):
		return "a new key"
	}
	return sqltree.ExpressionSQL(value)
}

// isFilteredBy reports whether a condition in a plan has the column, followed by the suffix. That includes the
// conditions of views and policies.
func (s *Snapshot) isFilteredBy(table, column, suffix string) bool {
	usesColumn := func(read scan) bool {
		conditions := read.filter + " " + read.indexCondition + " " + s.findIndex(read).Condition
		return read.hasColumn(conditions, column, suffix)
	}
	return slices.ContainsFunc(s.statements, func(o outcome) bool {
		return slices.ContainsFunc(s.filterScans(o.scans, table), usesColumn)
	})
}

// isLeftOut reports whether an INSERT of the application relies on the default.
func (s *Snapshot) isLeftOut(pair tablePair, c catalog.Column) bool {
	omitsColumn := func(insert *pg.InsertStmt) bool { return pair.omitsColumn(insert, c) }

	return slices.ContainsFunc(findTableUses(s.application.Workload, pair.before.Key), func(use tableUse) bool {
		return use.IsRepeated() && slices.ContainsFunc(use.inserts, omitsColumn)
	})
}
