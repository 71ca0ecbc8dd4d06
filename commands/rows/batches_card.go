package rows

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/commands/migrations"
	"github.com/dbbot/dbbot/commands/migrations/wording"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/review/lint"
	"github.com/dbbot/dbbot/ops/migrations/review/lint/schema"
	"github.com/dbbot/dbbot/ops/rows/batch"
	"github.com/dbbot/dbbot/ops/rules/approval"
)

// batchCard has what approvers of a statement in batches must know.
type batchCard struct {
	wantedStatement
	batch.Preview
	review migrations.StatementReview

	// Since the unfinished run began, these have returned rows of its table, or changed its columns.
	returnedBy, changedBy []approval.RequestID

	destroysValues bool
	takesBackup    bool
	firstBackup    answer.Text // nil unless it also serves this request
	shortage       string
	shortageErr    error
}

func (b batchCard) continues() bool { return b.Position.IsUnfinished() && b.position != resetsPosition }

func (b batchCard) listRelatedTables() []string {
	return ops.Subtract(slices.Concat(b.DeletedTables, b.ClearedTables), []string{b.Table})
}

func (b batchCard) listCascadedTables() []string {
	return ops.Subtract(b.DeletedTables, []string{b.Table})
}

func (b batchCard) view() answer.View {
	verb := findRowVerb(b.Node)
	title := fmt.Sprintf("%s about %s %s %s", verb.command, schema.FormatRows(b.Rows), verb.preposition,
		formatTableName(b.Table))
	if cascades := b.listCascadedTables(); len(cascades) > 0 {
		title += " and related rows of " + formatTablesInTitle(cascades)
	}
	title += " in batches"
	if b.destroysValues {
		title += ", without Undo"
	}
	if b.continues() {
		title = "Resume: " + strings.ToLower(title[:1]) + title[1:]
	}

	severity := b.review.Severity()
	view := answer.View{Title: title, Severity: severity, Short: answer.NewShort(severity, title)}
	view.AddResults(b.earlierRunSection(), b.lossSection(), b.concurrentWritesSection(), b.spaceSection())
	view.AddResults(newSentenceSection("related_rows", "Related rows", ops.NoSeverity, b.describeRelatedRows()))
	view.AddResults(newSentenceSection("batches", "Batches", ops.NoSeverity, b.describeRun()))
	b.review.AddToCard(&view, b.sql)
	return view
}

// earlierRunSection says what earlier requests have done to the table. It is nil if there are none.
func (b batchCard) earlierRunSection() *answer.Section {
	var lines []answer.Text
	severity := ops.NoSeverity
	earlier := approval.RequestID(b.Position.Request)
	rows := answer.FormatGroupedCount(b.Position.ChangedRows, "row")
	if b.Position.IsLost && !b.Position.IsFinished {
		rows = "an unknown number of rows"
	}
	switch {
	case b.continues():
		lines = append(lines, answer.Textf("This continues where %s stopped, after %s.", earlier, rows))
	case earlier != 0 && b.RepeatsChange():
		severity = ops.Critical
		lines = append(lines, answer.Textf("%s has already changed %s with this statement. "+
			"This begins at the first row, and changes them again.", earlier, rows))
	case earlier != 0:
		lines = append(lines, answer.Textf("%s has run this statement before. This begins at the first row.", earlier))
	}
	if len(b.returnedBy) > 0 {
		lines = append(lines, answer.PlainText(b.describeReturnedRows()))
	}
	if len(b.changedBy) > 0 {
		severity = max(severity, ops.Warning)
		const format = "%s changed the columns of this statement since."
		lines = append(lines, answer.Textf(format, nameRequests(b.changedBy)))
	}
	for _, other := range b.OtherRequests {
		severity = max(severity, ops.Warning)
		lines = append(lines, answer.Textf("%s has run another statement on only a part of this table.",
			approval.RequestID(other)))
	}

	section := newSentenceSection("earlier_run", "Earlier run", severity, lines)
	if b.continues() {
		section.Buttons = []answer.Button{{
			Name:    startOver,
			Call:    buildBatchCall(b.sql, b.target.Database, resetsPosition),
			Confirm: command.NewRequestConfirm("Begin at the first row?", startOverWarning),
		}}
	}
	return section
}

const (
	startOver        = "Start over"
	startOverWarning = "Rows that still have the first change are changed again, if they match."
)

// minCriticalRows is the loss from which the linter calls a migration critical.
const minCriticalRows = 1_000_000

func (b batchCard) lossSection() *answer.Section {
	if !b.destroysValues {
		lines := answer.NonEmptyLines("It only fills a column that has no value yet. There is no Undo.")
		return newSentenceSection("undo", "Undo", ops.NoSeverity, lines)
	}

	severity := ops.Critical
	loss := "dbbot does not keep the old rows, so there is no Undo."
	switch {
	case !b.HasCondition:
		loss = "It has no WHERE clause, so it affects every row. " + loss
	case b.AffectsEveryRow && b.Tag == "DELETE" && !b.continues():
		loss = "Its condition matches all rows of a sample. " + loss
	case b.Rows < minCriticalRows:
		severity = ops.Warning
	}
	return newSentenceSection("undo", "Undo", severity, answer.NonEmptyTexts(answer.PlainText(loss), b.firstBackup))
}

