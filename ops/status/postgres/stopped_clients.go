package postgres

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/status/problem"
)

// The values are dbbot's own choice.
const (
	// maxKeptPeriods is about an hour. Their median tells a lasting client from a batch.
	maxKeptPeriods = 60
	// minRoleShare of the application's statements leaves out dashboards, and the roles of single people or tenants.
	minRoleShare = 0.1
	// minEarlyRoleShare applies to the first periods of a process, in which a job looks like lasting traffic.
	minEarlyRoleShare = 0.5
	earlyPeriods      = 5
	// pauseFactor is how many times longer than the client's longest pause a stop must be.
	pauseFactor = 2
)

// clientHistory finds the clients that have stopped, which the sum of all successes can hide.
type clientHistory struct {
	periods     []successPeriod
	activeSince map[problem.Client]time.Time // of the clients with a success in periods
}

func (ch *clientHistory) add(period successPeriod) {
	ch.periods = keepLast(append(ch.periods, period), maxKeptPeriods)

	activeSince := map[problem.Client]time.Time{}
	for _, kept := range ch.periods {
		for client := range kept.rates {
			activeSince[client] = cmp.Or(ch.activeSince[client], period.start)
		}
	}
	ch.activeSince = activeSince
}

// listStops returns the clients that have stopped lately. The longest stop of each comes first.
func (ch *clientHistory) listStops() (stops []problem.ClientStop) {
	for first := max(len(ch.periods)-maxUsualPeriods, 1); first < len(ch.periods); first++ {
		before := ch.periods[:first]
		usualRates := ch.findLastingRates(before)

		for _, client := range listComparedClients(usualRates, len(before)) {
			stop, hasStopped := findStop(client, usualRates[client], before, ch.periods[first:])
			if hasStopped {
				stop.ActiveSince = ch.activeSince[client]
				stop.Others = slices.Collect(maps.Keys(usualRates))
				stops = append(stops, stop)
			}
		}
	}
	return stops
}

// findLastingRates returns the usual rates above zero, without work that has begun in the last half hour.
func (ch *clientHistory) findLastingRates(periods []successPeriod) map[problem.Client]float64 {
	lasting := map[problem.Client]float64{}
	for client := range ch.activeSince {
		rates := listRates(periods, client)
		if rate := min(findUsualRate(rates), findMedian(rates)); rate > 0 {
			lasting[client] = rate
		}
	}
	return lasting
}

// listComparedClients returns the job queue and the large roles.
func listComparedClients(usualRates map[problem.Client]float64, periodCount int) []problem.Client {
	minShare := minRoleShare
	if periodCount < earlyPeriods {
		minShare = minEarlyRoleShare
	}

	var total float64
	for client, rate := range usualRates {
		if !client.IsJobQueue {
			total += rate
		}
	}

	byName := func(a, b problem.Client) int { return cmp.Compare(a.Role, b.Role) }
	return ops.Filter(slices.SortedFunc(maps.Keys(usualRates), byName), func(client problem.Client) bool {
		return client.IsJobQueue || usualRates[client] >= minShare*total
	})
}

// findStop reports whether a client has had far fewer successes in each period since those before.
func findStop(client problem.Client, usualRate float64, before, since []successPeriod) (_ problem.ClientStop, ok bool) {
	limit := problem.MaxFallenShare * usualRate
	var missingCount float64
	for _, period := range since {
		if period.rates[client] >= limit {
			return problem.ClientStop{}, false
		}
		missingCount += (usualRate - period.rates[client]) * period.countMinutes()
	}

	stop := problem.ClientStop{
		Client:     client,
		UsualRate:  usualRate,
		UsualPause: pauseFactor * findLongestPause(before, client, limit),
		UsualUntil: since[0].start,
	}
	isLong := since[len(since)-1].end.Sub(stop.UsualUntil) > stop.UsualPause
	return stop, isLong && missingCount >= problem.MinMissingCalls
}

// findLongestPause returns the longest time below the limit between two periods with more successes.
func findLongestPause(periods []successPeriod, client problem.Client, limit float64) (longest time.Duration) {
	var activeUntil time.Time
	for _, period := range periods {
		if period.rates[client] < limit {
			continue
		}
		if !activeUntil.IsZero() {
			longest = max(longest, period.start.Sub(activeUntil))
		}
		activeUntil = period.end
	}
	return longest
}

func listRates(periods []successPeriod, client problem.Client) []float64 {
	return ops.Map(periods, func(p successPeriod) float64 { return p.rates[client] })
}
