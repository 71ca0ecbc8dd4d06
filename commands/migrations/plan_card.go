package migrations

import (
	"cmp"
	"slices"
	"strings"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/backups"
	"github.com/dbbot/dbbot/commands/requests"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/apply"
	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/migrations/review/gap"
	"github.com/dbbot/dbbot/ops/migrations/review/lint"
	"github.com/dbbot/dbbot/ops/rules/policy"
)

// shortPlanView has the harms and the advice, then what changes and the SQL, and then what dbbot has checked. Its title
// begins with the worst harms.
func (m migrationPreview) shortPlanView(r reader) *answer.View {
	title, pastTitle := formatTitles(m.steps, m.Result)
	if m.undo.keepsHistory {
		names := formatNameRange(newStepScope(m.steps).DownMigrations)
		title = "Return the values from before " + names
		pastTitle = "Returned the values from before " + names
	}
	short := answer.NewShort(m.severity(), title)
	short.NotChecked = m.listMissingEvidence()
	short.PastTitle = pastTitle

	circumstances := m.listCircumstances()
	isProblem := func(s *answer.Section) bool { return s.Severity >= ops.Warning }
	short.AddSections(m.harmParagraphs(r.Asker)...)
	short.AddSections(m.blockedTablesParagraph(), m.batchAdviceParagraph())
	short.AddWithSeverity(ops.Filter(circumstances, isProblem)...)
	for _, section := range []*answer.Section{m.rollbackFirstSection(), m.returningValuesSection()} {
		if section != nil {
			short.AddSections(requests.AsParagraph(*section))
		}
	}
	short.AddWithSeverity(m.recoveryParagraph())
	short.AddSections(m.adviceParagraph())
	m.addChangesAndSQL(short, r)

	short.AddParagraph(ops.NoSeverity, m.describeUnusualSteps()...)
	short.AddParagraph(ops.NoSeverity, answer.NonEmptyLines(m.describeUndo())...).IsEssential = true
	m.addEvidence(short)
	for _, paragraph := range slices.DeleteFunc(circumstances, isProblem) {
		paragraph.Severity = short.NotChecked.WithdrawOK(paragraph.Severity) // its colour would be that of the card
		short.AddSections(paragraph)
	}
	short.AddSections(m.untriedRowsParagraph())
	short.SetForecast(cmp.Or(m.describeFailureRisk(), answer.FormatForecast(short.Parts)))

	names := ops.Map(m.steps, func(s apply.PreparedStep) string { return s.Step.Migration.Name })
	short.Notes = []answer.Text{answer.JoinTexts(" · ", answer.PlainText(formatNameRange(names)), commitLink(m.Set.Commit))}
	return short
}

// listCircumstances returns the paragraphs about things other than the harms of the files.
func (m migrationPreview) listCircumstances() (paragraphs []*answer.Section) {
	for _, section := range []*answer.Section{
		answer.Paragraph(ops.Critical, answer.NonEmptyLines(m.suggestBaseline())...),
		answer.Paragraph(ops.Warning, m.describeEarlierLosses()...),
		answer.Paragraph(ops.Warning, describeCommitDoubts(m.Set.Commit)),
		m.namedRowsSection(), m.searchTimeParagraph(),
		m.appliedCopiesSection(), m.repeatedFileSection(), m.laterReadersParagraph(),
		m.changedFilesSection(), m.branchConflictSection(), m.unseenDeploymentSection(),
		m.notTriedSection(), m.uncheckedValuesSection(ops.NoSeverity, m.listUnprovenRestrictions()),
		answer.Paragraph(ops.NoSeverity, m.describeOpenQuestions()...),
		answer.Paragraph(ops.NoSeverity, m.describeUnreadSeenFiles()...),
		m.earlierStatementsSection(), m.waitingStepsSection(), m.otherDatabasesSection(), m.driftSection(),
	} {
		if section != nil && len(section.Summary) > 0 {
			paragraphs = append(paragraphs, requests.AsParagraph(*section))
		}
	}

	if err := m.Gaps.FindError(gap.Facts); err != nil {
		reason := answer.PlainText("dbbot could not check the tables: " + answer.ErrorText(err))
		paragraphs = append(paragraphs, answer.Paragraph(ops.Warning, reason))
	}
	return paragraphs
}

