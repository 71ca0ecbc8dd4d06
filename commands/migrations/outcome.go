package migrations

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/commands/databases"
	"github.com/dbbot/dbbot/commands/migrations/wording"
	"github.com/dbbot/dbbot/commands/requests"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/apply"
	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/rules/approval"
)

// migrationOutcomeView has the details of what a run did. If the run failed, the view says how far it came.
func migrationOutcomeView(set planner.MigrationSet, plan MigrationPlan, report apply.Report, err error) answer.View {
	view := answer.View{Title: "Migration failed"}
	if err == nil {
		view.Title, view.Severity = ops.FormatCount(len(plan.Steps), "migration")+" applied", ops.OK
		if plan.Steps[0].Down {
			view.Title = ops.FormatCount(len(plan.Steps), "migration") + " undone"
		}
		version := wording.DescribeRecordedVersion(set, plan.To)
		view.Lead = answer.Textf("%s is now at %s.", answer.ShortName(plan.Alias), version)
	} else {
		view.Severity = ops.Critical
		recorded := func(version string) answer.Span {
			return answer.Span{Text: wording.DescribeRecordedVersion(set, version)}
		}
		view.Lead = answer.Textf("%s is %v.", answer.ShortName(plan.Alias), describeReachedVersion(plan, report, recorded))
	}

	for _, d := range report.FinishedSteps {
		name := d.Step.Migration.Name
		summary := answer.Textf("%s in %s", ops.FormatCount(d.Statements, "statement"), ops.Duration(d.Took))
		view.AddSection(answer.Section{ID: "migration", Title: name, Severity: ops.OK, Summary: summary})
	}
	if report.Failure != nil {
		addMigrationFailure(&view, *report.Failure, listBlockerButtons(plan.Alias, report))
	}
	view.Notes = ops.Map(report.Notes, answer.PlainText)
	return view
}

// shortOutcomeView says what a run changed, and where the database is now. The card has the error of a failed run, so
// this view only adds its statement.
func shortOutcomeView(
	title string, set planner.MigrationSet, plan MigrationPlan, report apply.Report, err error,
) *answer.View {
	database := answer.StrongSpan(plan.Alias)
	name := func(version string) answer.Span { return wording.VersionSpan(set, version) }

	short := answer.NewShort(ops.OK, title)
	short.Lead = answer.Textf("%v is now at %v.", database, name(plan.To))
	if plan.KeepsHistory {
		short.Lead = answer.Textf("%v stays at %v.", database, name(plan.To))
	}
	if err != nil {
		short = answer.NewShort(ops.Critical, title)
		short.Lead = answer.Textf("%v is %v.", database, describeReachedVersion(plan, report, name))
	}

	if f := report.Failure; f != nil {
		if f.Text != "" {
			wording.AddReadableSQL(short, f.Text)
		}
		short.AddCode("This query finds the conflicting rows", f.OffendingRowsSQL)
		short.Buttons = listBlockerButtons(plan.Alias, report)
	}

	short.Notes = answer.NonEmptyTexts(ops.Map(report.Notes, answer.PlainText)...)
	if set.Commit != nil {
		short.Notes = append(short.Notes, answer.Textf("From commit %v", wording.CommitLink(set.Commit)))
	}
	return short
}

// AddServerWarnings adds PostgreSQL's warnings to an outcome, because a statement can succeed without any effect.
func AddServerWarnings(outcome *answer.View, warnings []string) {
	const maxShownWarnings = 5
	if len(warnings) == 0 {
		return
	}

	lines := answer.TruncateLines(maxShownWarnings, ops.Map(warnings, command.Sentence), "%d more warnings are in PostgreSQL's log.")
	outcome.AddWithSeverity(&answer.Section{ID: "server_warnings", Title: "Warnings of PostgreSQL", Severity: ops.Warning, Lines: lines})
	heading := answer.Text{answer.StrongSpan("PostgreSQL warned:")}
	outcome.Short.AddWithSeverity(answer.Paragraph(ops.Warning, append([]answer.Text{heading}, lines...)...))
}

// AddDeadlocks warns of the deadlocks during a run. PostgreSQL does not say which sessions were involved.
func AddDeadlocks(outcome *answer.View, count int) {
	if count == 0 {
		return
	}

	summary := answer.Textf("%s occurred during the run.", ops.FormatCount(count, "deadlock"))
	advice := answer.PlainText("Transactions of the application may have failed. PostgreSQL's log has the statements.")
	outcome.AddResults(newSection("deadlocks", "Deadlocks", ops.Warning, summary, advice))
}

// describeReachedVersion says where a database is after a run that did not finish: "at 3" or "between 3 and 4".
func describeReachedVersion(plan MigrationPlan, report apply.Report, name func(version string) answer.Span) answer.Text {
	reached, finished := plan.From, len(report.FinishedSteps)
	if finished > 0 {
		reached = report.FinishedSteps[finished-1].Step.To
	}

	if report.Failure == nil || report.Failure.NothingRemains || finished == len(plan.Steps) {
		return answer.Textf("at %v", name(reached))
	}
	return answer.Textf("between %v and %v", name(reached), name(plan.Steps[finished].To))
}

