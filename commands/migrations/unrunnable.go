package migrations

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/planner"
)

// unrunnableSection lists the pending files that cannot be run, each with the reason that migrate plan gives. It is nil
// if all can run.
func (d DatabaseMigrations) unrunnableSection() *answer.Section {
	section := answer.Section{ID: "cannot_run", Title: "Cannot run", Severity: ops.Warning}
	section.Reasons = map[string]string{}
	resumedCount := 0
	if _, resumes := d.Status.FindResumableMigration(); resumes { // the failed migration runs before the pending ones
		resumedCount = 1
	}

	var names []string
	bytesLeft, hint := maxParsedBytes, ""
	for i, m := range d.Status.Pending {
		if m.Up == nil || len(m.Up.SQL) > bytesLeft {
			continue
		}
		bytesLeft -= len(m.Up.SQL)
		reason := m.Up.RefusalReason()
		if reason == "" {
			continue
		}

		if !m.Up.NeedsTool() {
			section.Severity = ops.Critical
		}
		hint = cmp.Or(hint, d.unrunnableFileHint(m.Up, resumedCount+i))
		names = append(names, m.Name)
		section.Reasons[m.Name] = reason
		path := answer.LiteralSpan(ops.Printable(m.Up.Path, answer.MaxNameRunes))
		section.Lines = append(section.Lines, answer.Text{path, {Text: ": " + reason}})
	}
	if len(names) == 0 {
		return nil
	}

	section.Summary = answer.LiteralNames(names)
	section.Lines = append(section.Lines, answer.PlainText(hint))
	return &section
}

// unrunnableFileHint says that a file that cannot run also stops all files after it. The given number of pending
// migrations come before it and can run.
func (d DatabaseMigrations) unrunnableFileHint(file *planner.File, runnable int) string {
	hint := "Fix this file first."
	if file.NeedsTool() {
		hint = RunWithToolFix
	}
	if runnable == 0 {
		return hint
	}
	return fmt.Sprintf("%s Only the migrations before it can run: /db migrate up %d %s.",
		hint, runnable, command.QuoteArg(d.Target.Database))
}

// RunWithToolFix is the way out for a correct migration that dbbot cannot run.
const RunWithToolFix = "Run it with your own tool or application, or rewrite it in plain SQL."

// describeStop names the next migration after the plan, if it was undone, or if dbbot cannot run it.
func (m migrationPreview) describeStop() []answer.Text {
	last, pending := m.steps[len(m.steps)-1].Step, m.Status.Pending
	next := slices.Index(planner.Names(pending), last.Migration.Name) + 1
	if last.Down || next == len(pending) {
		return nil
	}
	if undone := m.Status.ListUndone(pending[next : next+1]); len(undone) > 0 {
		return []answer.Text{answer.Textf("%s This stops before it.", DescribeUndo(undone))}
	}
	if !pending[next].Up.NeedsTool() {
		return nil
	}

	file := pending[next].Up
	name := answer.LiteralName(file.Path)
	return []answer.Text{answer.Textf("This stops before %v. %s %s", name, file.RefusalReason(), RunWithToolFix)}
}

// maxParsedBytes limits the size of the pending files that migrate status parses. migrate plan parses all of them.
const maxParsedBytes = 4 << 20
