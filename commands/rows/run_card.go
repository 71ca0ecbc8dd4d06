package rows

import (
	"fmt"
	"strings"

	pg "github.com/pganalyze/pg_query_go/v6"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/commands/migrations"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/script"
	"github.com/dbbot/dbbot/ops/rows/fix"
)

// statementCard has what approvers of a statement, or of several, must know.
type statementCard struct {
	wantedStatement
	review  migrations.StatementReview
	effect  fix.StatementEffect   // of all statements together
	effects []fix.StatementEffect // of each INSERT, UPDATE and DELETE
	undoSQL string
}

var statementKindTexts = map[script.StatementKind]string{
	script.KindUpkeep: "This is maintenance. No row changes.", script.KindRights: "This changes privileges in the database. No row changes.",
	script.KindSchema: "This changes the schema.",
}

// maxValueQueries leaves room for the plan itself, because Slack accepts five answers to one click.
const maxValueQueries = 4

// rowVerb has the words for what a statement does with rows.
type rowVerb struct{ command, present, past, preposition string }

func findRowVerb(n *pg.Node) rowVerb {
	switch {
	case n.GetDeleteStmt() != nil:
		return rowVerb{"Delete", "deletes", "Deleted", "from"}
	case n.GetUpdateStmt() != nil:
		return rowVerb{"Update", "changes", "Updated", "of"}
	case n.GetInsertStmt().GetOnConflictClause().GetAction() == pg.OnConflictAction_ONCONFLICT_UPDATE:
		return rowVerb{"Add or update", "adds or changes", "Added or updated", "in"}
	}
	return rowVerb{"Add", "adds", "Added", "to"}
}

func (s statementCard) view() answer.View {
	severity := s.review.Severity()
	view := answer.View{
		Title: answer.Capitalize(s.Tag) + " on " + answer.ShortName(s.target.Database), Severity: severity,
		Lead:  answer.PlainText(statementKindTexts[s.Kind()]),
		Short: answer.NewShort(severity, s.review.FormatTitle("Run "+s.Tag)),
	}
	if len(s.effects) > 1 {
		s.addEffectsOfEach(&view)
	} else if s.Kind() == script.KindRows {
		s.addRowEffects(&view)
	}

	s.review.AddToCard(&view, s.sql)
	s.addEvidence(view.Short)

	for _, effect := range s.effects {
		if effect.ValuesSQL != "" && len(view.ValueQueries) < maxValueQueries {
			view.ValueQueries = append(view.ValueQueries, command.QueryInfo.Call(effect.ValuesSQL, s.target.Database))
		}
	}
	return view
}

func (s statementCard) addRowEffects(view *answer.View) {
	view.Lead, view.Short.Title = s.describeAffectedRows(), s.formatRowsTitle()
	if reason := s.describeEveryRow(); reason != "" {
		view.Severity, view.Lead = ops.Critical, answer.Textf("%s %v", reason, view.Lead)
		view.Short.AddWithSeverity(answer.Paragraph(ops.Critical, answer.Text{answer.StrongSpan(reason)}))
	}

	view.Short.AddParagraph(ops.NoSeverity, describeReferencingRows(s.effect.ReferencingTables)...)
	view.AddResults(triggerSection(s.effect.Triggers, s.effect.TriggerEffect))

	if keys := s.formatSampleKeys(); keys != "" {
		view.Short.Notes = append(view.Short.Notes, answer.PlainText(ops.Plural(int(s.effect.Rows), "Key: ", "Keys: ")+keys))
	}
	if s.effect.IsUpsert {
		*view = view.WithNotes(answer.Textf("Writes to %v wait while the statement runs.", tableNameSpan(s.effect.Table)))
	}
	if s.effect.HasReturning {
		*view = view.WithNotes(answer.PlainText("dbbot does not show the rows of RETURNING, because Slack would keep them."))
	}
}

