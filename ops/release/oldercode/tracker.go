package oldercode

import (
	"fmt"
	"maps"
	"slices"

	pg "github.com/pganalyze/pg_query_go/v6"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrate"
	"github.com/dbbot/dbbot/ops/review/lint/breaking"
	"github.com/dbbot/dbbot/ops/review/lint/schema"
	"github.com/dbbot/dbbot/ops/sql/sqltree"
)

// tracker follows the parts that steps add and remove. Older code may violate the former, and rely on the latter.
type tracker struct {
	earlier earlierFiles
	step    Step // the present one

	added, removed    []changedPart
	newRelations      map[string]bool
	newColumns        map[column]*newColumn
	replacedRelations map[string]bool // the steps have defined them again
	goneColumns       map[column]bool // older code knows these names
	goneRelations     map[string]changedPart

	steps          []Step // so far
	repairs        []Step
	repairedTypes  []string // columns, as in breaking.Change
	repairedLabels []string // of enums; a repair has renamed them
}

type changedPart struct {
	part
	migration string

	isOfNewColumn bool // it is in the definition of a new column
	isPrecaution  bool // IF EXISTS has dropped a name that no earlier file has

	escapesComparison bool // a review sees neither the columns of a replaced table nor the views that CASCADE drops
}

type column struct{ table, name string }

type newColumn struct{ isRequired, hasDefault bool }

func newTracker(earlier []migrate.Migration) *tracker {
	return &tracker{
		earlier:      earlierFiles{migrations: earlier, rules: map[*migrate.File][]part{}},
		newRelations: map[string]bool{}, goneRelations: map[string]changedPart{},
		newColumns: map[column]*newColumn{}, goneColumns: map[column]bool{}, replacedRelations: map[string]bool{},
	}
}

func (t *tracker) trackStep(step Step) {
	t.step = step
	t.steps = append(t.steps, step)
	if step.IsRepair {
		t.repairs = append(t.repairs, step)
	}

	for _, node := range listStatements(step.File) {
		t.trackStatement(node)
	}
}

func (t *tracker) trackStatement(node *pg.Node) {
	if created := sqltree.CreatedRelation(node); created != nil {
		key, mayExist := formatKey(created), node.GetViewStmt().GetReplace()
		t.trackCreatedRelation(key, mayExist)
		if mayExist && !t.newRelations[key] {
			t.replacedRelations[key] = true
		}
	}

	switch n := node.GetNode().(type) {
	case *pg.Node_IndexStmt:
		t.addPart(newIndexPart(n.IndexStmt))
	case *pg.Node_AlterTableStmt:
		for _, command := range sqltree.AlterCommands(node) {
			t.trackAlterCommand(formatKey(n.AlterTableStmt.GetRelation()), command)
		}
	case *pg.Node_DropStmt:
		for _, object := range n.DropStmt.GetObjects() {
			t.trackDrop(n.DropStmt, object)
		}
	case *pg.Node_RenameStmt:
		t.trackRename(n.RenameStmt)
	case *pg.Node_AlterEnumStmt:
		if t.step.IsRepair {
			t.repairedLabels = append(t.repairedLabels, ops.PrintableName(n.AlterEnumStmt.GetOldVal()))
		}
	}
}

// trackCreatedRelation notes a new table or view. If it replaces a dropped one, it may lack columns.
func (t *tracker) trackCreatedRelation(key string, mayExist bool) {
	dropped, isReplacement := t.goneRelations[key]
	delete(t.goneRelations, key)
	if isReplacement && !dropped.isPrecaution {
		t.removed = append(t.removed, dropped)
		t.replacedRelations[key] = true
	}
	if t.step.IsRepair {
		t.addPart(part{kind: relationColumns, relation: key})
	}
	if isReplacement || !mayExist {
		t.newRelations[key] = true
	}
}

func (t *tracker) isUnknownToOlderCode(relation string) bool {
	return t.newRelations[relation] && !t.replacedRelations[relation]
}

func (t *tracker) trackDrop(drop *pg.DropStmt, object *pg.Node) {
	switch kind := drop.GetRemoveType(); kind {
	case pg.ObjectType_OBJECT_INDEX:
		schemaName, name := schema.SplitKey(schema.Facts{}.KeyOfNode(object))
		t.removePart(part{relation: schema.RelationKey(schemaName, ""), name: name}, drop.GetMissingOk())
	case pg.ObjectType_OBJECT_TABLE, pg.ObjectType_OBJECT_VIEW, pg.ObjectType_OBJECT_MATVIEW:
		key := schema.Facts{}.KeyOfNode(object)
		if t.isUnknownToOlderCode(key) {
			return
		}

		_, name := schema.SplitKey(key)
		isTable := kind == pg.ObjectType_OBJECT_TABLE
		t.goneRelations[key] = changedPart{
			part: part{kind: relationColumns, relation: key}, migration: t.step.Name,
			isPrecaution:      isTable && drop.GetMissingOk() && t.earlier.lacksName(name),
			escapesComparison: isTable || drop.GetBehavior() == pg.DropBehavior_DROP_CASCADE,
		}

		isOfRelation := func(c changedPart) bool { return c.relation == key && c.kind != relationColumns }
		t.added = slices.DeleteFunc(t.added, isOfRelation)
		t.removed = slices.DeleteFunc(t.removed, isOfRelation)
	default:
	}
}

