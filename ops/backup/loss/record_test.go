package loss

import (
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/dbbot/dbbot/ops"
)

// wipeFoundAt is the time of the check after the first one.
var wipeFoundAt = firstCheck.Add(time.Minute)

// newBackup has a table for each number of rows, as in newReading.
func newBackup(sinceFirstCheck time.Duration, rows ...int64) Backup {
	counts := Contents{}.Compare(newReading(slices.Repeat([]int64{MinLargeRows}, len(rows))...)).Tables
	countRows := func(name TableName) int64 {
		if i := slices.IndexFunc(counts, func(table Table) bool { return table.Name() == name }); i >= 0 {
			return rows[i]
		}
		return 0
	}
	started := firstCheck.Add(sinceFirstCheck)
	return Backup{ID: sinceFirstCheck.String(), Started: started, CountRows: countRows, IsCompared: true}
}

// newWipedRecord has found that two tables of 4,000 rows are empty.
func newWipedRecord(backups ...Backup) *Record {
	record := &Record{Live: compareEachMinute(newReading(4000, 4000)), Backups: backups, Now: firstCheck}
	record.check(newReading(0, 0), nil)
	return record
}

// check runs a minute after the last one.
func (r *Record) check(now Reading, changes Changes) {
	r.Now = r.Now.Add(time.Minute)
	now.At = r.Now
	r.Live = r.Live.Compare(now)
	r.ApplyCheck(now, changes)
}

// addBackup takes a backup that lacks some tables of the one before it.
func (r *Record) addBackup(lost ...TableName) {
	r.Now = r.Now.Add(time.Hour)
	r.Backups[0].Add(ops.Map(lost, func(name TableName) LostTable { return LostTable{Name: name} }), r.Now)
	r.Backups = slices.Insert(r.Backups, 0, newBackup(r.Now.Sub(firstCheck)-time.Second))
}

// formatMessages returns the tables of the red alarms, and then those of the alarms about backups.
func (r *Record) formatMessages(shown ...Scope) string {
	var messages []string
	losses := r.GroupByMessage(shown)
	for _, foundAt := range slices.SortedFunc(maps.Keys(losses), time.Time.Compare) {
		names := ops.Map(losses[foundAt][0].Lost, func(table LostTable) string { return table.Name.Short() })
		messages = append(messages, strings.Join(names, " "))
	}
	return formatWipes(r.Live) + "; " + strings.Join(messages, ", ")
}

func TestWipeKeepsTheLastBackupWithItsRows(t *testing.T) {
	night := newBackup(-time.Hour, 3000, 3000)
	for name, tt := range map[string]struct {
		later   Backup
		isLater bool
	}{
		"just before the wipe":     {newBackup(time.Second, 4000, 4000), true},
		"the estimate is too high": {newBackup(time.Second, 2500, 2500), true},
		"after the wipe":           {newBackup(time.Second, 0, 5), false},
		"during the deletion":      {newBackup(time.Second, 2000, 2000), false},
		"not verified":             {Backup{Started: firstCheck, CountRows: night.CountRows}, false},
	} {
		kept, _ := ChooseBackup(newWipedRecord(tt.later, night).Backups, nil)
		if len(kept.Lost) != 2 || (kept.ID != night.ID) != tt.isLater {
			t.Errorf("%s: kept = %+v, want both tables, in the later backup: %t", name, kept, tt.isLater)
		}
	}
}

func TestAnswerCoversOnlyTheTablesOfItsMessage(t *testing.T) {
	both := []TableName{"table1", "table2"}
	answerWipe := func(at time.Time, tables []TableName) Answer {
		return Answer{Scope: Scope{FoundAt: at, Tables: tables}, IsWipe: true}
	}
	older := Scope{Tables: []TableName{"table1", "table2", "small"}}
	for name, tt := range map[string]struct {
		answer Answer
		shown  []Scope
		want   string
	}{
		"none":                 {want: "table1 table2; small"},
		"the red alarm":        {answer: answerWipe(wipeFoundAt, both), want: "; small"},
		"an older red alarm":   {answer: answerWipe(wipeFoundAt, nil), want: "; table1 table2, small"},
		"another red alarm":    {answer: answerWipe(firstCheck, both), want: "table1 table2; small"},
		"an older alarm stays": {shown: []Scope{older}, want: "table1 table2; table1 table2 small"},
		"an older alarm ends":  {answer: Answer{Scope: older}, want: "; "},
		"one of its tables":    {answer: Answer{Scope: Scope{Tables: both[:1]}}, want: "table1 table2; small"},
	} {
		record := newWipedRecord(newBackup(-time.Hour, 4000, 4000))
		record.addBackup("table1", "table2", "small")

		tt.answer.NewestBackup = record.Backups[0].ID
		record.Accept(tt.answer)
		record.check(newReading(0, 0), nil)
		if got := record.formatMessages(tt.shown...); got != tt.want {
			t.Errorf("%s: messages = %q, want %q", name, got, tt.want)
		}
	}
}

