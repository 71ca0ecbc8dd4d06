package main

import (
	"context"
	"log/slog"
	"slices"

	"github.com/dbbot/dbbot/cmd/dbbot/config"
	"github.com/dbbot/dbbot/cmd/dbbot/services"
	"github.com/dbbot/dbbot/cmd/dbbot/terminal"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/migrations/review/gap"
	"github.com/dbbot/dbbot/ops/migrations/review/lint"
	"github.com/dbbot/dbbot/ops/migrations/review/lint/report"
	"github.com/dbbot/dbbot/ops/migrations/review/rehearse"
)

// rehearseOnRows runs the new migrations on a copy of the rows, as dbbot.yml configures it for the database of --rehearse.
func (l lintNewMigrationsCommand) rehearseOnRows(
	ctx context.Context, p *terminal.Process, set planner.MigrationSet, steps []lint.ParsedStep,
) ([]report.Finding, error) {
	env, err := l.AddEnvFile(p.Env)
	if err != nil {
		return nil, err
	}
	cfg, err := config.Load(l.Config, env, config.Need{})
	if err != nil {
		return nil, err
	}
	database := l.Rehearse
	backups, rehearser := services.NewBackups(cfg), rehearse.New(slog.New(slog.DiscardHandler))
	defer rehearser.Close()
	defer func() { _ = backups.Close() }() // they were only read
	migrations := services.NewMigrations(cfg, rehearser, backups, nil)
	if !migrations.CanRehearseOnRows(database) {
		return nil, terminal.NewUsageError("dbbot.yml does not set rehearse: rows for "+ops.PrintableName(database)+", or has no server for unmerged files.",
			"They need Neon, or a backup and rehearsal_url. See dbbot example.")
	}
	_, history, err := migrations.ReadHistory(ctx, database)
	if err != nil {
		return nil, err
	}
	current := set.CompareWith(history)
	isApplied := func(s lint.ParsedStep) bool {
		return slices.Contains(planner.Names(current.Applied), s.Step.Migration.Name)
	}
	steps = slices.DeleteFunc(slices.Clone(steps), isApplied)
	if len(steps) == 0 {
		return nil, nil
	}
	trace := migrations.RehearseOnRows(ctx, database, current, steps)
	if stop := trace.Gaps.Find(gap.Refused, gap.Stopped); stop != nil {
		return nil, &ops.Error{Message: "The migrations were not tried on rows. " + stop.String()}
	}
	return report.RehearsalFindings(trace, steps), nil
}
