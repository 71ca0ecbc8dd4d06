package postgres

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/catalog/ownership"
	"github.com/dbbot/dbbot/ops/problem"
)

// maxComparedClients leaves out the many small roles of a database that has one for each tenant or person.
const maxComparedClients = 5

// clientHistory finds the clients that have stopped, which the sum of all successes can hide.
type clientHistory struct {
	periods     []successPeriod
	activeSince map[problem.Client]time.Time // of the clients with a success in periods
}

func (ch *clientHistory) add(period successPeriod) {
	ch.periods = keepLast(append(ch.periods, period), maxKeptPeriods)

	activeSince := map[problem.Client]time.Time{}
	for client := range sumRates(ch.periods) {
		activeSince[client] = cmp.Or(ch.activeSince[client], period.start)
	}
	ch.activeSince = activeSince
}

// listStopped returns the clients that have stopped lately. The provider's services may start and stop by themselves.
func (ch *clientHistory) listStopped() (stopped []problem.StoppedClient) {
	sums := sumRates(ch.periods)
	busiest := slices.SortedFunc(maps.Keys(sums), func(a, b problem.Client) int {
		return cmp.Or(cmp.Compare(sums[b], sums[a]), cmp.Compare(a.Role, b.Role))
	})
	busiest = ops.Filter(busiest, func(c problem.Client) bool { return ownership.IsApplicationRole(c.Role) })

	for _, client := range busiest[:min(len(busiest), maxComparedClients)] {
		for first := max(len(ch.periods)-maxUsualPeriods, 1); first < len(ch.periods); first++ {
			if stop, hasStopped := ch.findStop(client, first); hasStopped {
				stopped = append(stopped, stop)
				break
			}
		}
	}
	return stopped
}

// findStop reports whether a client has had far fewer successes in each period since the one with the index first.
func (ch *clientHistory) findStop(client problem.Client, first int) (_ problem.StoppedClient, hasStopped bool) {
	before := ch.periods[:first]
	since := ch.periods[first:]
	earlierRates := listRates(before, client)
	usualRate := findLastingRate(earlierRates)
	limit := problem.MaxFallenShare * usualRate

	var missingCount float64
	for _, period := range since {
		if period.rates[client] >= limit {
			return problem.StoppedClient{}, false
		}
		missingCount += (usualRate - period.rates[client]) * period.countMinutes()
	}
	if missingCount < minMissingCalls || len(since) <= findLongestPause(keepLast(earlierRates, maxUsualPeriods), limit) {
		return problem.StoppedClient{}, false
	}

	isRegular := func(other problem.Client) bool { return findLastingRate(listRates(before, other)) > 0 }
	return problem.StoppedClient{
		Client:      client,
		UsualRate:   usualRate,
		ActiveSince: ch.activeSince[client],
		UsualUntil:  since[0].start,
		Others:      ops.Filter(slices.Collect(maps.Keys(ch.activeSince)), isRegular),
	}, true
}

// findLongestPause returns how many rates in a row are below the limit.
func findLongestPause(rates []float64, limit float64) (longest int) {
	length := 0
	for _, rate := range rates {
		length++
		if rate >= limit {
			length = 0
		}
		longest = max(longest, length)
	}
	return longest
}

func listRates(periods []successPeriod, client problem.Client) []float64 {
	return ops.Map(periods, func(p successPeriod) float64 { return p.rates[client] })
}

func sumRates(periods []successPeriod) map[problem.Client]float64 {
	sums := map[problem.Client]float64{}
	for _, period := range periods {
		for client, rate := range period.rates {
			sums[client] += rate
		}
	}
	return sums
}
