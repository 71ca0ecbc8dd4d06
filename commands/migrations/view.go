package migrations

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/apply"
	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/migrations/review/access"
	"github.com/dbbot/dbbot/ops/migrations/review/gap"
	"github.com/dbbot/dbbot/ops/migrations/review/harm"
	"github.com/dbbot/dbbot/ops/migrations/review/lint"
	"github.com/dbbot/dbbot/ops/migrations/review/lint/locking"
	"github.com/dbbot/dbbot/ops/pg/script"
	"github.com/dbbot/dbbot/ops/rules/policy"
)

// withReadableSQL refuses the chosen steps before dbbot spends time on them if approvers could not read all of their SQL.
func (t Tools) withReadableSQL(risk ops.Risk, choose stepChooser) stepChooser {
	return func(status planner.Status, wanted wantedSteps) ([]planner.Step, error) {
		steps, err := choose(status, wanted)
		if err == nil {
			err = checkReadableSQL(steps, t.Policy.Rule(risk, wanted.target))
		}
		return steps, err
	}
}

// checkReadableSQL returns an error if others must approve the steps and a plan has no room for all of their SQL.
func checkReadableSQL(steps []planner.Step, rule policy.Rule) error {
	total, readable := 0, 0
	for _, step := range steps {
		total += len(step.File().SQL)
		if total <= MaxShownSQLBytes {
			readable++
		}
	}
	if rule.Approve == nil || total <= MaxShownSQLBytes {
		return nil
	}
	e := &ops.Error{
		Message: fmt.Sprintf("These migrations have %s of SQL. Approvers can read at most %s.", ops.Bytes(total), ops.Bytes(MaxShownSQLBytes)),
		Hint:    fmt.Sprintf("Request only the first %s.", ops.FormatCount(readable, "migration")),
	}
	if readable == 0 {
		e.Hint = "Split " + ops.Printable(steps[0].File().Path, answer.MaxNameRunes) + " into several migrations, and request them one by one."
	}
	return e
}

// planView shows the plan: what changes, data loss and risks, then for each file what it does, who waits, and its SQL.
func (m migrationPreview) planView() answer.View {
	view := answer.View{Title: m.title(), Severity: m.severity(), Lead: append(answer.PlainText(m.summarizeRisks()), describeCommit(m.Set.Commit)...)}
	view.NotChecked = m.listMissingEvidence()
	m.addChangesToDetails(&view)
	view.AddSections(m.changedFilesSection(), m.appliedCopiesSection(), m.repeatedFileSection())
	view.AddSections(m.rehearsalFailureSection(), m.dataLossSection(), m.branchConflictSection(), m.riskSection())
	view.AddSections(m.renameSection(), m.liveCodeSection(), m.rollbackFirstSection(), m.returningValuesSection())
	view.AddWithSeverity(m.namedRowsSection())
	view.AddSections(
		m.effectSection(access.LostPrivileges, answer.Section{ID: "lost_privileges", Title: "Lost privileges"}),
		m.effectSection(access.ChangedPolicy, answer.Section{ID: "changed_policies", Title: "Changed policy"}),
		m.effectSection(access.ChangedView, answer.Section{ID: "changed_views", Title: "Changed view"}),
		m.effectSection(access.ShortSequence, answer.Section{ID: "short_sequences", Title: "Sequence ends early"}))
	view.AddSections(m.comparisonSections()...)
	view.AddSections(m.untriedRowsSection(), m.waitingStepsSection(), m.otherDatabasesSection())
	view.AddSections(m.requirementSections()...)
	view.AddSections(m.driftSection())
	bytesLeft, linesLeft := MaxShownSQLBytes, maxStatementLines
	for i, s := range m.steps {
		section := m.stepSection(i, s)
		section.Severity = view.NotChecked.WithdrawOK(section.Severity)
		section.Lines = append(section.Lines, describeChecks(s.Step.File())...)
		section.Lines = answer.TruncateLines(linesLeft, section.Lines, "… %d lines more about this file are not shown")
		linesLeft = max(0, linesLeft-len(section.Lines))
		code := redactedFileSQL(s.Step.File(), &bytesLeft)
		view.Parts = append(view.Parts, answer.Part{Section: &section}, answer.Part{Code: &code})
		view.Parts = append(view.Parts, m.batchAdviceParts(m.StepFindings(i))...)
	}
	view.Parts = append(view.Parts, m.reverseParts()...)
	view.AddSections(m.executionNotesSection())
	return view
}

