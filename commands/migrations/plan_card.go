package migrations

import (
	"slices"
	"strings"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/backups"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/commands/requests"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrate"
	"github.com/dbbot/dbbot/ops/migrate/apply"
	"github.com/dbbot/dbbot/ops/policy"
	"github.com/dbbot/dbbot/ops/review/lint"
)

// sectionsWithOwnShortForm are the ids of the details that shortPlanView writes in its own words. Every other section
// with a severity appears on the card as it is: a problem before the SQL, and evidence after it.
var sectionsWithOwnShortForm = []string{
	"data_loss", "risks", "backup", "restore_point", "more_approvals", "not_tried_on_rows", "rename", "live_code",
}

// neutralEvidenceSections appear on the card even without a severity, because they say what is not proven.
var neutralEvidenceSections = []string{
	"earlier_statements", "unchecked_values", "waiting_migrations", "other_databases", "changed_outside_migrations",
}

// moreInDetails ends a list that is too long for the card.
const moreInDetails = "and %d more, in the details"

// shortPlanView says what the migrations change, then their harm, the advice, their SQL and the evidence. asker decides
// which buttons end the sessions for which the run would wait.
func (m migrationPreview) shortPlanView(details answer.View, asker command.Asker) *answer.View {
	problems, evidence := splitFurtherSections(details)
	liveCodeWarning, liveCodeAdvice := m.splitLiveCodeSection()
	problems = slices.Concat(m.harmParagraphs(asker), problems, liveCodeWarning)
	answer.SortWorstFirst(problems, func(s *answer.Section) ops.Severity { return s.Severity })

	short := answer.NewShort(details.Severity, m.describeFailureRisk()+formatPlanTitle(m.steps, m.Result))
	short.Forecast, short.Harm = m.describeFailureRisk(), m.summarizeHarm()
	short.NotChecked = details.NotChecked
	short.PastTitle = formatOutcomeTitle(m.steps, m.Result)
	short.AddWithSeverity(append(problems, m.blockedTablesParagraph())...)
	short.AddSections(m.batchAdviceParagraph())
	addAdvice(short, m.renameSection(), liveCodeAdvice)
	short.AddWithSeverity(m.recoveryParagraph())
	short.AddParagraph(ops.NoSeverity, m.describeUnusualSteps()...)
	if skipped := m.notTriedSection(); skipped != nil && skipped.Severity == ops.NoSeverity { // otherwise a problem
		short.AddSections(requests.AsParagraph(*skipped))
	}
	addReadableSQL(short, m.joinRedactedSQL())

	m.addEvidence(short)
	short.AddSections(append(evidence, m.untriedRowsParagraph())...)

	names := ops.Map(m.steps, func(s apply.PreparedStep) string { return s.Step.Migration.Name })
	short.Notes = []answer.Text{answer.JoinTexts(" · ", answer.PlainText(formatNameRange(names)), commitLink(m.Set.Commit))}
	return short
}

// addEvidence says what a harmless verdict rests on, and what the rehearsal has not shown.
func (m migrationPreview) addEvidence(short *answer.View) {
	gaps := m.describeGapsOfRehearsal()
	if short.Verdict() != ops.OK || slices.ContainsFunc(m.Findings, isAllowed) {
		short.AddParagraph(ops.NoSeverity, answer.NonEmptyLines(gaps)...)
		return
	}

	text := answer.JoinNonEmpty(" ", "dbbot found no data loss and no long locks.", m.describeRehearsal(), gaps)
	short.AddParagraph(ops.OK, answer.PlainText(text))
}

// addAdvice skips nil sections. Advice counts for the verdict, but has no colour.
func addAdvice(short *answer.View, sections ...*answer.Section) {
	for _, section := range sections {
		if section != nil {
			advice := requests.AsParagraph(*section)
			short.Severity, advice.Severity = max(short.Severity, advice.Severity), ops.NoSeverity
			short.AddSections(advice)
		}
	}
}

