package toolhistory

import "slices"

// Event is a change between two readings of one live database.
type Event struct {
	Tool      string
	Direction Direction // empty if the table was replaced
	// IsReplaced means that the table was dropped, and perhaps created again, as by a reset or a restore.
	IsReplaced bool
}

// ListEventsSince is CompareWith for two readings of the same database, which need no names. It also notices
// that rows or the table were written again, such as the end of a migration whose row came first.
func (s State) ListEventsSince(earlier State) (events []Event) {
	directions := map[string]Direction{}
	for _, change := range s.CompareWith(earlier).Changes {
		directions[change.Table] = change.Direction
	}

	isComplete := max(len(earlier.Tables), len(s.Tables)) <= MaxTables
	for _, old := range earlier.Tables {
		table, exists := s.FindTable(old.Name)
		switch {
		case !exists && !isComplete:
		case !exists || table.OID != old.OID:
			events = append(events, Event{Tool: old.Tool, IsReplaced: true})
		case table.IsUnread() || old.IsUnread():
		case table.hasLostRowsOf(old):
			events = append(events, Event{Tool: table.Tool, Direction: Backwards})
		case directions[table.Name] != "":
			events = append(events, Event{Tool: table.Tool, Direction: directions[table.Name]})
		case table.Rows.Sum != old.Rows.Sum:
			events = append(events, Event{Tool: table.Tool, Direction: table.judgeRewrite()})
		}
	}

	for _, table := range s.Tables {
		_, existed := earlier.FindTable(table.Name)
		if isComplete && !existed && directions[table.Name] != "" {
			events = append(events, Event{Tool: table.Tool, Direction: Forwards})
		}
	}
	return events
}

// hasLostRowsOf notices a rollback that later migrations hide in the number of rows. It needs EarlierSums.
func (t Table) hasLostRowsOf(old Table) bool {
	if t.StoresOnlyVersion() || t.Rows.EarlierSums == nil || old.Rows.Count == 0 {
		return false
	}
	return !slices.Contains(t.Rows.EarlierSums, old.Rows.Sum)
}

// judgeRewrite is for a history whose entries seem the same. A list has then finished a migration. A version was
// written again, which also happens at the end of a migration backwards.
func (t Table) judgeRewrite() Direction {
	if t.StoresOnlyVersion() {
		return Unordered
	}
	return Forwards
}
