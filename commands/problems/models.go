package problems

import (
	"context"
	"slices"

	"github.com/dbbot/dbbot/commands/migrations"
	"github.com/dbbot/dbbot/ops/migrations/release"
	"github.com/dbbot/dbbot/ops/status/problem"
)

// readModelGaps returns the gaps by their databases. It costs no query without Prisma.
func (t Tools) readModelGaps(ctx context.Context, databases []string) (map[string]release.ModelGap, error) {
	hasModels := slices.ContainsFunc(databases, func(name string) bool { return t.Databases[name].HasMergedModels() })
	if !hasModels || t.TaskRecords == nil {
		return map[string]release.ModelGap{}, nil
	}
	return release.ModelGaps.ReadAll(ctx, t.TaskRecords)
}

// HasModelGap reports whether the merged models of a database need something that no migration creates.
func (r Records) HasModelGap(database string) bool { return len(r.modelGaps[database].Missing) > 0 }

// findMissingMigration returns at most one problem. It is only a warning while a gate keeps the code from going live.
func (t Tools) findMissingMigration(records Records, now Reading) []problem.Problem {
	name := now.Target.Database
	database := t.Databases[name]
	gap := records.modelGaps[name]
	if len(gap.Missing) == 0 || !database.HasMergedModels() || now.IsDown {
		return nil
	}

	p := problem.Problem{
		Database: name,
		Kind:     problem.MigrationMissing,
		Title:    migrations.FormatMissingTitle(name, gap.Missing),
		Summary:  migrations.DescribeModelProblem(release.ModelCheck{Missing: gap.Missing}),
		Fix:      migrations.MissingMigrationFix,
	}
	if gap.IsOutdated {
		p.Fix = "dbbot could not check whether a newer commit repairs this. " + p.Fix
	}

	switch {
	case gap.IsReleased:
		p.Consequence = migrations.ReleasedModelsEffect
	case len(database.ReleaseGates) == 0:
		p.Consequence = migrations.UnheldModelsEffect
	case records.heldReleases[name].Cause.Hold == release.MissingMigration: // that problem says the same
		return nil
	default:
		p.Variant = problem.UnreleasedVariant
		p.Consequence = "A release of this code waits for the migration."
	}
	return []problem.Problem{p}
}
