package audit

import (
	"errors"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"
)

func TestIntactAuditChainVerifiesFromAnyEntry(t *testing.T) {
	entries := newChain(9, testKey)
	for from := int64(1); from <= 9; from++ {
		report, err := Verify(streamEntries(entries[from-1:]), from, testKey,
			[]Checkpoint{testKey.SignCheckpoint(entries[5], firstEntryTime)})
		if err != nil || report.Fault != nil || report.UncertaintyReason != "" || report.EntryCount != 10-from ||
			report.LastEntry.Seq != 9 {
			t.Errorf("from %d: %+v, %v; want no fault up to entry 9", from, report, err)
		}
		if compared := report.CheckpointCount == 1; compared != (from <= 6) {
			t.Errorf("from %d: compared with %d checkpoints, want 1 only if entry 6 is included",
				from, report.CheckpointCount)
		}
	}
}

func TestAuditVerificationReportsKindAndPositionOfFault(t *testing.T) {
	original := newChain(9, testKey)
	forked := func(e []Entry) []Entry {
		other := Seal(Entry{Seq: 4, At: firstEntryTime, Event: "rejected"}, e[2].Hash, testKey)
		return slices.Concat(e[:3], []Entry{other}, e[4:])
	}
	reseal := func(e []Entry) []Entry { // seals the entries again with the right key
		var prev []byte
		for i := range e {
			e[i].Detail = "never happened"
			e[i] = Seal(e[i], prev, testKey)
			prev = e[i].Hash
		}
		return e
	}
	tests := []struct {
		name        string
		do          func([]Entry) []Entry
		from        int64
		kind        FaultKind
		seq         int64
		wantText    string
		checkpoints []int // numbers of the entries with a checkpoint
	}{
		{"changed", func(e []Entry) []Entry { e[3].User = "U0BEN"; return e }, 1, EntryChanged, 4, "Entry 4 was changed", nil},
		{"the first changed", func(e []Entry) []Entry { e[0].Detail = ""; return e }, 1, EntryChanged, 1, "Entry 1 was changed", nil},
		{"one missing", func(e []Entry) []Entry { return slices.Delete(e, 3, 4) }, 1, EntryMissing, 4, "Missing: entry 4", nil},
		{"some missing", func(e []Entry) []Entry { return slices.Delete(e, 3, 6) }, 1, EntryMissing, 4, "Missing: entries 4 to 6", nil},
		{"the beginning missing", func(e []Entry) []Entry { return e[2:] }, 1, EntryMissing, 1, "Missing: entries 1 to 2", nil},
		{"what --from names is missing", func(e []Entry) []Entry { return e[5:] }, 4, EntryMissing, 4, "Missing: entries 4 to 5", nil},
		{"twice", func(e []Entry) []Entry { return slices.Insert(e, 4, e[3]) }, 1, EntryMisplaced, 5, "a copy of entry 4", nil},
		{"swapped", func(e []Entry) []Entry { e[3], e[4] = e[4], e[3]; return e }, 1, EntryMissing, 4, "entry 4", nil},
		{"forked", forked, 1, ChainForked, 5, "Entry 5 does not follow entry 4", nil},
		{"tail cut", func(e []Entry) []Entry { return e[:6] }, 1, ChainTruncated, 7, "entries 7 to 8 and possibly more", []int{3, 7}},
		{"all cut", func(e []Entry) []Entry { return nil }, 1, ChainTruncated, 1, "entries 1 to 8", []int{7}},
		{"cut before --from", func(e []Entry) []Entry { return nil }, 7, ChainTruncated, 7, "entries 7 to 8", []int{7}},
		{"written anew", reseal, 1, ChainReplaced, 4, "Entry 4 differs from the checkpoint of 2026-03-02 03:00:00 UTC", []int{3}},
		{"written anew before --from", func(e []Entry) []Entry { return reseal(e)[4:] }, 5, ChainForked, 5, "does not follow", []int{3}},
	}
	for _, tt := range tests {
		var checkpoints []Checkpoint
		for _, i := range tt.checkpoints {
			checkpoints = append(checkpoints, testKey.SignCheckpoint(original[i], firstEntryTime.Add(24*time.Hour)))
		}
		report, err := Verify(streamEntries(tt.do(cloneEntries(original))), tt.from, testKey, checkpoints)
		if err != nil || report.Fault == nil {
			t.Errorf("%s: %+v, %v; want a fault", tt.name, report, err)
			continue
		}
		if f := report.Fault; f.Kind != tt.kind || f.Seq != tt.seq || !strings.Contains(f.Error(), tt.wantText) {
			t.Errorf("%s: got %+v, want %v at entry %d with %q", tt.name, f, tt.kind, tt.seq, tt.wantText)
		}
	}
}

