package weekly

import (
	"cmp"
	"context"
	"slices"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/commands/limits"
	"github.com/dbbot/dbbot/commands/migrations"
	"github.com/dbbot/dbbot/commands/problems"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/rules/approval"
	"github.com/dbbot/dbbot/ops/status/problem"
)

// readProblemsAndRequests has a task for each present problem, and one for the requests that wait for approval.
func (t Tools) readProblemsAndRequests(ctx context.Context, w Week, providerLimits limits.Report) (s subject) {
	var waiting []approval.Request
	var err error
	if t.Requests != nil {
		waiting, err = t.Requests.ListRequests(ctx, approval.Filter{
			States: []approval.State{approval.Pending}, Databases: []string{w.Target.Database}, Limit: command.MaxSearchedRequests,
		})
	}

	records := t.Problems.ReadRecords(ctx, w.Target)
	if cmp.Or(err, records.Err) != nil {
		s.addTask(ops.Unknown, answer.PlainText("dbbot could not read all open problems.")).Buttons = w.buttons(command.StatusInfo)
	}

	now := t.readPresentState(ctx, w, waiting)
	ownFindings := now.Findings
	now.Findings = slices.Concat(ownFindings, providerLimits.Findings()) // describeLimits shows them
	now.Results = append(now.Results, providerLimits.CheckLimits(w.Target.Database)...)

	for _, p := range problems.ListItems(ownFindings, t.Problems.List(ctx, records, now)) {
		if len(p.Buttons) == 0 {
			p.Buttons = w.buttons(command.FindInfo(cmp.Or(p.Question, command.StatusInfo.Path)))
		}
		s.addTask(p.Severity, append([]answer.Text{p.FullText()}, p.Advice...)...).Buttons = p.Buttons
	}

	if count := len(waiting); count > 0 {
		ids := answer.JoinFewNames(ops.Map(waiting, func(r approval.Request) string { return r.ID.String() }))
		text := answer.Textf("%s %s for approval: %s.", ops.FormatCount(count, "request"), ops.Plural(count, "waits", "wait"), ids)
		s.addTask(ops.Warning, text).Buttons = []answer.Button{command.CallButton(command.RequestsInfo.Call())}
	}
	return s
}

// readPresentState leaves the server to its alarms, because the load of one moment says nothing about a week.
func (t Tools) readPresentState(ctx context.Context, w Week, waiting []approval.Request) problems.Reading {
	now := problems.Reading{Target: w.Target, Backups: w.Backups, Findings: []ops.Finding{w.buildBackupFinding()}}
	if !t.Databases[w.Target.Database].HasMigrations() {
		return now
	}

	state := t.Migrations.ReadMigrationStateWithoutWaking(ctx, w.Target)
	now.ReadMigrations = func() migrations.MigrationState { return state }
	if !slices.ContainsFunc(waiting, runsMigrations) { // otherwise the request is the task
		now.Findings = append(now.Findings, state.Finding())
	}
	if state.Finding().Severity == ops.OK {
		now.CloseProblem(problem.MigrationUnfinished)
	}
	return now
}

// buildBackupFinding is the finding of the status. If no age limit is configured, it also mentions a week without a
// backup.
func (w Week) buildBackupFinding() ops.Finding {
	f := w.Finding()
	if f.Severity == ops.OK && w.Rules.MaxAge == 0 && len(w.listBackupsOfWeek()) == 0 {
		f.Severity, f.Summary = ops.Warning, "no backup was taken last week"
		command.SetFixCall(&f, command.BackupNowInfo.DatabaseCall(w.Target.Database))
	}
	return f
}
