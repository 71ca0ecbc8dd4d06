package migrations

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/commands/requests"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/review/compare"
	"github.com/dbbot/dbbot/ops/migrations/review/gap"
	"github.com/dbbot/dbbot/ops/migrations/review/rehearse"
	"github.com/dbbot/dbbot/ops/pg/script"
)

// findDistrust returns a gap unless the files come from somebody who can push.
func (t Tools) findDistrust(ctx context.Context, d DatabaseMigrations, wanted wantedSteps) *gap.Gap {
	if wanted.revision == "" || wanted.isTrusted {
		return nil
	}

	isOwn, err := t.Databases[d.Target.Database].Migrations.Repository.HasOwnCommit(ctx, d.Set.Commit.ID)
	switch {
	case err != nil:
		return &gap.Gap{Kind: gap.UnknownOrigin, Err: err}
	case !isOwn:
		return gap.New(gap.FromFork)
	}
	return nil
}

// describeFailureRisk returns the beginning of the title.
func (m migrationPreview) describeFailureRisk() string {
	switch {
	case m.WillFail():
		return "Will fail: "
	case m.MayFail():
		return "May fail: "
	}
	return ""
}

// checkCanSucceed refuses a request whose rehearsal proves that it would fail. The linter's predictions never refuse.
func (m migrationPreview) checkCanSucceed() error {
	f := m.Rehearsal.Failure
	if f == nil || !f.Certain {
		return nil
	}
	file := ops.Printable(m.steps[f.Step].Step.File().Path, answer.MaxNameRunes) + lineNumberSuffix(f.Line)
	hint := "Fix the file, then request it again. For the full plan: /db migrate plan " + command.QuoteArg(m.Target.Database) + "."
	if isGenerated(m.steps[f.Step]) {
		hint = "Correct the newer rows with /db run, and request it again. Or merge a correcting file."
	} else if advice := m.renameSection(); advice != nil {
		hint = advice.Summary.String()
	}
	hint = answer.JoinNonEmpty(" ", hint, m.suggestResolve())
	return &ops.Error{
		Message: fmt.Sprintf("%s would fail: %s. dbbot tried it in %s.", file, formatServerError(f.Message, f.Code), m.describeScratchDatabase()),
		Hint:    cmp.Or(m.suggestBaseline(), hint),
	}
}

// suggestBaseline returns "" unless the database has no history, but all tables of the first file, as after drizzle-kit push.
func (m migrationPreview) suggestBaseline() string {
	first := m.steps[0].Step.Migration.Name
	creations := ops.Filter(m.steps[0].Script.Statements, func(s script.Statement) bool { return s.Node.GetCreateStmt() != nil })
	lacksTable := slices.ContainsFunc(creations, func(s script.Statement) bool {
		_, exists := m.Facts.Tables[m.Facts.KeyOfNewRelation(s.Node.GetCreateStmt().GetRelation())]
		return !exists
	})
	if _, err := m.Status.PlanBaseline(first); err != nil || len(creations) == 0 || lacksTable || !m.MayFail() {
		return ""
	}
	return "The database has all tables of " + answer.ShortName(first) + ", but no migration history. If they match that file, type " +
		"/db migrate baseline " + command.QuoteArg(first) + " " + command.QuoteArg(m.Target.Database) + "."
}

// dropOrphanedDatabasesAndReport adds the scratch databases that ended processes left behind.
func (t Tools) dropOrphanedDatabasesAndReport(ctx context.Context, target ops.Target, view answer.View) answer.View {
	if !t.Rehearsals.CanRehearse(target.Database) {
		return view
	}
	orphaned, err := t.Rehearsals.FindAndDropOrphaned(ctx, target.Database)
	switch {
	case err != nil:
		view.Notes = append(view.Notes, answer.PlainText("dbbot could not check for old scratch databases: "+answer.ErrorText(err)))
	case len(orphaned) > 0:
		view.AddWithSeverity(&answer.Section{
			ID: "old_scratch_databases", Title: "Old scratch databases", Severity: ops.Warning,
			Summary: answer.PlainText(ops.FormatCount(len(orphaned), "scratch database")),
			Lines: append(ops.Map(orphaned, func(l rehearse.OrphanedDatabase) answer.Text { return answer.PlainText(l.String()) }),
				answer.PlainText("dbbot drops the unused ones now, and the others later.")),
		})
	}
	return view
}

