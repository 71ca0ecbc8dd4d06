package review

import (
	"slices"
	"time"

	"github.com/dbbot/dbbot/ops/migrations/review/compare"
	"github.com/dbbot/dbbot/ops/migrations/review/lint"
	"github.com/dbbot/dbbot/ops/status/trend"
)

// LiveCode describes the releases that run now. The zero value means that dbbot sees no release.
type LiveCode struct {
	Apps    []LiveApp
	Since   time.Time              // of the newest release; zero if unknown
	Reading trend.StatementReading // at that release, if a statement fails; zero if there is none
}

// LiveApp is the live release of an application.
type LiveApp struct {
	Name       string
	Migrations []string // the names of those in its commit; nil if unknown
	IsAssumed  bool     // its commit has a successful status, but dbbot cannot see the deployment
}

// ListAppsOlderThan returns the applications whose live code lacks at least one of these migrations.
func (l LiveCode) ListAppsOlderThan(migrations ...string) (names []string) {
	for _, app := range l.Apps {
		isMissing := func(name string) bool { return !slices.Contains(app.Migrations, name) }
		if slices.ContainsFunc(migrations, isMissing) {
			names = append(names, app.Name)
		}
	}
	return names
}

// splitStatements returns the statements that were sent since the release, with their calls since then, and the others.
func (r Result) splitStatements(failing []compare.LiveStatement) (live, earlier []compare.LiveStatement) {
	reading, since := r.LiveCode.Reading, r.LiveCode.Since
	isNotLive := func(s lint.ParsedStep) bool {
		return !s.IsWaiting && len(r.LiveCode.ListAppsOlderThan(s.Step.Migration.Name)) > 0
	}
	awaitsReading := reading.At.Before(since) && time.Since(since) < trend.MaxReadingDelay
	if awaitsReading && !slices.ContainsFunc(r.TracedSteps, isNotLive) { // the migrations have waited for this release
		return nil, failing
	}

	for _, s := range failing {
		callsBefore := reading.CountCalls(s.ID)
		switch calls := s.CallsOfAllRoles - callsBefore; {
		case callsBefore == 0 || calls < 0 || s.Since.After(reading.At): // counted after the reading
			live = append(live, s)
		case calls == 0:
			earlier = append(earlier, s)
		default:
			s.Calls, s.Since = calls, reading.At
			s.CallsPerMinute = float64(calls) / max(time.Since(reading.At), time.Second).Minutes()
			live = append(live, s)
		}
	}
	return live, earlier
}
