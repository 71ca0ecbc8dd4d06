package migrations

import (
	"context"
	"slices"
	"time"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/approval"
	"github.com/dbbot/dbbot/ops/migrate"
	"github.com/dbbot/dbbot/ops/migrate/apply"
)

// This file holds the migrations that somebody has undone, and has the words for them.

// RequestFinder reads one request from the state database.
type RequestFinder interface {
	FindRequest(ctx context.Context, id approval.RequestID) (approval.Request, error)
}

// DescribeUndo says which request has undone the migrations, for a text that cannot mention a person.
func DescribeUndo(undone []migrate.UndoneMigration) string {
	return answer.JoinNonEmpty(" ", ops.Map(groupByUndo(undone), func(group []migrate.UndoneMigration) string {
		names := answer.JoinFewNames(ops.Map(migrate.UndoneNames(group), ops.PrintableName))
		return "Request " + approval.RequestID(group[0].Request).String() + " has undone " + names + "."
	})...)
}

// DescribeWhoUndid is like DescribeUndo, but names the requester if it finds the request. finder may be nil.
func DescribeWhoUndid(ctx context.Context, finder RequestFinder, undone []migrate.UndoneMigration) answer.Text {
	ctx, cancel := context.WithTimeout(ctx, requestLookupTimeout)
	defer cancel()

	return answer.JoinTexts(" ", ops.Map(groupByUndo(undone), func(group []migrate.UndoneMigration) answer.Text {
		if finder == nil {
			return answer.PlainText(DescribeUndo(group))
		}

		r, err := finder.FindRequest(ctx, approval.RequestID(group[0].Request))
		isSameRequest := err == nil && command.EffectOf(r).ConcernsMigrations() &&
			r.RequestedAt.Before(group[0].At.Add(maxClockSkew)) // numbers start again in a new state database
		if !isSameRequest {
			return answer.PlainText(DescribeUndo(group))
		}
		names := answer.LiteralNames(migrate.UndoneNames(group))
		return answer.Textf("%v undid %v with request %s.", command.RequesterText(r), names, r.ID)
	})...)
}

const (
	requestLookupTimeout = 3 * time.Second // a text is useful without the person
	maxClockSkew         = time.Minute     // between the state database and the migrated one
)

func groupByUndo(undone []migrate.UndoneMigration) [][]migrate.UndoneMigration {
	return ops.GroupBy(undone, func(u migrate.UndoneMigration) int64 { return u.Request })
}

// AdviseOnUndone names the ways on for a number of undone migrations.
func AdviseOnUndone(count int) string {
	return ops.Plural(count,
		"Revert its commit, edit the file, or add a file that corrects it.",
		"Revert their commits, edit the files, or add a file that corrects them.")
}

// undoneFiles has the pending migrations of a database that somebody has undone.
type undoneFiles struct {
	list    []migrate.UndoneMigration
	history answer.Text // who undid them
	advice  answer.Text
}

// readUndoneFiles asks the state database only if one of the migrations was undone.
func (t Tools) readUndoneFiles(ctx context.Context, s DatabaseMigrations, pending []migrate.Migration) undoneFiles {
	undone := s.Status.ListUndone(pending)
	if len(undone) == 0 {
		return undoneFiles{}
	}
	return undoneFiles{
		list:    undone,
		history: DescribeWhoUndid(ctx, t.Requests, undone),
		advice:  t.adviseWithOtherDatabases(s.Target, len(undone)),
	}
}

// adviseWithOtherDatabases names the databases with the same files, where a revert or an edit undoes nothing.
func (t Tools) adviseWithOtherDatabases(target ops.Target, count int) answer.Text {
	folder := t.Databases[target.Database].Migrations
	var others []string
	for _, other := range t.Targets {
		if other != target && isSameFolder(folder, t.Databases[other.Database].Migrations) {
			others = append(others, other.Database)
		}
	}

	advice := answer.PlainText(AdviseOnUndone(count))
	if len(others) == 0 {
		return advice
	}
	it := ops.Plural(count, "it", "them")
	return answer.Textf("%v Before a revert or an edit, also undo %s on %s, if applied there.",
		advice, it, answer.JoinNames(others))
}

