package access

import (
	"cmp"
	"slices"
	"strings"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/review/lint/schema"
)

// RowChange says that a role has gained or lost a made-up row in the rehearsal.
type RowChange struct {
	Use
	Function   string // that returns the row, instead of a table
	IsView     bool
	IsStranger bool // the row belongs to somebody else
	IsGain     bool
	IsRefused  bool // a policy refuses the row that the role writes
}

// checkTriedRows reports what the catalogues do not show, such as the effect of a function that a policy calls.
func (r *review) checkTriedRows() {
	for _, change := range r.RowChanges {
		f := r.describeRowChange(change)
		isKnown := slices.ContainsFunc(r.findings, func(known Finding) bool {
			return known.Message == f.Message || known.Table == f.Table && f.Table != "" && known.Severity > ops.OK
		})
		if !isKnown && !r.isExplainedByCatalogues(change) {
			r.addFinding(f, r.findCause(change.Table, func(schema.AccessChange) bool { return true }))
		}
	}
}

// isExplainedByCatalogues reports whether the role gets all rows or none, which checkChangedAccess reports.
func (r *review) isExplainedByCatalogues(change RowChange) bool {
	old, _ := r.before.Find(change.Table)
	now, exists := r.after.Find(change.Table)
	level := r.after.RowAccess(change.Table, now, change.Role, change.Privilege).Level
	return exists && level != schema.SomeRows && level != r.before.RowAccess(change.Table, old, change.Role, change.Privilege).Level
}

// describeRowChange makes most lost rows a note, because a made-up row cannot meet every intended condition.
func (r *review) describeRowChange(change RowChange) Finding {
	who := cmp.Or(map[string]string{"anon": "Visitors", "authenticated": "Signed-in users"}[change.Role], "Users of "+ops.PrintableName(change.Role))
	verb, name := strings.ToLower(change.Privilege), schema.DisplayName(change.Table)
	if change.Function != "" {
		name = ops.PrintableName(change.Function) + "()"
	}
	if change.Function != "" || change.Privilege == "SELECT" {
		verb = "read"
	}

	f := Finding{Table: change.Table, Severity: ops.OK, Why: "dbbot tried it with a made-up row."}
	opening := who + " can no longer " + verb + " their own rows in"
	switch {
	case change.IsGain:
		f.Severity, opening = ops.Warning, who+" can now "+verb+" other users' rows in"
	case change.IsStranger:
		opening = who + " can no longer " + verb + " other users' rows in"
		if change.IsView && (change.Role != "anon" || slices.Contains(r.LiveUses, change.Use)) {
			f.Severity = ops.Warning
		}
	case change.IsRefused && change.Privilege == "UPDATE":
		f.Severity, opening = ops.Warning, "A policy now refuses some updates of users' own rows in"
	case change.Privilege == "SELECT" && slices.Contains(r.LiveUses, change.Use):
		f.Severity = ops.Warning
	}

	f.Plural = NewPlural(opening, f.Why, name)
	return f.withMessage("%s %s.", opening, name)
}