func (m migrationPreview) title() string {
	first, last := m.steps[0].Step, m.steps[len(m.steps)-1].Step

	direction := "Up"
	if first.Down {
		direction = "Down"
	}

	if !m.Set.Tool.Definition().StoresOnlyVersion {
		return fmt.Sprintf("%s to %s", direction, describeRecordedVersion(m.Set, last.To))
	}
	return fmt.Sprintf("%s from %s to %s", direction, answer.VersionText(first.From), answer.VersionText(last.To))
}

func (m migrationPreview) summarizeRisks() string {
	sentences := []string{m.lockHolderWarning(), ops.FormatCount(len(m.steps), "migration") + "."}
	sentences = append(sentences, m.describeCertaintyOfLoss(), m.summarizeLinterWarnings())
	sentences = append(sentences, m.rehearsalLead(), m.describeGapsOfRehearsal())
	if irreversible := m.irreversibleSteps(); len(irreversible) > 0 && !m.hasProvedReverse() {
		sentences = append(sentences, "No down migration: "+answer.JoinNames(irreversible)+".")
	}

	return answer.JoinNonEmpty(" ", sentences...)
}

func (m migrationPreview) summarizeLinterWarnings() string {
	counts := answer.CountIfAny(len(m.FindingsOfLevel(lint.Severe)), "severe")
	if warnings := len(m.FindingsOfLevel(lint.Warning)); warnings > 0 {
		counts = answer.JoinNonEmpty(", ", counts, ops.FormatCount(warnings, "warning"))
	}

	switch {
	case counts != "":
		return "The linter warns: " + counts + "."
	case m.Gaps.Has(gap.Facts):
		return "The linter could not check the tables."
	}

	return "No linter warnings."
}

// dataLossSection lists the statements that lose data. It is nil if there are none.
func (m migrationPreview) dataLossSection() *answer.Section {
	losses := m.Harms.OfKind(harm.LosesData)
	if len(losses) == 0 {
		return nil
	}

	section := &answer.Section{
		ID: "data_loss", Title: "Data loss", Severity: m.severity(),
		Summary: answer.PlainText(ops.FormatCount(len(losses), "statement")),
	}

	for _, h := range losses {
		name, line := answer.StrongSpan(answer.ShortName(h.File)), lineNumberSuffix(h.Finding.Line)
		section.Lines = append(section.Lines, answer.Textf("%v%s: %s", name, line, h.Finding.Message))
	}

	section.Lines = answer.TruncateLines(maxShownLosses, section.Lines, "… %d more")
	return section
}

// maxShownRisks is how many of the linter's warnings are shown before the files.
const maxShownRisks = 5

// riskSection lists the linter's warnings that have no section of their own, the worst first. It may be nil.
func (m migrationPreview) riskSection() *answer.Section {
	warnings := m.Harms.OfDetector(harm.Linter).ListWarnings()
	risks := joinSimilarHarms(m.joinTransactionLocks(ops.Filter(warnings, func(h harm.Harm) bool {
		return h.Kind != harm.LosesData && h.Finding.Effect == ""
	})))
	if len(risks) == 0 {
		return nil
	}

	answer.SortWorstFirst(risks, func(h harm.Harm) ops.Severity { return h.Level })
	lines := ops.Map(risks, func(h harm.Harm) answer.Text {
		return answer.PlainText(h.Finding.Message + m.describeDuration(h.Finding))
	})
	lines = answer.TruncateLines(maxShownRisks, lines, "and %d more, in their files")
	return &answer.Section{ID: "risks", Title: "Risks", Severity: warnings.WorstLevel(), Lines: lines}
}

// stepSection shows how a step runs, who waits for it, and what the linter found.
func (m migrationPreview) stepSection(i int, s apply.PreparedStep) answer.Section {
	section := answer.Section{
		ID: "migration", Title: s.Step.Migration.Name, Severity: m.stepSeverity(i),
		Summary: answer.PlainText(m.describeRunMode(s)), OnlyInFull: true,
	}

	if s.Script.ParseError != "" {
		section.Lines = answer.NonEmptyLines("Not analysed, so treat it as risky: " + s.Script.ParseError)
	}
	if !s.Step.Down && slices.Contains(m.Status.OutOfOrder, s.Step.Migration.Name) {
		section.Lines = append(section.Lines, answer.PlainText("It is older than the last applied migration."))
	}

	findings := ops.Filter(m.StepFindings(i), func(f lint.Finding) bool { return !m.isNoteOnUnnoticedLock(f) })
	section.Lines = append(section.Lines, m.describeHalfBuiltIndexes(s)...)
	if !m.HasPassedRehearsal() {
		for _, warning := range s.Script.PrismaWarnings {
			line := answer.PlainText("Prisma warns: " + ops.Printable(warning, maxSQLRunes))
			section.Lines = append(section.Lines, line)
		}
	}
	section.Lines = slices.Concat(section.Lines, m.wholeFileTraceLines(i), m.blockingLines(i), m.findingLines(findings))
	return section
}

