package planner

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/dbbot/dbbot/ops"
)

// Step is one file to run, up or down.
type Step struct {
	Migration Migration
	Down      bool
	From, To  string // the version or name before and after the step; empty before the first

	Resume            bool // the migration failed before, and continues after its last applied statement
	AppliedStatements int  // statements that the failed run already applied
}

func (s Step) File() *File {
	if s.Down {
		return s.Migration.Down
	}
	return s.Migration.Up
}

// ErrNothingPending is the cause of the error of PlanUp if the database has all migrations.
var ErrNothingPending = errors.New("nothing is pending")

// PlanUp returns the next n steps up, the steps up to a migration, or all steps for (0, ""). If dbbot can continue a failed
// migration, the first step does that. Errors are *ops.Error. They also say that nothing is pending.
func (s Status) PlanUp(stepCount int, lastMigration string) ([]Step, error) {
	refusal := s.Tool.Definition().existingTablesRefusal
	resumeStep := s.findResumeStep()
	waiting := s.Pending
	pendingText := formatCountWithVerb(len(s.Pending), "migration")
	notPending := &ops.Error{Message: "the database is at " + s.versionText() + ".", Hint: "migrate goto moves to any version, up or down."}
	if resumeStep != nil {
		waiting = append([]Migration{resumeStep.Migration}, s.Pending...)
		pendingText = "one failed, and " + pendingText
		notPending = &ops.Error{Message: ops.PrintableName(resumeStep.Migration.Name) + " failed and must continue first."}
	} else if err := s.checkCanRun(); err != nil {
		return nil, err
	} else if refusal != "" && s.history.TableMissing && s.history.HasApplicationTables {
		return nil, &ops.Error{
			Message: "The database already has tables, but " + refusal + ".",
			Hint: "Mark the migrations of these tables as applied: /db migrate baseline <version> <database>. " +
				"The version is the name of the last migration whose changes the database already has.",
		}
	}
	switch {
	case lastMigration != "":
		m, err := s.requireMigration(lastMigration)
		if err != nil {
			return nil, err
		}
		i := slices.IndexFunc(waiting, func(p Migration) bool { return p.Name == m.Name })
		if i < 0 {
			return nil, &ops.Error{Message: ops.PrintableName(m.Name) + " is not pending: " + notPending.Message, Hint: notPending.Hint}
		}
		waiting = waiting[:i+1]
	case len(waiting) == 0 && s.IsPendingUnknown():
		return nil, s.set.PendingUnknownError()
	case len(waiting) == 0:
		message := "Nothing is pending: the database is at " + s.versionText() + "."
		return nil, &ops.Error{Message: message, Hint: s.nothingPendingHint(), Cause: ErrNothingPending}
	case stepCount < 0 || stepCount > len(waiting):
		return nil, &ops.Error{Message: fmt.Sprintf("%d cannot be applied: %s pending.", stepCount, pendingText)}
	case stepCount > 0:
		waiting = waiting[:stepCount]
	default:
		waiting = s.stopBeforeToolMigration(waiting)
	}
	if resumeStep == nil {
		return s.buildUpSteps(s.CurrentVersion, waiting)
	}
	if err := resumeStep.File().checkNoDownSection(); err != nil {
		return nil, err
	}
	steps, err := s.buildUpSteps(resumeStep.To, waiting[1:])
	return append([]Step{*resumeStep}, steps...), err
}

// stopBeforeToolMigration returns the migrations before the first one that dbbot cannot run. If that would leave
// nothing to review, it returns all, and the plan is refused.
func (s Status) stopBeforeToolMigration(waiting []Migration) []Migration {
	i := slices.IndexFunc(waiting, func(m Migration) bool { return m.Up.NeedsTool() })
	if i < 1 || s.set.Change != nil && !s.set.Change.AddsOrEdits(waiting[i-1]) {
		return waiting
	}
	return waiting[:i]
}

// IsWaitingForTool reports whether only the tool or the application can run the next migration.
func (s Status) IsWaitingForTool() bool { return len(s.Pending) > 0 && s.Pending[0].Up.NeedsTool() }

// IsNewDatabase reports whether the tool's schema has neither a migration history nor other tables.
func (s Status) IsNewDatabase() bool {
	return s.history.TableMissing && !s.history.HasApplicationTables
}

// formatCountWithVerb returns for example "1 migration is" or "2 migrations are".
func formatCountWithVerb(n int, noun string) string {
	return ops.FormatCount(n, noun) + ops.Plural(n, " is", " are")
}

