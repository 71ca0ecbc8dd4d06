package backup

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/dbbot/dbbot/ops"
)

// These limits define an unusual backup, compared with the median of the verified backups before it. The minimum
// differences prevent warnings about small databases.
const (
	minComparedBackups    = 3 // with fewer, nothing is known to be usual
	minSizeRatio          = 0.5
	maxSizeRatio          = 2
	maxDurationRatio      = 3
	minSizeDifference     = 1 << 20 // bytes
	minDurationDifference = time.Minute
)

// DescribeAnomalies returns one sentence for each unusual property of b. before holds other backups of the same
// database in any order. DescribeAnomalies ignores those that are newer than b or not verified.
func DescribeAnomalies(b Backup, before []Backup) (sentences []string) {
	c := b.compareWithPredecessors(before)
	if usual := c.listComparableSizes(); len(usual) >= minComparedBackups {
		sentences = append(sentences, describeSizeAnomaly(b, usual)...)
		sentences = append(sentences, describeDurationAnomaly(b, usual)...)
	}

	lost := c.listLostTables()
	for _, earlier := range c.before {
		for _, known := range earlier.listLosses() {
			lost = slices.DeleteFunc(lost, known.Explains)
		}
	}
	if len(lost) > 0 {
		sentences = append(sentences, "Compared with earlier backups, "+describeLoss(lost)+".")
	}
	return sentences
}

func describeSizeAnomaly(b Backup, before []Backup) []string {
	usual := median(before, func(o Backup) int64 { return o.Archive.Size })
	size := b.Archive.Size
	if max(size, usual)-min(size, usual) < minSizeDifference {
		return nil
	}
	ratio := float64(size) / float64(max(usual, 1))
	if ratio < minSizeRatio {
		return []string{fmt.Sprintf("It is much smaller than usual: %.0f%% of %s.", 100*ratio, describeBaseline(before))}
	}
	if ratio > maxSizeRatio {
		return []string{fmt.Sprintf("It is much larger than usual: %.1f times %s.", ratio, describeBaseline(before))}
	}
	return nil
}

func describeBaseline(before []Backup) string {
	return fmt.Sprintf("the median of the %d before it", len(before))
}

func (b Backup) Duration() time.Duration { return b.Finished.Sub(b.Started) }

func describeDurationAnomaly(b Backup, before []Backup) []string {
	usual := median(before, Backup.Duration)
	if b.Duration() <= maxDurationRatio*usual || b.Duration()-usual < minDurationDifference {
		return nil
	}
	ratio := float64(b.Duration()) / float64(max(usual, time.Second))
	return []string{fmt.Sprintf("It took much longer than usual: %.1f times %s.", ratio, describeBaseline(before))}
}

// median returns the median of the measured values. For an even number of values, it is the lower of the middle two.
func median[T any, N cmp.Ordered](items []T, measure func(T) N) N {
	values := ops.Map(items, measure)
	slices.Sort(values)
	return values[(len(values)-1)/2]
}
