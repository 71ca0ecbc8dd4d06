// Package weekly writes the weekly message about a database: what somebody must do, and then the figures of the week.
// Start with weekly.go.
//
// Its tests are in commands.
package weekly

import (
	"context"
	"slices"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/commands/incidents"
	"github.com/dbbot/dbbot/commands/limits"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup"
	"github.com/dbbot/dbbot/ops/status/postgres"
	"github.com/dbbot/dbbot/ops/status/trend"
)

// BuildView returns the message. It wakes a database only for pg_cron, and to explain slower statements.
func (t Tools) BuildView(ctx context.Context, w Week) answer.View {
	var sizes trend.History
	var providerLimits limits.Report
	var present, statements, cronJobs subject
	ops.RunParallel(
		func() {
			if t.Trends != nil {
				sizes, _ = t.Trends.ReadHistory(ctx, w.Target.Database, trend.Week) // without samples, the size is unknown
			}
		},
		func() {
			providerLimits = t.Limits.ReadReport(ctx, w.Target)
			present = t.readProblemsAndRequests(ctx, w, providerLimits)
		},
		func() { statements = t.compareStatements(ctx, w) },
		func() { cronJobs = t.readCronJobs(ctx, w) })

	return w.buildView(
		present, w.describeBackups(), w.describeMigrations(), w.describeAlarms(), describeSize(sizes),
		w.describeLimits(providerLimits), statements, cronJobs)
}

func (t Tools) compareStatements(ctx context.Context, w Week) subject {
	const name = "Slower than before"
	if !trend.CanCompareSince(w.StatementReadings, w.beginsAt()) {
		return newSubject(name, "not compared")
	}

	period := incidents.DatabaseChange{
		Target: w.Target, StartedAt: w.beginsAt(), EndedAt: w.beginsAt(), NextChangeAt: w.EndsAt,
		Name: answer.Span{Text: w.beginsAt().Format(dayLayout)}, IsOnlyDate: true,
	}
	slower, found := t.FindSlowerStatements(ctx, period, w.StatementReadings, w.EndsAt)
	if !found {
		return newSubject(name, "none")
	}

	var s subject
	s.addTask(ops.Warning, slower.Lead).Buttons = append(slower.Buttons, command.SlowInfo.Button(w.Target))
	return s
}

// readCronJobs learns from the newest backup whether the database has pg_cron, so that it wakes no database without need.
func (t Tools) readCronJobs(ctx context.Context, w Week) subject {
	isCron := func(e backup.Extension) bool { return e.Name == postgres.CronExtension }
	if len(w.Backups) == 0 || !slices.ContainsFunc(w.Backups[0].Contents.Extensions, isCron) {
		return subject{}
	}
	return describeCronJobs(t.ReadCronJobs(ctx, w.Target.Database))
}