// readMigrationHistoryIfSameServer reads the migration history if the database is still on the server for which the
// plan was made.
func (t Tools) readMigrationHistoryIfSameServer(
	ctx context.Context, alias string, expected approval.DatabaseIdentity,
) (history planner.History, isSameServer bool, err error) {
	current, history, err := t.Migrator.ReadHistory(ctx, alias)
	if errors.Is(err, ops.ErrUnavailable) {
		return history, false, err
	}
	return history, err == nil && current.System == expected.System && current.Database == expected.Database, nil
}

// otherServerView says that the outcome of subject is unknown.
func otherServerView(subject string) answer.View {
	return answer.View{
		Title: "The outcome of " + subject + " is unknown",
		Lead:  answer.PlainText("The database is on another server now, or does not answer."),
	}
}

// sessionTimePrecision is the tolerance for comparing a time with the same time read from a session's name, which has only
// microseconds.
const sessionTimePrecision = time.Millisecond

// runningMigrationSection shows the running migration, its requester and its progress. It returns nil if no migration runs.
func (t Tools) runningMigrationSection(ctx context.Context, s DatabaseMigrations) *answer.Section {
	running := s.Status.Running
	if running == nil {
		return nil
	}
	section := newSection("running", "Running", ops.OK, answer.PlainText(running.String()))
	if running.Request == 0 {
		return section
	}
	line := answer.Textf("This is request #%d", running.Request)
	if t.Requests != nil {
		request, err := t.Requests.FindRequest(ctx, approval.RequestID(running.Request))
		// A request with the same number and another time belongs to another dbbot, whose requests are not stored here.
		if err == nil && request.RequestedAt.Sub(running.RequestedAt).Abs() < sessionTimePrecision {
			line = answer.Textf("%v, requested by %v", line, command.RequesterText(request))
		}
	}
	section.Lines = []answer.Text{append(line, answer.Span{Text: ". Other migrations wait until it ends."})}
	return section
}

// repairChoice is a possible state of a failed migration, with the command that records this state or resumes the migration.
type repairChoice struct {
	assumedState string // "it was fully applied"
	purpose      string // what the command does if dbbot itself knows the state, else empty
	buttonName   string
	call         ops.CommandCall

	runsSQL bool // the command runs the remaining statements; otherwise it only changes the migration history
}

// failedSection shows the failed migration and the commands that repair its state. Only a person can see which of the choices is
// true. The section has buttons if the asker may use them.
func (d DatabaseMigrations) failedSection(asker command.Asker) *answer.Section {
	position := answer.LiteralNames(d.Status.Failed)
	if d.Set.Tool.Definition().StoresOnlyVersion { // it records only the version that it was migrating to
		position = append(answer.PlainText("on the way to version "), position...)
	}
	canRepair := asker.IsAllowed(ops.RiskDestroy, d.Target)
	section := newSection("failed", "Failed", ops.Critical, position)
	if name, found := d.Status.FindPartlyCommitted(); found {
		section.Lines = []answer.Text{answer.PlainText(partlyCommittedText), d.describeHowToRepeatCommits(name)}
	}
	section.Lines = append(section.Lines,
		answer.PlainText("Migrations are stopped. Check the tables, then choose what is true:"))
	for _, c := range d.repairChoices() {
		introduction := "If " + c.assumedState
		if c.purpose != "" {
			introduction = answer.Capitalize(c.assumedState) + ". " + c.purpose
		}
		section.Lines = append(section.Lines, answer.Textf("%s: %v", introduction, formatCommand(c.call)))
		if canRepair {
			section.Buttons = append(section.Buttons, c.confirmedButton())
		}
	}
	return section
}

func (r repairChoice) confirmedButton() answer.Button {
	title, effect, yes := "Update the history?", "Only the migration history changes. No SQL is run.", "Update history"
	if r.runsSQL {
		title, effect, yes = "Resume it?", "The plan shows what will run.", "Resume"
	}
	confirm := answer.Confirm{Title: title, Text: answer.Capitalize(r.assumedState) + ". " + effect, Yes: yes, No: answer.GoBack}
	return answer.Button{Name: r.buttonName, Call: r.call, Confirm: &confirm}
}

func (d DatabaseMigrations) countAsAppliedChoice(migration string) repairChoice {
	return repairChoice{
		assumedState: "it was fully applied", buttonName: "Mark as applied",
		call: command.MigrateResolveInfo.Call(migration, command.AppliedWord, d.Target.Database),
	}
}

