package gap

import (
	"errors"
	"testing"
	"time"

	"github.com/dbbot/dbbot/ops"
)

func TestGapIsWordedFromItsFields(t *testing.T) {
	refusal := &ops.Error{Message: "The server is full.", Hint: "Free some space."}
	for want, g := range map[string]*Gap{
		"": nil,
		"It took longer than 9 seconds, so dbbot did not try the rest of 2_b and 1 later file.": {
			Kind:       Timeout,
			Duration:   9 * time.Second,
			File:       "2_b",
			LaterFiles: 1,
		},
		"The rehearsal wrote more than 50 MB.":      {Part: Rows, Kind: Growth, Limit: 50 << 20},
		"The server is full. Free some space.":      {Part: Refused, Kind: NotPrepared, Err: refusal},
		"The server is full.":                       {Part: Rows, Kind: NotCopied, Err: refusal},
		"The database did not answer.":              {Kind: NoAnswer, Err: errors.New("password hunter2")},
		"The copy lacks {file}.":                    {Kind: LacksCode, Objects: []string{"{file}"}, File: "1_a"},
		"1_a was not rehearsed. dbbot is stopping.": {Kind: FileSkipped, File: "1_a", Next: New(Closing)},
	} {
		if got := g.String(); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestChangedListLeavesItsCopiesAlone(t *testing.T) {
	stored := append(make(List, 0, 4), New(Closing).WithPart(Stopped))
	first := stored
	second := stored
	first.Add(Rows, New(SlowFiles))
	second.Add(Rows, New(ManyTables))
	second.Set(Stopped, nil)

	if !stored.Has(Stopped) || !first.HasKind(SlowFiles) || second.Has(Stopped) {
		t.Errorf("stored = %v, first = %v, second = %v", stored, first, second)
	}
}

func TestMainGapIsNoDetail(t *testing.T) {
	var gaps List
	gaps.Add(Detail, New(StandIns, "pg_cron"))
	gaps.Add(Rows, New(SlowFiles))
	if main := gaps.FindMain(); main != nil {
		t.Errorf("got %q, want none", main)
	}

	gaps.Add(Affected, New(UncomparedValues))
	gaps.Add(Stopped, New(Closing))
	if main := gaps.FindMain(); main.Kind != Closing {
		t.Errorf("got %q, want the stop", main)
	}
}
