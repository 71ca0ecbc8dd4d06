package migrations

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/apply"
	"github.com/dbbot/dbbot/ops/migrations/review"
	"github.com/dbbot/dbbot/ops/migrations/review/compare"
	"github.com/dbbot/dbbot/ops/migrations/review/gap"
	"github.com/dbbot/dbbot/ops/migrations/review/lint"
	"github.com/dbbot/dbbot/ops/migrations/review/rehearse"
	"github.com/dbbot/dbbot/ops/rules/approval"
)

// CanRehearseOnRows reports whether the change of a request can be tried on a copy of the rows before somebody approves it.
func (t Tools) CanRehearseOnRows(r approval.Request) bool {
	if usesStoredReverse(r) { // no backup has its saved values
		return false
	}

	steps, err := readRequestedStatement(r)
	runsMigrations := command.EffectOf(r) == command.RunsMigrations
	if runsMigrations && t.Rehearsals.CanRehearseOnBackup(r.Target.Database) {
		return true
	}

	runsSQL := runsMigrations || err == nil && steps != nil
	return runsSQL && t.Rehearsals.CanRehearseOnRows(r.Target.Database)
}

// NeedsRowRehearsal is false if the rows of a backup would add nothing to the card. It requires CanRehearseOnRows.
func (t Tools) NeedsRowRehearsal(ctx context.Context, r approval.Request) (bool, error) {
	if t.Rehearsals.CanRehearseOnRows(r.Target.Database) {
		return true, nil
	}

	_, steps, err := t.readRequestedSteps(ctx, r)
	if errors.Is(err, errChangedFiles) || errors.Is(err, errResumedFile) {
		return false, nil
	}
	if err != nil {
		return false, err
	}
	return t.Rehearsals.NeedsBackup(ctx, r.Target.Database, review.ToParsedSteps(steps))
}

// RehearseOnRows tries the change of a request on a copy of the rows, which can take minutes. It returns the result for the request's card.
// isComplete is false if dbbot is stopping, so that the rehearsal must be repeated.
func (t Tools) RehearseOnRows(ctx context.Context, r approval.Request) (result answer.Section, isComplete bool) {
	current, steps, err := t.readRequestedSteps(ctx, r)
	if err != nil {
		return notMeasuredSection(ops.ErrorMessageWithHint(err, "See dbbot's log.")), true
	}

	trace := t.Rehearsals.RehearseOnRows(ctx, r.Target.Database, current.Status, review.ToParsedSteps(steps))
	section := rowRehearsalSection(trace, steps, t.Policy.ShowsRowKeys(r.Target))
	return offerNewBackupIfRowsAreOld(section, trace, r), !trace.Gaps.HasKind(gap.Closing)
}

var (
	errChangedFiles = &ops.Error{Message: "The files have changed since this request.", Hint: "Request it again."}
	errResumedFile  = &ops.Error{Message: "The run continues in the middle of a file."} // a copy lacks its beginning
)

func (t Tools) readRequestedSteps(
	ctx context.Context, r approval.Request,
) (current DatabaseMigrations, steps []apply.PreparedStep, err error) {
	steps, err = readRequestedStatement(r)
	if t.Databases[r.Target.Database].HasMigrations() && err == nil {
		current, err = t.ReadDatabaseMigrations(ctx, r.Target)
	}
	if err != nil || steps != nil {
		return current, steps, err
	}

	var plan MigrationPlan
	if err := json.Unmarshal(r.Plan, &plan); err != nil {
		return current, nil, &ops.Error{Message: "dbbot cannot read the plan.", Cause: err}
	}
	steps, err = plan.prepareStepsIfUnchanged(current.Set)
	switch {
	case err != nil:
		return current, nil, errChangedFiles
	case steps[0].Step.Resume:
		return current, nil, errResumedFile
	}
	return current, steps, nil
}

const (
	// maxRowAgeAfterFailure is short, because people correct the rows and then request the change again.
	maxRowAgeAfterFailure = time.Minute
	// maxRowAgeAfterSuccess allows for a daily backup.
	maxRowAgeAfterSuccess = 26 * time.Hour
)

// offerNewBackupIfRowsAreOld adds a button if newer rows may give another result.
func offerNewBackupIfRowsAreOld(section answer.Section, trace rehearse.Observation, r approval.Request) answer.Section {
	maxAge, doubt := maxRowAgeAfterSuccess, "Newer rows may break it."
	if trace.Failure != nil {
		maxAge, doubt = maxRowAgeAfterFailure, "The rows may have been corrected since."
	}

	hasResult := section.Severity != ops.Unknown && !trace.Copy.RowsAt.IsZero()
	if !hasResult || r.RequestedAt.Sub(trace.Copy.RowsAt) <= maxAge {
		return section
	}

	section.Lines = append(section.Lines, answer.PlainText(doubt+" To try today's rows, take a backup. Then withdraw this request and repeat it."))
	section.Buttons = append(section.Buttons, command.BackupNowInfo.Button(r.Target))
	return section
}

// readRequestedStatement returns the single statement of a request, or nil if the request runs migrations or no SQL.
func readRequestedStatement(r approval.Request) ([]apply.PreparedStep, error) {
	if r.Command != command.RunInfo.Path {
		return nil, nil
	}
	var plan struct {
		SQL string `json:"sql"`
	}
	if err := json.Unmarshal(r.Plan, &plan); err != nil || plan.SQL == "" {
		return nil, err
	}
	return []apply.PreparedStep{PrepareStatement(plan.SQL)}, nil
}

const rowRehearsalTitle = "On real rows"