func (t *tracker) trackRename(rename *pg.RenameStmt) {
	key := formatKey(rename.GetRelation())
	switch rename.GetRenameType() {
	case pg.ObjectType_OBJECT_COLUMN: // a new column may now have a name that older code uses
		t.forgetColumn(column{key, rename.GetSubname()})
	case pg.ObjectType_OBJECT_TABLE, pg.ObjectType_OBJECT_VIEW, pg.ObjectType_OBJECT_MATVIEW:
		schemaName, _ := schema.SplitKey(key)
		t.trackCreatedRelation(schema.RelationKey(schemaName, rename.GetNewname()), !t.newRelations[key])
	default:
	}
}

func (t *tracker) forgetColumn(c column) {
	t.goneColumns[c] = t.newColumns[c] == nil
	delete(t.newColumns, c)
}

func (t *tracker) trackAlterCommand(table string, command *pg.AlterTableCmd) {
	name := command.GetName()
	switch command.GetSubtype() {
	case pg.AlterTableType_AT_AddColumn:
		t.trackAddedColumn(table, command.GetDef())
	case pg.AlterTableType_AT_DropColumn:
		t.forgetColumn(column{table, name})
		t.added = slices.DeleteFunc(t.added, func(c changedPart) bool {
			return c.relation == table && slices.Contains(c.columns, name)
		})
	case pg.AlterTableType_AT_AddConstraint:
		t.addConstraint(table, command.GetDef().GetConstraint())
	case pg.AlterTableType_AT_DropConstraint:
		t.removePart(part{relation: table, name: name}, command.GetMissingOk())
	case pg.AlterTableType_AT_SetNotNull, pg.AlterTableType_AT_DropNotNull:
		t.setColumnPart(column{table, name}, notNull, command.GetSubtype() == pg.AlterTableType_AT_SetNotNull)
	case pg.AlterTableType_AT_ColumnDefault, pg.AlterTableType_AT_AddIdentity,
		pg.AlterTableType_AT_DropIdentity, pg.AlterTableType_AT_DropExpression:
		t.setColumnPart(column{table, name}, columnDefault, command.GetDef() != nil && !isNull(command.GetDef()))
	case pg.AlterTableType_AT_AlterColumnType:
		if t.step.IsRepair {
			t.repairedTypes = append(t.repairedTypes, column{table, name}.String())
		}
	default:
	}
}

func isNull(value *pg.Node) bool { return sqltree.WithoutCast(value).GetAConst().GetIsnull() }

func (c column) String() string { return schema.DisplayName(c.table) + "." + ops.PrintableName(c.name) }

func (t *tracker) trackAddedColumn(table string, element *pg.Node) {
	definition := element.GetColumnDef()
	if added := (column{table, definition.GetColname()}); !t.goneColumns[added] {
		t.newColumns[added] = &newColumn{
			isRequired: sqltree.IsNotNullColumn(definition), hasDefault: sqltree.HasAutomaticValue(definition),
		}
	}

	for _, rule := range listElementRules(table, element) {
		if !t.restorePart(rule) {
			t.added = append(t.added, changedPart{part: rule, migration: t.step.Name, isOfNewColumn: true})
		}
	}
}

// addConstraint adds a constraint. A unique one that takes over a new index only renames that index.
func (t *tracker) addConstraint(table string, c *pg.Constraint) {
	rule := newConstraintPart(table, c)
	if i := findPart(t.added, part{relation: table, name: c.GetIndexname()}); i >= 0 && rule.ignoresNull {
		t.added[i].name = rule.name
		return
	}
	t.addPart(rule)
}

func findPart(parts []changedPart, wanted part) int {
	return slices.IndexFunc(parts, func(c changedPart) bool { return wanted.hasSameName(c.part) })
}

