package incidents

import (
	"context"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/migrations"
	"github.com/dbbot/dbbot/commands/problems"
	"github.com/dbbot/dbbot/commands/releases"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/status/alarm"
	"github.com/dbbot/dbbot/ops/status/problem"
)

func (t Tools) readTimelineWithProblems(ctx context.Context, wanted WantedTimeline) (timeline timelineData) {
	now := problems.Reading{
		Target: wanted.Target, IsUp: true,
		ReadMigrations: func() migrations.MigrationState {
			return t.Migrations.ReadMigrationState(ctx, wanted.Target)
		},
	}

	var open []problem.Problem
	ops.RunParallel(
		func() { timeline = t.readTimeline(ctx, wanted) },
		func() {
			now.Backups = t.Backups.ReadBackupState(ctx, wanted.Target).Backups
			open = t.Problems.List(ctx, t.Problems.ReadRecords(ctx, wanted.Target), now)
		})

	timeline.OpenProblems = open
	return timeline
}

// describeAlarmEvent names the kind of a problem that causes errors. Its summary alone, such as a list of dropped
// columns, would seem to belong to the migration before it.
func describeAlarmEvent(a alarm.Alarm) string {
	summary := problems.FormatSummary(a.Problem)
	if len(a.Kind.Definition().ErrorCodes) > 0 {
		return problems.Describe(a.Problem).Title + ". " + summary
	}
	return summary
}

// isAmongEvents reports whether the latest events have the beginning of a problem's alarm.
func (t timelineData) isAmongEvents(p problem.Problem, latest []releases.TimelineEvent) bool {
	for _, a := range t.Alarms.OpenAlarms(p.Database) {
		if a.IsSame(p) {
			return len(latest) > 0 && !a.FirstSeenAt.Before(latest[0].At)
		}
	}
	return false
}

// addOpenProblems ends the details with all open problems, however old they are.
func (t timelineData) addOpenProblems(view *answer.View) {
	if len(t.OpenProblems) == 0 {
		return
	}

	section := answer.Section{ID: "present_problems", Title: "Present problems"}
	for _, item := range ops.Map(t.OpenProblems, problems.Describe) {
		section.Severity = max(section.Severity, item.Severity)
		section.Lines = append(section.Lines, item.FullText())
	}

	view.AddWithSeverity(&section)
	view.Short.Severity = view.Severity
}
