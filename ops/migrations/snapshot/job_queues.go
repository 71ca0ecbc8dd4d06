package snapshot

import (
	"cmp"
	"maps"
	"strings"

	"github.com/dbbot/dbbot/ops/pg/catalog/ownership"
)

// IsUpgradeOfJobQueue reports whether a job queue's library may have made a difference of QueueDifferences. That holds
// for the definitions in its schema, but not for who may use them, and not if the whole queue is gone.
func IsUpgradeOfJobQueue(before, after Schema, key string) bool {
	o, exists := after[key]
	if !exists {
		o = before[key]
	}

	versionTable, isOfQueue := ownership.FindJobQueueVersionTable(o.findSchema())
	if !isOfQueue || isOnlyIn(before, after, "table "+versionTable) {
		return false
	}

	switch o.Kind {
	case "owner":
		return false
	case "grants", "policy":
		return followsUpgradedParent(before, after, o)
	}
	return !exists || !o.mayGiveAccess(before[key])
}

// findSchema returns "" for an object outside of schemas, and for the grants and the owner of a schema.
func (o Object) findSchema() string {
	schema, _, isQualified := strings.Cut(cmp.Or(o.Parent, o.Name), ".")
	if !isQualified {
		return ""
	}
	return schema
}

// isOnlyIn reports whether the first schema has the object, and the other one lacks it.
func isOnlyIn(first, other Schema, key string) bool {
	_, isInFirst := first[key]
	_, isInOther := other[key]
	return isInFirst && !isInOther
}

// mayGiveAccess takes the zero value for a created object.
func (o Object) mayGiveAccess(old Object) bool {
	if o.Kind == "view" { // all its properties are about access
		return old.Kind != "" && !maps.Equal(old.Properties, o.Properties)
	}

	isTurnedOff := func(name string) bool { return old.Properties[name] == true && o.Properties[name] != true }
	return o.Properties["security definer"] == true || isTurnedOff("row security") || isTurnedOff("forced row security")
}

// followsUpgradedParent is true for grants and policies that were dropped or renamed with their object, and for the
// default grants of a new function.
func followsUpgradedParent(before, after Schema, o Object) bool {
	_, existed := before[o.Key()]
	_, exists := after[o.Key()]
	switch {
	case existed && exists:
		return false
	case existed:
		return isOnlyIn(before, after, before.FindParentKey(o))
	}

	parent := after.FindParentKey(o)
	if !isOnlyIn(after, before, parent) || !IsUpgradeOfJobQueue(before, after, parent) {
		return false
	}
	return maps.Equal(o.Properties, defaultFunctionGrants) || hasOlderName(before, after, o)
}

// hasOlderName reports whether an equal object was dropped in the same schema, together with its parent.
func hasOlderName(before, after Schema, o Object) bool {
	for _, old := range before {
		isEqual := old.Kind == o.Kind && old.Sum == o.Sum && old.findSchema() == o.findSchema()
		if isEqual && isOnlyIn(before, after, before.FindParentKey(old)) {
			return true
		}
	}
	return false
}
