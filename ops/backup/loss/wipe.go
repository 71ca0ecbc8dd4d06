package loss

import (
	"cmp"
	"slices"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/pg/toolhistory"
)

// statisticsDelay covers the ten seconds for which an idle session may hold back its statistics.
const statisticsDelay = 15 * time.Second

// Contents is what a database had at its last good check.
//
// The check can miss a loss. In a database without large tables, a reset that writes the migration history again may go
// unnoticed. If dbbot may not read a table, its loss shows only when its files are empty, as after TRUNCATE.
type Contents struct {
	Tables []Table `json:"tables,omitempty"`

	Position        planner.Position  `json:"position,omitzero"`
	Watched         toolhistory.State `json:"watched,omitzero"`            // without a configured tool
	HistoryGoodAt   time.Time         `json:"history_good_at,omitzero"`    // zero if it had no history
	WasHistoryEmpty bool              `json:"was_history_empty,omitempty"` // at the last check

	// The oldest open loss has its own field, because older versions read only that one. Use ListWipes.
	Wipe       *Wipe  `json:"wipe,omitempty"` // nil unless data is missing now
	LaterWipes []Wipe `json:"later_wipes,omitempty"`

	Dropped DroppedTables `json:"-"` // what this check has found
}

// DroppedTables has the large tables that a migration of a watched tool has dropped.
type DroppedTables struct {
	Tool   string
	Tables []Table
}

// Wipe is a confirmed loss of data.
type Wipe struct {
	FoundAt        time.Time `json:"found_at,omitzero"` // identifies the loss; zero if an older version has found it
	LastGoodAt     time.Time `json:"last_good_at"`
	HasLostHistory bool      `json:"has_lost_history,omitempty"`
	Tables         []Table   `json:"tables,omitempty"` // the largest first

	// UnorderedTool has migrated while the tables were dropped, and its history does not say whether it went backwards.
	UnorderedTool string `json:"unordered_tool,omitempty"`
}

// Reading is what one check has found.
type Reading struct {
	At        time.Time
	History   *planner.History   // of the configured tool; nil if it was not read
	Watched   *toolhistory.State // replaces History without a configured tool; nil unless all histories were read
	Estimates []Estimate
	Counts    RowsByOID // see Contents.PlanCounts
	Changes   Changes   // since Contents.FindSuspicion
}

// FindSuspicion returns the last good time if something seems to be newly missing.
func (c Contents) FindSuspicion(now Reading) (since time.Time, isSuspected bool) {
	suspects := ops.Filter(c.listWatchedTables(), now.seemsEmptied)
	isMissing := len(suspects) > 0 || c.missesHistory(now)
	if !isMissing {
		return time.Time{}, false
	}

	return c.newWipe(suspects, c.missesHistory(now)).LastGoodAt, true
}

// PlanCounts returns the tables that must be read to confirm a loss, each with its limit. Usually there are none.
func (c Contents) PlanCounts(now Reading) RowsByOID {
	isUnexplained := func(table Table) bool { return now.seemsEmptied(table) && !now.wasDeletedByRequests(table) }
	suspects := ops.Filter(c.listWatchedTables(), isUnexplained)
	mayBeWiped := c.areEnoughForWipe(suspects) || c.missesHistory(now)
	if !mayBeWiped {
		return nil
	}

	limits := RowsByOID{}
	for _, table := range suspects {
		if estimate, exists := now.findEstimate(table); exists {
			limits[estimate.OID] = table.countLimit()
		}
	}

	return limits
}

// Compare returns the contents for the next check, with any new wipe. While one is open, all other tables are compared
// as usual.
func (c Contents) Compare(now Reading) Contents {
	c.Tables = c.listWatchedTables()
	c = c.forgetExplained(now)
	if wipe := c.findWipe(now); wipe != nil {
		wipe.FoundAt = now.At
		wipe.UnorderedTool = c.findUnorderedTool(now, *wipe)
		c = c.withWipes(append(c.ListWipes(), *wipe))
		c.Tables = c.listWatchedTables()
	}

	c.Tables = c.omitStillEmptyTables(now.updateTables(c.Tables))
	c.WasHistoryEmpty = c.missesHistory(now)
	if now.hasHistory() {
		c = c.rememberHistory(now)
	}

	return c
}

// forgetExplained omits what approved changes have removed, and the tables that the team's own tool has dropped.
func (c Contents) forgetExplained(now Reading) Contents {
	approved := now.Changes.SumApproved()
	if approved.History && c.missesHistory(now) {
		c.HistoryGoodAt = time.Time{}
		c.Position = planner.Position{}
	}

	c.Dropped = DroppedTables{}
	tool, hasMigrated := c.findMigrationForwards(now)
	wasDropped := func(table Table) bool {
		wasThereBefore := now.Watched == nil || !table.GoodAt.Before(c.HistoryGoodAt)
		return now.describeLoss(table).IsDropped && hasMigrated && wasThereBefore
	}
	if now.Watched != nil {
		needsNotice := func(table Table) bool { return wasDropped(table) && !now.wasDeletedByRequests(table) }
		c.Dropped = DroppedTables{Tool: tool, Tables: ops.Filter(c.Tables, needsNotice)}
	}

	c.Tables = slices.DeleteFunc(slices.Clone(c.Tables), func(table Table) bool {
		return wasDropped(table) || (now.seemsEmptied(table) && now.wasDeletedByRequests(table))
	})
	return c
}

func (c Contents) findWipe(now Reading) *Wipe {
	emptied := ops.Filter(c.Tables, now.isEmptied)
	hasLostRows := c.areEnoughForWipe(emptied)

	// golang-migrate truncates its table for each version, so one reading without rows proves nothing.
	isConfirmed := c.WasHistoryEmpty || hasLostRows
	hasLostHistory := c.missesHistory(now) && (isConfirmed || now.lacksHistoryTable())
	if !hasLostRows && !hasLostHistory {
		return nil
	}

	return c.newWipe(emptied, hasLostHistory)
}

func (c Contents) newWipe(emptied []Table, hasLostHistory bool) *Wipe {
	goodTimes := ops.Map(emptied, func(table Table) time.Time { return table.GoodAt.Add(-statisticsDelay) })
	if hasLostHistory {
		goodTimes = append(goodTimes, c.HistoryGoodAt)
	}

	slices.SortStableFunc(emptied, func(a, b Table) int { return cmp.Compare(b.Rows, a.Rows) })
	return &Wipe{
		LastGoodAt:     slices.MinFunc(goodTimes, time.Time.Compare),
		HasLostHistory: hasLostHistory,
		Tables:         emptied,
	}
}

// IsWiped also knows of a history that has vanished since the last check, if the caller has just found none.
func (c Contents) IsWiped(lacksHistory bool) bool {
	hasLostHistory := c.Position.Version != "" && lacksHistory
	return c.Wipe != nil || hasLostHistory
}