func (b batchCard) concurrentWritesSection() *answer.Section {
	if !b.RepeatsChange() {
		return nil
	}
	const text = "Its condition does not exclude changed rows. A value that the application writes during the run " +
		"is changed only if its batch is still ahead, and nothing shows that afterwards."
	return newSentenceSection("concurrent_writes", "Other writes", ops.Warning, answer.NonEmptyLines(text))
}

func (b batchCard) spaceSection() *answer.Section {
	if b.shortageErr != nil {
		text := "dbbot could not check the free space: " + answer.ErrorText(b.shortageErr)
		return newSentenceSection("space", "Space", ops.NoSeverity, answer.NonEmptyLines(text))
	}
	if b.shortage == "" {
		return nil
	}
	text := b.shortage + " The run stops before that space is used up."
	return newSentenceSection("space", "Space", ops.Warning, answer.NonEmptyLines(text))
}

func (b batchCard) describeRelatedRows() (lines []answer.Text) {
	if deleted := b.listCascadedTables(); len(deleted) > 0 {
		lines = append(lines, answer.Textf("Foreign keys also delete rows of %v.", joinTableNames(deleted)))
	}
	if len(b.ClearedTables) > 0 {
		lines = append(lines, answer.Textf("Foreign keys also change rows of %v.", joinTableNames(b.ClearedTables)))
	}
	if len(b.Triggers) > 0 {
		lines = append(lines, answer.Textf("These triggers run: %v.", answer.LiteralNames(b.Triggers)))
	}
	if tables := describeTriggerTables(b.TriggerEffect); tables != nil {
		lines = append(lines, answer.Textf("Triggers or functions may also change %v.", tables))
	}
	return lines
}

func (b batchCard) describeRun() []answer.Text {
	work := lint.EstimateRowChange(b.Tag, b.Keys, b.Rows, b.Indexes)
	work += time.Duration(float64(work) * float64(b.RoundTrip) / float64(batch.TargetTime))
	duration := wording.FormatApproximateDuration(work)
	var further []string
	if b.takesBackup {
		further = append(further, "the backup")
	}
	if len(b.Triggers)+len(b.listRelatedTables()) > 0 {
		further = append(further, "the related changes")
	}
	if b.ReadsOtherRows {
		further = append(further, "reading the other tables in each batch")
	}
	if len(further) > 0 {
		duration += ", plus the time for " + strings.Join(further, ", and for ")
	}

	cost := "It takes " + duration + "."
	if b.GrowthBytes > 0 {
		cost += " The table grows by up to " + ops.Bytes(b.GrowthBytes).String() + " until it is vacuumed."
	}
	lines := []string{cost, "Meanwhile other sessions see a part of the change, and new rows may be missed."}
	if b.ReadsTime {
		lines = append(lines, "Each batch has its own now().")
	}
	return answer.NonEmptyLines(lines...)
}

func nameRequests(ids []approval.RequestID) string {
	return answer.JoinNames(ops.Map(ids, approval.RequestID.String))
}

func (b batchCard) describeReturnedRows() string {
	return nameRequests(b.returnedBy) + " returned rows of " + formatTableName(b.Table) + " since."
}

// askWhereToBegin is for a position that may be wrong. Only people know whether the rows have the change.
func (b batchCard) askWhereToBegin() error {
	stop := fmt.Sprintf("%s stopped after %s", approval.RequestID(b.Position.Request),
		answer.FormatGroupedCount(b.Position.ChangedRows, "row"))
	if b.LastKey != "" {
		stop += ", at the key " + ops.Printable(b.LastKey, maxSQLRunes)
	}
	question := &ops.Error{
		Message: "Continue, or start over? " + stop + ". " + formatTableName(b.Table) +
			" has been replaced or rewritten since.",
		Hint: "Continue if the rows up to there still have the change. Start over if they have their old values.",
	}
	if !b.IsReplaced {
		question.Message = "Continue, or start over? " + stop + ". " + b.describeReturnedRows()
	}

	const withoutPositionHint = "Add a condition that excludes the changed rows, or start over."
	switch {
	case b.Position.IsLost:
		question.Message = fmt.Sprintf("dbbot cannot continue, because it is unknown how far %s came. "+
			"A crash or failover has lost its position.", approval.RequestID(b.Position.Request))
		question.Hint = withoutPositionHint
	case b.HasSameKey:
		keep := buildBatchCall(b.sql, b.target.Database, keepsPosition)
		question.Suggestions = []ops.Suggestion{{Name: "Continue", Call: keep}}
	default:
		question.Message = "dbbot cannot continue, because the table has another key now. " + stop + "."
		question.Hint = withoutPositionHint
	}

	reset := buildBatchCall(b.sql, b.target.Database, resetsPosition)
	question.Suggestions = append(question.Suggestions,
		ops.Suggestion{Name: startOver, Call: reset, Warning: startOverWarning})
	return question
}