// addEvidence says what a harmless verdict rests on, and what the rehearsal has not shown.
func (m migrationPreview) addEvidence(short *answer.View) {
	goodNews := m.describeWorkingStatements()
	if short.Verdict() == ops.OK && !slices.ContainsFunc(m.Findings, isAllowed) {
		trial := "Tried on a copy of the schema:"
		if m.Rehearsal.Copy.HasRows() {
			trial = "Tried on a copy of the rows:"
		}
		result := "no data loss, no long locks."
		if m.MayOverwriteValues() || m.mayOverwrite {
			result = "no long locks."
		}
		goodNews = answer.JoinNonEmpty(" ", trial, result, goodNews)
	}

	text := answer.JoinNonEmpty(" ", goodNews, m.describeGapsOfRehearsal())
	paragraph := short.AddParagraph(ops.NoSeverity, answer.NonEmptyLines(text)...)
	if goodNews != "" {
		paragraph.Severity = short.NotChecked.WithdrawOK(ops.OK)
	}
}

// describeOpenQuestions returns the notes about effects that may be intended or harmful.
func (m migrationPreview) describeOpenQuestions() (lines []answer.Text) {
	const maxLines = 2
	for _, f := range m.FindingsOfLevel(lint.Note) {
		if f.NeedsJudgement && !isAllowed(f) {
			lines = append(lines, answer.PlainText(f.Message))
		}
	}
	return answer.TruncateLines(maxLines, lines, moreInDetails)
}

// describeEarlierLosses warns that a down migration restores only the schema.
func (m migrationPreview) describeEarlierLosses() (lines []answer.Text) {
	for _, s := range m.steps {
		name := answer.LiteralName(s.Step.Migration.Name)
		if undoesDeletion(s) {
			lines = append(lines, answer.Textf("The data that %v deleted stays lost. Only a backup has it.", name))
		}
		if columns := listOverwrittenColumns(s); len(columns) > 0 {
			const text = "The values of %s that %v replaced were not saved. " +
				"Only its down file or a backup can return them."
			lines = append(lines, answer.Textf(text, answer.JoinNames(columns), name))
		}
	}
	return lines
}

