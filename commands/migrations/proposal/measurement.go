package proposal

import (
	"slices"
	"strings"
	"time"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/commands/migrations/wording"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/review"
	"github.com/dbbot/dbbot/ops/migrations/review/gap"
	"github.com/dbbot/dbbot/ops/migrations/review/harm"
	"github.com/dbbot/dbbot/ops/migrations/review/lint"
	"github.com/dbbot/dbbot/ops/migrations/review/lint/schema"
	"github.com/dbbot/dbbot/ops/migrations/review/rehearse"
	"github.com/dbbot/dbbot/ops/rules/approval"
)

// Measurement is what a rehearsal on all rows adds to a proposal, minutes later. Each part replaces the estimate with
// the same subject.
type Measurement struct {
	Trial Harm   // what was tried, or why it failed
	Facts []Harm // one without a sentence only withdraws its estimate
}

// MeasuredInput is a rehearsal on all rows.
type MeasuredInput struct {
	Request      approval.Request
	Steps        []lint.ParsedStep
	Observation  rehearse.Observation
	ShowsAllKeys bool // of the rows that make a statement fail
}

// NewUnmeasured says why there is no result.
func NewUnmeasured(reason string) Measurement {
	note := Note{Topic: RowRehearsalTopic, Level: ops.Unknown, Sentence: answer.PlainText("not tried. " + reason)}
	return Measurement{Trial: Harm{Note: note}}
}

// NewMeasurement decides what people must know about the rehearsal. It is a pure function.
func NewMeasurement(in MeasuredInput) Measurement {
	o := in.Observation
	if stop := o.Gaps.Find(gap.Refused, gap.Stopped); stop != nil {
		return NewUnmeasured(stop.String())
	}

	harms := review.ListMeasuredHarms(o, in.Steps)
	m := Measurement{Facts: NewHarms(Note{Subject: untriedRowsSubject})}
	if o.Failure != nil {
		m.Trial = offerNewerRows(describeFailureOnRows(harms[0], in), in)
		return m
	}

	m.Trial = offerNewerRows(describeSuccessOnRows(in), in)
	m.Facts = append(m.Facts, describeMeasuredWaits(harms, o)...)
	m.Facts = append(m.Facts, ops.Map(harms.OfKind(harm.BreaksQueries), describeMeasuredHarm)...)
	if o.WrittenRows != nil && in.Request.Command != command.RunInfo.Path { // whose card counts the present rows
		m.Facts = append(m.Facts, ops.Map(harms.OfKind(harm.LosesData), describeMeasuredHarm)...)
		m.Facts = append(m.Facts, NewHarms(Note{Subject: ChangedRowsSubject, Sentence: describeMeasuredRows(harms)})...)
	}

	if m.Trial.Level == ops.Unknown { // the estimates also cover the file that has not run
		for i := range m.Facts {
			m.Facts[i].Subject = ""
		}
	}
	return m
}

// describeMeasuredHarm is for deleted rows, and for queries that only fail when they read a row.
func describeMeasuredHarm(h harm.Harm) Harm {
	note := Note{Topic: queriesOnRowsTopic, Label: queriesOnRowsTopic.Title, Level: h.Level}
	if h.Kind == harm.BreaksQueries {
		note.Sentence = describeAccessFailures(h)
	} else {
		note = Note{Topic: DataLossTopic, Label: findConsequence(h).label, Level: h.Level, Subject: h.Subject.String()}
		note.Sentence = answer.Textf("It deletes %s.", describeAmount(h))
	}
	return Harm{Note: note, Forecast: findConsequence(h).forecast}
}

// describeMeasuredRows omits the deleted rows, which are harms.
func describeMeasuredRows(harms harm.List) answer.Text {
	var clauses []string
	for _, measure := range []harm.Measure{harm.UpdatedRows, harm.InsertedRows} {
		isWritten := func(h harm.Harm) bool { return h.Subject.Measure == measure && h.Amount.Rows > 0 }
		written := ops.Filter(harms, isWritten)
		if len(written) > 0 {
			clauses = append(clauses, string(measure)+" "+joinAll(ops.Map(written, describeAmount), "and"))
		}
	}

	isUpdate := func(h harm.Harm) bool { return h.Subject.Measure == harm.UpdatedRows }
	if len(clauses) == 0 && !harms.NeedsBackup() && slices.ContainsFunc(harms, isUpdate) {
		clauses = []string{"changed no row"}
	}
	if len(clauses) == 0 {
		return nil
	}
	return answer.Textf("The rehearsal %s.", strings.Join(clauses, ", and "))
}

// describeAmount returns "120 rows of orders".
func describeAmount(h harm.Harm) string {
	return answer.FormatGroupedCount(h.Amount.Rows, "row") + " of " + schema.DisplayName(string(h.Subject.Table))
}

