package load

import (
	"slices"
	"testing"

	"github.com/dbbot/dbbot/ops"
)

func TestBatchesAreLimitedByCountAndBytes(t *testing.T) {
	const half, large = maxBatchBytes / 2, maxBatchBytes
	for _, test := range []struct {
		bytes       []int64
		wantLengths []int
	}{
		{nil, nil},
		{make([]int64, 2*maxBatchScripts+1), []int{maxBatchScripts, maxBatchScripts, 1}},
		{[]int64{0, 1, large, 0, 1}, []int{2, 1, 2}},
		{[]int64{large, large}, []int{1, 1}},
		{[]int64{half, 1, half, 1}, []int{2, 2}},
	} {
		batches := splitIntoBatches(test.bytes, func(size int64) int64 { return size })
		lengths := ops.Map(batches, func(batch []int64) int { return len(batch) })
		if !slices.Equal(lengths, test.wantLengths) || !slices.Equal(slices.Concat(batches...), test.bytes) {
			t.Errorf("batches of %v = %v, want the lengths %v", test.bytes, batches, test.wantLengths)
		}
	}
}