func notMeasuredSection(reason string) answer.Section {
	return answer.Section{
		ID: "row_rehearsal", Title: rowRehearsalTitle, Severity: ops.Unknown,
		Summary: answer.PlainText("not tried. " + reason),
	}
}

// minNotableWait is the shortest wait of other sessions that a card names. minWarningWait is the shortest one that is a warning.
const minNotableWait, minWarningWait = 100 * time.Millisecond, lint.MinWarningWait

// rowRehearsalSection says how long the change took on the rows, who would wait for it, and which rows prevent it.
func rowRehearsalSection(trace rehearse.Observation, steps []apply.PreparedStep, showsAllKeys bool) answer.Section {
	if stop := trace.Gaps.Find(gap.Refused, gap.Stopped); stop != nil {
		return notMeasuredSection(stop.String())
	}

	if trace.Failure != nil {
		return rowFailureSection(trace, steps[trace.Failure.Step], showsAllKeys)
	}

	if section := rowAccessFailureSection(trace.Comparison); section != nil {
		return *section
	}

	section := answer.Section{ID: "row_rehearsal", Title: rowRehearsalTitle, Severity: ops.OK}
	section.Summary = answer.Textf(
		"%s on the rows from %v.", ops.Duration(trace.StatementTime()), answer.MomentSpan(trace.Copy.RowsAt),
	)
	waits := ops.Filter(trace.TableWaits(), func(w rehearse.TableWait) bool { return w.Duration >= minNotableWait })
	for i, wait := range waits {
		text := fmt.Sprintf("%s %s %s would wait %s.", answer.Capitalize(wait.Access), choosePreposition(wait.Access),
			answer.ShortName(strings.TrimPrefix(wait.Relation, "public.")), ops.Duration(wait.Duration))
		if i == 0 {
			section.Summary = append(section.Summary, answer.Span{Text: " " + text})
		} else {
			section.Lines = append(section.Lines, answer.PlainText(text))
		}
	}

	if len(waits) > 0 && waits[0].Duration >= minWarningWait {
		section.Severity = ops.Warning
		section.Forecast = formatLockForecast(waits[0].Access, waits[0].Relation, waits[0].Duration)
	}
	if len(waits) > 0 && trace.Gaps.Has(gap.Waits) {
		const note = "This is how long the locks last. Statements of the application were not measured: "
		section.Lines = append(section.Lines, answer.PlainText(note+trace.Gaps.Find(gap.Waits).String()))
	}

	section.Lines = append(section.Lines, answer.NonEmptyLines(trace.Gaps.FindKind(gap.OmittedRows).String())...)

	for i, step := range trace.Steps {
		if step.WasSkipped() {
			section.Severity = ops.Unknown
			name := answer.ShortName(steps[i].Step.Migration.Name)
			section.Lines = append(section.Lines, answer.PlainText("Not tried: "+name+". "+step.Gap.String()))
		}
	}

	return section
}

// rowAccessFailureSection lists the roles whose queries only fail when they read a row. The card has the other failures
// already. It is nil if there are none.
func rowAccessFailureSection(report *compare.Report) *answer.Section {
	if report == nil {
		return nil
	}

	needsRows := func(f compare.AccessFailure) bool { return f.NeedsRows }
	harms := review.ListProbedHarms(ops.Filter(report.AccessFailures, needsRows))
	section := answer.Section{ID: "queries_fail_on_real_rows", Title: "Queries fail on real rows"}
	section.Severity = harms.WorstLevel()
	section.Forecast = "breaks queries"
	return fillSection(section, ops.Map(harms[:min(len(harms), maxShownRisks)], describeAccessFailures))
}

func rowFailureSection(trace rehearse.Observation, step apply.PreparedStep, showsAllKeys bool) answer.Section {
	f := trace.Failure
	where := answer.ShortName(step.Step.Migration.Name) + lineNumberSuffix(f.Line)
	message := formatServerError(f.Message, f.Code)
	section := answer.Section{ID: "fails_on_real_rows", Title: "Fails on real rows", Severity: ops.Critical}
	section.Subject = formatFailureSubject(f.Step, f.Statement)
	section.Forecast = "will fail"
	if f.Rows == nil {
		section.Summary = answer.PlainText(where + ": " + message)
	} else {
		keys := ""
		if len(f.Rows.Keys) > 0 && (f.Rows.AreKeysOpaque || showsAllKeys) {
			keys = strings.Join(f.Rows.Keys, ", ")
			if int64(len(f.Rows.Keys)) < f.Rows.Count {
				keys += " and others"
			}
			keys = " (" + keys + ")"
		}

		count := answer.FormatGroupedCount(f.Rows.Count, "row")
		if f.Rows.MayBeMore {
			count = "at least " + count
		}

		section.Summary = answer.PlainText(fmt.Sprintf("%s of %s%s %s %s",
			count, f.Rows.Table, ops.Printable(keys, maxSQLRunes), ops.Plural(int(f.Rows.Count), "breaks", "break"), where))
		section.Lines = answer.NonEmptyLines(message)
		if f.Rows.RepairSQL != "" {
			advice := "To correct them: "
			if f.Rows.IsRepairInFile {
				advice = "To correct them, add before this statement: "
			}
			section.Lines = append(section.Lines, answer.Text{{Text: advice}, answer.LiteralSpan(ops.Printable(f.Rows.RepairSQL, maxSQLRunes))})
		}
	}

	section.Lines = append(
		section.Lines, answer.Textf("Tried on the rows from %v.", answer.MomentSpan(trace.Copy.RowsAt)),
	)
	return section
}
