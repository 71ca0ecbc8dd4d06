package oldercode

import (
	"slices"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/review/lint/schema"
	"github.com/dbbot/dbbot/ops/pg/effects"
)

// isRepairedBy reports whether an effect defines the harm's object again. It is false if the object is unknown, because
// dbbot then cannot tell.
func (h Harm) isRepairedBy(e effects.Effect) bool {
	switch rule, isRule := newRule(e); {
	case isRule:
		return rule.relation == h.Table && rule.name == h.Name
	case e.ChangesFunction():
		return e.Is(effects.Create) && h.Table == "" && h.Name == e.Name
	case e.Object == effects.Column:
		isDefinition := e.Is(effects.Create, effects.Retype, effects.SetDefault, effects.DropDefault)
		return (isDefinition || e.Is(effects.DropNotNull)) && e.TableKey() == h.Table && e.Name == h.Name
	}
	return e.Is(effects.Create) && e.IsOfRelation() && e.TableKey() == h.Table
}

// isChangedAfter reports whether a later step changes the failing code again: the harm's function or, if the review
// has named none, a function of the harmful step or the policies, triggers or privileges of the harm's table.
func (h Harm) isChangedAfter(harmful Step, steps []Step) bool {
	position := slices.Index(steps, harmful)
	if position < 0 {
		return false
	}

	_, table := schema.SplitKey(h.Table)
	own := ops.Filter(listEffects(harmful.File), effects.Effect.ChangesFunction)
	isFailingCode := func(e effects.Effect) bool {
		isSameFunction := func(other effects.Effect) bool { return other.Name == e.Name }
		switch {
		case e.ChangesFunction():
			return e.Name == h.Name || (h.Name == "" && slices.ContainsFunc(own, isSameFunction))
		case e.ChangesTableRules():
			return h.Name == "" && e.Table.GetRelname() == table
		default:
			isOfTable := e.IsOfRelation() && e.Table.GetRelname() == table
			return isOfTable && e.Is(effects.Create, effects.Drop, effects.Rename)
		}
	}

	changesFailingCode := func(later Step) bool { return slices.ContainsFunc(listEffects(later.File), isFailingCode) }
	return slices.ContainsFunc(steps[position+1:], changesFailingCode)
}
