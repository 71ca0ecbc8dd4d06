package policy

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/dbbot/dbbot/ops"
)

// FindUnclearEnvironments finds environments in the policy that probably have a wrong name: no database is in them, or the
// databases spell them differently.
func (p Policy) FindUnclearEnvironments(databases []ops.Target) (findings []ops.Finding) {
	environments := map[string]bool{}
	for _, d := range databases {
		environments[d.Environment] = true
	}
	knownEnvironments := strings.Join(sortedKeys(environments), ", ")
	for i, e := range p.Entries {
		for _, name := range e.Environments {
			if name == AnyEnvironment || environments[name] {
				continue
			}
			f := ops.Finding{
				Topic: ops.Topic{Title: "policy"}, Severity: ops.Warning,
				Summary: fmt.Sprintf("policy[%d] is for %s, but no database has this environment", i, ops.PrintableName(name)),
				Fix:     ops.Words("Correct or remove the name. The databases are in " + knownEnvironments + "."),
			}
			hasOtherSpelling := slices.ContainsFunc(databases, func(d ops.Target) bool { return strings.EqualFold(d.Environment, name) })
			if hasOtherSpelling {
				f.Summary = fmt.Sprintf("policy[%d] spells %s as %s and still applies to it", i, strings.ToLower(name), ops.PrintableName(name))
				f.Fix = ops.Words("Use the spelling of the databases. If two entries name it, the stricter rules apply.")
			}
			findings = append(findings, f)
		}
	}
	return findings
}

// mergeStrictest returns an entry that allows only what both entries allow.
func mergeStrictest(a, b Entry) Entry {
	merged := a
	merged.Rules = map[ops.Risk]Rule{}
	for risk, rule := range a.Rules {
		if other, isInBoth := b.Rules[risk]; isInBoth {
			merged.Rules[risk] = mergeStrictestRules(rule, other)
		}
	}
	merged.RestoreInto = higherRisk(a.RestoreInto, b.RestoreInto)
	if len(a.Run)+len(b.Run) > 0 {
		isOnlyInA := func(word string) bool { return !slices.Contains(b.Run, word) }
		merged.Run = append(slices.DeleteFunc(slices.Clone(a.Run), isOnlyInA), noStatements)
	}
	return merged
}

// mergeStrictestRules combines two rules for the same risk.
func mergeStrictestRules(a, b Rule) Rule {
	merged := a
	switch {
	case slices.Contains(a.Allow, Everyone):
		merged.Allow = b.Allow
	case !slices.Contains(b.Allow, Everyone):
		isOnlyInA := func(group string) bool { return !slices.Contains(b.Allow, group) }
		merged.Allow = slices.DeleteFunc(slices.Clone(a.Allow), isOnlyInA)
	}
	if a.Approve == nil || b.Approve != nil && b.Approve.Count > a.Approve.Count {
		merged.Approve = b.Approve
	}
	if b.RequireBackup > 0 && (a.RequireBackup == 0 || b.RequireBackup < a.RequireBackup) {
		merged.RequireBackup = b.RequireBackup
	}
	merged.Private = a.Private || b.Private
	merged.Windows = mergeClosedHours(a.Windows, b.Windows)
	merged.RestorePoint = cmp.Or(a.RestorePoint, b.RestorePoint)
	if a.Backup == NoBackup || b.Backup == BeforeMigration {
		merged.Backup = b.Backup
	}
	return merged
}

// mergeClosedHours returns hours that are closed whenever a or b is. Both may be nil.
func mergeClosedHours(a, b *ClosedHours) *ClosedHours {
	if a == nil {
		return b
	}
	return &ClosedHours{Zone: a.Zone, Closed: a.Closed, others: mergeClosedHours(a.others, b)}
}

func higherRisk(a, b ops.Risk) ops.Risk {
	if slices.Index(ops.Risks(), a) > slices.Index(ops.Risks(), b) {
		return a
	}
	return b
}
