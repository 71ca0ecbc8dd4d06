package proposal

import (
	"fmt"
	"slices"
	"strings"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/commands/migrations/wording"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/apply"
	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/migrations/review"
	"github.com/dbbot/dbbot/ops/migrations/review/harm"
	"github.com/dbbot/dbbot/ops/migrations/review/lint"
	"github.com/dbbot/dbbot/ops/migrations/review/lint/locking"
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
