package overview

import (
	"context"
	"slices"
	"sync"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/backups"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/commands/migrations"
	"github.com/dbbot/dbbot/commands/problems"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/status/postgres"
	"github.com/dbbot/dbbot/ops/status/postgres/checks"
	"github.com/dbbot/dbbot/ops/status/problem"
)

// topicsByQuestion has the questions whose answer is never green while a problem on one of these topics is open.
var topicsByQuestion = map[string][]ops.Topic{
	command.BackupListInfo.Path:     {backups.BackupsTopic},
	command.BackupScheduleInfo.Path: {backups.BackupsTopic},
	command.BackupShowInfo.Path:     {backups.BackupsTopic},
	command.MigrateStatusInfo.Path:  {migrations.MigrationsTopic},
	command.MigratePlanInfo.Path:    {migrations.MigrationsTopic},
	command.CheckInfo.Path:          {backups.BackupsTopic, migrations.MigrationsTopic},
}

// WithPresentProblems wraps a question so that its answer begins with the present problems of its subject.
// The answer to a complaint begins with all present problems. That to another sentence ends with an unrelated
// critical one.
func (t Tools) WithPresentProblems(c command.Command) command.Command {
	bind := c.Bind
	c.Bind = func(v command.Values) (command.BoundCall, error) {
		bound, err := bind(v)
		if question := bound; bound.Answer != nil {
			bound.Answer = func(ctx context.Context, asker command.Asker, targets []ops.Target) (answer.View, error) {
				if asker.WantsOnlyProblems {
					return t.answerOnlyProblems(ctx, asker, targets), nil
				}
				return t.answerWithProblems(ctx, question, asker, targets)
			}
		}
		return bound, err
	}
	return c
}

// withRecords returns tools for one answer. Its databases share one reading of the state database.
func (t Tools) withRecords(ctx context.Context, targets []ops.Target) Tools {
	if t.readRecords == nil {
		t.readRecords = sync.OnceValue(func() problems.Records { return t.Problems.ReadRecords(ctx, targets...) })
	}
	return t
}

// answerOnlyProblems returns the line that would end the answer to a guessed question. If the sentence is about a
// database with a critical problem, the view also has a short form, which can begin an answer.
func (t Tools) answerOnlyProblems(ctx context.Context, asker command.Asker, targets []ops.Target) answer.View {
	asker.IsGuessed = true
	reports := t.withRecords(ctx, targets).readProblemsOfAll(ctx, "", asker, targets)
	view := statusQuestion.MentionCriticalProblem(answer.View{}, reports)

	chosen, leftOutNotes := limitToComplaint(asker, targets)
	for i, target := range targets {
		if !slices.Contains(chosen, target) { // an empty report remains, so that each problem names its database
			reports[i] = command.Report{ReportHeader: postgres.ReportHeader{Target: target}}
		}
	}

	short := command.ReportQuestion{}.PutProblemsFirst(answer.View{}, reports, nil).Short
	if short != nil && short.Severity == ops.Critical {
		short.Buttons = append(short.Buttons, command.CallButton(command.StatusInfo.Call()))
		view.Short = new(short.WithNotes(leftOutNotes...))
	}
	return view
}

func (t Tools) answerWithProblems(
	ctx context.Context, question command.BoundCall, asker command.Asker, targets []ops.Target,
) (view answer.View, err error) {
	path := question.Path
	if !asker.IsGuessed && !asker.HasComplained && topicsByQuestion[path] == nil {
		return question.Answer(ctx, asker, targets)
	}

	if path == command.BackupBeforeInfo.Path { // whoever has lost rows knows the problem, and needs the way back
		asker.HasComplained, asker.IsGuessed = false, true
	}

	checked := targets
	if len(targets) == 0 && (asker.HasComplained || path != command.HelpInfo.Path && path != command.WhoamiInfo.Path) {
		checked = ops.Filter(t.Targets, func(target ops.Target) bool { return asker.IsAllowed(ops.RiskRead, target) })
	}
	checked, leftOutNotes := limitToComplaint(asker, checked)
	if len(targets) > 0 {
		targets = checked
	}
	t = t.withRecords(ctx, checked)

	var reports []command.Report
	var statuses []postgres.Status
	ops.RunParallel(
		func() { view, err = question.Answer(ctx, asker, targets) },
		func() { reports = t.readProblemsOfAll(ctx, path, asker, checked) },
		func() {
			if asker.HasComplained {
				statuses = t.readStatuses(ctx, checked)
			}
		})

	hasProblem := slices.ContainsFunc(reports, func(r command.Report) bool { return r.Severity() >= ops.Warning })
	hasWipe := slices.ContainsFunc(reports, isWiped)
	hasOutage := slices.ContainsFunc(reports, func(r command.Report) bool { return r.Down != nil })
	prefersStatus := asker.HasComplained || hasOutage || hasWipe
	switch {
	case err != nil && hasProblem && prefersStatus: // the guess was wrong, or the outage prevents its answer
		path = command.StatusInfo.Path
		view = t.statusView(ctx, asker, checked).WithNotes(answer.PlainText(ops.ErrorMessageWithHint(err, "")))
	case err != nil && slices.ContainsFunc(reports, hasUnreadableStore):
		view = answer.View{
			Title: "The backups are unknown", Notes: answer.NonEmptyLines(ops.ErrorMessageWithHint(err, "")),
		}
		view = addProblems(view, path, asker, reports, nil)
	case err != nil:
		return view, err
	default:
		if hasWipe {
			view = removeMigrationButtons(view)
		}
		view = addProblems(view, path, asker, reports, topicsByQuestion[path])
	}

	if len(targets) == 0 {
		view.OtherTargets = append(view.OtherTargets, checked...)
	}
	if asker.HasComplained && (view.Verdict() == ops.OK || path == command.StatusInfo.Path) {
		view = answerComplaint(view, statuses)
	}
	return view.WithNotes(leftOutNotes...), nil
}