func (s Status) buildUpSteps(from string, pending []Migration) ([]Step, error) {
	steps := []Step{}
	for _, m := range pending {
		if i := slices.IndexFunc(s.Renamed, func(r RenamedMigration) bool { return r.Name == m.Name }); i >= 0 {
			return nil, s.AlreadyRanError(s.Renamed[i])
		}
		if m.Up == nil {
			return nil, &ops.Error{
				Message: ops.PrintableName(m.Name) + " has no up file. golang-migrate would mark it as applied and run nothing.",
				Hint:    "Add the file. It may be empty.",
			}
		}
		if err := m.Up.checkNoDownSection(); err != nil {
			return nil, err
		}
		step := Step{Migration: m, From: from, To: s.RecordedVersion(m)}
		steps = append(steps, step)
		from = step.To
	}
	return steps, nil
}

// RecordedVersion returns the version or name that the tool stores in its table for a migration.
func (s Status) RecordedVersion(m Migration) string { return s.Tool.Definition().RecordedVersion(m) }

// PlanDown returns the steps that undo the last n migrations, newest first. The order is that of the versions or, for Prisma,
// that in which they were applied. PlanDown refuses all steps if one of the migrations has no down migration.
func (s Status) PlanDown(stepCount int) ([]Step, error) {
	if err := s.checkCanRun(); err != nil {
		return nil, err
	}
	applied := s.listAppliedNewestFirst()
	switch {
	case len(applied) == 0:
		return nil, &ops.Error{Message: "There is no applied migration to undo."}
	case stepCount < 1 || stepCount > len(applied):
		return nil, &ops.Error{Message: fmt.Sprintf("%d cannot be undone: %s applied.", stepCount, formatCountWithVerb(len(applied), "migration"))}
	}
	return s.buildDownSteps(applied, stepCount)
}

// buildDownSteps returns the steps that undo the first n of the applied migrations, which are sorted newest first.
func (s Status) buildDownSteps(applied []Migration, stepCount int) ([]Step, error) {
	var steps []Step
	for i, m := range applied[:stepCount] {
		if err := s.checkReversible(m); err != nil {
			return nil, err
		}
		step := Step{Migration: m, Down: true, From: s.RecordedVersion(m)}
		if i == 0 && s.Tool.Definition().ListsOnlyVersions { // names may sort in another order than versions
			step.From = s.CurrentVersion
		}
		if i+1 < len(applied) {
			step.To = s.RecordedVersion(applied[i+1])
		}
		steps = append(steps, step)
	}
	if s.Tool == Prisma8 {
		return s.completePrisma8DownSteps(steps)
	}
	return steps, nil
}

func (s Status) checkReversible(m Migration) error {
	name := ops.PrintableName(m.Name)
	switch {
	case slices.Contains(s.OutOfOrder, m.Name):
		return &ops.Error{
			Message: name + " never ran, so its down migration must not run.",
			Hint:    "To run it, give the file a number above " + s.versionText() + ".",
		}
	case m.Down == nil && m.Up == nil && s.Tool.Definition().ListsOnlyVersions:
		return &ops.Error{
			Message: "Version " + name + " must be undone first, but the folder lacks its file.",
			Hint:    "Restore the file, or remove the version with migrate resolve " + name + " rolled-back.",
		}
	case m.Down == nil && m.Up == nil:
		return &ops.Error{
			Message: name + " must be undone first, but the folder lacks its file.",
			Hint:    "Restore the file with its down migration, or write a new migration that reverts it.",
		}
	case m.Down == nil:
		definition := s.Tool.Definition()
		return &ops.Error{
			Message: name + " " + definition.missingDownReason + ".",
			Hint:    definition.missingDownHint,
			Cause:   irreversibleError{m.Name},
		}
	case !m.IsReversible():
		subject := ops.PrintableName(m.Down.Path)
		if m.Down.section != nil {
			subject = "The down section of " + subject
		}
		return &ops.Error{
			Message: subject + " is empty: it would change the version, but no tables.",
			Hint:    "Write one, or restore a backup.",
			Cause:   irreversibleError{m.Name},
		}
	}
	return nil
}