// splitFurtherSections converts the sections of the details that have a severity and no short form of their own.
func splitFurtherSections(details answer.View) (problems, evidence []*answer.Section) {
	for _, part := range details.Parts {
		s := part.Section
		switch {
		case s == nil, s.OnlyInFull, slices.Contains(sectionsWithOwnShortForm, s.ID):
		case s.Severity == ops.NoSeverity && !slices.Contains(neutralEvidenceSections, s.ID):
		case s.Severity <= ops.OK:
			paragraph := requests.AsParagraph(*s)
			paragraph.Severity = details.NotChecked.WithdrawOK(s.Severity) // its colour would be that of the card
			evidence = append(evidence, paragraph)
		default:
			problems = append(problems, requests.AsParagraph(*s))
		}
	}
	return problems, evidence
}

// harmParagraphs lists what the linter found, and what it could not check.
func (m migrationPreview) harmParagraphs(asker command.Asker) []*answer.Section {
	blockers := answer.Paragraph(ops.Warning, m.describeLockHolders()...)
	blockers.Buttons = m.endLockHolderButtons(asker)

	paragraphs := slices.Concat(
		[]*answer.Section{m.dataLossParagraph(), m.earlierLossParagraph()},
		m.riskParagraphs(lint.Severe),
		[]*answer.Section{answer.Paragraph(ops.Critical, answer.NonEmptyLines(m.suggestBaseline())...), blockers},
		m.riskParagraphs(lint.Warning),
	)
	paragraphs = append(paragraphs,
		answer.Paragraph(ops.Warning, m.describeUncheckedParts()...), answer.Paragraph(ops.Warning, describeCommitDoubts(m.Set.Commit)))
	return ops.Filter(paragraphs, func(s *answer.Section) bool { return len(s.Summary) > 0 })
}

// judgeDataLoss is critical only if the plan is, because only then approvers must type the database's name. An UPDATE that
// fills many rows is a warning.
func (m migrationPreview) judgeDataLoss() (severity ops.Severity, headline string) {
	severity, headline = ops.Warning, "Data may be lost."
	if m.severity() == ops.Critical {
		severity = ops.Critical
	}
	if lint.WorstUnallowedLevel(m.DataLossFindings()) == lint.Severe {
		headline = "Data will be lost."
	}
	return severity, headline
}

func (m migrationPreview) dataLossParagraph() *answer.Section {
	severity, headline := m.judgeDataLoss()
	losses := ops.Map(m.DataLossFindings(), m.describeLoss)
	losses = answer.TruncateLines(maxShownLosses, losses, moreInDetails)
	if len(losses) > 0 {
		losses[0] = answer.Textf("%v %v", answer.StrongSpan(headline), losses[0])
	}

	return answer.Paragraph(severity, losses...)
}

// earlierLossParagraph warns that a down migration restores only the schema.
func (m migrationPreview) earlierLossParagraph() *answer.Section {
	return answer.Paragraph(ops.Warning, ops.Map(ops.Filter(m.steps, undoesDeletion), func(s apply.PreparedStep) answer.Text {
		return answer.Textf("The data that %v deleted stays lost. Only a backup has it.", answer.LiteralName(s.Step.Migration.Name))
	})...)
}

// describeLoss adds how many rows a statement without a condition changes, and that a drop may be a rename.
func (m migrationPreview) describeLoss(f lint.Finding) answer.Text {
	_, hasSize := m.Facts.Tables[f.Table]
	switch {
	case f.Rule == "change-without-where" && hasSize:
		return answer.Textf("%s (%s).", strings.TrimSuffix(f.Message, "."), m.Facts.TableWithPartitions(f.Table).Size())
	case f.Rename != nil:
		return answer.PlainText(f.Message + " " + f.Why)
	}
	return answer.PlainText(f.Message)
}

// riskParagraphs gives each of the first findings about access a paragraph. The other findings of the level share one.
func (m migrationPreview) riskParagraphs(level lint.Level) (paragraphs []*answer.Section) {
	var lines []answer.Text
	for _, f := range m.listRisks(level) {
		line := answer.PlainText(answer.JoinNonEmpty(" ", f.Message, f.Why) + m.describeMeasuredDuration(f))
		switch {
		case f.Holder != nil, f.Rule == "lock-held": // see describeLockHolders and blockedTablesParagraph
		case f.ChangesAccess() && len(paragraphs) < maxShownRisks:
			paragraphs = append(paragraphs, answer.Paragraph(severityOfFinding(f), line))
		default:
			lines = append(lines, line)
		}
	}

	lines = answer.TruncateLines(maxShownLosses, lines, moreInDetails)
	return append(paragraphs, answer.Paragraph(severityOfFinding(lint.Finding{Level: level}), lines...))
}