// addProblems puts each problem where it belongs in an answer. The question reads the present state of ownTopics.
func addProblems(
	view answer.View, path string, asker command.Asker, reports []command.Report, ownTopics []ops.Topic,
) answer.View {
	question := command.ReportQuestion{Path: path}
	if asker.HasComplained {
		return command.PutCaveatFirst(question.PutProblemsFirst(view, reports, ownTopics), reports)
	}
	if !asker.IsGuessed {
		return question.PutProblemsFirst(view, reports, ownTopics)
	}

	related, unrelated := slices.Clone(reports), slices.Clone(reports)
	for i, r := range reports {
		related[i].Down = nil
		related[i].Problems = ops.Filter(r.Problems, func(p command.Item) bool { return isRelated(p, path) })
		unrelated[i].Problems = ops.Filter(r.Problems, func(p command.Item) bool { return !isRelated(p, path) })
	}
	return question.MentionCriticalProblem(question.PutProblemsFirst(view, related, ownTopics), unrelated)
}

// isRelated reports whether a problem belongs to the subject of a question.
func isRelated(item command.Item, path string) bool {
	if path == command.BackupBeforeInfo.Path {
		return item.Kind == problem.DataWiped || item.Kind == problem.BackupKeyLost
	}

	kind, _ := ops.Find(problem.ListKinds(), func(d problem.Definition) bool {
		return d.Kind == item.Kind || item.Kind == "" && d.ShownBy == item.Topic.ID
	})

	return item.Question == path || slices.ContainsFunc(topicsByQuestion[path], func(topic ops.Topic) bool {
		return item.Topic == topic || slices.Contains(kind.Subjects, problem.Subject(topic.ID))
	})
}

func hasUnreadableStore(r command.Report) bool {
	return slices.ContainsFunc(r.Problems, func(item command.Item) bool {
		return item.Kind == problem.BackupStoreUnreadable
	})
}

// readProblemsOfAll ignores a panic, because the answer is useful without the problems.
func (t Tools) readProblemsOfAll(
	ctx context.Context, path string, asker command.Asker, targets []ops.Target,
) []command.Report {
	return ops.MapParallel(targets, func(target ops.Target) (r command.Report) {
		_ = ops.CapturePanic(func() { r = t.readProblems(ctx, path, asker, target) })
		return r
	})
}

// readProblems returns the problems that the answer to a question may need. Only a complaint makes it wake a database.
func (t Tools) readProblems(ctx context.Context, path string, asker command.Asker, target ops.Target) command.Report {
	switch {
	case path == command.StatusInfo.Path, path == command.CauseInfo.Path: // they have all problems
		return command.Report{}
	case asker.HasComplained, asker.IsGuessed && !t.Databases[target.Database].SuspendsWhenIdle:
		asker.PartialAnswer = nil // it belongs to the question
		r := t.ReadDatabaseStatus(ctx, asker, target).BuildReport()
		if !asker.HasComplained && !checks.HasCrashed(r.Server.Value) { // a restart is over, but it may explain a complaint
			r.Problems = ops.Filter(r.Problems, func(p command.Item) bool {
				return p.Topic != checks.ServerTopic || p.Severity == ops.Critical
			})
		}
		return r
	}

	topics := topicsByQuestion[path]
	wantsBackups := asker.IsGuessed || slices.Contains(topics, backups.BackupsTopic)
	now := problems.Reading{Target: target}
	if slices.Contains(topics, migrations.MigrationsTopic) {
		now.ReadMigrations = func() migrations.MigrationState { return t.Migrations.ReadMigrationState(ctx, target) }
	} else if asker.IsGuessed {
		now.ReadMigrations = func() migrations.MigrationState { return t.Migrations.ReadMigrationStateWithoutWaking(ctx, target) }
	}

	if path == command.MigrateStatusInfo.Path || path == command.MigratePlanInfo.Path {
		now.CloseProblem(problem.SchemaChanged) // they compare the schema themselves
	}

	records := t.readRecords()
	if wantsBackups && t.Databases[target.Database].Backups != nil {
		state := t.Backups.ReadBackupState(ctx, target)
		now.SetBackups(state)
		now.Findings = []ops.Finding{state.Finding()}
	}

	open := ops.Filter(t.Problems.List(ctx, records, now), func(p problem.Problem) bool {
		isConcerned := func(topic ops.Topic) bool { return p.Concerns(problem.Subject(topic.ID)) }
		return asker.IsGuessed || slices.ContainsFunc(topics, isConcerned)
	})

	r := command.Report{ReportHeader: postgres.ReportHeader{Target: target}}
	r.Problems = problems.ListItems(now.Findings, open)
	return r
}
