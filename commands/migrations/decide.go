package migrations

import (
	"maps"
	"slices"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/commands/migrations/proposal"
	"github.com/dbbot/dbbot/commands/migrations/wording"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/apply"
	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/migrations/review"
	"github.com/dbbot/dbbot/ops/migrations/review/lint/schema"
	"github.com/dbbot/dbbot/ops/status/problem"
)

// decide converts all that dbbot has read into the proposal.
func (m migrationPreview) decide() proposal.Proposal {
	harms, evidence := m.listCircumstances()
	hasRows := func(t schema.Table) bool { return t.RowCount() > 0 }
	usesRows := slices.ContainsFunc(slices.Collect(maps.Values(m.Facts.Tables)), hasRows)
	p := proposal.New(proposal.Input{
		Target:       m.Target,
		Set:          m.Set,
		Server:       m.server,
		Review:       m.Result,
		Harms:        slices.Concat(describeWipes(m.wipes), proposal.NewHarms(harms...)),
		Changes:      m.describeUnusualSteps(),
		Evidence:     evidence,
		WayBack:      m.describeWayBack(),
		MayOverwrite: m.mayOverwrite,

		AwaitsMeasurement: m.canTryAllRows && !m.Rehearsal.Copy.HasRows() && usesRows,
	})
	p.Refusals = m.listPolicyRefusals()

	if lacking := ops.Filter(m.steps, lacksDownFile); len(lacking) > 0 && !m.hasProvedReverse() {
		p.Titles.Summary += " No down migration: " + answer.JoinNames(ops.Map(lacking, getName)) + "."
	}
	if slices.ContainsFunc(m.steps, isGenerated) {
		p.Changes.List = proposal.ListChanges(review.ToParsedSteps(m.listStepsWithoutValues()), m.Result)
	}
	if m.undo.keepsHistory {
		names := wording.FormatNameRange(ops.Map(m.steps, getName))
		p.Titles.Change = "Return the values from before " + names
		p.Titles.Past = "Returned the values from before " + names
	}
	return p
}

// listCircumstances returns the notes about other things than the SQL. Those with a warning are harms.
func (m migrationPreview) listCircumstances() (harms, evidence []proposal.Note) {
	folder := proposal.RisksTopic
	all := slices.Concat(
		proposal.NewNotes(folder, ops.Critical, answer.NonEmptyLines(m.suggestBaseline())...),
		proposal.NewNotes(folder, ops.Warning, wording.DescribeCommitDoubts(m.Set.Commit), m.describeLaterReaders()),
		proposal.NewNotes(folder, ops.Warning, m.describeSearchTime()),
		proposal.ConvertSection(m.namedRowsSection()),
		m.describeAppliedCopies(),
		m.describeRepeatedFiles(),
		proposal.ConvertSection(m.changedFilesSection()),
		proposal.ConvertSection(m.branchConflictSection()),
		proposal.ConvertSection(m.rollbackFirstSection()),
		m.describeUnseenDeployment(),
		m.describeOtherDatabases(),
		m.describeDrift(),
		proposal.ConvertSection(m.waitingStepsSection()),
		proposal.NewNotes(proposal.HowItRunsTopic, ops.NoSeverity, m.describeUnreadSeenFiles()...),
		proposal.NewDetails(proposal.HowItRunsTopic, ops.NoSeverity, answer.NonEmptyLines(m.Status.Notes...)...),
	)

	isHarm := func(n proposal.Note) bool { return n.Level >= ops.Warning }
	return append(ops.Filter(all, isHarm), m.adviseOnHarms()...), slices.DeleteFunc(all, isHarm)
}