func (m migrationPreview) describeScratchDatabase() string {
	content := "made from the schema, without rows"
	if f := m.Rehearsal.Failure; m.Rehearsal.HasPassedOnLiveRows() || (f != nil && f.IsOnLiveRows) {
		content = "with the rows of the tables that the files use"
	} else if m.Rehearsal.Copy.HasRows() {
		content = "a copy with its rows"
	}
	return "a scratch database on " + m.Rehearsal.Copy.Server + ", " + content
}

// rehearsalFailureSection says which statement failed in the rehearsal, and whether the real run would fail too.
func (m migrationPreview) rehearsalFailureSection() *answer.Section {
	f := m.Rehearsal.Failure
	if f == nil {
		return nil
	}

	step := m.steps[f.Step]
	section := answer.Section{ID: "rehearsal_failed", Title: "The rehearsal failed", Severity: ops.Critical}
	name := answer.StrongSpan(answer.ShortName(step.Step.Migration.Name))
	section.Summary = answer.Text{name, {Text: lineNumberSuffix(f.Line) + ": " + formatServerError(f.Message, f.Code)}}
	if f.Statement >= 0 && f.Statement < len(step.Script.Statements) {
		text := showSQL(step.Step.File(), step.Script.Statements[f.Statement].DisplayText())
		sql := ops.Printable(strings.Join(strings.Fields(text[ops.FirstSQLTokenOffset(text):]), " "), maxSQLRunes)
		section.Lines = append(section.Lines, answer.Text{answer.LiteralSpan(sql)})
	}

	if f.Hint != "" {
		section.Lines = append(section.Lines, answer.PlainText("PostgreSQL's hint: "+f.Hint))
	}

	doubt := f.Doubt.String() + " This statement may still succeed, so check it before you approve."
	if f.Certain {
		doubt = "The real database would also refuse it."
	}
	if f.IsOnLiveRows {
		section.ID, section.Title = "fails_on_real_rows", "Fails on real rows"
		doubt = "dbbot tried it on a copy of the tables. Correct the rows or the file first."
	}

	section.Lines = append(section.Lines, answer.NonEmptyLines(doubt, m.suggestResolve())...)
	if behind := len(m.steps) - f.Step - 1; behind > 0 {
		files, verb := ops.FormatCount(behind, "file"), ops.Plural(behind, "was", "were")
		section.Lines = append(section.Lines, answer.Textf("%s after it %s not rehearsed.", files, verb))
	}

	return &section
}

// untriedRowsSection is nil if the files have run on rows, or if rows cannot make them fail.
func (m migrationPreview) untriedRowsSection() *answer.Section {
	trace := m.Rehearsal
	noRows := trace.Gaps.Find(gap.Rows).String()
	unchecked := m.describeUncheckedStatement()
	switch {
	case trace.Gaps.HasKind(gap.LongLocks):
		return &answer.Section{
			ID: "row_rehearsal", Title: rowRehearsalTitle, Severity: ops.Warning,
			Summary: answer.PlainText(noRows),
		}
	case m.WillFail():
		return nil
	case unchecked != "":
		return &answer.Section{
			ID: "not_tried_on_rows", Title: "Rows", Severity: ops.Unknown,
			Summary: answer.PlainText(answer.JoinNonEmpty(" ", unchecked, noRows)),
		}
	case trace.Copy.HasRows(), !trace.Gaps.Has(gap.Rows) && !m.MayDependOnRows():
		return nil
	}

	reason := cmp.Or(noRows, "Existing rows can still make it fail.")
	return &answer.Section{ID: "not_tried_on_rows", Title: "Rows", Summary: answer.PlainText("It was not tried on rows. " + reason)}
}

// describeUncheckedStatement returns "" if all casts and writes were counted or tried on rows.
func (m migrationPreview) describeUncheckedStatement() string {
	for i, step := range m.steps {
		statement, found := m.FindUncheckedStatement(i)
		if !found {
			continue
		}

		subject := fmt.Sprintf("the %s in line %d", statement.Tag, statement.Line)
		if len(m.steps) > 1 {
			subject += " of " + answer.ShortName(step.Step.Migration.Name)
		}
		return "dbbot could not check whether existing rows make " + subject + " fail. It was not tried on rows."
	}
	return ""
}

