package loss

import (
	"slices"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/planner"
)

// ListWipes returns the open losses, the oldest first.
func (c Contents) ListWipes() []Wipe {
	if c.Wipe == nil {
		return nil
	}

	return append([]Wipe{*c.Wipe}, c.LaterWipes...)
}

// withWipes replaces the open losses.
func (c Contents) withWipes(wipes []Wipe) Contents {
	c.Wipe = nil
	c.LaterWipes = nil
	if len(wipes) > 0 {
		c.Wipe = &wipes[0]
		c.LaterWipes = wipes[1:]
	}

	return c
}

// ListTables returns all tables whose estimates a check needs: the watched ones, and those of open losses.
func (c Contents) ListTables() []Table { return slices.Concat(c.Tables, c.listLostTables()) }

func (c Contents) listLostTables() (lost []Table) {
	for _, wipe := range c.ListWipes() {
		lost = append(lost, wipe.Tables...)
	}

	return lost
}

// listWatchedTables omits the tables of open losses, which older versions have left in Tables.
func (c Contents) listWatchedTables() []Table {
	lost := c.listLostTables()
	return ops.Filter(c.Tables, func(table Table) bool {
		isSame := func(l Table) bool { return l.OID == table.OID && l.GoodAt.Equal(table.GoodAt) }
		return !slices.ContainsFunc(lost, isSame)
	})
}

// omitStillEmptyTables keeps the last rows of a lost table from counting as another loss. A table that has been filled
// again stays, so that it can be lost again.
func (c Contents) omitStillEmptyTables(tables []Table) []Table {
	lost := c.listLostTables()
	return ops.Filter(tables, func(table Table) bool {
		return !slices.ContainsFunc(lost, func(l Table) bool {
			isSame := l.OID == table.OID || l.SQLName == table.SQLName
			return isSame && l.isNearlyEmptyWith(table.Rows)
		})
	})
}

// areEnoughForWipe counts a single table together with those of a loss shortly before, as if one check had found all.
func (c Contents) areEnoughForWipe(emptied []Table) bool {
	if len(emptied) == 0 {
		return false
	}

	isRecent := func(w Wipe) bool { return emptied[0].GoodAt.Sub(w.LastGoodAt) <= emptiedTableTTL }
	return len(emptied) >= minEmptiedTables || slices.ContainsFunc(c.ListWipes(), isRecent)
}

func (c Contents) hasWipeOfHistory() bool {
	return slices.ContainsFunc(c.ListWipes(), func(w Wipe) bool { return w.HasLostHistory })
}

// forgetWipe makes the next check take the state after a wipe as the good one. If none is open, it forgets all.
func (c Contents) forgetWipe(foundAt time.Time) Contents {
	if c.Wipe == nil {
		return Contents{}
	}

	c.Tables = c.listWatchedTables()
	next := c.withWipes(ops.Filter(c.ListWipes(), func(w Wipe) bool { return !w.FoundAt.Equal(foundAt) }))
	if c.hasWipeOfHistory() && !next.hasWipeOfHistory() {
		next.HistoryGoodAt = time.Time{}
		next.Position = planner.Position{}
	}

	return next
}
