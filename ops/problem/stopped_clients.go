package problem

import (
	"slices"
	"time"
)

// maxStopAge is when a client that has not come back counts as retired.
const maxStopAge = 24 * time.Hour

// Client is a part of the traffic that can stop alone: the statements of one role, or those of the job queue.
type Client struct {
	Role       string `json:",omitempty"`
	IsJobQueue bool   `json:",omitempty"`
}

// JobQueue stands for the statements of all queues, whichever role sends them.
var JobQueue = Client{IsJobQueue: true}

// StoppedClient has no successes, or far fewer than before.
type StoppedClient struct {
	Client
	Rate        float64 // a minute, in the latest period
	UsualRate   float64
	ActiveSince time.Time // as far as dbbot has seen
	UsualUntil  time.Time
	Others      []Client // that were regular until then, and so have not replaced it
}

// AddStoppedClients adds those of the stops that still last, each client once.
func (s Successes) AddStoppedClients(stops []StoppedClient) Successes {
	for _, stop := range stops {
		stop.Rate = s.RatesByClient[stop.Client]
		isListed := slices.ContainsFunc(s.StoppedClients, func(c StoppedClient) bool { return c.Client == stop.Client })
		if !isListed && !stop.isOver(s) {
			s.StoppedClients = append(slices.Clip(s.StoppedClients), stop)
		}
	}
	return s
}

// isOver reports whether the client works again, or has probably ended on purpose. A finished job looks like an outage,
// so a stop counts only for as long as the client had been working.
func (sc StoppedClient) isOver(now Successes) bool {
	age := now.At.Sub(sc.UsualUntil)
	maxAge := min(max(sc.UsualUntil.Sub(sc.ActiveSince), MinNewLevelAge), maxStopAge)

	hasRecovered := sc.Rate >= MaxFallenShare*sc.UsualRate
	isNewLevel := sc.Rate > 0 && age >= MinNewLevelAge
	return hasRecovered || isNewLevel || age >= maxAge || sc.isReplaced(now)
}

// isReplaced reports whether a new role has taken over the traffic, as after a rotation of logins.
func (sc StoppedClient) isReplaced(now Successes) bool {
	for client, rate := range now.RatesByClient {
		isNewRole := !client.IsJobQueue && !slices.Contains(sc.Others, client)
		if isNewRole && !sc.IsJobQueue && rate >= MinRecoveredShare*sc.UsualRate {
			return true
		}
	}
	return false
}
