package audit

import (
	"fmt"
	"iter"
	"slices"
	"time"

	"pgregory.net/rapid"
)

// firstEntryTime is the time of the first entry.
var firstEntryTime = time.Date(2026, 3, 1, 3, 0, 0, 0, time.UTC)

// newChain returns n sealed entries with slightly different content.
func newChain(n int, key Key) (out []Entry) {
	var prev []byte
	for i := range n {
		e := Entry{
			Seq: int64(i + 1), At: firstEntryTime.Add(time.Duration(i) * time.Second), Team: "T0DEMO", User: "U0LEE", Name: "Lee", Event: "agreed",
			FromState: "pending", ToState: "approved", RequestID: int64(i), Command: "terminate", Risk: "destroy", Database: "orders",
			Environment: "production", System: "7300000000000000001", Catalog: "shop", Digest: fmt.Sprintf("%064x",
				i), Channel: "C0ORDERS",
			Message: "1700000000.000100", IdempotencyKey: "key", PolicyDigest: "p1", Version: "v1", WorkerID: 3, Outcome: "ended", Detail: "a detail",
		}
		e = Seal(e, prev, key)
		out, prev = append(out, e), e.Hash
	}
	return out
}

// streamEntries yields the entries one by one, as a store does.
func streamEntries(entries []Entry) iter.Seq2[Entry, error] {
	return func(yield func(Entry, error) bool) {
		for _, e := range entries {
			if !yield(e, nil) {
				return
			}
		}
	}
}

// cloneEntries returns entries that share no memory with the originals, so that a test may change them.
func cloneEntries(entries []Entry) []Entry {
	out := slices.Clone(entries)
	for i := range out {
		out[i].PrevHash, out[i].Hash = slices.Clone(out[i].PrevHash), slices.Clone(out[i].Hash)
	}
	return out
}

func drawIndex(rt *rapid.T, entries []Entry) int {
	return rapid.IntRange(0, len(entries)-1).Draw(rt, "at")
}