// repairChoices are the possible states of the first failed migration. If the migration can be resumed, that is the first choice.
func (d DatabaseMigrations) repairChoices() []repairChoice {
	resumable, canResume := d.Status.FindResumableMigration()
	historyChoices := d.historyRepairChoices(canResume)
	if _, isPartlyCommitted := d.Status.FindPartlyCommitted(); !canResume || isPartlyCommitted {
		return historyChoices
	}
	claim, purpose := "", "To run the rest"
	switch resumable.AppliedStatements {
	case 0:
		claim, purpose = "it failed in its first statement", "To run it again"
	case 1:
		claim = fmt.Sprintf("the first of its %d statements was applied", resumable.TotalStatements)
	case resumable.TotalStatements:
		claim, purpose = "all of its statements were applied", "To correct the history"
	default:
		claim = fmt.Sprintf("the first %d of its %d statements were applied",
			resumable.AppliedStatements, resumable.TotalStatements)
	}
	up := ops.CommandCall{Path: command.MigrateUpInfo.Path, Args: ops.Args{"n": 1, command.RequiredDatabaseArg.Name: d.Target.Database}}
	resume := repairChoice{assumedState: claim, purpose: purpose, buttonName: "Resume", call: up, runsSQL: true}
	return append([]repairChoice{resume}, historyChoices...)
}

// historyRepairChoices are the choices that only correct the migration history. wasGoingUp excludes the versions that only a down
// migration could have reached.
func (d DatabaseMigrations) historyRepairChoices(wasGoingUp bool) []repairChoice {
	failed, database := d.Status.Failed[0], d.Target.Database
	if !d.Set.Tool.Definition().StoresOnlyVersion {
		return []repairChoice{
			d.countAsAppliedChoice(failed),
			{
				assumedState: "none of it was applied", buttonName: "Mark as rolled back",
				call: command.MigrateResolveInfo.Call(failed, command.RolledBackWord, database),
			},
		}
	}
	// golang-migrate records the version that it was migrating to. So the up migration to this version failed, or the down
	// migration to it.
	position := slices.IndexFunc(d.Set.Migrations, func(m planner.Migration) bool { return strconv.FormatUint(m.Version, 10) == failed })
	if position < 0 && failed != "-1" {
		return nil // the folder does not contain this version
	}
	last := min(position+1, len(d.Set.Migrations)-1)
	if wasGoingUp {
		last = position
	}
	var choices []repairChoice
	for i := max(position-1, -1); i <= last; i++ {
		version, claim := planner.NoVersion, "the tables match the state before the first migration"
		if i >= 0 {
			version = strconv.FormatUint(d.Set.Migrations[i].Version, 10)
			claim = "the tables match the state after " + answer.ShortName(d.Set.Migrations[i].Name)
		}
		choices = append(choices, repairChoice{assumedState: claim, buttonName: "Force " + version, call: command.MigrateForceInfo.Call(version, database)})
	}
	return choices
}

// migrationRepairSection shows the possible states after a failed run, with buttons that record them. It returns nil if no migration has
// failed, or if the history cannot be read.
func (t Tools) migrationRepairSection(ctx context.Context, alias string) *answer.Section {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), command.OutcomeReadTimeout)
	defer cancel()
	s, err := t.ReadDatabaseMigrations(ctx, ops.Target{Database: alias})
	if err != nil || len(s.Status.Failed) == 0 {
		return nil
	}
	section := s.failedSection(command.UnrestrictedAsker)
	section.ID, section.Title = "what_to_do", "What to do"
	if _, found := s.Status.FindPartlyCommitted(); found {
		section.ID = requests.PartlyCommittedSectionID
	}
	return section
}

// BuildBlockedView has the buttons that end the session because of which a run has failed. Without one, it is empty.
func BuildBlockedView(database string, report apply.Report) answer.View {
	buttons := listBlockerButtons(database, report)
	if len(buttons) == 0 {
		return answer.View{}
	}

	view := answer.View{Title: "Blocked by", Short: answer.NewShort(ops.Critical, "")}
	view.AddSections(newSection("blocked_by", "Blocked by", ops.Warning, answer.PlainText(report.Blocker.String())))
	view.Short.Buttons = buttons
	return view
}

func listBlockerButtons(database string, report apply.Report) []answer.Button {
	return databases.MigrationBlockerView(ops.Target{Database: database}, report.Blocker).Buttons
}

// minReportedWait is the time above which a result mentions a wait.
const minReportedWait = time.Second

// AddWaits says how long a run has waited, and how long it has blocked the application, if either is worth mentioning.
func AddWaits(outcome *answer.View, report apply.Report) {
	hasEndedByWaiting := report.Failure != nil && report.Failure.IsEndedWait // its error has the time
	hasWaited := report.Wait.Duration > minReportedWait && !hasEndedByWaiting
	hasBlocked := report.Blocked != nil && *report.Blocked > minReportedWait
	if !hasWaited && !hasBlocked {
		return
	}

	var waited, blocked string
	if hasWaited {
		others := "other sessions"
		if report.Wait.Blocker != nil {
			others = report.Wait.Blocker.FormatName()
		}
		waited = "dbbot waited " + ops.Duration(report.Wait.Duration).String() + " for " + others + "."
	}
	if hasBlocked {
		blocked = "The run blocked the application for " + ops.Duration(*report.Blocked).String() + "."
	} else if report.Blocked != nil && !report.MayHaveBlockedLonger {
		blocked = "It blocked the application for less than a second."
	}

	summary := answer.PlainText(answer.JoinNonEmpty(" ", waited, blocked))
	outcome.AddToBothLevels(answer.Section{ID: "lock_waits", Title: "Waits", Summary: summary})
}
