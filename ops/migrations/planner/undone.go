package planner

import (
	"fmt"
	"slices"
	"time"

	"github.com/dbbot/dbbot/ops"
)

// UndoneMigration is a migration that dbbot has undone, and whose SQL has not changed since it ran.
// It is stored as JSON in decisions about releases.
type UndoneMigration struct {
	Name    string
	Request int64 // that undid it
	At      time.Time
}

// FindUndo returns the step that undid a pending migration, also under a name that has left the folder.
func (s Status) FindUndo(m Migration) (_ UndoneMigration, isUndone bool) {
	if !slices.Contains(Names(s.Pending), m.Name) {
		return UndoneMigration{}, false
	}
	return s.findLastUndo(m)
}

// findLastUndo ignores an undo after which dbbot has applied the migration again.
func (s Status) findLastUndo(m Migration) (_ UndoneMigration, isUndone bool) {
	if m.Up == nil {
		return UndoneMigration{}, false
	}

	for i, step := range slices.Backward(s.history.RecordedSteps) {
		hasName := step.Name == m.Name
		if step.Down && (hasName || s.mayBeRenamedTo(step.Name, m)) && s.isUndoneText(i, m) {
			return UndoneMigration{Name: m.Name, Request: step.Request, At: step.At}, true
		}
		if hasName {
			break
		}
	}
	return UndoneMigration{}, false
}

func (s Status) mayBeRenamedTo(oldName string, m Migration) bool {
	return !m.Up.IsBlank() && !slices.Contains(Names(s.set.Migrations), oldName)
}

// isUndoneText reports whether a migration has the text that the down step at this index has undone. The step that
// applied it tells that. If the tool has applied it instead, the file counts as it was at the down step. Comments and
// layout do not count.
func (s Status) isUndoneText(index int, m Migration) bool {
	down := s.history.RecordedSteps[index]
	for _, step := range slices.Backward(s.history.RecordedSteps[:index]) {
		if step.Name != down.Name {
			continue
		}
		if !step.Down {
			return step.hasSQLOf(m.Up) || (down.Sum == step.Sum && down.hasSQLOf(m.Up))
		}
		break
	}

	isOlderRecord := m.Down != nil && m.Down.Sum == down.Sum && m.Name == down.Name
	return isOlderRecord || down.hasSQLOf(m.Up)
}

func (r RecordedStep) hasSQLOf(file *File) bool {
	return !isEdited(r.Sum, file) || (r.TokenSum != "" && r.TokenSum == file.sumTokens())
}

// ListUndone returns those of the pending migrations that dbbot has undone.
func (s Status) ListUndone(pending []Migration) (all []UndoneMigration) {
	if !s.history.HasDownSteps() {
		return nil
	}

	for _, m := range pending {
		if undone, isUndone := s.FindUndo(m); isUndone {
			all = append(all, undone)
		}
	}
	return all
}

// HasDownSteps reports whether dbbot has ever undone a migration of the database.
func (h History) HasDownSteps() bool {
	return slices.ContainsFunc(h.RecordedSteps, func(step RecordedStep) bool { return step.Down })
}

// OmitHeld returns the pending migrations before the first undone one. That one runs only if somebody names it, and
// the later ones wait for it.
func (s Status) OmitHeld(pending []Migration) []Migration {
	undone := s.ListUndone(pending)
	if len(undone) == 0 {
		return pending
	}
	return pending[:slices.Index(Names(pending), undone[0].Name)]
}

// ListReapplied returns the undone migrations that another tool has applied again, until somebody accepts that.
func (s Status) ListReapplied() (all []UndoneMigration) {
	downSteps := ops.Filter(s.history.RecordedSteps, func(step RecordedStep) bool { return step.Down })
	for _, m := range s.Applied {
		hasName := func(step RecordedStep) bool { return step.Name == m.Name }
		if !slices.ContainsFunc(downSteps, hasName) { // an older file may have the text of a reverted one
			continue
		}

		undone, isUndone := s.findLastUndo(m)
		isUndone = isUndone && !s.history.Prisma8.isAppliedOnlyBefore(undone)
		if isUndone && !slices.Contains(s.Edited, m.Name) && !s.IsAccepted(undone.FormatAcceptedName()) {
			all = append(all, undone)
		}
	}
	return all
}

// FormatAcceptedName differs from the file's name, which is already accepted if the file was deferred.
func (u UndoneMigration) FormatAcceptedName() string {
	return fmt.Sprintf("%s (applied again after request #%d)", u.Name, u.Request)
}

// UndoneNames returns the names of the migrations.
func UndoneNames(undone []UndoneMigration) []string {
	return ops.Map(undone, func(u UndoneMigration) string { return u.Name })
}

// RecordedSum returns the checksum in dbbot's record of a finished step. It is that of the up file in both directions,
// so that an edit after a down step shows. Versions up to 0.18 recorded that of the down file.
func (s Step) RecordedSum() string {
	if s.Migration.Up == nil {
		return s.File().Sum
	}
	return s.Migration.Up.Sum
}

// SumRecordedTokens is like RecordedSum, but ignores comments and layout. It is empty if the text is missing or large.
func (s Step) SumRecordedTokens() string {
	if up := s.Migration.Up; up != nil && len(up.SQL) > 0 {
		return up.sumTokens()
	}
	return ""
}
