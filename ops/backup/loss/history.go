package loss

import (
	"slices"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/pg/toolhistory"
)

func (r Reading) hasHistory() bool {
	if r.Watched != nil {
		return r.Watched.HasEntries()
	}
	if r.History == nil {
		return false
	}

	return len(r.History.Rows) > 0 || r.History.Position() != planner.Position{}
}

func (r Reading) lacksHistoryTable() bool {
	if r.Watched != nil {
		return len(r.Watched.Tables) == 0
	}
	return r.History.TableMissing
}

func (r Reading) isMigrating() bool { return r.History != nil && r.History.Running != nil }

// missesHistory is false if an open loss includes the history already.
func (c Contents) missesHistory(now Reading) bool {
	isSettled := (now.History != nil || now.Watched != nil) && !now.isMigrating()
	hadHistory := !c.HistoryGoodAt.IsZero()
	return hadHistory && isSettled && !now.hasHistory() && !c.hasWipeOfHistory()
}

// rememberHistory makes a history with entries the one with which the next check compares.
func (c Contents) rememberHistory(now Reading) Contents {
	c.HistoryGoodAt = now.At
	if now.Watched != nil {
		c.Watched = now.Watched.WithoutEarlierSums()
	} else {
		c.Position = now.History.Position()
	}
	return c
}

// listEvents returns what has happened to the histories since the last check that found entries.
func (c Contents) listEvents(now Reading) []toolhistory.Event {
	if !now.hasHistory() {
		return nil
	}
	if now.Watched == nil {
		tool := now.History.Tool
		return now.History.Position().ToState(tool).ListEventsSince(c.Position.ToState(tool))
	}
	if c.HistoryGoodAt.IsZero() { // the first reading shows no migration
		return nil
	}
	return now.Watched.ListEventsSince(c.Watched)
}

// findMigrationForwards finds none if any history was also begun again, or may have gone backwards.
func (c Contents) findMigrationForwards(now Reading) (tool string, isFound bool) {
	events := c.listEvents(now)
	if slices.ContainsFunc(events, func(e toolhistory.Event) bool { return e.Direction != toolhistory.Forwards }) {
		return "", false
	}
	if len(events) == 0 {
		return "", now.hasHistory() && now.isMigrating()
	}
	return events[0].Tool, true
}

// findUnorderedTool returns a tool whose migration would explain the whole loss, if it was known to go forwards.
func (c Contents) findUnorderedTool(now Reading, wipe Wipe) string {
	stillExists := func(table Table) bool { return !now.describeLoss(table).IsDropped }
	isWorse := func(e toolhistory.Event) bool { return e.IsReplaced || e.Direction == toolhistory.Backwards }
	events := c.listEvents(now)
	if slices.ContainsFunc(wipe.Tables, stillExists) || slices.ContainsFunc(events, isWorse) {
		return ""
	}

	event, _ := ops.Find(events, func(e toolhistory.Event) bool { return e.Direction == toolhistory.Unordered })
	return event.Tool
}