// describeUnusualSteps says what the SQL does not show: where the run begins, and what the files allow themselves.
func (m migrationPreview) describeUnusualSteps() (lines []answer.Text) {
	if m.undo.keepsHistory {
		lines = append(lines, answer.PlainText("The migration history stays as it is."))
	} else if m.steps[0].Step.Down {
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

	for _, h := range m.Harms.WithRepeats() {
		if isAllowed(h.Finding) && !h.IsWarning() {
			lines = append(lines, answer.PlainText(h.Finding.Message+describeAllowance(h.Finding)))
		}
	}
	return append(lines, m.describeStop()...)
}

// recoveryParagraph says how lost data could come back. Without a loss, it only announces what dbbot does before the run.
func (m migrationPreview) recoveryParagraph() *answer.Section {
	paragraph := func(severity ops.Severity, sentence string) *answer.Section {
		return answer.Paragraph(severity, answer.PlainText(sentence))
	}

	b := m.backup
	onlyBackup := m.nameBackupAsWayBack() + " this"
	switch {
	case b.localCopyErr != nil:
		return m.noCopyParagraph()
	case b.rule.Backup == policy.BeforeMigration:
		return paragraph(ops.NoSeverity, m.describeOverwrites()+b.announceBackup()+b.announceFurtherPoint()+
			m.describeRecoveryGap())
	case plannedPointOf(b.restorePoint) != nil:
		return paragraph(ops.NoSeverity, m.describeOverwrites()+"dbbot first creates a restore point at "+
			b.restorePoint.Past.Service+"."+m.describeRecoveryGap())
	case !m.Harms.NeedsBackup():
		return m.overwriteParagraph()
	case b.storeError != nil:
		return paragraph(ops.Unknown, onlyBackup+", and dbbot could not read the backup store.")
	case !b.hasStore:
		return paragraph(ops.Warning, onlyBackup+", and dbbot takes none of this database.")
	case b.newestVerified == nil:
		return paragraph(ops.Critical, onlyBackup+", and there is no verified backup.")
	case len(b.lackedTables) > 0:
		return paragraph(ops.Critical, onlyBackup+". "+b.describeLackedRows())
	}

	age := answer.FormatElapsed(b.now, b.newestVerified.Started)
	if !b.newestVerified.IsVerified() {
		return paragraph(ops.Warning, onlyBackup+". The latest is "+age+" old, "+
			"and dbbot could only compare its checksum.")
	}
	if b.newestVerified.IsOnlyRead() {
		latest := "The latest is " + age + " old, and was " + backups.OnlyReadText + "."
		return paragraph(ops.NoSeverity, onlyBackup+". "+latest+m.describeRecoveryGap())
	}
	return paragraph(ops.NoSeverity, onlyBackup+". The latest verified one is "+age+" old."+
		m.describeRecoveryGap())
}

// announceBackup promises no test restore, because only the run shows whether a server has room for one. It says so if
// the settings or the last backup speak against one.
func (b backupRequirement) announceBackup() string {
	last := b.newestVerified
	switch {
	case b.usesLocalFolder() && len(b.displacedCopies) > 0:
		newest := b.displacedCopies[len(b.displacedCopies)-1]
		return "dbbot first takes a backup on its own disk. For room, it deletes " +
			ops.FormatCount(len(b.displacedCopies), "old backup") + " there, up to " + string(newest) + "."
	case b.usesLocalFolder():
		return "dbbot first takes a backup on its own disk, where it stays for 35 days if there is room."
	case last != nil && !last.IsVerified():
		return "dbbot first takes a backup, of which it can probably compare only the checksum."
	case b.verifyPolicy == "never":
		return "dbbot first takes a backup, which will be " + backups.OnlyReadText + "."
	case last != nil && (last.IsOnlyRead() || b.verifyPolicy == "daily" || b.verifyPolicy == "weekly"):
		return "dbbot first takes a backup, which will probably be " + backups.OnlyReadText + "."
	}
	if len(b.lackedTables) > 0 {
		return b.describeLackedRows() + " So dbbot first takes a complete backup."
	}
	return "dbbot first takes a backup."
}

// announceFurtherPoint returns a sentence to append if dbbot also creates a restore point.
func (b backupRequirement) announceFurtherPoint() string {
	if plannedPointOf(b.restorePoint) == nil {
		return ""
	}
	return " It also creates a restore point at " + b.restorePoint.Past.Service + "."
}

// describeRecoveryGap returns a sentence to append if the plan destroys data. The application can write until it runs.
func (m migrationPreview) describeRecoveryGap() string {
	if !m.needsBackup() || m.hasProvedReverse() {
		return ""
	}
	return " Affected values written after it are lost."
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
func (m migrationPreview) shortAnswerView(r reader) *answer.View {
	short := m.shortPlanView(r)
	count := ops.FormatCount(len(m.steps), "migration")
	short.Lead = answer.Textf("This is what %s would do on %v.", count, requests.DescribeTarget(m.Target))
	short.AddParagraph(ops.Warning, m.policyRefusals()...)
	return short
}

// policyRefusals are the reasons why the policy allows nobody to request this migration now.
func (m migrationPreview) policyRefusals() []answer.Text {
	var reasons []string
	if err := m.backup.checkFulfilled(); err != nil {
		reasons = append(reasons, answer.ErrorText(err))
	}
	if err := checkReadableSQL(ops.Map(m.steps, func(s apply.PreparedStep) planner.Step { return s.Step }), m.backup.rule); err != nil {
		reasons = append(reasons, answer.ErrorText(err))
	}
	if closed, opens, err := m.backup.rule.Windows.IsClosed(m.backup.now); closed && err == nil {
		reasons = append(reasons, "The policy allows no migrations until "+
			opens.Format("Monday, 2 January, 15:04")+" ("+opens.Location().String()+").")
	}
	return ops.Map(reasons, func(why string) answer.Text { return answer.Textf("migrate up is refused now. %s", why) })
}
