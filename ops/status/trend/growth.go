package trend

import "slices"

// Week is the period of the weekly message and of the usual growth.
const Week = 7 * day

// ListSizes returns the points that have a size.
func (h History) ListSizes() []Point {
	return slices.DeleteFunc(slices.Clone(h.Points), func(p Point) bool { return p.Size == nil })
}

// UsualGrowthPerDay returns the median growth of the days in bytes, so that one import does not count as the rate. It
// returns zero for less than two days.
func (h History) UsualGrowthPerDay() float64 {
	var rates []float64
	var later Point
	for _, p := range slices.Backward(h.ListSizes()) {
		if later.Size == nil {
			later = p
		}
		if period := later.At.Sub(p.At); period >= day {
			rates = append(rates, float64(*later.Size-*p.Size)*day.Hours()/period.Hours())
			later = p
		}
	}
	if len(rates) < 2 {
		return 0
	}

	slices.Sort(rates)
	return rates[(len(rates)-1)/2]
}