func (s statementCard) affectsWholeTable() bool {
	for i := range s.effects {
		if s.cardOfStatement(i).describeEveryRow() != "" {
			return true
		}
	}
	return false
}

// describeEveryRow returns "" unless the statement affects a whole table, probably by mistake.
func (s statementCard) describeEveryRow() string {
	switch {
	case !s.effect.AffectsEveryRow:
		return ""
	case !s.effect.HasCondition:
		return "It has no WHERE clause, so it affects every row."
	case s.effect.Rows > 1:
		return "Its condition matches every row of the table."
	}
	return ""
}

func (s statementCard) formatRowCount() string {
	rows := answer.FormatGroupedCount(s.effect.Rows, "row")
	if s.effect.SkipsConflicts {
		return "up to " + rows
	}
	return rows
}

func (s statementCard) formatRowsTitle() string {
	rows := s.formatRowCount()
	if s.effect.AffectsEveryRow && s.effect.Rows > 1 {
		rows = "all " + rows
	}

	verb := findRowVerb(s.Node)
	return formatRowChange(verb.command, rows, verb.preposition, s.effect.Table, s.effect.TotalRows()-s.effect.Rows)
}

// formatRowChange returns a title: "Delete 2 rows from users, affecting 6 related rows".
func formatRowChange(verb, rows, preposition, table string, relatedRows int64) string {
	return fmt.Sprintf("%s %s %s %s%s", verb, rows, preposition, formatTableName(table), formatRelatedRows(relatedRows))
}

// formatRelatedRows returns the end of a title, or "" without rows.
func formatRelatedRows(rows int64) string {
	if rows == 0 {
		return ""
	}
	return ", affecting " + answer.FormatGroupedCount(rows, "related row")
}

func (s statementCard) formatSampleKeys() string {
	keys := strings.Join(s.effect.SampleKeys, ", ")
	if keys != "" && int64(len(s.effect.SampleKeys)) < s.effect.Rows {
		keys += " and others"
	}
	return ops.Printable(keys, maxSQLRunes)
}

// describeAffectedRows says which rows the statement changes, and which other rows change with them.
func (s statementCard) describeAffectedRows() answer.Text {
	verb, kept := findRowVerb(s.Node), "The current rows are kept in the database for a week."
	switch s.Tag {
	case "DELETE":
		verb.preposition = "of"
	case "INSERT":
		kept = "You can undo this for a week."
	}

	text := answer.Textf("It %s %s %s %v", verb.present, s.formatRowCount(), verb.preposition, tableNameSpan(s.effect.Table))
	if keys := s.formatSampleKeys(); keys != "" {
		text = answer.Textf("%v (%s)", text, keys)
	}

	sentences := append([]answer.Text{answer.Textf("%v.", text)}, describeReferencingRows(s.effect.ReferencingTables)...)

	limit := ops.FormatCount(int(maxApprovedRows(s.effect.TotalRows())), "row")
	sentences = append(sentences, answer.Textf("%s If more than %s would change, everything is undone.", kept, limit))
	return answer.JoinTexts(" ", sentences...)
}

// addEvidence says whether the statement can be undone.
func (s statementCard) addEvidence(short *answer.View) {
	triggers := s.effect.TriggerEffect
	switch {
	case s.Kind() != script.KindRows && s.undoSQL != "":
		short.AddParagraph(ops.OK, answer.PlainText(statementKindTexts[s.Kind()]+" It can be undone."))
	case s.Kind() != script.KindRows:
		short.AddParagraph(ops.NoSeverity, answer.PlainText(statementKindTexts[s.Kind()]))
	case len(triggers.Unsaved) > 0 || triggers.IsIncomplete:
		short.AddParagraph(ops.NoSeverity, answer.PlainText("The rest can be undone for a week."))
	default:
		short.AddParagraph(ops.OK, answer.PlainText("It can be undone for a week."))
	}
}
