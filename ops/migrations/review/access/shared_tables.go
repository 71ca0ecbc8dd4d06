package access

import (
	"slices"

	"github.com/dbbot/dbbot/ops/migrations/review/lint/schema"
)

// minSharedTables keeps one or two open tables, which may be mistakes, from counting as the design of an application.
const minSharedTables = 3

// isSharedLikeOtherTables recognises an application for one team, whose signed-in users can change all rows of most
// tables. Another such table is expected there, unless its rows have an owner or look private.
func (r *review) isSharedLikeOtherTables(o changedObject, role string) bool {
	knowsAllTables := r.Before.Tables != nil
	columns := r.addedColumns[o.Key]
	if !knowsAllTables || !o.IsNew || role != "authenticated" || len(columns) == 0 {
		return false
	}

	isAboutUser := func(c column) bool { return c.name == "user_id" || c.name == "owner_id" || c.name == "role" }
	if slices.ContainsFunc(columns, isAboutUser) || len(listPrivateColumns(o.Key, columns)) > 0 {
		return false
	}

	home, _ := schema.SplitKey(o.Key)
	tableCount, sharedCount := 0, 0
	for _, key := range r.before.ListKeys(home + ".") {
		table, _ := r.before.Find(key)
		if !table.HasRowSecurity {
			continue
		}

		tableCount++
		if r.before.RowAccess(key, table, role, "UPDATE").Level == schema.AllRows {
			sharedCount++
		}
	}
	return sharedCount >= minSharedTables && 2*sharedCount > tableCount
}