// limitToDueMigrations leaves out the migrations that wait for a release, and the held ones, unless the person named a
// migration or a number of them. It returns an error if nothing else is pending.
func (t Tools) limitToDueMigrations(ctx context.Context, s DatabaseMigrations, asked wantedSteps) (wantedSteps, error) {
	due, err := t.excludeMigrationsAwaitingRelease(ctx, s, asked)
	if err != nil || asked.count != 0 || asked.toVersion != "" || asked.revision != "" {
		return due, err
	}

	pending := s.Status.Pending
	if due.count > 0 {
		pending = pending[:due.count-len(s.Status.Failed)]
	}
	kept := s.Status.OmitHeld(pending)
	if len(kept) == len(pending) {
		return due, nil
	}

	due.count = len(s.Status.Failed) + len(kept)
	if due.count > 0 {
		return due, nil
	}

	held := t.readUndoneFiles(ctx, s, pending)
	return due, ops.NewError(held.history, answer.JoinTexts(" ", held.advice, held.describeHowToRepeat(s.Target)), nil)
}

func (u undoneFiles) describeHowToRepeat(target ops.Target) answer.Text {
	last := u.list[len(u.list)-1].Name
	line := "/db migrate up to " + command.QuoteArg(last) + " " + command.QuoteArg(target.Database)
	it := ops.Plural(len(u.list), "it", "them")
	return answer.Textf("To run %s again unchanged: %v", it, answer.LiteralSpan(line))
}

// listUpMigrations returns the migrations that the steps apply.
func listUpMigrations(steps []apply.PreparedStep) []migrate.Migration {
	up := ops.Filter(steps, func(s apply.PreparedStep) bool { return !s.Step.Down })
	return ops.Map(up, func(s apply.PreparedStep) migrate.Migration { return s.Step.Migration })
}

// repeatedUndoneSection warns that a plan runs undone files again. It is nil if there are none.
func (m migrationPreview) repeatedUndoneSection() *answer.Section {
	count := len(m.undone.list)
	if count == 0 {
		return nil
	}

	it := ops.Plural(count, "it", "them")
	consequence := answer.Textf("This runs %s again, unchanged.", it)
	if m.undone.list[count-1].Name != m.steps[len(m.steps)-1].Step.Migration.Name {
		check := answer.Textf("Check that a later file corrects %s. Otherwise revert or edit %s.", it, it)
		consequence = answer.JoinTexts(" ", consequence, check)
	}
	section := answer.Section{ID: "undone", Title: "Undone before", Severity: ops.Warning}
	return fillSection(section, []answer.Text{m.undone.history, consequence})
}

// undoneSection is for the status. It is nil if no pending migration was undone.
func (d DatabaseMigrations) undoneSection() *answer.Section {
	if len(d.undone.list) == 0 {
		return nil
	}
	return &answer.Section{
		ID:       "undone",
		Title:    "Undone",
		Severity: ops.Warning,
		Summary:  d.undone.history,
		Lines:    []answer.Text{d.undone.advice, d.undone.describeHowToRepeat(d.Target)},
	}
}

// addAdviceAfterUndo tells in the outcome of down steps what to do about the files that the folder still has.
func (t Tools) addAdviceAfterUndo(
	outcome *answer.View, target ops.Target, set migrate.MigrationSet, plan MigrationPlan,
) {
	names := migrate.Names(set.Migrations)
	count := len(ops.Filter(plan.Steps, func(s plannedStep) bool { return slices.Contains(names, s.Name) }))
	if count == 0 {
		return
	}

	text := answer.Textf("dbbot does not offer %s again. %v",
		ops.Plural(count, "this file", "these files"), t.adviseWithOtherDatabases(target, count))
	outcome.AddSection(answer.Section{ID: "next_steps", Title: "Next", Summary: text})
	outcome.Short.AddParagraph(ops.NoSeverity, text)
}