func (m migrationPreview) describeLockHolders() []answer.Text {
	var messages []string
	for _, f := range m.Findings {
		if f.Holder != nil && !isAllowed(f) && !slices.Contains(messages, f.Message) {
			messages = append(messages, f.Message)
		}
	}

	return ops.Map(messages, func(message string) answer.Text {
		return answer.PlainText(answer.EndSentenceWithSpace(message) + "The run will wait for it.")
	})
}

// describeUncheckedParts says what the linter could not check, and what Prisma warns of if the linter does not.
func (m migrationPreview) describeUncheckedParts() []answer.Text {
	var sentences []string
	if m.Unchecked.FactsErr != nil {
		sentences = append(sentences, "dbbot could not check the tables: "+answer.ErrorText(m.Unchecked.FactsErr))
	}

	for i, s := range m.steps {
		if severityOfFinding(lint.Finding{Level: lint.WorstUnallowedLevel(m.StepFindings(i))}) >= ops.Warning {
			continue
		}
		if s.Script.ParseError != "" {
			sentences = append(sentences, "dbbot cannot read "+answer.ShortName(s.Step.Migration.Name)+", so treat it as risky: "+s.Script.ParseError)
		}
		for _, warning := range m.listPrismaWarnings(i) {
			sentences = append(sentences, "Prisma warns: "+ops.Printable(warning, maxSQLRunes))
		}
	}
	return answer.NonEmptyLines(sentences...)
}

// describeUnusualSteps says what the SQL does not show: where the run begins, and what the files allow themselves.
func (m migrationPreview) describeUnusualSteps() (lines []answer.Text) {
	if m.steps[0].Step.Down {
		last := m.steps[len(m.steps)-1].Step
		lines = append(lines, answer.Textf("This undoes %s, back to %v.", ops.FormatCount(len(m.steps), "migration"), versionSpan(m.Set, last.To)))
	}

	for _, s := range m.steps {
		name := answer.LiteralName(s.Step.Migration.Name)
		if s.Step.Resume {
			lines = append(lines, answer.Textf("%v: %s.", name, describeResumption(s)))
		}
		if !s.Step.Down && slices.Contains(m.Status.OutOfOrder, s.Step.Migration.Name) {
			lines = append(lines, answer.Textf("%v is older than the last applied migration.", name))
		}
		lines = append(lines, m.describeHalfBuiltIndexes(s)...)
	}

	for _, f := range ops.Filter(m.Findings, isAllowed) {
		reason := answer.InCurlyQuotes(ops.Printable(f.AllowReason, maxSQLRunes))
		lines = append(lines, answer.Textf("%s The file allows this: %s", f.Message, reason))
	}
	return lines
}

// describeRehearsal returns "" unless all statements succeeded in a rehearsal.
func (m migrationPreview) describeRehearsal() string {
	switch {
	case !m.HasPassedRehearsal():
		return ""
	case m.Rehearsal.HasRows:
		return "It took " + ops.FormatMilliseconds(m.Rehearsal.StatementTime()) + " on a copy of the rows."
	}
	return "It ran on a copy of the schema."
}