// setColumnPart adds or removes a column's NOT NULL or default.
func (t *tracker) setColumnPart(c column, kind partKind, isSet bool) {
	changed := part{kind: kind, relation: c.table, name: c.name, columns: []string{c.name}}
	switch added := t.newColumns[c]; {
	case added != nil && kind == notNull:
		added.isRequired = isSet
	case added != nil:
		added.hasDefault = isSet
	case isSet:
		t.addPart(changed)
	default:
		t.removePart(changed, false)
	}
}

// addPart notes a new part. It omits a default, which may replace an older one, so that a later drop still counts.
func (t *tracker) addPart(p part) {
	if !t.restorePart(p) && (p.isRule() || p.kind == notNull) {
		t.added = append(t.added, changedPart{part: p, migration: t.step.Name})
	}
}

// restorePart forgets the removals that a new part makes up for. It reports whether the part is certainly as before.
func (t *tracker) restorePart(p part) (isAsBefore bool) {
	isAsBefore = slices.ContainsFunc(t.removed, func(old changedPart) bool { return old.hasSameDefinition(p) })
	t.removed = slices.DeleteFunc(t.removed, func(old changedPart) bool {
		isNameEnough := t.step.IsRepair || old.isPrecaution || !old.isRule()
		return old.hasSameDefinition(p) || old.hasSameName(p) && isNameEnough
	})
	return isAsBefore
}

// removePart notes the removal of a part, unless the steps have added it.
func (t *tracker) removePart(p part, mayBeMissing bool) {
	if i := findPart(t.added, p); i >= 0 {
		t.added = slices.Delete(t.added, i, i+1)
		return
	}
	if t.newRelations[p.relation] {
		return
	}

	if p.isRule() {
		p = t.earlier.findRule(p)
	}
	isPrecaution := mayBeMissing && p.kind == unknownRule && t.earlier.lacksName(p.name)
	t.removed = append(t.removed, changedPart{part: p, migration: t.step.Name, isPrecaution: isPrecaution})
}

// isRepaired reports whether a repair has changed a type or an enum's value back. Package breaking sees the rest.
func (t *tracker) isRepaired(change breaking.Change) bool {
	switch change.Kind {
	case breaking.Retyped:
		return slices.Contains(t.repairedTypes, change.Object)
	case breaking.Renamed:
		return change.Table == "" && slices.Contains(t.repairedLabels, change.NewValue)
	default:
		return false
	}
}

func (t *tracker) listBreaks() (breaks []Break) {
	for _, key := range slices.Sorted(maps.Keys(t.replacedRelations)) { // package breaking takes them for new ones
		if gone, isGone := t.goneRelations[key]; isGone {
			breaks = append(breaks, newBreak(breaking.Change{
				Kind: breaking.Dropped, Migration: gone.migration, Table: key, Object: schema.DisplayName(key),
			}))
		}
	}

	for _, removed := range t.removed {
		if sentence := describeRemoval(removed); sentence != "" {
			breaks = append(breaks, Break{
				Migration: removed.migration, Sentence: sentence,
				part: removed.part, isComparable: !removed.escapesComparison,
			})
		}
	}

	for _, added := range ops.Filter(t.added, t.mayRefuseOlderRows) {
		sentence := fmt.Sprintf("This code may write rows to %s that PostgreSQL refuses since %s.",
			schema.DisplayName(added.relation), ops.PrintableName(added.migration))
		breaks = append(breaks, Break{Migration: added.migration, Sentence: sentence, part: added.part})
	}
	return breaks
}

// mayRefuseOlderRows reports whether older code can violate a new part. It leaves a new optional column NULL.
func (t *tracker) mayRefuseOlderRows(added changedPart) bool {
	if added.kind == plainIndex || added.isOfNewColumn || t.newRelations[added.relation] {
		return false
	}

	staysNull := func(name string) bool {
		c := t.newColumns[column{added.relation, name}]
		return c != nil && !c.isRequired && !c.hasDefault
	}
	return !added.ignoresNull || !slices.ContainsFunc(added.columns, staysNull)
}

// describeRemoval says how code may rely on a removed part. It returns "" if code cannot.
func describeRemoval(removed changedPart) string {
	const format = "This code may rely on %s, which %s dropped."
	name, migration := ops.PrintableName(removed.name), ops.PrintableName(removed.migration)

	switch removed.kind {
	case unknownRule:
		return fmt.Sprintf(format, name, migration) + " dbbot cannot tell whether that was a key."
	case uniqueKey, foreignKey:
		return fmt.Sprintf(format, "the key "+name, migration)
	case columnDefault:
		return fmt.Sprintf(format, "the default of "+column{removed.relation, removed.name}.String(), migration)
	case relationColumns:
		return fmt.Sprintf("This code may need other columns of %s, which was replaced in %s.",
			schema.DisplayName(removed.relation), migration)
	default:
		return ""
	}
}
