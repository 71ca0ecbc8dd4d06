package releases

import (
	"bytes"
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/commands/migrations"
	"github.com/dbbot/dbbot/commands/requests"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/lazyregexp"
	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/rows/saved"
	"github.com/dbbot/dbbot/ops/rules/approval"
	"github.com/dbbot/dbbot/ops/status/problem"
)

// This file says what helps against failures that have to do with a migration.

// Blame names the applied migration behind failures.
type Blame struct {
	Migration string
	Undo      *ops.Suggestion // nil if no Undo is to be offered
	IsCertain bool            // an error names what it has changed, or its card has predicted failures
	Release   string          // the short name of the release with which the failures began; may be empty
}

// BlameMigration offers the Undo of the request that has run a migration, if it has one.
func (s SchemaHistory) BlameMigration(name string, isCertain bool) Blame {
	return Blame{Migration: name, Undo: requests.SuggestUndo(s.undoable[name]), IsCertain: isCertain}
}

// FindLastMigrationOf returns the last migration that a request has applied, or "".
func (s SchemaHistory) FindLastMigrationOf(id approval.RequestID) string {
	for _, step := range slices.Backward(s.migrations.RecordedSteps) {
		if id != 0 && step.Request == int64(id) && !step.Down {
			return step.Name
		}
	}
	return ""
}

// FindRemedy puts the Undo first only if no release with the migration is coming, because it would break that code.
func (s SchemaHistory) FindRemedy(blame Blame) problem.Remedy {
	r := s.findRelease(blame.Migration)
	if r.stage == justLive && r.name == blame.Release { // it is no fix for its own errors
		r.stage = longLive
	}
	subject := "Release " + r.name + " may fix this"
	if blame.IsCertain {
		subject = "Release " + r.name + " should fix this"
	}
	since := r.since.UTC().Format("15:04 UTC")

	remedy := problem.Remedy{DependsOnRelease: r.stage < longLive}
	switch r.stage {
	case onItsWay:
		remedy.Advice = fmt.Sprintf("%s, and has been on its way since %s. %s", subject, since, blame.adviseToWait())
		remedy.IsFixOnItsWay = blame.IsCertain
	case justLive:
		remedy.Advice = fmt.Sprintf("%s, and went live at %s. Wait for the next checks.", subject, since)
	case needsPromotion:
		remedy.Advice = subject + ", but somebody must promote it."
		remedy.Suggestions = append([]ops.Suggestion{r.next}, blame.ListUndo()...)
	case heldByGate:
		remedy.Advice = subject + ", but still waits. " + migrations.DescribeHold(r.hold)
		status := ops.Suggestion{Call: command.MigrateStatusInfo.DatabaseCall(s.migrations.Target.Database)}
		remedy.Suggestions = append([]ops.Suggestion{status}, blame.ListUndo()...)
	case overdue:
		remedy.Advice = "Release " + r.name + " has not fixed this. " + blame.advise("check that it is live")
		remedy.Suggestions = blame.ListUndo()
	case buildFailed:
		remedy.Advice = subject + ", but its build has failed. " + blame.advise("repair the build")
		remedy.Suggestions = blame.ListUndo()
	case rolledBack:
		remedy.Advice = "A rollback has brought back code from before the migration. " +
			blame.advise("promote "+r.name+" again")
		remedy.Suggestions = append(blame.ListUndo(), r.next)
	default:
		remedy.Advice = blame.advise("deploy code that fits migration " + ops.PrintableName(blame.Migration))
		remedy.Suggestions = blame.ListUndo()
	}
	return remedy
}

// ListUndo returns nothing if the migration cannot be undone.
func (b Blame) ListUndo() []ops.Suggestion {
	if b.Undo == nil {
		return nil
	}
	return []ops.Suggestion{*b.Undo}
}

// advise returns a sentence with the Undo, if there is one, and with another step.
func (b Blame) advise(step string) string {
	if b.Undo == nil {
		return answer.Capitalize(step) + "."
	}
	return b.Undo.Name + ", or " + step + "."
}

func (b Blame) adviseToWait() string {
	if b.Undo == nil {
		return "Wait for it."
	}
	return "Wait for it: an Undo would break its code. If it fails, use /db " + command.FormatCall(b.Undo.Call) + "."
}

// FindRemedyForError advises on a missing object that a pending migration creates, and on one that a migration of the
// last week has dropped. mayUndo says whether to offer the Undo of a request that has one.
func (s SchemaHistory) FindRemedyForError(message string, mayUndo func(approval.Request) bool) problem.Remedy {
	file, change, isBroken := s.findBreakingChange(message)
	isRecent := isBroken && !file.isDown && time.Since(file.EndedAt) < saved.UndoTTL

	if missing := missingObjectPattern.FindStringSubmatch(strings.ToLower(message)); missing != nil {
		table := missing[2]
		if changedTable, _, isColumn := strings.Cut(change.Object, "."); isRecent && isColumn {
			table = cmp.Or(table, changedTable)
		}
		if m, isFound := s.FindCreatingMigration(missing[1], table, missing[3]); isFound {
			return s.advisePending(m)
		}
	}

	if !isRecent {
		return problem.Remedy{}
	}

	blame := s.BlameMigration(file.Name, true)
	if !mayUndo(s.undoable[file.Name]) {
		blame.Undo = nil
	}
	return s.FindRemedy(blame)
}

func (s SchemaHistory) advisePending(m planner.Migration) problem.Remedy {
	database := s.migrations.Target.Database
	if undone := s.migrations.Status.ListUndone([]planner.Migration{m}); len(undone) > 0 {
		return problem.Remedy{
			Advice:      migrations.DescribeUndo(undone) + " The live code needs it, so roll the release back.",
			Suggestions: []ops.Suggestion{{Call: command.MigrateStatusInfo.DatabaseCall(database)}},
		}
	}
	return problem.Remedy{
		Advice:      "Apply the pending migration " + ops.PrintableName(m.Name) + ", which creates it.",
		Suggestions: []ops.Suggestion{{Call: command.MigratePlanInfo.DatabaseCall(database)}},
	}
}

// existingObjectPattern matches the words before the name of an object that a statement does not create.
var existingObjectPattern = lazyregexp.New(
	`(?i)\b(?:drop|alter|rename|on)\s+(?:column|table|view|type|function)(?:\s+if\s+exists)?\b`)

// FindCreatingMigration returns the first pending migration that creates an object. kind is a word such as "column".
// table is that of a column, or the beginning of its name. It may be empty.
func (s SchemaHistory) FindCreatingMigration(kind, table, name string) (_ planner.Migration, isFound bool) {
	creation := compileCreatePattern(kind, name)
	return ops.Find(s.migrations.Status.Pending, func(m planner.Migration) bool {
		if m.Up == nil {
			return false
		}
		mayHaveTable := kind != "column" || bytes.Contains(bytes.ToLower(m.Up.SQL), []byte(strings.ToLower(table)))
		return mayHaveTable && creation.MatchString(existingObjectPattern.ReplaceAllString(string(m.Up.SQL), ";"))
	})
}

// KnowsPendingFiles is false if the history or the files were not read.
func (s SchemaHistory) KnowsPendingFiles() bool { return len(s.migrations.Status.Pending) > 0 }
