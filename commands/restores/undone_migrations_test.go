package restores_test

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	. "github.com/dbbot/dbbot/commands/commandtest"
	"github.com/dbbot/dbbot/commands/restores"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup/restore"
	"github.com/dbbot/dbbot/ops/migrations/watched"
	"github.com/dbbot/dbbot/ops/pg/toolhistory"
	"github.com/dbbot/dbbot/ops/platform/restorepoint"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/tasktest"
)

func newKnexState(entries ...string) toolhistory.State {
	table := toolhistory.Table{Tool: "Knex", Rows: &toolhistory.Rows{Count: len(entries)}, Entries: entries}
	return toolhistory.State{Tables: []toolhistory.Table{table}}
}

func expectText(t *testing.T, text, want string) {
	t.Helper()
	if !strings.Contains(strings.Join(strings.Fields(text), " "), want) {
		t.Errorf("want %q in:\n%s", want, text)
	}
}

// rewindingProvider also returns the migration history to an earlier state.
type rewindingProvider struct {
	*FakeProvider
	rewind func()
}

func (r rewindingProvider) RestoreInPlace(
	ctx context.Context, point restorepoint.Point, copyName string, progress restorepoint.ProgressFunc,
) error {
	r.rewind()
	return r.FakeProvider.RestoreInPlace(ctx, point, copyName, progress)
}

func TestProvidersRestoreCountsMigrationsBeforeItAndNamesThemAfterIt(t *testing.T) {
	histories := &FakeHistories{State: newKnexState("1.js", "2.js", "3.js")}
	neon := rewindingProvider{NewFakeNeon(), func() { histories.State = newKnexState("1.js") }}
	at := neon.History.EarliestMoment.Add(time.Hour).UTC().Truncate(time.Minute)

	_, tools := restoreTools(NightlyBackups())
	tools.Histories = histories
	tools.TaskRecords = &tasktest.MemoryStore{}
	Configure(tools.Databases, "orders", func(d *command.Database) { d.Provider = neon })
	seen := watched.Record{Changes: []watched.Change{
		{Tool: "Knex", SeenAt: at.Add(-time.Minute)},
		{Tool: "Knex", SeenAt: at.Add(time.Minute)},
	}}
	testkit.FailOnError(t, watched.Records.Write(t.Context(), tools.TaskRecords, "orders", seen))

	change := ParseChange(t, tools, "restore live "+at.Format("2006-01-02T15:04Z")+" orders")
	planned, err := change.Plan(t.Context())
	testkit.FailOnError(t, err)
	expectText(t, planned.View.Short.FormatText(), "Undoes at least 1 migration of Knex")

	const undone = "warning: Undid 2 migrations of Knex: 2.js, 3.js."
	view, err := change.Run(t.Context(), SampleRequest, planned.Plan, IgnoreProgress)
	testkit.FailOnError(t, err)
	expectText(t, view.Short.FormatText(), undone)

	_, view, err = change.InspectOrphaned(t.Context(), SampleRequest, planned.Plan)
	testkit.FailOnError(t, err)
	expectText(t, view.Short.FormatText(), undone)
}

func TestProvidersRestoreSaysWhyItsLossStaysOpen(t *testing.T) {
	for cause, err := range map[string]error{
		"":                    nil,
		"The bucket is gone.": errors.Join(&ops.Error{Message: "The bucket is gone."}, context.Canceled),
		"lock timeout":        errors.New("lock timeout"),
	} {
		neon := NewFakeNeon()
		at := neon.History.EarliestMoment.Add(time.Hour).UTC()
		restorer, tools := restoreTools(NightlyBackups())
		restorer.recordErr = err
		Configure(tools.Databases, "orders", func(d *command.Database) { d.Provider = neon })

		change := ParseChange(t, tools, "restore live "+at.Format("2006-01-02T15:04Z")+" orders")
		planned, err := change.Plan(t.Context())
		testkit.FailOnError(t, err)
		view, err := change.Run(t.Context(), SampleRequest, planned.Plan, IgnoreProgress)
		testkit.FailOnError(t, err)

		text := view.Short.FormatText()
		if cause != "" {
			expectText(t, text, "may stay open, because dbbot could not record this restore. "+cause)
		} else if strings.Contains(text, "may stay open") {
			t.Errorf("want no note in:\n%s", text)
		}
	}
}