func TestWipeEndsWhenTheRowsOfItsBackupAreBack(t *testing.T) {
	const open = "table1 table2; "
	restore := Changes{{At: wipeFoundAt.Add(time.Second), HasRestoredBackup: true}}
	for name, tt := range map[string]struct {
		saved, live  []int64
		changes      Changes
		hasNewBackup bool
		want         string
	}{
		"both tables":              {saved: []int64{4000, 4000}, live: []int64{4000, 2000}, want: "; "},
		"most of one is missing":   {saved: []int64{4000, 4000}, live: []int64{4000, 1900}, want: open},
		"no backup has the other":  {saved: []int64{4000, 0}, live: []int64{4000, 0}, want: "; "},
		"no backup has any":        {saved: []int64{0, 0}, live: []int64{4000, 0}, want: open},
		"and a backup is restored": {saved: []int64{0, 0}, live: []int64{0, 0}, changes: restore, want: "; "},
		"an empty one is restored": {saved: []int64{4000, 4000}, live: []int64{0, 0}, changes: restore, want: open},
		"maybe new rows": {
			saved:        []int64{4000, 4000},
			live:         []int64{4000, 4000},
			hasNewBackup: true,
			want:         "; table1 table2",
		},
	} {
		record := newWipedRecord(newBackup(-time.Hour, tt.saved...))
		if tt.hasNewBackup {
			record.addBackup("table1", "table2")
		}

		record.check(newReading(tt.live...), tt.changes)
		if got := record.formatMessages(); got != tt.want {
			t.Errorf("%s: messages = %q, want %q", name, got, tt.want)
		}
	}
}

func TestRestoreEndsOnlyALossThatFollowsItsData(t *testing.T) {
	for name, tt := range map[string]struct {
		from   time.Duration
		rows   int64
		isOpen bool
	}{
		"the kept backup":    {-time.Hour, 0, false},
		"just before":        {-time.Minute, 3900, false},
		"too late":           {time.Second, 0, true},
		"after new rows":     {time.Hour, 4000, true},
		"before that backup": {-2 * time.Hour, 4000, true},
	} {
		record := newWipedRecord(newBackup(-time.Hour, 4000, 4000))
		record.ApplyRestore(firstCheck.Add(tt.from), func(TableName) int64 { return tt.rows })

		if got := record.Backups[0].Lost[0]; got.IsOpen() != tt.isOpen {
			t.Errorf("%s: table = %+v, want it open: %t", name, got, tt.isOpen)
		}
	}
}

func TestOnlyAWipeOfRegularTablesIsNoLoss(t *testing.T) {
	both := []ShrinkingTable{{Name: "table1"}, {Name: "table2"}}
	for name, tt := range map[string]struct {
		regular []ShrinkingTable
		now     Reading
		isWipe  bool
	}{
		"both":         {both, newReading(0, 0), false},
		"one":          {both[:1], newReading(0, 0), true},
		"dropped":      {both, newReading(), true},
		"with history": {both, newReading(0, 0).withoutHistory(), true},
	} {
		record := Record{Live: compareEachMinute(newReading(4000, 4000)), Now: firstCheck}
		record.Answers.Shrinking = tt.regular

		if record.check(tt.now, nil); (record.Live.Wipe != nil) != tt.isWipe {
			t.Errorf("%s: wipe = %+v, want one: %t", name, record.Live.Wipe, tt.isWipe)
		}
	}
}