// untriedRowsParagraph is the short form of a section without a warning. A later rehearsal on rows replaces it.
func (m migrationPreview) untriedRowsParagraph() *answer.Section {
	section := m.untriedRowsSection()
	if section == nil || section.Severity >= ops.Warning {
		return nil
	}

	paragraph := answer.Paragraph(section.Severity, section.Summary)
	paragraph.ID = requests.EstimateSectionID
	return paragraph
}

// rehearsalLead summarizes the rehearsal in a sentence. It is empty if the rehearsal was not complete.
func (m migrationPreview) rehearsalLead() string {
	trace := m.Rehearsal
	if trace.Failure != nil {
		return "It failed in a rehearsal."
	}

	if !m.HasPassedRehearsal() {
		return ""
	}

	lead := "It succeeded in a rehearsal"
	if !trace.Copy.HasRows() {
		lead += " without rows"
	}
	if m.MayFail() {
		lead += ", but the real database refuses it"
	}

	return lead + "."
}

// maxShownSchemaChanges is how many changes of one kind are named. The others are counted.
const maxShownSchemaChanges = 12

// schemaChangeSection lists the differences of the schema before and after the rehearsal. It is nil if there are none.
func (m migrationPreview) schemaChangeSection() *answer.Section {
	if len(m.Rehearsal.Schema.Changes) == 0 {
		return nil
	}
	section := answer.Section{ID: "schema_changes", Title: "Schema changes"}
	var summary []string
	for _, action := range []rehearse.Action{rehearse.Removed, rehearse.Altered, rehearse.Added} {
		changes := ops.Filter(m.Rehearsal.Schema.Changes, func(c rehearse.Change) bool { return c.Action == action })
		if len(changes) == 0 {
			continue
		}
		summary = append(summary, fmt.Sprintf("%d %s", len(changes), action))
		line := append(answer.PlainText(string(action)+": "),
			answer.TruncatedLiteralNames(ops.Map(changes, func(c rehearse.Change) string { return c.Kind + " " + c.Name }), maxShownSchemaChanges)...)
		section.Lines = append(section.Lines, line)
	}
	section.Summary = answer.PlainText(strings.Join(summary, ", ") + ", in the rehearsal")
	return &section
}

// minNotableDuration is the shortest duration of a statement that is shown.
const minNotableDuration = 100 * time.Millisecond

// rehearsedDurationLines says how long a statement took in the rehearsal. It says nothing if the scratch database had no rows.
func (m migrationPreview) rehearsedDurationLines(step, statement int) []answer.Text {
	s, _ := m.Rehearsal.StatementAt(step, statement)
	if !m.Rehearsal.Copy.HasRows() || s.Took < minNotableDuration {
		return nil
	}
	return []answer.Text{answer.Textf("It took %s on a copy of the rows.", ops.Duration(s.Took))}
}

// rehearsalNotes say where the rehearsal ran, how long it took, what the scratch database lacked, and why results are missing.
func (m migrationPreview) rehearsalNotes() []answer.Text {
	trace := m.Rehearsal
	if trace.Gaps.Has(gap.Refused) || trace.Copy.Server == "" {
		reason := m.Gaps.Find(gap.Skipped, gap.Refused, gap.Stopped).String()
		return []answer.Text{answer.PlainText(answer.JoinNonEmpty(" ", "Not rehearsed. Blocking is estimated by the linter's rules.", reason))}
	}

	summary := fmt.Sprintf("Rehearsed in %s (PostgreSQL %d)", m.describeScratchDatabase(), trace.Copy.Version/10000)
	if trace.Took > 0 {
		summary += fmt.Sprintf(", in %.1f s", trace.Took.Seconds())
	}

	notes := []string{summary + "."}
	if stop := m.Gaps.Find(gap.Stopped); stop != nil {
		notes = append(notes, "The rehearsal stopped. The rest is estimated by the linter's rules. "+stop.String())
	}

	for _, kind := range []gap.Kind{gap.UntriedUpdates, gap.StandIns, gap.MissingObjects} {
		notes = append(notes, m.Gaps.FindKind(kind).String())
	}

	if c := trace.Comparison; c != nil {
		notes = append(notes, describeUncheckedStatements(c.Statements))
		if len(c.UntriedRoles) > 0 {
			notes = append(notes, "dbbot could not try queries as "+compare.FormatRoles(c.UntriedRoles)+".")
		}
	}

	return answer.NonEmptyLines(notes...)
}
