package oldercode

import (
	"fmt"
	"slices"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/migrations/review/lint/breaking"
	"github.com/dbbot/dbbot/ops/migrations/review/lint/schema"
	"github.com/dbbot/dbbot/ops/pg/effects"
)

// tracker follows the parts that steps add and remove. Older code may violate the former, and rely on the latter.
type tracker struct {
	earlier earlierFiles
	names   *breaking.Tracker
	step    Step // the present one

	added, removed []changedPart
	goneRelations  map[string]changedPart

	steps   []Step           // so far
	repairs []effects.Effect // of those among them that are repairs
}

type changedPart struct {
	part
	migration string

	isOfNewObject bool // it is on a new table, or in the definition of a new column
	isPrecaution  bool // IF EXISTS has dropped a name that no earlier file has

	escapesComparison bool // a review sees neither the columns of a replaced table nor the views that CASCADE drops
}

func newTracker(earlier []planner.Migration) *tracker {
	t := &tracker{
		earlier:       earlierFiles{migrations: earlier, effects: map[*planner.File][]effects.Effect{}},
		names:         breaking.NewTracker(nil),
		goneRelations: map[string]changedPart{},
	}
	t.names.HasExisted = func(drop effects.Effect) bool {
		return drop.Object != effects.Table || !t.earlier.lacksName(drop.Table.GetRelname())
	}
	return t
}

func (t *tracker) trackStep(step Step) (isRead bool) {
	found, isRead := breaking.AppliedFile{Name: step.Name, SQL: step.File.SQL}.ReadEffects()
	t.step = step
	t.steps = append(t.steps, step)
	if step.IsRepair {
		t.repairs = append(t.repairs, found...)
	}

	for _, e := range found {
		t.names.Track(e)
		t.trackEffect(e)
	}
	return isRead
}

func (t *tracker) trackEffect(e effects.Effect) {
	table := e.TableKey()
	switch {
	case e.IsOfRelation() && e.Is(effects.Create, effects.Rename):
		t.trackNewRelation(e.NewTableKey())
	case e.IsOfRelation() && e.Is(effects.Drop):
		t.trackDroppedRelation(e)
	case e.IsOfIndexOrConstraint() && e.Is(effects.Create):
		t.addRule(e)
	case e.IsOfIndexOrConstraint() && e.Is(effects.Drop):
		t.removePart(part{relation: table, name: e.Name}, e.IsOptional)
	case e.Object == effects.Column && e.Is(effects.Drop):
		t.added = slices.DeleteFunc(t.added, func(c changedPart) bool {
			return c.relation == table && slices.Contains(c.columns, e.Name)
		})
	case e.Is(effects.SetNotNull, effects.DropNotNull):
		t.setColumnPart(e, notNull, e.Is(effects.SetNotNull))
	case e.Is(effects.SetDefault, effects.DropDefault):
		t.setColumnPart(e, columnDefault, e.Is(effects.SetDefault))
	}
}

// trackNewRelation notes that a table or view has got a name. If it replaces a dropped one, it may lack columns.
func (t *tracker) trackNewRelation(key string) {
	if dropped, isGone := t.goneRelations[key]; isGone && t.isReplaced(key) {
		t.removed = append(t.removed, dropped)
	}
	delete(t.goneRelations, key)
	if t.step.IsRepair {
		t.restorePart(part{kind: relationColumns, relation: key})
	}
}

func (t *tracker) trackDroppedRelation(drop effects.Effect) {
	key := drop.TableKey()
	t.goneRelations[key] = changedPart{
		part:              part{kind: relationColumns, relation: key},
		migration:         t.step.Name,
		escapesComparison: drop.Object == effects.Table || drop.Cascades,
	}

	isOfRelation := func(c changedPart) bool { return c.relation == key && c.kind != relationColumns }
	t.added = slices.DeleteFunc(t.added, isOfRelation)
	t.removed = slices.DeleteFunc(t.removed, isOfRelation)
}

// isReplaced reports whether the steps have dropped the relation that older code knows by this key.
func (t *tracker) isReplaced(key string) bool {
	old := t.names.Tables.FindOld(key)
	return old != nil && old.IsDropped
}

func (t *tracker) isNewRelation(key string) bool {
	relation := t.names.Tables.Find(key)
	return relation != nil && relation.OldName == ""
}

func (t *tracker) isUnknownToOlderCode(key string) bool {
	isCreated := func(h *effects.History) bool { return h.OldName == "" && h.Name == key }
	return slices.ContainsFunc(t.names.Tables, isCreated) && !t.isReplaced(key)
}

// findNewColumn returns nil if older code may know the name.
func (t *tracker) findNewColumn(key, name string) *effects.History {
	table := t.names.Tables.Find(key)
	if table == nil || table.Columns.FindOld(name) != nil {
		return nil
	}
	column, _ := ops.Find(table.Columns, func(c *effects.History) bool { return c.OldName == "" && c.Name == name })
	return column
}

func formatColumn(table, name string) string {
	return schema.DisplayName(table) + "." + ops.PrintableName(name)
}

// addRule adds an index or a constraint. A unique constraint that takes over a new index only renames that index.
func (t *tracker) addRule(e effects.Effect) {
	rule, _ := newRule(e)
	index := part{relation: rule.relation, name: e.Node.GetConstraint().GetIndexname()}
	if i := findPart(t.added, index); i >= 0 && rule.ignoresNull {
		t.added[i].name = rule.name
		return
	}
	t.addPart(rule, e.IsInline)
}

func findPart(parts []changedPart, wanted part) int {
	return slices.IndexFunc(parts, func(c changedPart) bool { return wanted.hasSameName(c.part) })
}

// setColumnPart adds or removes the NOT NULL or the default of a column that older code knows.
func (t *tracker) setColumnPart(e effects.Effect, kind partKind, isSet bool) {
	changed := part{kind: kind, relation: e.TableKey(), name: e.Name, columns: []string{e.Name}}
	switch {
	case t.findNewColumn(changed.relation, e.Name) != nil:
	case isSet:
		t.addPart(changed, false)
	default:
		t.removePart(changed, false)
	}
}

// addPart notes a new part. It omits a default, which may replace an older one, so that a later drop still counts.
func (t *tracker) addPart(p part, isInline bool) {
	if !t.restorePart(p) && p.kind != columnDefault {
		isOfNewObject := isInline || t.isNewRelation(p.relation)
		t.added = append(t.added, changedPart{part: p, migration: t.step.Name, isOfNewObject: isOfNewObject})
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
	if t.isNewRelation(p.relation) {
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
	return slices.ContainsFunc(t.repairs, func(e effects.Effect) bool {
		if e.Object == effects.EnumValue && e.Is(effects.Rename) {
			return change.Kind == breaking.Renamed && change.Table == "" && change.NewValue == ops.PrintableName(e.Name)
		}
		isSameColumn := change.Object == formatColumn(e.TableKey(), e.Name)
		return change.Kind == breaking.Retyped && e.Is(effects.Retype) && isSameColumn
	})
}

func (t *tracker) listBreaks() (breaks []Break) {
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
	if added.kind == plainIndex || added.isOfNewObject {
		return false
	}

	staysNull := func(name string) bool {
		c := t.findNewColumn(added.relation, name)
		return c != nil && !c.IsRequired && !c.HasDefault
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
		return fmt.Sprintf(format, "the default of "+formatColumn(removed.relation, removed.name), migration)
	case relationColumns:
		return fmt.Sprintf("This code may need other columns of %s, which was replaced in %s.",
			schema.DisplayName(removed.relation), migration)
	default:
		return ""
	}
}
