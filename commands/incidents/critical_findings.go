package incidents

import (
	"slices"
	"strings"

	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/status/postgres"
	"github.com/dbbot/dbbot/ops/status/postgres/checks"
	"github.com/dbbot/dbbot/ops/status/problem"
)

// observeOtherFindings returns an observation for each topic that no other rule covers. findings include those that
// the status omits, and others are the observations of the other rules.
func (t Tools) observeOtherFindings(
	s postgres.Status, findings []ops.Finding, others []problem.Problem,
) (observations []problem.Problem) {
	for _, f := range findings {
		_, hasOwnRule := findKindOfFinding(f)
		if hasOwnRule || f.Severity == ops.Unknown || isReportedElsewhere(f, others) {
			continue
		}

		observation := problem.CriticalFinding.AbsentFrom(s.Target.Database)
		if checks.IsAboutSetup(f.Topic) {
			observation.Kind = problem.UnsafeSetup
		}
		if f.Severity == ops.Critical && !checks.IsChosenOnCommandLine(s, f.Topic) {
			observation = t.observeFinding(s.Target, observation.Kind, f)
			observation.Summary = strings.TrimSuffix(command.NewItem(f).Headline.String(), ".")
		}

		observation.Topic = f.ID
		observations = append(observations, observation)
	}
	return observations
}

// isReportedElsewhere reports whether a critical finding has the same cause as the problem of another rule.
func isReportedElsewhere(f ops.Finding, others []problem.Problem) bool {
	if f.Severity != ops.Critical {
		return false
	}

	hasSessionProblem := slices.ContainsFunc(others, func(p problem.Problem) bool {
		return p.IsOpen() && (p.Kind == problem.SessionsBlocked || p.Kind == problem.IdleInTransaction)
	})
	return f.StopsCustomers || f.Topic == checks.LongestRunningTopic && hasSessionProblem
}