func (m migrationPreview) describeHalfBuiltIndexes(s apply.PreparedStep) []answer.Text {
	return ops.Map(m.halfBuiltIndexes(s), func(index string) answer.Text {
		return answer.Textf("dbbot first drops the unfinished index %v of an earlier attempt.", answer.LiteralName(index))
	})
}

func (m migrationPreview) describeRunMode(s apply.PreparedStep) string {
	description := ops.FormatCount(len(s.Script.Statements), "statement")
	switch {
	case s.Step.Resume:
		description = describeResumption(s)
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

	losesData := m.Harms.OfFile(s.Step.Migration.Name).NeedsBackup()
	if !s.Step.Down && s.Step.Migration.IsReversible() && !losesData {
		description += "; can be undone"
	}

	return description
}

func (m migrationPreview) findingLines(findings []lint.Finding) []answer.Text {
	return slices.Concat(ops.Map(findings, m.linesOfFinding)...)
}

func (m migrationPreview) linesOfFinding(f lint.Finding) []answer.Text {
	message := f.Message
	if !m.isBlockingDescribed(f) {
		message += " " + f.Why
	}

	message = strings.TrimSpace(message)
	if isAllowed(f) {
		reason := answer.InCurlyQuotes(ops.Printable(f.AllowReason, maxSQLRunes))
		return []answer.Text{answer.PlainText("allowed by the file, " + f.Rule + ": " + message + " The file says: " + reason)}
	}

	lines := []answer.Text{{
		{Kind: answer.Strong, Text: string(f.Level)}, {Text: lineNumberSuffix(f.Line) + ", "}, answer.LiteralSpan(f.Rule), {Text: ": " + message},
	}}
	lines = append(lines, describeOldAndNewSQL(f)...)
	if f.OffendingRowsSQL != "" {
		lines = append(lines, answer.Text{{Text: "Query for these rows: "}, answer.LiteralSpan(ops.Printable(f.OffendingRowsSQL, maxSQLRunes))})
	}

	label := "Safer: "
	for sql := range strings.Lines(f.SaferSQL) {
		lines = append(lines, answer.Text{{Text: label}, answer.LiteralSpan(ops.Printable(strings.TrimSpace(sql), maxSQLRunes))})
		label = ""
	}

	return lines
}

// isBlockingDescribed reports whether the lines about the statement already say who waits for it.
func (m migrationPreview) isBlockingDescribed(f lint.Finding) bool {
	hasWork := f.Step < len(m.WorkByStep) && f.Statement >= 0 // only a database tells the work of a statement
	return hasWork && slices.ContainsFunc(m.WorkByStep[f.Step][f.Statement].Locks, func(l locking.Lock) bool {
		return l.Relation == f.Table && describeLockEffect(l, lint.BlockedTime{}) != ""
	})
}

// redactedFileSQL is the SQL of a file without passwords. It shows at most bytesLeft bytes and subtracts them.
func redactedFileSQL(file *planner.File, bytesLeft *int) answer.Code {
	code := answer.Code{Title: fmt.Sprintf("%s, sum %s", ops.Printable(file.Path, answer.MaxNameRunes), file.Sum[:min(len(file.Sum), shortSumLength)])}
	sql := strings.TrimLeft(file.GetShownSQL(), "\n") // a down section keeps its line numbers
	if len(sql) > *bytesLeft {
		sql = strings.ToValidUTF8(sql[:*bytesLeft], "")
		code.Title += fmt.Sprintf(": the first %s of %s", ops.Bytes(len(sql)), ops.Bytes(len(file.SQL)))
	}
	*bytesLeft -= len(sql)
	code.Text = cmp.Or(strings.TrimRight(script.Redact(sql), " \t\r\n"), "-- nothing")
	return code
}

// executionNotesSection explains how the steps run and where the facts come from.
func (m migrationPreview) executionNotesSection() *answer.Section {
	lines := answer.NonEmptyLines("Each statement waits at most 2 s for a lock, then retries later.")
	if m.Gaps.Has(gap.Facts) {
		lines = append(
			lines, answer.PlainText(
				"The table sizes could not be read: "+answer.ErrorText(m.Gaps.FindError(gap.Facts)),
			),
		)
	}

	lines = slices.Concat(lines, m.describeStop(), m.rehearsalNotes(), ops.Map(m.Status.Notes, answer.PlainText))
	return &answer.Section{
		ID: "how_it_runs", Title: "How it runs",
		Summary: answer.Textf("%s, PostgreSQL %d", m.Set.Tool, m.server.Version/10000),
		Lines:   lines, OnlyInFull: true,
	}
}
