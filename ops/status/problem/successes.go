package problem

import "time"

// The values are dbbot's own choice.
const (
	// MaxFallenShare is the part of the usual successes below which they have fallen.
	MaxFallenShare = 0.2
	// MinRecoveredShare is the part of its usual successes with which something that had stopped works again.
	MinRecoveredShare = 0.5
	// MinNewLevelAge is how long after a fall a lower, but steady rate becomes the usual one.
	MinNewLevelAge = time.Hour
	// MinMissingCalls is how many successes must be missing before that is more than chance.
	MinMissingCalls = 10
	// maxSuccessesAge is how long a rate counts as the present one.
	maxSuccessesAge = 5 * time.Minute
)

// Successes says how many statements of the application succeed. It is a fact and no problem, because a quiet night
// looks like an outage. The zero value means that dbbot does not know.
type Successes struct {
	At            time.Time // the end of the latest period, which lasts about a minute
	Rate          float64   // a minute, in that period, without the job queue
	UsualRate     float64   // a minute, before it
	UsualUntil    time.Time `json:",omitzero"` // zero unless the rate has fallen
	LastSuccessBy time.Time `json:",omitzero"` // the end of the last period with a success

	QueueRate     float64            `json:",omitempty"`
	ClientStops   []ClientStop       `json:",omitempty"`
	RatesByClient map[Client]float64 `json:"-"` // in the latest period, without the provider's roles
}

// HasFallen reports whether no or hardly any statements succeed, compared with before.
func (s Successes) HasFallen() bool { return !s.UsualUntil.IsZero() }

// IsCurrent is false for the zero value.
func (s Successes) IsCurrent(now time.Time) bool {
	return !s.At.IsZero() && now.Sub(s.At) <= maxSuccessesAge
}

// Continue adds what another process has stored, so that a process that started after a fall knows it too.
func (s Successes) Continue(stored Successes) Successes {
	if s.At.Before(stored.At) {
		return stored
	}

	s = s.AddClientStops(stored.ClientStops)
	if s.hasFallenDuringRestart(stored) {
		stored.UsualUntil = stored.At
	}

	recoveredShare := MaxFallenShare
	if stored.Rate >= MaxFallenShare*stored.UsualRate { // only a part of the statements has stopped
		recoveredShare = MinRecoveredShare
	}
	hasRecovered := s.Rate >= recoveredShare*stored.UsualRate
	isNewLevel := s.UsualRate > 0 && s.At.Sub(stored.UsualUntil) >= MinNewLevelAge
	if s.HasFallen() || !stored.HasFallen() || hasRecovered || isNewLevel {
		return s
	}

	s.UsualRate = stored.UsualRate
	s.UsualUntil = stored.UsualUntil
	if s.LastSuccessBy.Before(stored.LastSuccessBy) {
		s.LastSuccessBy = stored.LastSuccessBy
	}
	return s
}

// hasFallenDuringRestart compares with the stored rate if this process has no usual one.
func (s Successes) hasFallenDuringRestart(stored Successes) bool {
	if s.UsualRate > 0 || stored.HasFallen() || s.At.Sub(stored.At) > MinNewLevelAge {
		return false
	}

	return s.Rate < MaxFallenShare*stored.UsualRate && stored.UsualRate-s.Rate >= MinMissingCalls
}