// PlanGoto returns the steps up or down to a migration of the folder. For NoVersion, it returns the steps that undo all migrations.
func (s Status) PlanGoto(to string) ([]Step, error) {
	if err := s.checkCanRun(); err != nil {
		return nil, err
	}
	applied := s.listAppliedNewestFirst()
	if to == NoVersion {
		return s.PlanDown(len(applied))
	}
	m, err := s.requireMigration(to)
	if err != nil {
		return nil, err
	}
	i := slices.IndexFunc(applied, func(a Migration) bool { return a.Name == m.Name })
	switch {
	case i == 0:
		return nil, &ops.Error{Message: "The database is already at " + s.versionText() + "."}
	case i > 0:
		return s.buildDownSteps(applied, i)
	}
	return s.PlanUp(0, m.Name)
}

// NoVersion is the word for the state before the first migration. People type it instead of a version.
const NoVersion = "none"

// checkCanRun returns an *ops.Error if no migration may run.
func (s Status) checkCanRun() error {
	if err := s.checkCanChangeHistory(); err != nil {
		return err
	}

	definition := s.Tool.Definition()
	isFileMissing := definition.NeedsAppliedFiles && len(s.MissingFromFolder) > 0
	switch {
	case len(s.Failed) > 0 && definition.StoresOnlyVersion:
		return s.dirtyVersionError()
	case len(s.Failed) > 0:
		return s.failedMigrationError()
	case len(s.Renamed) > 0 && (s.isAtUnknownVersion() || isFileMissing): // the rename is the cause of the other two errors
		return s.AlreadyRanError(s.Renamed[0])
	case isFileMissing:
		return s.missingFilesError()
	case s.isAtUnknownVersion():
		return &ops.Error{
			Message: "The database is at version " + s.versionText() + ", which is not in the folder. " +
				"golang-migrate cannot continue from there.",
			Hint: "Check that the folder is right and up to date. Otherwise restore the file, or force a version of the folder.",
		}
	}
	return nil
}

// failedMigrationError returns the error for a failed migration. A tool that does not know of the failure would not stop there, but
// dbbot does.
func (s Status) failedMigrationError() *ops.Error {
	definition := s.Tool.Definition()
	toolName := definition.DisplayName
	if definition.OmitsFailures {
		toolName = "dbbot"
	}
	return &ops.Error{
		Message: "Migration " + ops.JoinNames(s.Failed, len(s.Failed)) + " failed. " + toolName + " runs nothing more.",
		Hint:    "Check the tables, then mark it as applied or rolled back with migrate resolve.",
	}
}

func otherFaultsText(n int) string {
	if n == 0 {
		return ""
	}
	return ", and " + ops.FormatCount(n, "other problem")
}

// isAtUnknownVersion reports whether the folder does not have the current version of golang-migrate.
func (s Status) isAtUnknownVersion() bool {
	if !s.Tool.Definition().StoresOnlyVersion || s.CurrentVersion == "" {
		return false
	}
	_, found := s.findMigration(s.CurrentVersion)
	return !found
}

func (s Status) requireMigration(nameOrVersion string) (Migration, error) {
	if m, ok := s.findMigration(nameOrVersion); ok {
		return m, nil
	}
	prefix := "The folder has no version "
	if s.Tool.Definition().UsesNames {
		prefix = "The folder has no migration "
	}
	return Migration{}, &ops.Error{Message: prefix + ops.PrintableName(nameOrVersion) + ".", Hint: s.lastMigrationHint()}
}

func (s Status) lastMigrationHint() string {
	if len(s.set.Migrations) == 0 {
		return "It is empty."
	}
	return "The last one is " + ops.PrintableName(s.set.Migrations[len(s.set.Migrations)-1].Name) + "."
}

// versionText returns the current version for use in a sentence.
func (s Status) versionText() string {
	return cmp.Or(ops.PrintableName(s.CurrentName()), "the beginning")
}

// nothingPendingHint names migrations and files that somebody may expect to be pending, although the tool will not apply them.
func (s Status) nothingPendingHint() string {
	var hints []string
	if perhapsNeverRun := slices.Concat(s.OutOfOrder, s.Unconfirmed); len(perhapsNeverRun) > 0 {
		hints = append(hints, "Older, and possibly never applied: "+ops.JoinNames(perhapsNeverRun, len(perhapsNeverRun))+".")
	}
	if len(s.IgnoredFiles) > 0 {
		hints = append(hints, "The tool ignores "+ops.JoinNames(s.IgnoredFiles, len(s.IgnoredFiles))+".")
	}
	return strings.Join(hints, " ")
}
