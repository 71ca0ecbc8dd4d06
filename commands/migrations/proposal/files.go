package proposal

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/commands/migrations/wording"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/apply"
	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/migrations/review"
	"github.com/dbbot/dbbot/ops/migrations/review/gap"
	"github.com/dbbot/dbbot/ops/migrations/review/harm"
	"github.com/dbbot/dbbot/ops/migrations/review/lint"
	"github.com/dbbot/dbbot/ops/migrations/review/lint/locking"
	"github.com/dbbot/dbbot/ops/migrations/review/summary"
	"github.com/dbbot/dbbot/ops/pg/script"
)

func listFiles(r review.Result, target ops.Target) []File {
	bytesLeft := wording.MaxShownSQLBytes
	files := make([]File, len(r.TracedSteps))
	for i, s := range r.TracedSteps {
		findings := ops.Filter(r.StepFindings(i), func(f lint.Finding) bool { return !isNoteOnUnnoticedLock(r, f) })
		files[i] = File{
			Name:             s.Step.Migration.Name,
			Level:            judgeStep(r, i),
			RunMode:          describeRunMode(r, s),
			Lines:            describeFile(r, i),
			Findings:         ConvertFindings(r, findings),
			Checks:           describeChecks(s.Step.File()),
			SQL:              wording.RedactFileSQL(s.Step.File(), &bytesLeft),
			IsGenerated:      isGenerated(s),
			Batches:          listBatchLines(findings, target),
			WarnedStatements: listWarnedStatements(r, i),
		}
	}
	return files
}

// describeFile says what dbbot could not analyse, and who waits for the statements.
func describeFile(r review.Result, step int) (lines []answer.Text) {
	file := r.TracedSteps[step].Script
	if file.ParseError != "" {
		lines = answer.NonEmptyLines("Not analysed, so treat it as risky: " + file.ParseError)
	}
	if !r.HasPassedRehearsal() {
		for _, warning := range file.PrismaWarnings {
			lines = append(lines, answer.PlainText("Prisma warns: "+ops.Printable(warning, wording.MaxSQLRunes)))
		}
	}
	if step >= len(r.WorkByStep) { // only a database tells the work of a statement
		return lines
	}
	return slices.Concat(lines, describeWholeFile(r, step), describeLocks(r, step))
}

// ConvertFindings omits a reason that the lines about the locks give.
func ConvertFindings(r review.Result, findings []lint.Finding) []Finding {
	return ops.Map(findings, func(f lint.Finding) Finding {
		converted := Finding{
			Level:       string(f.Level),
			Line:        f.Line,
			Rule:        f.Rule,
			Message:     f.Message,
			AllowReason: f.AllowReason,
			Advice:      adviseOnFinding(f),
			// Without the message, nobody knows which rows a query finds.
			IsOnCard: f.Level != lint.Note && f.OffendingRowsSQL == "" && f.HarmKind() != harm.Blocks,
		}
		if !isBlockingDescribed(r, f) {
			converted.Why = f.Why
		}
		return converted
	})
}

func adviseOnFinding(f lint.Finding) []answer.Text {
	showSQL := func(sql string) answer.Span {
		return answer.LiteralSpan(ops.Printable(strings.TrimSpace(sql), wording.MaxSQLRunes))
	}

	lines := describeOldAndNewSQL(f)
	if f.OffendingRowsSQL != "" {
		lines = append(lines, answer.Textf("Query for these rows: %v", showSQL(f.OffendingRowsSQL)))
	}
	label := "Safer: "
	for sql := range strings.Lines(f.SaferSQL) {
		lines = append(lines, answer.Text{{Text: label}, showSQL(sql)})
		label = ""
	}
	return lines
}

// listBatchLines has a line to type for each statement that locks its rows for too long.
func listBatchLines(findings []lint.Finding, target ops.Target) []answer.Code {
	findings = ops.Filter(findings, canRunInBatches)
	findings = slices.CompactFunc(findings, func(a, b lint.Finding) bool { return a.BatchedSQL == b.BatchedSQL })
	return ops.Map(findings, func(f lint.Finding) answer.Code {
		title := fmt.Sprintf("Not part of this plan: line %d in batches", f.Line)
		line := "/db " + command.FormatCall(command.RunInfo.Call(f.BatchedSQL, target.Database))
		return answer.Code{Title: title, Text: line, IsAdvice: true}
	})
}

func canRunInBatches(f lint.Finding) bool {
	return f.BatchedSQL != "" && f.Level != lint.Note && !isAllowed(f)
}

