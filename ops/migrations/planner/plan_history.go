package planner

import (
	"cmp"
	"errors"
	"slices"

	"github.com/dbbot/dbbot/ops"
)

// PlanForceRecordedVersion returns the migration whose version will be recorded as applied and clean, without running anything. For NoVersion,
// the result is the zero Migration. golang-migrate itself accepts any number, but it cannot continue from a version that the
// folder does not have, so PlanForceRecordedVersion refuses such a version. Errors are *ops.Error.
func (s Status) PlanForceRecordedVersion(to string) (Migration, error) {
	definition := s.Tool.Definition()
	if !definition.StoresOnlyVersion {
		return Migration{}, &ops.Error{
			Message: definition.DisplayName + " has no force.",
			Hint:    cmp.Or(definition.historyEditHint, "Use migrate resolve to mark one migration as applied or rolled back."),
		}
	}
	if err := s.checkCanChangeHistory(); err != nil {
		return Migration{}, err
	}
	var m Migration
	version := ""
	if to != NoVersion && to != golangNilVersion {
		var err error
		m, err = s.requireMigration(to)
		if err != nil {
			return m, err
		}
		version = s.RecordedVersion(m)
	}
	if len(s.Failed) == 0 && version == s.CurrentVersion {
		return m, &ops.Error{Message: "The database is already at " + s.versionText() + " and not dirty."}
	}
	return m, nil
}

// VersionToForce returns the version to force so that a migration counts as applied, or no longer counts as applied.
// golang-migrate stores only one version and counts all migrations up to it, so only the last one can be taken out. Errors are
// *ops.Error.
func (s Status) VersionToForce(name string, markAsApplied bool) (version string, _ error) {
	m, err := s.requireMigration(name)
	if err != nil || markAsApplied {
		return m.Name, err
	}
	if s.RecordedVersion(m) != s.CurrentVersion {
		return "", &ops.Error{
			Message: "The database is at " + s.versionText() + ", and golang-migrate counts all migrations up to that version.",
			Hint:    "Undo the last ones with migrate down, or record another version with migrate force.",
		}
	}
	if i := slices.IndexFunc(s.set.Migrations, func(o Migration) bool { return o.Name == m.Name }); i > 0 {
		return s.set.Migrations[i-1].Name, nil
	}
	return NoVersion, nil
}

// checkCanChangeHistory returns an error while a migration runs, or if the folder or the history has faults.
func (s Status) checkCanChangeHistory() error {
	if s.Running != nil {
		return &ops.Error{Message: s.Running.String(), Hint: "Wait until it ends. migrate status shows its progress."}
	}
	if s.UnknownReason != nil {
		return s.UnknownReason
	}
	if len(s.Faults) > 0 {
		return &ops.Error{Message: s.Faults[0], Hint: "Fix this first" + otherFaultsText(len(s.Faults)-1) + "."}
	}
	return nil
}

func (s Status) checkCanMarkMigrations() error {
	if definition := s.Tool.Definition(); definition.historyEditHint != "" {
		return &ops.Error{Message: "dbbot does not edit the history of " + definition.DisplayName + ".", Hint: definition.historyEditHint}
	}
	return s.checkCanChangeHistory()
}

// PlanMarkAppliedOrRolledBack returns the migration that will be marked as applied or as rolled back. It refuses what prisma migrate resolve
// (with the same error codes) and supabase migration repair refuse. To mark a migration as applied, the folder must have it. To
// mark it as rolled back, it must have failed. Errors are *ops.Error.
func (s Status) PlanMarkAppliedOrRolledBack(name string, markAsApplied bool) (Migration, error) {
	if err := s.checkCanMarkMigrations(); err != nil {
		return Migration{}, err
	}
	if s.Tool.Definition().OmitsFailures {
		return s.planRepair(name, markAsApplied)
	}
	displayName := ops.PrintableName(name)
	rows := slices.DeleteFunc(slices.Clone(s.history.Rows), func(r HistoryRow) bool { return r.Name != name })
	if markAsApplied {
		m, err := s.requireMigration(name)
		if err == nil && slices.ContainsFunc(rows, HistoryRow.isApplied) {
			err = &ops.Error{Message: displayName + " is already applied (P3008)."}
		}
		return m, err
	}
	switch {
	case len(rows) == 0:
		return Migration{}, &ops.Error{Message: displayName + " never ran here, so it cannot be rolled back (P3011)."}
	case !slices.ContainsFunc(rows, func(r HistoryRow) bool { return r.Finished == nil }):
		return Migration{}, &ops.Error{
			Message: displayName + " did not fail, so it cannot be marked as rolled back (P3012).",
			Hint:    "If it has a down.sql, undo it with migrate down. If its file is gone, use migrate accept.",
		}
	case !slices.ContainsFunc(rows, HistoryRow.hasFailed) && slices.ContainsFunc(rows, HistoryRow.isApplied):
		return Migration{}, &ops.Error{Message: displayName + " is applied, so it cannot be marked as rolled back."}
	case !slices.ContainsFunc(rows, HistoryRow.hasFailed):
		return Migration{}, &ops.Error{Message: displayName + " is already marked as rolled back."}
	}
	m, _ := s.findMigration(name)
	m.Name = name
	return m, nil
}

