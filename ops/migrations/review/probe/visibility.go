package probe

import (
	"slices"

	"github.com/jackc/pgerrcode"

	"github.com/dbbot/dbbot/ops/migrations/review/access"
	"github.com/dbbot/dbbot/ops/pg/catalog"
)

// ListRowChanges returns who gains or loses the made-up row of a relation or function that existed before the migration.
func (e *Examination) ListRowChanges(before *Examination) (changes []access.RowChange) {
	for _, s := range e.subjects {
		if s.isBody || s.Role == e.options.OwnerRole || before.results[s] == nil {
			continue
		}

		for _, r := range e.results[s] {
			old := before.findResult(s, r)
			if r.Variant == "times" && old.Command == "" { // the column is new
				old = before.findResult(s, result{Command: "UPDATE"})
			}

			isRefused := r.Code == pgerrcode.InsufficientPrivilege && !r.FailsInPlan && r.findFunctionName() == ""
			isGain := s.IsStranger && r.reachesRow() && !old.reachesRow() && before.wasPrivate(s, r)
			isLoss := old.reachesRow() && (isRefused || r.hasWorked() && r.RowCount == 0)
			if r.Variant != "" && r.Variant != "times" || !isGain && !isLoss || !e.canCompareRows(before, s) {
				continue
			}

			changes = append(changes, access.RowChange{
				Use:      access.Use{Role: s.Role, Table: s.table, Privilege: r.Command},
				Function: e.findFunction(s.signature).Name, IsView: e.findRelation(s.table).Kind == catalog.View,
				IsStranger: s.IsStranger, IsGain: isGain, IsRefused: isRefused,
			})
		}
	}
	return slices.Compact(changes)
}

// wasPrivate reports whether the statement reached the row for its user, and not for a stranger who had signed in.
func (e *Examination) wasPrivate(s subject, statement result) bool {
	user, stranger := s, s
	if s.Role == "anon" {
		stranger.Role = "authenticated"
	}
	user.Caller = Caller{Role: stranger.Role}
	return statement.Command != "INSERT" && e.findResult(user, statement).reachesRow() && !e.findResult(stranger, statement).reachesRow()
}

// reachesRow includes a statement that the policies allow and a constraint refuses.
func (r result) reachesRow() bool {
	return r.RowCount > 0 || r.Command != CommandCall && pgerrcode.IsIntegrityConstraintViolation(r.Code)
}

func (e *Examination) hasRow(table string) bool {
	return slices.Contains(e.filledTables, e.findRelation(table).OID)
}

// canCompareRows reports whether there was a made-up row to find at both moments. For a view or a function, the owner must
// have found one.
func (e *Examination) canCompareRows(before *Examination, s subject) bool {
	s.Caller = Caller{Role: e.options.OwnerRole}
	isTable := s.signature == "" && e.findRelation(s.table).Kind != catalog.View
	if isTable || e.options.HasRealRows {
		return before.hasRow(s.table) && e.hasRow(s.table)
	}
	return slices.ContainsFunc(before.results[s], result.reachesRow) && slices.ContainsFunc(e.results[s], result.reachesRow)
}
