package ops

import (
	"math"
	"testing"
)

func TestBytesFormatsSizeWithUnit(t *testing.T) {
	for size, want := range map[Bytes]string{
		0: "0 bytes", 999: "999 bytes", 1 << 30: "1 GB", -3 << 20: "-3 MB", math.MaxInt64: "8 EB", math.MinInt64: "-8 EB",
	} {
		if got := size.String(); got != want {
			t.Errorf("%d: %s, want %s", int64(size), got, want)
		}
	}
}
