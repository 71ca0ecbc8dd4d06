package batch

import (
	"math/rand/v2"
	"testing"
	"time"

	pg "github.com/pganalyze/pg_query_go/v6"
)

func TestBatchSizeFollowsTimeOfRowsAndNotOfNetworkOrJoin(t *testing.T) {
	for name, test := range map[string]struct {
		fixed, noise, perKey time.Duration
		hasJoin              bool
		least, most          int64
	}{
		"local":           {time.Millisecond, time.Millisecond, 20 * time.Microsecond, false, 4000, 6000},
		"at a distance":   {70 * time.Millisecond, 5 * time.Millisecond, 20 * time.Microsecond, false, 4000, 6000},
		"a slow trigger":  {time.Millisecond, time.Millisecond, 5 * time.Millisecond, false, 15, 25},
		"hardly any work": {time.Millisecond, time.Millisecond, time.Nanosecond, false, maxBatchKeys, maxBatchKeys},
		"a slow join":     {3 * time.Second, time.Second, 20 * time.Microsecond, true, maxBatchKeys, maxBatchKeys},
		"an uneven join":  {100 * time.Millisecond, time.Second, 20 * time.Microsecond, true, 1000, maxBatchKeys},
	} {
		runner := batchRunner{size: 1}
		if test.hasJoin {
			runner.From = []*pg.Node{{}}
		}

		random := rand.New(rand.NewPCG(1, 1))
		for batch := range 200 {
			noise := time.Duration(random.Int64N(int64(test.noise)))
			runner.adaptSize(runner.size, test.fixed+noise+time.Duration(runner.size)*test.perKey, true)
			if batch > 20 && (runner.size < test.least || runner.size > test.most) {
				t.Fatalf("%s: batch %d has %d keys, want %d to %d", name, batch, runner.size, test.least, test.most)
			}
		}
	}
}