// Without a given first entry, the chain may begin anywhere, but each later entry must follow the one before.
func TestAuditVerificationWithoutStartAcceptsAnyFirstEntry(t *testing.T) {
	entries := newChain(9, testKey)
	for first := range entries {
		report, err := Verify(streamEntries(entries[first:]), 0, testKey,
			[]Checkpoint{testKey.SignCheckpoint(entries[0], firstEntryTime)})
		if err != nil || report.Fault != nil || report.EntryCount != int64(9-first) {
			t.Errorf("from %d: %+v, %v; want no fault", first+1, report, err)
		}
	}
	if report, _ := Verify(streamEntries(slices.Concat(entries[3:5], entries[6:])), 0, testKey, nil); report.Fault == nil || report.Fault.Seq != 6 {
		t.Errorf("a gap: %+v, want a fault at entry 6", report.Fault)
	}
	if report, _ := Verify(streamEntries(nil), 0, testKey, []Checkpoint{testKey.SignCheckpoint(entries[0], firstEntryTime)}); report.Fault == nil || report.Fault.Seq != 1 {
		t.Errorf("empty chain with a checkpoint: %+v, want a fault at entry 1", report.Fault)
	}
	forged := Seal(Entry{Seq: 1}, entries[4].Hash, testKey)
	if report, _ := Verify(streamEntries([]Entry{forged}), 0, testKey, nil); report.Fault == nil || report.Fault.Kind != ChainForked {
		t.Errorf("first entry with a predecessor: %+v, want ChainForked", report.Fault)
	}
}

// Two checkpoints of the same key for the same entry but with different hashes are a fault.
func TestContradictingCheckpointsAreReportedAsFork(t *testing.T) {
	e, other := newChain(2, testKey), Seal(Entry{Seq: 2, Event: ProcessStarted}, nil, testKey)
	checkpoints := []Checkpoint{testKey.SignCheckpoint(e[1], firstEntryTime), testKey.SignCheckpoint(e[1], firstEntryTime), testKey.SignCheckpoint(other, firstEntryTime)}
	if report, _ := Verify(streamEntries(e), 1, testKey, checkpoints[:2]); report.Fault != nil {
		t.Errorf("repeated checkpoint: %v, want no fault", report.Fault)
	}
	if report, _ := Verify(streamEntries(e), 1, testKey, checkpoints); report.Fault == nil ||
		report.Fault.Kind != ChainForked || report.Fault.Seq != 2 {
		t.Errorf("got %+v, want ChainForked at entry 2", report.Fault)
	}
}

func TestAuditVerificationIsUncertainWithoutMatchingKeyOrEntries(t *testing.T) {
	entries, other := newChain(3, testKey), must(NewKey("another key of 32 bytes or more!"))
	if report, err := Verify(streamEntries(entries), 1, other, nil); err != nil || report.Fault != nil ||
		!strings.Contains(report.UncertaintyReason, "matches this key") {
		t.Errorf("another key: %+v, %v; want uncertainty about the key", report, err)
	}
	// A checkpoint of this key proves that the key is right. So all entries were changed.
	if report, _ := Verify(streamEntries(entries), 1, other, []Checkpoint{other.SignCheckpoint(entries[1], firstEntryTime)}); report.Fault == nil {
		t.Error("no fault although a checkpoint proves the key, want a fault")
	}
	if report, err := Verify(streamEntries(nil), 1, testKey, nil); err != nil || report.Fault != nil ||
		!strings.Contains(report.UncertaintyReason, "no entries") {
		t.Errorf("an empty chain: %+v, %v; want uncertainty without a fault", report, err)
	}
	if report, err := Verify(streamEntries(entries), 1, Key{}, nil); err != nil || report.Fault != nil ||
		!strings.Contains(report.UncertaintyReason, "Without the audit key") {
		t.Errorf("no key: %+v, %v; want uncertainty without a fault", report, err)
	}
	broken := errors.New("connection lost")
	cut := func(yield func(Entry, error) bool) { _ = yield(entries[0], nil) && yield(Entry{}, broken) }
	if _, err := Verify(cut, 1, testKey, nil); !errors.Is(err, broken) {
		t.Errorf("unreadable chain: %v, want the read error", err)
	}
}

