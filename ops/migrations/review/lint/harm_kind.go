package lint

import (
	"slices"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/review/access"
)

// HarmKind says what goes wrong. Each rule declares one. People read equally severe harms in this order.
type HarmKind int

// The kinds of harm.
const (
	Fails           HarmKind = iota + 1 // PostgreSQL refuses the file
	LosesData                           // rows or values are gone afterwards
	BreaksQueries                       // old and new code fails, for example in a policy or a trigger
	BreaksOlderCode                     // code from before the file fails, so its revert waits
	ChangesAccess
	OtherHarm
	Blocks // sessions wait for the file, or the file waits for one
)

// findRule returns the declaration of a rule. Those of package access have only their name and their kind.
func findRule(name string) (_ rule, isFound bool) {
	if slices.Contains(access.RuleNames(), name) {
		return rule{name: name, harm: ChangesAccess}, true
	}
	return ops.Find(slices.Concat(rules, rehearsalRules), func(r rule) bool { return r.name == name })
}

// HarmKind returns the kind of the finding's rule, unless the facts of this finding show a worse or a milder harm.
func (f Finding) HarmKind() HarmKind {
	declared, _ := findRule(f.Rule)
	switch {
	case f.LosesData:
		return LosesData
	case f.PredictsRefusal():
		return Fails
	case declared.harm == BreaksQueries, declared.harm == BreaksOlderCode, declared.harm == Blocks:
		return declared.harm
	case declared.harm == Fails && !slices.Contains(refusalRules, f.Rule):
		return Fails
	case declared.harm == ChangesAccess && f.AllowReason == "" && f.Level != Note:
		return ChangesAccess
	case f.IsAboutLock:
		return Blocks
	}
	return OtherHarm
}