// describeUnusualSteps says what the SQL does not show: where the run begins and ends, and which values return.
func (m migrationPreview) describeUnusualSteps() []proposal.Note {
	var lines []answer.Text
	if m.undo.keepsHistory {
		lines = answer.NonEmptyLines("The migration history stays as it is.")
	} else if m.steps[0].Step.Down {
		version := wording.VersionSpan(m.Set, m.steps[len(m.steps)-1].Step.To)
		count := ops.FormatCount(len(m.steps), "migration")
		lines = append(lines, answer.Textf("This undoes %s, back to %v.", count, version))
	}
	for _, s := range m.steps {
		if name := getName(s); !s.Step.Down && slices.Contains(m.Status.OutOfOrder, name) {
			const format = "%v is older than the last applied migration."
			lines = append(lines, answer.Textf(format, answer.LiteralName(name)))
		}
	}

	unusual := proposal.NewNotes(proposal.ChangesTopic, ops.NoSeverity, append(lines, m.describeStop()...)...)
	return append(proposal.ConvertSection(m.returningValuesSection()), unusual...)
}

func getName(s apply.PreparedStep) string { return s.Step.Migration.Name }

func isDown(s apply.PreparedStep) bool { return s.Step.Down }

func getStep(s apply.PreparedStep) planner.Step { return s.Step }

// listPolicyRefusals returns the reasons why the policy allows nobody to request this migration now.
func (m migrationPreview) listPolicyRefusals() (reasons []string) {
	for _, err := range []error{m.backup.checkFulfilled(), checkReadableSQL(ops.Map(m.steps, getStep), m.backup.rule)} {
		if err != nil {
			reasons = append(reasons, answer.ErrorText(err))
		}
	}
	if closed, opens, err := m.backup.rule.Windows.IsClosed(m.backup.now); closed && err == nil {
		reasons = append(reasons, "The policy allows no migrations until "+
			opens.Format("Monday, 2 January, 15:04")+" ("+opens.Location().String()+").")
	}
	return reasons
}

// newSection makes the first line the summary. It returns nil if there are no lines.
func newSection(id, title string, severity ops.Severity, lines ...answer.Text) *answer.Section {
	if len(lines) == 0 {
		return nil
	}
	return &answer.Section{ID: id, Title: title, Severity: severity, Summary: lines[0], Lines: lines[1:]}
}

const (
	maxShownRisks  = 5   // files or findings in a list
	maxShownLosses = 200 // lines about the values of an undo
)

// describeAppliedCopies warns of the files that have the SQL of an applied one.
func (m migrationPreview) describeAppliedCopies() []proposal.Note {
	return ops.Map(m.Status.FindAppliedCopies(ops.Map(m.steps, getStep)), func(c planner.AppliedCopy) proposal.Note {
		const format = "%v has the same SQL as %v, which is already applied."
		return proposal.Note{
			Topic:    ops.Topic{ID: "repeated_sql", Title: "Repeated SQL"},
			Level:    ops.Warning,
			Sentence: answer.Textf(format, answer.LiteralName(c.Name), answer.LiteralName(c.AppliedName)),
			Advice:   answer.NonEmptyLines("Check that this SQL should run again."),
		}
	})
}

// describeWipes warns of the oldest loss of data. It changes nothing about the approval, because the problem stays
// open after a restore until the next check.
func describeWipes(wipes []problem.Problem) []proposal.Harm {
	if len(wipes) == 0 {
		return nil
	}

	wipe := wipes[len(wipes)-1]
	const format = "%s has lost data since %v, and migrations would open an empty application."
	restore := answer.LiteralSpan("/db restore " + command.QuoteArg(wipe.Database))
	note := proposal.Note{
		Topic:    ops.Topic{ID: "wiped", Title: "Lost data"},
		Level:    ops.Warning,
		Sentence: answer.Textf(format, answer.ShortName(wipe.Database), answer.MomentSpan(wipe.Since)),
		Advice: []answer.Text{
			answer.Textf("Migrations do not bring it back. Unless you have just restored it, begin with %v.", restore),
		},
	}
	return []proposal.Harm{{Note: note, Forecast: "data is missing"}}
}
