package trend

import (
	"testing"
	"time"
)

var releasedAt = time.Date(2026, 11, 1, 12, 0, 0, 0, time.UTC)

func minutesAfterRelease(minutes int) time.Time {
	return releasedAt.Add(time.Duration(minutes) * time.Minute)
}

func TestReadingAtReleaseMissesLittleOfLiveRelease(t *testing.T) {
	const none = 999
	for name, tt := range map[string]struct {
		readings  []int // in minutes after the release, like the others
		now, want int
	}{
		"just released":               {[]int{-20, 1}, 1, 1},
		"the old release has ended":   {[]int{-20, 1, 6, 11}, 30, 6},
		"no reading yet":              {[]int{-50, -20}, 0, -20},
		"dbbot was down":              {[]int{-20, 60}, 61, -20},
		"dbbot has just been set up":  {[]int{3}, 4, none},
		"only daily readings remain":  {[]int{-600, 800, 2200}, 3000, 800},
		"the extension is not set up": {nil, 5, none},
	} {
		var history []StatementReading
		for _, minutes := range tt.readings {
			history = append(history, StatementReading{At: minutesAfterRelease(minutes)})
		}

		got, found := FindReadingAtRelease(history, releasedAt, minutesAfterRelease(tt.now))
		if found != (tt.want != none) || found && !got.At.Equal(minutesAfterRelease(tt.want)) {
			t.Errorf("%s: got %v, %t, want the reading of minute %d", name, got.At, found, tt.want)
		}
	}
}

func TestNewStatementIsSlowOnlyIfItsOldTextWasCheaper(t *testing.T) {
	const oldText, newText = 1, 2
	cheap := StatementCost{Calls: 300, Milliseconds: 9, Rows: 1500, Blocks: 2000}
	scan := StatementCost{Calls: 300, Milliseconds: 4500, Rows: 1500, Blocks: 300_000}
	export := StatementCost{Calls: 300, Milliseconds: 4500, Rows: 9_000_000, Blocks: 300_000}

	for name, tt := range map[string]struct {
		before, since StatementCost
		knownCalls    int64 // of the new text before the change, when it was too cheap to be listed
		want          int
	}{
		"the index is gone":        {before: cheap, since: scan, want: 1},
		"it was slow before":       {before: scan, since: scan},
		"it is still cheap":        {before: cheap, since: cheap},
		"it returns what it reads": {before: cheap, since: export},
		"it is not new":            {before: cheap, since: scan, knownCalls: 5},
	} {
		reading := func(minutes int, costs map[int64]StatementCost) StatementReading {
			return StatementReading{
				At: minutesAfterRelease(minutes), CountedSeconds: float64(60 * (minutes + 40)), Statements: costs,
				Calls: map[int64]int64{newText: tt.knownCalls},
			}
		}
		old := map[int64]StatementCost{oldText: tt.before}
		latest := reading(30, map[int64]StatementCost{oldText: tt.before, newText: tt.since})

		if got := FindSlowerStatements([]StatementReading{reading(-10, old), reading(1, old)}, releasedAt, releasedAt, latest); len(got) != tt.want {
			t.Errorf("%s: got %+v, want %d statements", name, got, tt.want)
		}
	}
}