func TestUndoSaysIfItCannotCompareTheHistories(t *testing.T) {
	denied := &ops.Error{Message: "dbbot may not read the history.", Hint: "GRANT SELECT."}
	for cause, histories := range map[string]*FakeHistories{
		"It has no record of the replaced database's migrations.": {State: newKnexState("1.js")},

		"The database did not answer.":                  {Err: errors.New("no connection")},
		"The database did not answer in time.":          {Err: context.DeadlineExceeded},
		"dbbot may not read the history. GRANT SELECT.": {Err: denied},
	} {
		t.Run(cause, func(t *testing.T) {
			_, tools := restoreTools(NightlyBackups())
			tools.Histories = histories
			text := PlanAsText(t, tools, "restore undo orders")
			expectText(t, text, "could not compare the migration histories. "+cause)
		})
	}
}

func TestReplacementSaysIfAHistoryMayHaveVanishedUnseen(t *testing.T) {
	unreadable := FakeHistories{Err: errors.New("no connection")}
	knex := FakeHistories{State: newKnexState("1.js")}
	for name, test := range map[string]struct {
		before, after FakeHistories
		isUnknown     bool
	}{
		"unreadable, then none":    {before: unreadable, isUnknown: true},
		"unreadable, then one":     {before: unreadable, after: knex, isUnknown: true},
		"one, then unreadable":     {before: knex, after: unreadable, isUnknown: true},
		"none, so nothing to undo": {after: unreadable},
	} {
		t.Run(name, func(t *testing.T) {
			histories := test.before
			neon := rewindingProvider{NewFakeNeon(), func() { histories = test.after }}
			at := neon.History.EarliestMoment.Add(time.Hour).UTC()

			_, tools := restoreTools(NightlyBackups())
			tools.Histories = &histories
			tools.TaskRecords = &tasktest.MemoryStore{}
			Configure(tools.Databases, "orders", func(d *command.Database) { d.Provider = neon })

			change := ParseChange(t, tools, "restore live "+at.Format("2006-01-02T15:04Z")+" orders")
			planned, err := change.Plan(t.Context())
			testkit.FailOnError(t, err)
			view, err := change.Run(t.Context(), SampleRequest, planned.Plan, IgnoreProgress)
			testkit.FailOnError(t, err)

			text := view.Short.FormatText()
			if strings.Contains(text, "warning: dbbot could not compare the migration histories") != test.isUnknown {
				t.Errorf("want a warning: %t, got:\n%s", test.isUnknown, text)
			}
		})
	}
}

func TestPlanNamesTheRoleThatMayNotReadAHistory(t *testing.T) {
	denied := toolhistory.State{Tables: []toolhistory.Table{{Tool: "Knex", Name: "public.knex_migrations"}}}
	_, tools := restoreTools(NightlyBackups())
	tools.Histories = &FakeHistories{State: denied}

	planned, err := ParseChange(t, tools, "restore latest over orders").Plan(t.Context())
	testkit.FailOnError(t, err)
	expectText(t, planned.View.Short.FormatText(), "dbbot's role in migrate_url needs SELECT on knex_migrations")
}

func TestPreviewSaysWhyAHistoryWasNotCompared(t *testing.T) {
	denied := toolhistory.State{Tables: []toolhistory.Table{{Tool: "Knex", Name: "public.knex_migrations"}}}
	for want, loss := range map[string]restore.DataLoss{
		"histories. The server did not answer.": {MigrationsFault: "The server did not answer."},

		"of Knex. The role with which dbbot restores needs SELECT on knex_migrations": {
			Migrations: new(denied.CompareWith(toolhistory.State{})),
		},
	} {
		var preview restore.Preview
		preview.Current.DataLoss = &loss
		plan, _ := restores.DescribeUndoneMigrations(preview)
		expectText(t, strings.Join(answer.FormatTexts(plan), " "), want)
	}
}
