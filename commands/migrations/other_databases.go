package migrations

import (
	"context"
	"slices"
	"time"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/migrations/proposal"
	"github.com/dbbot/dbbot/commands/requests"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/rules/approval"
)

// maxOtherDatabases limits the databases that a plan for production reads.
const maxOtherDatabases = 3

// otherDatabase is a database outside production that gets the same migrations, such as staging.
type otherDatabase struct {
	target        ops.Target
	status        planner.Status // compares its history with the files of production
	recordedSteps []planner.RecordedStep
	err           error
}

// readOtherDatabases returns nothing unless the plan is for production, and applies files.
func (t Tools) readOtherDatabases(ctx context.Context, planned *migrationPreview) []otherDatabase {
	if !planned.Target.IsProduction() || planned.steps[0].Step.Down {
		return nil
	}
	others := slices.DeleteFunc(t.listOthersWithSameFolder(planned.Target), ops.Target.IsProduction)

	ctx, cancel := context.WithTimeout(ctx, optionalReadTimeout)
	defer cancel()
	return ops.MapParallel(others[:min(len(others), maxOtherDatabases)], func(other ops.Target) otherDatabase {
		_, history, err := t.Migrator.ReadHistory(ctx, other.Database)
		return otherDatabase{other, planned.Set.CompareWith(history), history.RecordedSteps, err}
	})
}

func (t Tools) listOthersWithSameFolder(target ops.Target) []ops.Target {
	folder := t.Databases[target.Database].Migrations
	return ops.Filter(t.Targets, func(other ops.Target) bool {
		return other != target && isSameFolder(folder, t.Databases[other.Database].Migrations)
	})
}

// isSameFolder ignores the branch, because staging often has its own.
func isSameFolder(a, b planner.Folder) bool {
	if a.Tool != b.Tool || a.Dir != b.Dir || (a.Repository == nil) != (b.Repository == nil) {
		return false
	}
	return a.Repository == nil || a.Repository.Address() == b.Repository.Address()
}

// describeOtherDatabases says whether the other databases have run the same files, and how that went.
func (m migrationPreview) describeOtherDatabases() []proposal.Note {
	return ops.Map(m.otherDatabases, func(other otherDatabase) proposal.Note {
		level, result := m.describeRunOn(other)
		return proposal.Note{
			Topic:    ops.Topic{ID: "other_databases", Title: "Before production"},
			Label:    "Before production",
			Level:    level,
			Sentence: answer.Textf("%v %v", requests.DescribeTarget(other.target), result),
		}
	})
}

func (m migrationPreview) describeRunOn(other otherDatabase) (ops.Severity, answer.Text) {
	if other.err != nil {
		return ops.NoSeverity, answer.PlainText("could not be read: " + answer.ErrorText(other.err))
	}

	var missing []string
	var runs []planner.RecordedStep
	for _, s := range m.steps {
		name := s.Step.Migration.Name
		hasFailed := slices.Contains(other.status.Failed, name) || slices.Contains(other.status.Failed, other.status.RecordedVersion(s.Step.Migration))
		run, wasRecorded := findLastRun(other.recordedSteps, name)
		undo, isUndone := other.status.FindUndo(s.Step.Migration)
		switch {
		case isUndone:
			request := approval.RequestID(undo.Request)
			return ops.Warning, answer.Textf("has undone %v with request %s.", answer.LiteralName(name), request)
		case hasFailed:
			return ops.Warning, answer.Textf("failed at %v.", answer.LiteralName(name))
		case slices.Contains(other.status.Edited, name):
			return ops.Warning, answer.Textf("has run another version of %v.", answer.LiteralName(name))
		case !slices.Contains(planner.Names(other.status.Applied), name):
			missing = append(missing, name)
		case wasRecorded:
			runs = append(runs, run)
		}
	}

	files := ops.Plural(len(m.steps), "this file", "these files")
	plannedAt := answer.MomentSpan(m.backup.now) // a card stays while the other database goes on
	switch {
	case len(missing) == len(m.steps):
		return ops.NoSeverity, answer.Textf("had not applied %s by %v.", files, plannedAt)
	case len(missing) > 0:
		return ops.NoSeverity, answer.Textf("had not applied %s by %v.", answer.JoinNames(missing), plannedAt)
	case len(runs) < len(m.steps):
		return ops.OK, answer.Textf("has applied %s.", files)
	}

	var took time.Duration
	for _, run := range runs {
		took += run.Took
	}
	return ops.OK, answer.Textf("ran %s in %s, %v.", files, ops.FormatMilliseconds(took), answer.MomentSpan(runs[len(runs)-1].At))
}

func findLastRun(recorded []planner.RecordedStep, name string) (last planner.RecordedStep, found bool) {
	for _, r := range recorded {
		if r.Name == name && !r.Down && !r.At.Before(last.At) {
			last, found = r, true
		}
	}
	return last, found
}