// listWarnedStatements leaves out the comments above a statement.
func listWarnedStatements(r review.Result, step int) (statements []answer.Code) {
	const maxRunes = 2000
	isWarned := map[int]bool{}
	for _, h := range r.Harms.ListWarnings().WithRepeats() {
		isWarned[h.Finding.Statement] = isWarned[h.Finding.Statement] || h.Finding.Step == step
	}

	s := r.TracedSteps[step]
	for i, statement := range s.Script.Statements {
		if !isWarned[i] {
			continue
		}
		text := wording.ShowSQL(s.Step.File(), statement.Text)
		sql := strings.TrimSpace(script.Redact(text[ops.FirstSQLTokenOffset(text):]))
		if runes := []rune(sql); len(runes) > maxRunes {
			sql = string(runes[:maxRunes]) + "\n…"
		}
		title := fmt.Sprintf("%s, line %d", answer.ShortName(s.Step.Migration.Name), statement.Line)
		statements = append(statements, answer.Code{Title: title, Text: sql})
	}
	return statements
}

func describeRunMode(r review.Result, s lint.ParsedStep) string {
	description := ops.FormatCount(len(s.Script.Statements), "statement")
	switch {
	case s.Step.Resume:
		description = wording.DescribeResumption(s.Script, s.Step.AppliedStatements)
	case s.Script.ParseError != "":
		description = "runs as written, in one message"
	case len(s.Script.Statements) == 0:
		description = "empty: nothing runs"
	case s.Script.Mode == script.InTransaction:
		description += " in one transaction"
	case s.Script.Mode == script.OneByOne:
		description += ", one by one, outside a transaction"
	default:
		description += ", in the file's own transactions"
	}

	losesData := r.Harms.OfFile(s.Step.Migration.Name).NeedsBackup()
	if !s.Step.Down && s.Step.Migration.IsReversible() && !losesData {
		description += "; can be undone"
	}

	return description
}

// isBlockingDescribed reports whether the lines about the statement already say who waits for it.
func isBlockingDescribed(r review.Result, f lint.Finding) bool {
	hasWork := f.Step < len(r.WorkByStep) && f.Statement >= 0 // only a database tells the work of a statement
	return hasWork && slices.ContainsFunc(r.WorkByStep[f.Step][f.Statement].Locks, func(l locking.Lock) bool {
		return l.Relation == f.Table && describeLockEffect(l, lint.BlockedTime{}) != ""
	})
}

// judgeStep is the level of the worst harm of one file.
func judgeStep(r review.Result, step int) ops.Severity {
	severity := r.Harms.OfFile(r.TracedSteps[step].Step.Migration.Name).WorstLevel()
	if _, isUnchecked := r.FindUncheckedStatement(step); isUnchecked {
		return max(severity, ops.Unknown)
	}
	return max(severity, ops.OK)
}

// ListHalfBuiltIndexes are the invalid indexes that an earlier attempt left and that this step builds again with CREATE
// INDEX CONCURRENTLY. dbbot removes them first, because their names are still taken.
func ListHalfBuiltIndexes(r review.Result, file script.Script) []string {
	var broken []string // only of the tables that the steps name, if their facts could be read
	for _, table := range r.Facts.Tables {
		for _, index := range table.Indexes {
			if !index.Valid {
				broken = append(broken, index.Name)
			}
		}
	}
	return ops.Filter(ops.Map(file.Statements, apply.ConcurrentIndexName),
		func(name string) bool { return name != "" && slices.Contains(broken, name) })
}

// describeChecks lists the queries that run before and after the statements of Prisma 8. Only the details have them,
// because they can only read, and are several times as long as the statements.
func describeChecks(file *planner.File) (lines []answer.Text) {
	for _, o := range file.Operations {
		for _, check := range slices.Concat(o.Prechecks, o.Postchecks) {
			sql := strings.ReplaceAll(script.Redact(check.SQL), "\n", " ")
			lines = append(lines, answer.Textf("Prisma's check, read-only: %v", answer.LiteralSpan(sql)))
		}
	}
	return lines
}

func newTitles(r review.Result, set planner.MigrationSet) Titles {
	titles := Titles{Versions: formatVersions(r.TracedSteps, set), Summary: summarizeRisks(r)}
	titles.Change, titles.Past = FormatTitles(r)
	if set.Commit != nil && !r.TracedSteps[0].Step.Down {
		titles.Intent = strings.TrimSpace(set.Commit.Subject)
	}
	return titles
}

func formatVersions(steps []lint.ParsedStep, set planner.MigrationSet) string {
	first := steps[0].Step
	last := steps[len(steps)-1].Step
	direction := "Up"
	if first.Down {
		direction = "Down"
	}

	if !set.Tool.Definition().StoresOnlyVersion {
		return fmt.Sprintf("%s to %s", direction, wording.DescribeRecordedVersion(set, last.To))
	}
	return fmt.Sprintf("%s from %s to %s", direction, answer.VersionText(first.From), answer.VersionText(last.To))
}

func summarizeRisks(r review.Result) string {
	losses := map[ops.Severity]string{ops.Critical: "Data will be lost.", ops.Warning: "Data may be lost."}
	return answer.JoinNonEmpty(" ",
		ops.FormatCount(len(r.TracedSteps), "migration")+".",
		losses[r.Harms.OfKind(harm.LosesData).WorstLevel()],
		summarizeLinterWarnings(r),
		summarizeRehearsal(r))
}