// describeMeasuredWaits also withdraws the harms of locked rows, unless they may last for long without being measured.
func describeMeasuredWaits(harms harm.List, o rehearse.Observation) (described []Harm) {
	var tables []blockedTable
	for _, h := range harms {
		isWait := h.Subject.Measure == harm.Wait
		if isWait && h.Level != ops.NoSeverity {
			wait := lint.BlockedTime{InServer: h.Amount.Duration}
			table := string(h.Subject.Table)
			tables = append(tables, blockedTable{relation: table, access: h.Amount.Access, BlockedTime: wait})
		}
		if (isWait && h.IsWarning()) || o.StatementTime() < lint.MinWarningWait {
			described = append(described, NewHarms(Note{Subject: formatRowLocksSubject(h)})...)
		}
	}

	locks := Harm{Note: Note{Topic: RisksTopic, Subject: LocksSubject}}
	if len(tables) == 0 {
		return append(described, locks)
	}

	duration := wording.FormatApproximateDuration(tables[0].InServer)
	locks.Sentence = answer.Textf("It %s for %s.", forecastWaits(tables), duration)
	if harms.OfKind(harm.Blocks).WorstLevel() == ops.Warning {
		locks.Level = ops.Warning
		locks.Sentence = describeWaits(tables, duration)
		locks.Forecast = forecastWaits(tables)
	}
	return append(described, locks)
}

func describeSuccessOnRows(in MeasuredInput) Harm {
	o := in.Observation
	note := Note{Topic: RowRehearsalTopic, Level: ops.OK}
	rowsAt := answer.MomentSpan(o.Copy.RowsAt)
	note.Sentence = answer.Textf("%s, on a copy from %v.", ops.Duration(o.StatementTime()), rowsAt)

	if unmeasured := o.Gaps.Find(gap.Waits); unmeasured != nil && len(o.TableWaits()) > 0 {
		const format = "dbbot timed the locks, but not the statements of the application: %s"
		note.Advice = append(note.Advice, answer.Textf(format, unmeasured))
	}
	note.Advice = append(note.Advice, answer.NonEmptyLines(o.Gaps.FindKind(gap.OmittedRows).String())...)

	for i, step := range o.Steps {
		if step.WasSkipped() {
			name := answer.ShortName(in.Steps[i].Step.Migration.Name)
			note.Level = ops.Unknown
			note.Advice = append(note.Advice, answer.Textf("Not tried: %s. %s", name, step.Gap))
		}
	}
	return Harm{Note: note}
}

func describeFailureOnRows(h harm.Harm, in MeasuredInput) Harm {
	f := h.Failure
	where := answer.ShortName(h.File) + wording.LineNumberSuffix(f.Line)
	message := wording.FormatServerError(f.Message, f.Code)

	note := Note{Topic: failsOnRowsTopic, Level: h.Level, Subject: h.Subject.String()}
	note.Sentence = answer.PlainText(where + ": " + message)
	if rows := f.Rows; rows != nil {
		verb := ops.Plural(int(rows.Count), "breaks", "break")
		note.Sentence = answer.Textf("%s %s %s", describeOffendingRows(*rows, in.ShowsAllKeys), verb, where)
		note.Advice = answer.NonEmptyTexts(answer.PlainText(message), adviseOnOffendingRows(*rows))
	}

	rowsAt := answer.MomentSpan(in.Observation.Copy.RowsAt)
	note.Advice = append(note.Advice, answer.Textf("Tried on the rows from %v.", rowsAt))
	return Harm{Note: note, Forecast: "will fail"}
}

// describeOffendingRows returns "3 rows of orders (4, 9, 17)".
func describeOffendingRows(rows rehearse.OffendingRows, showsAllKeys bool) string {
	text := answer.FormatGroupedCount(rows.Count, "row") + " of " + rows.Table
	if rows.MayBeMore {
		text = "at least " + text
	}
	if len(rows.Keys) == 0 || (!rows.AreKeysOpaque && !showsAllKeys) {
		return text
	}

	keys := strings.Join(rows.Keys, ", ")
	if int64(len(rows.Keys)) < rows.Count {
		keys += " and others"
	}
	return text + ops.Printable(" ("+keys+")", wording.MaxSQLRunes)
}

func adviseOnOffendingRows(rows rehearse.OffendingRows) answer.Text {
	if rows.RepairSQL == "" {
		return nil
	}
	repair := answer.LiteralSpan(ops.Printable(rows.RepairSQL, wording.MaxSQLRunes))
	if rows.IsRepairInFile {
		return answer.Textf("To correct them, add before this statement: %v", repair)
	}
	return answer.Textf("To correct them: %v", repair)
}

const (
	// maxRowAgeAfterFailure is short, because people correct the rows and then request the change again.
	maxRowAgeAfterFailure = time.Minute
	// maxRowAgeAfterSuccess allows for a daily backup.
	maxRowAgeAfterSuccess = 26 * time.Hour
)

// offerNewerRows adds a button if they may give another result.
func offerNewerRows(trial Harm, in MeasuredInput) Harm {
	maxAge := maxRowAgeAfterSuccess
	doubt := "Newer rows may break it."
	if in.Observation.Failure != nil {
		maxAge = maxRowAgeAfterFailure
		doubt = "The rows may have been corrected since."
	}

	rowsAt := in.Observation.Copy.RowsAt
	if trial.Level == ops.Unknown || rowsAt.IsZero() || in.Request.RequestedAt.Sub(rowsAt) <= maxAge {
		return trial
	}

	const advice = "%s To try today's rows, take a backup. Then withdraw this request and repeat it."
	trial.Advice = append(trial.Advice, answer.Textf(advice, doubt))
	trial.Buttons = append(trial.Buttons, command.BackupNowInfo.Button(in.Request.Target))
	return trial
}
