package store

import (
	"io"
	"runtime"
	"testing"

	"github.com/dbbot/dbbot/ops/testkit/clustertest"
	"github.com/dbbot/dbbot/ops/testkit/storetest"
)

// The benchmark measures speed and memory of uploads with an unknown size.
func BenchmarkPut(b *testing.B) {
	b.Run("folder", func(b *testing.B) { benchPut(b, "file://"+b.TempDir()) })
	b.Run("bucket", func(b *testing.B) {
		g := storetest.StartS3Gateway(b)
		_, url := g.CreateBucket(b)
		benchPut(b, url)
	})
}

func benchPut(b *testing.B, url string) {
	s, err := Open(b.Context(), url, storetest.ReadVariables())
	if err != nil {
		b.Fatal(err)
	}
	size := int64(clustertest.BenchmarkSize(512, 16)) << 20
	b.SetBytes(size)
	var peak uint64
	for b.Loop() {
		var seen int
		watched := readerFunc(func(p []byte) (int, error) {
			if seen++; seen%256 == 0 || len(p) > 1<<20 {
				var m runtime.MemStats
				runtime.ReadMemStats(&m)
				peak = max(peak, m.HeapInuse)
			}
			return len(p), nil
		})
		if n, err := s.Put(b.Context(), "orders/a/archive.dump", io.LimitReader(watched, size), 0); err != nil || n != size {
			b.Fatalf("Put = %d, %v; want %d", n, err, size)
		}
	}
	b.ReportMetric(float64(peak)/(1<<20), "MB-heap")
}
