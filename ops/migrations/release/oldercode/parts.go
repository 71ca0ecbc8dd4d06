package oldercode

import (
	"bytes"
	"fmt"
	"slices"

	pg "github.com/pganalyze/pg_query_go/v6"

	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/migrations/review/lint/breaking"
	"github.com/dbbot/dbbot/ops/migrations/review/lint/schema"
	"github.com/dbbot/dbbot/ops/pg/effects"
	"github.com/dbbot/dbbot/ops/pg/sqltree"
)

// part is something in a schema that code relies on or must obey, without naming it.
type part struct {
	kind     partKind
	relation string // its key, such as "public.orders"; for an unknown index, only the schema is right
	name     string // of the index, the constraint or the column

	columns     []string
	definition  string // equal for parts that accept the same rows; empty if unknown
	ignoresNull bool   // it accepts every row with NULL in one of its columns
}

type partKind int

const (
	unknownRule partKind = iota // an index or a constraint that no file defines
	uniqueKey                   // also an exclusion constraint
	foreignKey
	checkConstraint
	plainIndex

	notNull
	columnDefault
	relationColumns // the columns of a table or view
)

// isRule reports whether the part is an index or a constraint.
func (p part) isRule() bool { return p.kind <= plainIndex }

// hasSameName reports whether a statement that names p means other. DROP INDEX names no table.
func (p part) hasSameName(other part) bool {
	schemaName, table := schema.SplitKey(p.relation)
	otherSchema, _ := schema.SplitKey(other.relation)
	isSamePlace := p.relation == other.relation || table == "" && schemaName == otherSchema
	isSameKind := p.kind == other.kind || p.isRule() && other.isRule()
	return isSamePlace && isSameKind && p.name == other.name
}

func (p part) hasSameDefinition(other part) bool {
	return p.definition != "" && p.definition == other.definition && p.relation == other.relation
}

func formatKey(relation *pg.RangeVar) string { return schema.Facts{}.KeyOfRelation(relation) }

func defineUniqueKey(columns []string, ignoresNull, isDeferrable bool) string {
	return fmt.Sprintf("unique %q %t %t", slices.Sorted(slices.Values(columns)), ignoresNull, isDeferrable)
}

func newIndexPart(statement *pg.IndexStmt) part {
	table := formatKey(statement.GetRelation())
	index := schema.NewIndex(table, statement)
	p := part{kind: plainIndex, relation: table, name: index.Name, columns: index.Columns}
	if !index.Unique {
		return p
	}

	p.kind = uniqueKey
	p.ignoresNull = !statement.GetNullsNotDistinct()
	if !index.Partial && !slices.Contains(index.Columns, "") {
		p.definition = defineUniqueKey(p.columns, p.ignoresNull, false)
	}
	return p
}

func newConstraintPart(table string, c *pg.Constraint) part {
	p := part{kind: uniqueKey, relation: table, name: schema.ConstraintName(table, c)}
	switch c.GetContype() {
	case pg.ConstrType_CONSTR_UNIQUE, pg.ConstrType_CONSTR_PRIMARY:
		p.columns = sqltree.StringValues(c.GetKeys())
		p.ignoresNull = c.GetContype() == pg.ConstrType_CONSTR_UNIQUE && !c.GetNullsNotDistinct()
		if len(p.columns) > 0 {
			p.definition = defineUniqueKey(p.columns, p.ignoresNull, c.GetDeferrable())
		}
	case pg.ConstrType_CONSTR_FOREIGN:
		const matchFull = "f"
		p.kind = foreignKey
		p.columns = sqltree.StringValues(c.GetFkAttrs())
		p.ignoresNull = len(p.columns) == 1 || c.GetFkMatchtype() != matchFull
		p.definition = fmt.Sprintln(p.columns, formatKey(c.GetPktable()), sqltree.StringValues(c.GetPkAttrs()),
			c.GetFkMatchtype(), c.GetFkDelAction(), c.GetFkUpdAction(), c.GetDeferrable(), c.GetInitdeferred())
	case pg.ConstrType_CONSTR_CHECK:
		p.kind = checkConstraint
		p.columns = sqltree.ReferencedColumns(c.GetRawExpr())
	default:
	}
	return p
}

// newRule returns the index or the constraint that an effect defines. After a rename, older definitions of the new name
// no longer count.
func newRule(e effects.Effect) (_ part, isDefined bool) {
	switch {
	case e.Is(effects.Create) && e.Object == effects.Index:
		return newIndexPart(e.Node.GetIndexStmt()), true
	case e.Is(effects.Create) && e.Object == effects.Constraint:
		return newConstraintPart(e.TableKey(), e.Node.GetConstraint()), true
	}
	return part{relation: e.TableKey(), name: e.NewName}, e.Is(effects.Rename)
}

func listEffects(file *planner.File) []effects.Effect {
	found, _ := breaking.AppliedFile{SQL: file.SQL}.ReadEffects()
	return found
}

// earlierFiles tells what existed before the steps. It parses only the files that have a wanted name, each once.
type earlierFiles struct {
	migrations []planner.Migration
	effects    map[*planner.File][]effects.Effect
}

// listFilesWith returns the files whose text has one of the names, the newest first.
func (e earlierFiles) listFilesWith(names ...string) (files []*planner.File) {
	for _, m := range slices.Backward(e.migrations) {
		isInFile := func(name string) bool { return name != "" && bytes.Contains(m.Up.SQL, []byte(name)) }
		if m.Up != nil && slices.ContainsFunc(names, isInFile) {
			files = append(files, m.Up)
		}
	}
	return files
}

// findRule returns the last definition of an index or a constraint, or else wanted itself.
func (e earlierFiles) findRule(wanted part) part {
	_, table := schema.SplitKey(wanted.relation)
	for _, file := range e.listFilesWith(wanted.name, table) {
		if _, isParsed := e.effects[file]; !isParsed {
			e.effects[file] = listEffects(file)
		}

		for _, effect := range slices.Backward(e.effects[file]) {
			if rule, isDefined := newRule(effect); isDefined && wanted.hasSameName(rule) {
				return rule
			}
		}
	}
	return wanted
}

// lacksName reports whether the files are known, and none of them has a name.
func (e earlierFiles) lacksName(name string) bool {
	return len(e.migrations) > 0 && len(e.listFilesWith(name)) == 0
}
