package audit

import "testing"

// Sealing must be fast, because all other writers of the audit record wait for it.
func BenchmarkSeal(b *testing.B) {
	e := newChain(1, testKey)[0]
	for b.Loop() {
		Seal(e, e.Hash, testKey)
	}
}

func BenchmarkVerify(b *testing.B) {
	entries := newChain(1000, testKey)
	for b.Loop() {
		if report, err := Verify(streamEntries(entries), 1, testKey, nil); err != nil || report.EntryCount != 1000 {
			b.Fatalf("report = %+v, %v; want 1000 entries", report, err)
		}
	}
	b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(b.N)/1000, "ns/entry")
}