// Even without the key, Verify finds a cut end, a gap and a wrong order.
func TestAuditVerificationWithoutKeyFindsGapsAndTruncation(t *testing.T) {
	original := newChain(6, testKey)
	point := []Checkpoint{testKey.SignCheckpoint(original[4], firstEntryTime)}
	for name, entries := range map[string][]Entry{
		"cut": original[:4], "a gap": slices.Concat(original[:1], original[2:]), "another link": slices.Concat(original[:1], newChain(6, must(NewKey("another key of 32 bytes or more!")))[1:]),
	} {
		if report, err := Verify(streamEntries(entries), 1, Key{}, point); err != nil || report.Fault == nil {
			t.Errorf("%s: %+v, %v; want a fault", name, report, err)
		}
	}
}

// Verify detects every change to an entry or to the order, at the changed place or before it.
func TestAuditVerificationDetectsRandomTampering(t *testing.T) {
	original := newChain(8, testKey)
	point := []Checkpoint{testKey.SignCheckpoint(original[7], firstEntryTime)}
	rapid.Check(t, func(rt *rapid.T) {
		entries := cloneEntries(original)
		at := drawIndex(rt, entries)
		what := rapid.SampledFrom([]string{"byte", "drop", "swap", "insert", "duplicate", "cut", "move a seal"}).Draw(rt, "what")
		switch what {
		case "byte":
			corruptRandomField(rt, &entries[at])
		case "drop":
			entries = slices.Delete(entries, at, at+1)
		case "swap":
			other := (at + rapid.IntRange(1, len(entries)-1).Draw(rt, "other")) % len(entries)
			entries[at], entries[other] = entries[other], entries[at]
			at = min(at, other)
		case "insert":
			e := drawEntry(rt, "inserted")
			entries = slices.Insert(entries, at, e)
		case "duplicate":
			entries = slices.Insert(entries, at+1, entries[at])
			at++
		case "cut":
			entries = entries[:at]
		case "move a seal":
			other := (at + rapid.IntRange(1, len(entries)-1).Draw(rt, "other")) % len(entries)
			entries[at].Hash = entries[other].Hash
		}
		report, err := Verify(streamEntries(entries), 1, testKey, point)
		if err != nil || report.Fault == nil || report.Fault.Seq != int64(at+1) {
			rt.Fatalf("%s of %d: %+v, %v; want a fault there", what, at+1, report.Fault, err)
		}
		// Without a checkpoint, only a cut end stays undetected.
		report, err = Verify(streamEntries(entries), 1, testKey, nil)
		isUndetectable := what == "cut" || what == "drop" && at == len(original)-1
		if err != nil || (report.Fault == nil && report.UncertaintyReason == "") != (isUndetectable && len(entries) > 0) {
			rt.Fatalf("%s of %d, without a checkpoint: %+v, %v; want only a cut end to stay undetected",
				what, at+1, report, err)
		}
	})
}

// corruptRandomField changes one byte of any text, or one bit of any number.
func corruptRandomField(rt *rapid.T, e *Entry) {
	v := reflect.ValueOf(e).Elem()
	field := v.Field(rapid.IntRange(0, v.NumField()-1).Draw(rt, "field"))
	flip := byte(rapid.IntRange(1, 255).Draw(rt, "flip"))
	switch value := field.Interface().(type) {
	case int64:
		field.SetInt(value ^ 1<<(flip%63))
	case string:
		b := []byte(value)
		b[rapid.IntRange(0, len(b)-1).Draw(rt, "byte")] ^= flip
		field.SetString(string(b))
	case []byte:
		value[rapid.IntRange(0, len(value)-1).Draw(rt, "byte")] ^= flip
	case time.Time:
		e.At = value.Add(time.Duration(flip) * time.Microsecond)
	}
}
