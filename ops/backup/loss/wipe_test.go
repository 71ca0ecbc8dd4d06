package loss

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/planner"
)

var firstCheck = time.Date(2026, 11, 22, 12, 0, 0, 0, time.UTC)

// newReading has a history, and a table for each number of rows. Statistics and counts agree.
func newReading(rows ...int64) Reading {
	now := Reading{Counts: RowsByOID{}}.withVersions("1", "2")
	for i, count := range rows {
		oid := int64(i + 1)
		estimate := Estimate{OID: oid, SQLName: fmt.Sprint("table", oid), Rows: count, Revision: fmt.Sprint(count)}
		now.Estimates = append(now.Estimates, estimate)
		now.Counts[oid] = count
	}

	return now
}

func (r Reading) withVersions(versions ...string) Reading {
	r.History = &planner.History{Tool: planner.Supabase}
	for _, version := range versions {
		r.History.Rows = append(r.History.Rows, planner.HistoryRow{Version: version})
	}

	return r
}

func (r Reading) withApproved(approved Approved) Reading {
	r.Changes = Changes{{MayRemove: approved}}
	return r
}

func (r Reading) withCounts(counts RowsByOID) Reading {
	r.Counts = counts
	return r
}

func compareEachMinute(readings ...Reading) (contents Contents) {
	for i, now := range readings {
		now.At = firstCheck.Add(time.Duration(i) * time.Minute)
		record := Record{Live: contents.Compare(now)}
		record.ApplyCheck(now, nil)
		contents = record.Live
	}

	return contents
}

func TestWipeIsOpenUntilTheDataIsBack(t *testing.T) {
	full := newReading(40_000, 15_000)
	empty := newReading(0, 0)
	dropped := Reading{History: &planner.History{Tool: planner.Supabase, TableMissing: true}}

	for name, readings := range map[string][]Reading{
		"truncated":                  {full, empty},
		"a few rows are left":        {full, newReading(2000, 750)},
		"one table after the other":  {full, newReading(40_000, 0), empty},
		"in two batches":             {full, newReading(4000, 900), empty},
		"in three batches":           {full, newReading(16_000, 7000), newReading(4000, 900), empty},
		"at different speeds":        {full, newReading(0, 900), empty},
		"dropped schema":             {full, dropped},
		"dropped tables":             {full, newReading()},
		"small database":             {newReading(5), dropped},
		"emptied history":            {full, full.withVersions(), full.withVersions()},
		"reset from a newer branch":  {full, empty.withVersions("1", "2", "3")},
		"reset that has just begun":  {full, newReading().withVersions("1")},
		"migrated again":             {full, dropped, empty},
		"the application writes on":  {full, empty, newReading(3000, 1000)},
		"only one table is restored": {full, empty, newReading(40_000, 0)},
		"most of one table is lost":  {full, empty, newReading(40_000, 7000)},
		"an hour later":              append([]Reading{full}, slices.Repeat([]Reading{empty}, 60)...),
		"just after a migration":     {full, dropped.withApproved(Approved{Rows: true})},
	} {
		wipe := compareEachMinute(readings...).Wipe
		if wipe == nil || wipe.LastGoodAt.After(firstCheck) {
			t.Errorf("%s: wipe = %+v, want one since the first check", name, wipe)
		}

		if wipe := compareEachMinute(append(readings, newReading(35_000, 12_000))...).Wipe; wipe != nil {
			t.Errorf("%s: wipe after a restore = %+v, want none", name, wipe)
		}
	}
}

func TestHarmlessEventsAreNoWipe(t *testing.T) {
	full := newReading(40_000, 15_000)
	empty := newReading(0, 0)
	oneEmpty := newReading(40_000, 0)
	undone := newReading().withVersions()

	queues := newReading(2000, 2000)
	queues.Estimates[0].Inserted = 90_000

	for name, readings := range map[string][]Reading{
		"one queue":             {full, oneEmpty},
		"two queues":            {queues, empty},
		"minutes apart":         {full, oneEmpty, oneEmpty, oneEmpty, oneEmpty, oneEmpty, oneEmpty, empty},
		"small tables":          {newReading(999, 999), empty},
		"old rows are deleted":  {full, newReading(4000, 1500)},
		"lost statistics":       {full, empty.withCounts(full.Counts)},
		"no right to count":     {full, empty.withCounts(nil)},
		"approved statement":    {full, empty.withApproved(Approved{Rows: true}), empty},
		"approved way down":     {full, undone.withApproved(Approved{Rows: true, History: true}), undone, undone},
		"the tool drops tables": {full, newReading().withVersions("1", "2", "3")},
		"between two versions":  {full, full.withVersions(), full, full.withVersions()},
		"unreadable history":    {newReading(), {}, {}},
		"new database":          {undone, undone, undone},
	} {
		if wipe := compareEachMinute(readings...).Wipe; wipe != nil {
			t.Errorf("%s: wipe = %+v, want none", name, wipe)
		}
	}
}

func TestLostStatisticsAreCountedOnce(t *testing.T) {
	full := newReading(4_000_000, 15_000)
	reset := newReading(0, 0).withCounts(full.Counts)

	if limits := compareEachMinute(full).PlanCounts(reset); limits[1] != 10_001 || limits[2] != 751 {
		t.Errorf("limits = %v, want 10001 and 751", limits)
	}
	if limits := compareEachMinute(full, reset).PlanCounts(reset); len(limits) > 0 {
		t.Errorf("limits of the next check = %v, want none", limits)
	}
}

func TestApprovedDeletionExplainsOnlyItsOwnRows(t *testing.T) {
	type rows = map[string]int64
	all := ops.RowBalance{Deleted: rows{"table1": 4000, "table2": 2000, "table3": 2000}}
	half := ops.RowBalance{Deleted: rows{"table1": 2000, "table2": 900, "table3": 900}}
	undo := ops.RowBalance{Deleted: rows{"table1": -4000, "table2": -2000, "table3": -2000}}

	for name, test := range map[string]struct {
		deleted    []ops.RowBalance
		lostTables int
	}{
		"all rows":              {[]ops.RowBalance{all}, 0},
		"two batches":           {[]ops.RowBalance{half, half}, 0},
		"by triggers":           {[]ops.RowBalance{{MaybeDeleted: 8000}}, 0},
		"of a partition":        {[]ops.RowBalance{{Deleted: rows{"Part": 8000}}}, 2},
		"of an unwatched table": {[]ops.RowBalance{{Deleted: rows{"sessions": 8000}}}, 3},
		"one table":             {[]ops.RowBalance{{Deleted: rows{"table1": 4000}}}, 2},
		"one row":               {[]ops.RowBalance{{Deleted: rows{"table1": 1}}}, 3},
		"undone":                {[]ops.RowBalance{all, undo}, 3},
	} {
		empty := newReading(0, 0, 0)
		empty.Estimates[0].Relatives = []string{`"Part"`}
		empty.Changes = ops.Map(test.deleted, func(rows ops.RowBalance) Change { return Change{Counted: rows} })

		contents := compareEachMinute(newReading(4000, 2000, 2000), empty)
		if lost := contents.listLostTables(); len(lost) != test.lostTables {
			t.Errorf("%s: lost tables = %+v, want %d", name, lost, test.lostTables)
		}
	}
}