// recoveryParagraph says how lost data could come back. Without a loss, it only announces what dbbot does before the run.
func (m migrationPreview) recoveryParagraph() *answer.Section {
	paragraph := func(severity ops.Severity, sentence string) *answer.Section {
		return answer.Paragraph(severity, answer.PlainText(sentence))
	}

	b := m.backup
	switch {
	case plannedPointOf(b.restorePoint) != nil:
		return paragraph(ops.NoSeverity, "dbbot first creates a restore point at "+b.restorePoint.Past.Service+"."+
			m.describeRecoveryGap("restore point"))
	case b.rule.Backup == policy.BeforeMigration:
		return paragraph(ops.NoSeverity, b.announceBackup()+m.describeRecoveryGap("backup"))
	case len(m.DataLossFindings()) == 0:
		return nil
	case b.storeError != nil:
		return paragraph(ops.Unknown, "Only a backup can undo this, and dbbot could not read the backup store.")
	case !b.hasStore:
		return paragraph(ops.Warning, "Only a backup can undo this, and dbbot takes none of this database.")
	case b.newestVerified == nil:
		return paragraph(ops.Critical, "Only a backup can undo this, and there is no verified backup.")
	}

	age := answer.FormatElapsed(b.now, b.newestVerified.Started)
	if !b.newestVerified.IsVerified() {
		return paragraph(ops.Warning, "Only a backup can undo this. The latest is "+age+" old, and dbbot could only compare its checksum.")
	}
	if b.newestVerified.IsOnlyRead() {
		latest := "The latest is " + age + " old, and was " + backups.OnlyReadText + "."
		return paragraph(ops.NoSeverity, "Only a backup can undo this. "+latest+m.describeRecoveryGap("backup"))
	}
	return paragraph(ops.NoSeverity, "Only a backup can undo this. The latest verified one is "+age+" old."+
		m.describeRecoveryGap("backup"))
}

// announceBackup promises no test restore, because only the run shows whether a server has room for one. It says so if
// the settings or the last backup speak against one.
func (b backupRequirement) announceBackup() string {
	last := b.newestVerified
	switch {
	case last != nil && !last.IsVerified():
		return "dbbot first takes a backup, of which it can probably compare only the checksum."
	case b.verifyPolicy == "never":
		return "dbbot first takes a backup, which will be " + backups.OnlyReadText + "."
	case last != nil && (last.IsOnlyRead() || b.verifyPolicy == "daily" || b.verifyPolicy == "weekly"):
		return "dbbot first takes a backup, which will probably be " + backups.OnlyReadText + "."
	}
	return "dbbot first takes a backup."
}

// describeRecoveryGap returns a sentence to append if the plan destroys data. The application can write until it runs.
func (m migrationPreview) describeRecoveryGap(recoveryPoint string) string {
	if len(m.DataLossFindings()) == 0 {
		return ""
	}
	return " Affected values written after that " + recoveryPoint + " are lost for good."
}

// joinRedactedSQL returns the SQL of all files. If there are several, a comment with its name precedes each.
func (m migrationPreview) joinRedactedSQL() string {
	bytesLeft := MaxShownSQLBytes
	files := ops.Map(m.steps, func(s apply.PreparedStep) string {
		sql := redactedFileSQL(s.Step.File(), &bytesLeft).Text
		if len(m.steps) == 1 {
			return sql
		}
		return "-- " + answer.ShortName(s.Step.Migration.Name) + "\n" + sql
	})
	return strings.Join(files, "\n\n")
}

// shortAnswerView is the short form of a plan for somebody who only asks about it.
func (m migrationPreview) shortAnswerView(details answer.View, asker command.Asker) *answer.View {
	short := m.shortPlanView(details, asker)
	count := ops.FormatCount(len(m.steps), "migration")
	short.Lead = answer.Textf("This is what %s would do on %v.", count, requests.DescribeTarget(m.Target))

	refusals := ops.Map(m.policyRefusals(), func(why string) answer.Text { return answer.PlainText("migrate up is refused now. " + why) })
	short.AddParagraph(ops.Warning, refusals...)
	return short
}

// policyRefusals are the reasons why the policy allows nobody to request this migration now.
func (m migrationPreview) policyRefusals() (reasons []string) {
	if err := m.backup.checkFulfilled(); err != nil {
		reasons = append(reasons, answer.ErrorText(err))
	}
	if err := checkReadableSQL(ops.Map(m.steps, func(s apply.PreparedStep) migrate.Step { return s.Step }), m.backup.rule); err != nil {
		reasons = append(reasons, answer.ErrorText(err))
	}
	if closed, opens, err := m.backup.rule.Windows.IsClosed(m.backup.now); closed && err == nil {
		reasons = append(reasons, "The policy allows no migrations until "+
			opens.Format("Monday, 2 January, 15:04")+" ("+opens.Location().String()+").")
	}
	return reasons
}
