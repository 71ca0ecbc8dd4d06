package release

import (
	"slices"
	"time"
)

// Build is a build that visitors get, or once got.
type Build struct {
	ID             string
	ReadyAt        time.Time
	ChecksPassedAt time.Time // zero unless it had checks, and all succeeded
}

// Switch is a promotion or a rollback. It is stored as JSON.
type Switch struct {
	From, To   string // ids of builds
	At         time.Time
	IsRollback bool `json:",omitempty"`
}

// Period is a time in which visitors got one build. It lasts until the next one starts.
type Period struct {
	BuildID    string
	StartedAt  time.Time
	IsRollback bool
}

// Periods has the oldest period first.
type Periods []Period

// ListPeriods says when each build went live: at its promotion, or else when it was ready and had passed its checks.
// builds has the newest first, and switches the oldest.
func ListPeriods(builds []Build, switches []Switch) Periods {
	var periods Periods
	for i, build := range slices.Backward(builds) {
		if hasWaitedForPromotion(build, builds[:i], switches) {
			continue
		}

		period := Period{BuildID: build.ID, StartedAt: build.ReadyAt}
		if build.ChecksPassedAt.After(build.ReadyAt) {
			period.StartedAt = build.ChecksPassedAt
		}
		periods = append(periods, period)
	}

	for _, s := range switches {
		periods = append(periods, Period{BuildID: s.To, StartedAt: s.At, IsRollback: s.IsRollback})
	}

	slices.SortStableFunc(periods, func(a, b Period) int { return a.StartedAt.Compare(b.StartedAt) })
	return slices.CompactFunc(periods, func(a, b Period) bool { return a.BuildID == b.BuildID })
}

func hasWaitedForPromotion(build Build, newer []Build, switches []Switch) bool {
	for _, s := range switches {
		switch build.ID {
		case s.From:
			return false
		case s.To:
			replacesNewer := slices.ContainsFunc(newer, func(b Build) bool { return b.ID == s.From })
			return !s.IsRollback && !replacesNewer
		}
	}
	return false
}

// FindLastStart returns when visitors last began to get a build, or zero if that is unknown.
func (p Periods) FindLastStart(buildID string) time.Time {
	for _, period := range slices.Backward(p) {
		if period.BuildID == buildID {
			return period.StartedAt
		}
	}
	return time.Time{}
}

// FindReleaseTime is like FindLastStart, but a rollback to the build is no release.
func (p Periods) FindReleaseTime(buildID string) time.Time {
	releases := slices.DeleteFunc(slices.Clone(p), func(period Period) bool { return period.IsRollback })
	return releases.FindLastStart(buildID)
}
