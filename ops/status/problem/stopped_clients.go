package problem

import (
	"cmp"
	"slices"
	"time"

	"github.com/dbbot/dbbot/ops"
)

// The values are dbbot's own choice.
const (
	// minLongStop is how long a stop must last before it lowers the rate with which a second one would be compared.
	minLongStop = 6 * time.Minute
	// maxStopAge is when a client that has not come back counts as retired.
	maxStopAge = 24 * time.Hour
)

// Client is a part of the traffic that can stop alone: the statements of one role, or those of the job queue.
type Client struct {
	Role       string `json:",omitempty"`
	IsJobQueue bool   `json:",omitempty"`
}

// JobQueue stands for the statements of all queues, whichever role sends them.
var JobQueue = Client{IsJobQueue: true}

// ClientStop is about a client that has had no successes, or far fewer than before. A long one is kept for an hour
// after a recovery, so that a failed repair does not end it.
type ClientStop struct {
	Client
	Rate        float64 // a minute, in the latest period
	UsualRate   float64
	UsualPause  time.Duration `json:",omitempty"` // a shorter pause is no stop
	ActiveSince time.Time     // as far as dbbot has seen
	UsualUntil  time.Time
	Others      []Client // that were regular until then, and so have not replaced it

	IsLong      bool      `json:",omitempty"`
	HiddenSince time.Time `json:",omitzero"` // it works again, or is replaced; zero while it is stopped
}

// ListStoppedClients returns the stops that last now.
func (s Successes) ListStoppedClients() []ClientStop {
	return ops.Filter(s.ClientStops, func(stop ClientStop) bool { return stop.HiddenSince.IsZero() })
}

// AddClientStops updates stops with the latest period, and adds those that are not over, each client once.
func (s Successes) AddClientStops(stops []ClientStop) Successes {
	for _, stop := range stops {
		stop = stop.update(s)
		isListed := slices.ContainsFunc(s.ClientStops, func(c ClientStop) bool { return c.Client == stop.Client })
		if !isListed && !stop.isOver(s.At) {
			s.ClientStops = append(slices.Clip(s.ClientStops), stop)
		}
	}
	return s
}

func (cs ClientStop) update(now Successes) ClientStop {
	cs.Rate = now.RatesByClient[cs.Client]
	if cs.Rate >= MaxFallenShare*cs.UsualRate {
		cs.UsualUntil = now.At
	}

	if now.At.Sub(cs.UsualUntil) <= cs.UsualPause || cs.isReplaced(now) {
		cs.HiddenSince = cmp.Or(cs.HiddenSince, now.At)
	} else {
		cs.HiddenSince = time.Time{}
		cs.IsLong = cs.IsLong || now.At.Sub(cs.UsualUntil) >= minLongStop
	}
	return cs
}

// isOver reports whether the client has long been working again, or has probably ended on purpose. A finished job looks
// like an outage, so a stop counts only for as long as the client had been working.
func (cs ClientStop) isOver(now time.Time) bool {
	age := now.Sub(cs.UsualUntil)
	maxAge := min(max(cs.UsualUntil.Sub(cs.ActiveSince), MinNewLevelAge), maxStopAge)

	hasRecovered := !cs.HiddenSince.IsZero() && (!cs.IsLong || now.Sub(cs.HiddenSince) >= MinNewLevelAge)
	isNewLevel := cs.Rate > 0 && age >= MinNewLevelAge
	return hasRecovered || isNewLevel || age >= maxAge
}

// isReplaced reports whether a new role has taken over the traffic, as after a rotation of logins.
func (cs ClientStop) isReplaced(now Successes) bool {
	for client, rate := range now.RatesByClient {
		isNewRole := !client.IsJobQueue && !slices.Contains(cs.Others, client)
		if isNewRole && !cs.IsJobQueue && rate >= MinRecoveredShare*cs.UsualRate {
			return true
		}
	}
	return false
}
