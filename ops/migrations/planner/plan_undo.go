package planner

import (
	"errors"
	"fmt"
	"slices"

	"github.com/dbbot/dbbot/ops"
)

// NewGeneratedFile returns a down file that dbbot has written. shownSQL is sql without its secrets.
func NewGeneratedFile(migrationName, sql, shownSQL string) *File {
	return &File{
		Path:        "the reverse of " + migrationName,
		SQL:         []byte(sql),
		Sum:         hexSum([]byte(sql)),
		IsGenerated: true,
		shownSQL:    shownSQL,
	}
}

// GetShownSQL returns the text that people may read, after script.Redact.
func (f *File) GetShownSQL() string {
	if f.IsGenerated {
		return f.shownSQL
	}
	return string(f.SQL)
}

// irreversibleError is the cause of a refusal, if a migration has no usable down file.
type irreversibleError struct{ name string }

func (i irreversibleError) Error() string { return i.name + " has no down migration" }

// FindIrreversibleName returns the migration whose missing down file has caused an error of a plan, or "".
func FindIrreversibleName(err error) string {
	cause, _ := errors.AsType[irreversibleError](err)
	return cause.name
}

// LaterError is the cause of a refusal, if other migrations have run after those to undo. Both lists begin with the
// newest.
type LaterError struct{ Own, Later []Migration }

func (l *LaterError) Error() string { return "later migrations have run" }

// WithReverses returns the status for undoing applied migrations with generated down files. The folder may lack these
// migrations, or have another text. They replace the down files of the folder.
func (s Status) WithReverses(reversed []Migration) Status {
	if slices.ContainsFunc(reversed, Migration.IsOfPrisma8) {
		s = s.withoutPrisma8Target()
	}
	s.reversed = reversed
	if len(s.set.Migrations) == 0 && len(s.missingWithAccepted) == 0 { // an empty folder of Drizzle lacks nothing
		s.missingWithAccepted = ops.Map(s.history.Rows, nameOfDrizzleRow)
	}

	for _, m := range reversed {
		version := s.RecordedVersion(m)
		isIt := func(name string) bool { return name == m.Name || s.RecordedVersion(Migration{Name: name}) == version }
		s.MissingFromFolder = slices.DeleteFunc(slices.Clone(s.MissingFromFolder), isIt)

		if _, isInFolder := s.findMigration(version); !isInFolder {
			s.set.Migrations = append(slices.Clone(s.set.Migrations), m)
		}
	}
	return s
}

// listAppliedNewestFirst returns the applied migrations in the order in which they can be undone.
func (s Status) listAppliedNewestFirst() []Migration {
	return ops.Map(s.Tool.Definition().appliedNewestFirst(s), func(m Migration) Migration {
		hasVersion := func(other Migration) bool { return s.RecordedVersion(other) == s.RecordedVersion(m) }
		if reversed, isReversed := ops.Find(s.reversed, hasVersion); isReversed {
			return reversed
		}
		return m
	})
}

// ListLastUpSteps returns the recorded steps that no other step of the same migration follows, the newest first.
// It omits down steps.
func (s Status) ListLastUpSteps() (steps []RecordedStep) {
	isSeen := map[string]bool{}
	for _, step := range slices.Backward(s.history.RecordedSteps) {
		if !isSeen[step.Name] && !step.Down {
			steps = append(steps, step)
		}
		isSeen[step.Name] = true
	}
	return steps
}

// PlanUndo returns the steps that undo what a request has applied. from is the version at which its run began.
func (s Status) PlanUndo(request int64, from string) ([]Step, error) {
	return s.planUndo(request, from, false)
}

// PlanUndoWithLater also undoes what dbbot has applied since.
func (s Status) PlanUndoWithLater(request int64, from string) ([]Step, error) {
	return s.planUndo(request, from, true)
}

func (s Status) planUndo(request int64, from string, includesLater bool) ([]Step, error) {
	if err := s.checkCanRun(); err != nil {
		return nil, err
	}

	hasRun := func(m Migration) bool { return !slices.Contains(s.OutOfOrder, m.Name) }
	applied := ops.Filter(s.listAppliedNewestFirst(), hasRun)
	own, later := s.findRunAndLaterSteps(applied, request)
	if len(own) == 0 {
		return nil, &ops.Error{
			Message: fmt.Sprintf("Request #%d has no applied migration, so there is nothing to undo.", request),
			Hint:    "/db migrate history shows whether it failed, or who has undone it.",
		}
	}

	if includesLater {
		own = slices.Concat(later, own)
		later = nil
	}
	for _, m := range s.listAppliedAbove(applied, own, from) { // the tool itself may have applied them
		if !slices.Contains(own, m) && !slices.Contains(later, m) && !s.hasRunBefore(m, request) {
			later = append(later, m)
		}
	}
	if len(later) > 0 {
		names := ops.JoinNames(Names(later), len(later))
		return nil, &ops.Error{
			Message: fmt.Sprintf("Request #%d cannot be undone, because %s ran after it.", request, names),
			Hint:    "Undo " + ops.Plural(len(later), "that", "those") + " first, or merge a correcting file.",
			Cause:   &LaterError{Own: own, Later: later},
		}
	}

	others := ops.Subtract(applied, own)
	steps, err := s.buildDownSteps(slices.Concat(own, others), len(own))
	if err != nil {
		return nil, err
	}
	steps[0].From = s.CurrentVersion // a file may have run after one with a higher version
	if s.Tool.Definition().StoresOnlyVersion {
		steps[len(steps)-1].To = from // the folder may lack that version
	}
	return steps, nil
}

// findRunAndLaterSteps returns the applied migrations of a request, and those that dbbot has run since. Both begin with
// the newest. Only the last run with the number counts, because a new state database uses the numbers again.
func (s Status) findRunAndLaterSteps(applied []Migration, request int64) (own, later []Migration) {
	for _, step := range s.ListLastUpSteps() {
		if step.Request != request && len(own) > 0 {
			break
		}

		m, isApplied := ops.Find(applied, func(m Migration) bool { return s.isRecordOf(step, m) })
		switch {
		case !isApplied:
		case step.Request == request:
			own = append(own, m)
		default:
			later = append(later, m)
		}
		if step.Request == request && step.IsFirst {
			break
		}
	}
	return own, later
}

// listAppliedAbove returns the applied migrations that follow the version at which a run began. If that is no longer
// among them, it returns those that follow the run's first file.
func (s Status) listAppliedAbove(applied, own []Migration, from string) []Migration {
	if from == "" {
		return applied
	}

	end := slices.IndexFunc(applied, func(m Migration) bool { return s.RecordedVersion(m) == from })
	if end < 0 {
		end = slices.Index(applied, own[len(own)-1])
	}
	return applied[:end]
}

// isRecordOf also recognizes a migration that the folder lacks, whose name may be only its version.
func (s Status) isRecordOf(step RecordedStep, m Migration) bool {
	if m.Up != nil || step.Name == m.Name {
		return step.Name == m.Name
	}
	return s.RecordedVersion(Migration{Name: step.Name}) == s.RecordedVersion(m)
}

// hasRunBefore reports whether dbbot's record shows that a migration is older than a request.
func (s Status) hasRunBefore(m Migration, request int64) bool {
	steps := s.ListLastUpSteps()
	first := slices.IndexFunc(steps, func(step RecordedStep) bool { return step.Request == request })
	return slices.ContainsFunc(steps[first:], func(step RecordedStep) bool { return s.isRecordOf(step, m) })
}