// planRepair returns the migration whose row will be added or removed, for a tool whose table has only applied migrations. It refuses
// what supabase migration repair refuses: a migration without a file cannot count as applied.
func (s Status) planRepair(name string, markAsApplied bool) (Migration, error) {
	m, found := s.findMigration(name)
	if !found && markAsApplied {
		return s.requireMigration(name)
	}
	if !found {
		m = Migration{Name: name}
	}
	row := slices.IndexFunc(s.history.Rows, func(r HistoryRow) bool { return r.Version == s.RecordedVersion(m) })
	switch {
	case row >= 0 && markAsApplied && !s.history.Rows[row].Dirty && !s.history.Rows[row].LacksName:
		return m, &ops.Error{Message: ops.PrintableName(m.Name) + " is already applied."}
	case row < 0 && !markAsApplied:
		return m, &ops.Error{Message: ops.PrintableName(name) + " is not in the migration history, so it cannot be removed."}
	}
	return m, nil
}

func (s Status) VersionAfterMark(m Migration, markAsApplied bool) string {
	omitsFailures := s.Tool.Definition().OmitsFailures
	switch {
	case !omitsFailures && markAsApplied:
		return m.Name
	case !omitsFailures:
		return s.CurrentVersion
	}
	versions := []string{""}
	for _, row := range s.history.Rows {
		if !row.Dirty && row.Version != s.RecordedVersion(m) {
			versions = append(versions, row.Version)
		}
	}
	if markAsApplied {
		versions = append(versions, s.RecordedVersion(m))
	}

	if s.Tool.Definition().countsInOrderOfRuns {
		return versions[len(versions)-1]
	}
	return slices.Max(versions)
}

// PlanBaseline returns the migrations that will be recorded as applied, up to the named one. The database has their tables, but
// no migration history. Errors are *ops.Error.
func (s Status) PlanBaseline(to string) ([]Migration, error) {
	if err := s.checkCanMarkMigrations(); err != nil {
		return nil, err
	}
	if len(s.history.Rows) > 0 {
		return nil, &ops.Error{
			Message: "The database already has a migration history, at " + s.versionText() + ".",
			Hint:    "See migrate status.",
		}
	}
	m, err := s.requireMigration(to)
	if err != nil {
		return nil, err
	}
	i := slices.IndexFunc(s.set.Migrations, func(o Migration) bool { return o.Name == m.Name })
	return s.set.Migrations[:i+1], nil
}

// AcceptedDifference is a difference between the folder and the migration history that somebody has accepted, for example after
// a squash.
type AcceptedDifference struct {
	Name string
	Sum  string // of the file at that time; empty if there was no file
}

// IsAccepted reports whether somebody has accepted the migration with its present file.
func (s Status) IsAccepted(name string) bool {
	return slices.ContainsFunc(s.history.Accepted, func(a AcceptedDifference) bool {
		m, found := s.findMigration(name)
		return a.Name == name && (!found || m.Up == nil || !isEdited(a.Sum, m.Up))
	})
}

// removeAcceptedDifferences removes accepted differences from the status. A difference appears again if its file has changed since.
func (s *Status) removeAcceptedDifferences() {
	for _, names := range []*[]string{&s.MissingFromFolder, &s.Edited, &s.Unconfirmed} {
		*names = slices.DeleteFunc(*names, s.IsAccepted)
	}
	if s.Tool.Definition().StoresOnlyVersion { // the other tools still apply these migrations
		s.OutOfOrder = slices.DeleteFunc(s.OutOfOrder, s.IsAccepted)
	}
}

// DeferredMigrations returns the migrations at the end of Pending that run only after a release.
func (s Status) DeferredMigrations() []Migration {
	n := len(s.Pending)
	for n > 0 && s.WasDeferred(s.Pending[n-1]) {
		n--
	}
	return s.Pending[n:]
}

// WasDeferred reports whether somebody has accepted that a pending migration runs only after a release. One that ran
// before and was undone does not count, since the application needs it.
func (s Status) WasDeferred(m Migration) bool {
	ran := slices.ContainsFunc(s.history.RecordedSteps, func(step RecordedStep) bool { return step.Name == m.Name })
	return !ran && s.IsAccepted(m.Name)
}

var ErrNothingToAccept = errors.New("the folder matches the history")

// PlanAcceptDifferences returns the differences between the folder and the migration history. Once accepted, the status no longer shows
// them. others are more names to accept. Errors are *ops.Error.
func (s Status) PlanAcceptDifferences(others ...string) (differing []Migration, err error) {
	if err := s.checkCanChangeHistory(); err != nil {
		return nil, err
	}
	if s.isAtUnknownVersion() && len(others) > 0 { // the unknown version stays a difference
		return ops.Map(others, s.findMigrationOrName), nil
	}
	if s.isAtUnknownVersion() {
		return nil, &ops.Error{
			Message: "The database is at version " + s.versionText() + ", which is not in the folder.",
			Hint:    "First force a version of the folder. Then accept the other differences.",
		}
	}
	reapplied := ops.Map(s.ListReapplied(), UndoneMigration.FormatAcceptedName)
	names := slices.Concat(s.MissingFromFolder, s.Edited, s.Unconfirmed, reapplied)
	if s.Tool.Definition().StoresOnlyVersion {
		names = append(names, s.OutOfOrder...)
	}
	names = append(names, ops.Subtract(others, names)...)
	differing = ops.Map(names, s.findMigrationOrName)
	if len(differing) == 0 {
		return nil, &ops.Error{Message: "The folder matches the migration history.", Hint: "There is nothing to accept.", Cause: ErrNothingToAccept}
	}
	return differing, nil
}

// findMigrationOrName returns a migration without files if the folder lacks it.
func (s Status) findMigrationOrName(name string) Migration {
	m, _ := s.findMigration(name)
	m.Name = name
	return m
}