func summarizeLinterWarnings(r review.Result) string {
	counts := answer.CountIfAny(len(r.FindingsOfLevel(lint.Severe)), "severe")
	if warnings := len(r.FindingsOfLevel(lint.Warning)); warnings > 0 {
		counts = answer.JoinNonEmpty(", ", counts, ops.FormatCount(warnings, "warning"))
	}

	switch {
	case counts != "":
		return "The linter warns: " + counts + "."
	case r.Gaps.Has(gap.Facts):
		return "The linter could not check the tables."
	}

	return "No linter warnings."
}

// summarizeRehearsal summarizes the rehearsal in a sentence. It is empty if the rehearsal was not complete.
func summarizeRehearsal(r review.Result) string {
	trace := r.Rehearsal
	switch {
	case trace.Failure != nil:
		return "It failed in a rehearsal."
	case !r.HasPassedRehearsal():
		return ""
	}

	lead := "It succeeded in a rehearsal"
	if !trace.Copy.HasRows() {
		lead += " without rows"
	}
	if r.MayFail() {
		lead += ", but the real database refuses it"
	}

	return answer.JoinNonEmpty(" ", lead+".", describeLiveStatementGap(r))
}

// FormatTitles says what the steps will change and have changed: "Add column orders.note", "Added column orders.note".
func FormatTitles(r review.Result) (title, pastTitle string) {
	steps := r.TracedSteps
	verb := "Apply "
	pastVerb := "Applied "
	if steps[0].Step.Down {
		verb = "Undo "
		pastVerb = "Undid "
	}
	if slices.ContainsFunc(steps, isGenerated) { // their statements do not show what people want
		names := wording.FormatNameRange(ops.Map(steps, getName))
		return verb + names, pastVerb + names
	}
	count := ops.FormatCount(len(steps), "migration")
	suffix := ""
	if slices.ContainsFunc(steps, undoesDeletion) {
		suffix = ", without restoring data"
	}

	changes := SummarizeSteps(steps).MarkHarmful(listWorstStatements(r))
	changes = changes.OmitKeptColumns(r.Rehearsal.Schema.KeptColumns)
	return changes.Title(verb+count) + suffix, changes.PastTitle(pastVerb+count) + suffix
}

// listWorstStatements returns the statements that cause the worst warnings.
func listWorstStatements(r review.Result) (statements []script.Statement) {
	steps := r.TracedSteps
	var harms harm.List = ops.Filter(r.Harms.WithRepeats().ListWarnings(), func(h harm.Harm) bool {
		f := h.Finding
		return f.Statement >= 0 && f.Statement < len(steps[f.Step].Script.Statements) && !isAllowed(f)
	})

	worst := harms.WorstLevel()
	for _, h := range ops.Filter(harms, func(h harm.Harm) bool { return h.Level == worst }) {
		f := h.Finding
		file := steps[f.Step].Script
		cause := f.Statement
		if warnsOfLock(f) && f.Step < len(r.WorkByStep) { // a quick statement keeps its lock until the commit
			cause += findSlowestWork(r.WorkByStep[f.Step][cause:file.AtomicGroupEnd(cause)])
		}
		statements = append(statements, file.Statements[cause])
	}
	return statements
}

// findSlowestWork returns an index. Work without an estimate counts as the shortest wait that is a warning.
func findSlowestWork(work []lint.StatementWork) int {
	durations := ops.Map(work, func(w lint.StatementWork) time.Duration {
		if w.MayTakeLonger {
			return max(w.Duration, lint.MinWarningWait)
		}
		return w.Duration
	})
	return slices.Index(durations, slices.Max(durations))
}

// undoesDeletion reports whether a step undoes a migration that has deleted data, and writes no rows that could replace
// it.
func undoesDeletion(s lint.ParsedStep) bool {
	up := s.Step.Migration.Up
	if !s.Step.Down || up == nil {
		return false
	}

	writesRows := func(s script.Statement) bool { return s.Tag == "UPDATE" || s.Tag == "INSERT" }
	return summary.OfScripts(up.Parse()).DeletesData() && !slices.ContainsFunc(s.Script.Statements, writesRows)
}

// SummarizeSteps leaves out the statements that an earlier attempt has applied.
func SummarizeSteps(steps []lint.ParsedStep) summary.Summary {
	return summary.OfScripts(ops.Map(steps, func(s lint.ParsedStep) script.Script {
		remaining := s.Script
		remaining.Statements = remaining.Statements[min(s.Step.AppliedStatements, len(remaining.Statements)):]
		return remaining
	})...)
}

func isGenerated(s lint.ParsedStep) bool { return s.Step.File().IsGenerated }

func getName(s lint.ParsedStep) string { return s.Step.Migration.Name }
