package commands

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/backups"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/commands/requests"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/approval"
	"github.com/dbbot/dbbot/ops/backup/restore"
	"github.com/dbbot/dbbot/ops/migrate"
	"github.com/dbbot/dbbot/ops/migrate/apply"
	"github.com/dbbot/dbbot/ops/platform/restorepoint"
	"github.com/dbbot/dbbot/ops/policy"
	"github.com/dbbot/dbbot/ops/postgres"
)

// fakeProvider has the past of one branch.
type fakeProvider struct {
	history   restorepoint.History
	readErr   error // result of ReadHistory
	changeErr error // result of every change
	onChange  func()
	calls     []string
}

func (f *fakeProvider) ReadHistory(context.Context) (restorepoint.History, error) {
	return f.history, f.readErr
}

func (f *fakeProvider) recordChange(what string, report restorepoint.ProgressFunc) error {
	report("asking")
	f.calls = append(f.calls, what)
	if f.onChange != nil {
		f.onChange()
	}
	return f.changeErr
}

func (f *fakeProvider) EnsureCanRestoreNow(_ context.Context, name string, now time.Time, report restorepoint.ProgressFunc) (restorepoint.Point, error) {
	point := restorepoint.Point{Name: name, At: now}
	f.history.Points = append(f.history.Points, point)
	return point, f.recordChange("made "+name, report)
}

func (f *fakeProvider) CreateCopy(_ context.Context, of restorepoint.Point, name string, report restorepoint.ProgressFunc) error {
	f.history.Copies = append(f.history.Copies, restorepoint.Copy{Name: name, CreatedAt: time.Now()})
	return f.recordChange(fmt.Sprintf("copied %s as %s", of.At.Format(time.TimeOnly), name), report)
}

func (f *fakeProvider) DeleteCopy(_ context.Context, name string) error {
	f.history.Copies = slices.DeleteFunc(f.history.Copies, func(c restorepoint.Copy) bool { return c.Name == name })
	return f.recordChange("removed "+name, func(string) {})
}

func (f *fakeProvider) RestoreInPlace(_ context.Context, to restorepoint.Point, kept string, report restorepoint.ProgressFunc) error {
	f.history.Copies = append(f.history.Copies, restorepoint.Copy{Name: kept, CreatedAt: time.Now()})
	return f.recordChange(fmt.Sprintf("back to %s, kept %s", to.At.Format(time.TimeOnly), kept), report)
}

func newFakeNeon() *fakeProvider {
	now := time.Now()
	return &fakeProvider{history: restorepoint.History{
		Service: "Neon", Scope: "the branch main of shop", EarliestMoment: now.Add(-24 * time.Hour), LatestMoment: now, NewPointKind: restorepoint.SnapshotPoint, RetainsPresentState: true,
		Databases: []string{"carts", "shop"},
		Points:    []restorepoint.Point{{Name: "nightly", At: now.Add(-3 * time.Hour).UTC()}},
	}}
}

// fakeClockQuerier answers the query for the database's current time.
type fakeClockQuerier struct{ DatabaseReader }

func (fakeClockQuerier) QueryJSON(context.Context, string, string) (postgres.ReportHeader, postgres.Reading[json.RawMessage]) {
	return postgres.ReportHeader{}, postgres.Reading[json.RawMessage]{Value: json.RawMessage(`{"now":"2026-12-20T14:00:00.123456+00:00"}`)}
}

var restorePointRule = policy.Rule{RestorePoint: policy.BeforeMigration}

// withProvider is a scene whose database belongs to a provider, and whose policy requires a restore point.
func (s *migrationFixture) withProvider(f *fakeProvider, requiredBackups *fakeRequiredBackups) *migrationFixture {
	s.withPolicy(restorePointRule, requiredBackups)
	s.tools.Reader = fakeClockQuerier{}
	s.tools.configure("orders", func(d *command.Database) { d.Provider = f })
	return s
}

var sampleRequest = approval.Request{ID: 7, RequestedAt: time.Date(2026, 12, 20, 13, 55, 0, 0, time.UTC)}

// The card says which restore point dbbot will create, and afterwards how to return to it.
func TestRestorePointIsCreatedBeforeMigration(t *testing.T) {
	neon := newFakeNeon()
	s := newMigrationFixture(t, migrate.GolangMigrate, migrationFiles).withProvider(neon, nil)
	planned := s.plan(t, "migrate up 1 orders")
	if text := planned.View.FormatText(); !strings.Contains(text, "Restore point: OK, a snapshot of the branch main of shop at Neon, created first\n  If that fails, nothing is migrated.") || strings.Contains(text, "Backup:") {
		t.Errorf("plan =\n%s\nwant a snapshot and no backup", text)
	}
	neon.onChange = func() {
		if s.ranSteps != nil {
			t.Error("the migration ran before the restore point, want it afterwards")
		}
	}
	change := s.parseChange(t, "migrate up 1 orders")
	view, err := change.Run(t.Context(), sampleRequest, planned.Plan, ignoreProgress)
	if err != nil || len(s.ranSteps) != 1 || !slices.Equal(neon.calls, []string{"made dbbot-7-20261220-135500"}) {
		t.Fatalf("got %v, %d steps, calls %q, want 1 step and 1 restore point", err, len(s.ranSteps), neon.calls)
	}
	if text := view.FormatText(); !strings.Contains(text, "Restore point: OK, dbbot-7-20261220-135500, 2026-12-20 14:00") {
		t.Errorf("outcome =\n%s\nwant the restore point", text)
	}
	outcome, _ := json.Marshal(view)
	done := approval.Request{ID: 7, State: approval.Succeeded, OutcomeView: outcome}
	for button, want := range map[string]string{
		backups.ViewPastDataButtonName: "rewind look dbbot-7-20261220-135500 orders", backups.RestoreDataButtonName: "rewind live dbbot-7-20261220-135500 orders",
	} {
		if got := command.FormatCall(requests.FindButtonCall(done, button)); got != want {
			t.Errorf("button %s = %q, want %q", button, got, want)
		}
	}
	if output := change.DescribeDifference(planned.Plan, json.RawMessage(strings.Replace(string(planned.Plan), `"kind":"snapshot"`, `"kind":"time"`, 1))); output != "The restore point is now another one than at the approval." {
		t.Errorf("difference = %q, want another restore point", output)
	}
	s.fakeMigrator.orphanedRun = apply.OrphanedRun{Outcome: apply.AllStepsDone}
	happened, view, err := change.InspectOrphaned(t.Context(), sampleRequest, planned.Plan)
	if err != nil || happened != command.ChangeDone || !strings.Contains(view.FormatText(), "Restore point: OK, dbbot-7-20261220-135500") {
		t.Errorf("after a crash: got %s, %v\n%s\nwant done, with the restore point", happened, err, view.FormatText())
	}
}

func TestMigrationDoesNotRunIfRestorePointFails(t *testing.T) {
	neon := newFakeNeon()
	s := newMigrationFixture(t, migrate.GolangMigrate, migrationFiles).withProvider(neon, nil)
	planned := s.plan(t, "migrate up 1 orders")
	neon.changeErr = &ops.Error{Message: "Neon has room for no more.", Cause: ops.ErrOutcomeUnclear}
	_, err := s.parseChange(t, "migrate up 1 orders").Run(t.Context(), sampleRequest, planned.Plan, ignoreProgress)
	if err == nil || err.Error() != "Nothing was migrated, because the restore point could not be created. Neon has room for no more." || s.ranSteps != nil || errors.Is(err, ops.ErrOutcomeUnclear) {
		t.Errorf("got %v after %d steps, want a clear failure and no step", err, len(s.ranSteps))
	}
	neon.readErr = &ops.Error{Message: "Neon could not be reached."}
	if _, err = s.parseChange(t, "migrate up 1 orders").Plan(t.Context()); err == nil || !strings.Contains(err.Error(), "it cannot be created now: Neon could not be reached.") {
		t.Errorf("plan error = %v, want that the restore point cannot be created", err)
	}
}

// If the provider cannot create a restore point, or if there is no provider, dbbot takes a backup instead.
func TestBackupReplacesRestorePointWithoutProviderSupport(t *testing.T) {
	none := newFakeNeon()
	none.history.NewPointKind = restorepoint.NoPoint
	for name, neon := range map[string]*fakeProvider{"no provider": nil, "a plan without": none} {
		requiredBackups := &fakeRequiredBackups{}
		s := newMigrationFixture(t, migrate.GolangMigrate, migrationFiles).withPolicy(restorePointRule, requiredBackups)
		if neon != nil {
			s.withProvider(neon, requiredBackups)
		}
		planned := s.plan(t, "migrate up 1 orders")
		view, err := s.parseChange(t, "migrate up 1 orders").Run(t.Context(), sampleRequest, planned.Plan, ignoreProgress)
		if err != nil || requiredBackups.takenCount != 1 || len(s.ranSteps) != 1 {
			t.Errorf("%s: got %v and %d backups, want 1 backup and 1 step", name, err, requiredBackups.takenCount)
		}
		outcome, _ := json.Marshal(view)
		done := approval.Request{State: approval.Succeeded, OutcomeView: outcome}
		if look, back := command.FormatCall(requests.FindButtonCall(done, backups.ViewPastDataButtonName)), command.FormatCall(requests.FindButtonCall(done, backups.RestoreDataButtonName)); look != "rewind look orders-20261123-030000-7f3a orders" || back != "restore orders-20261123-030000-7f3a over orders" {
			t.Errorf("%s: buttons = %q, %q, want rewind look and restore of the backup", name, look, back)
		}
		s.withPolicy(restorePointRule, &fakeRequiredBackups{hasNoStore: true})
		if _, err := s.parseChange(t, "migrate up 1 orders").Plan(t.Context()); err == nil || !strings.Contains(err.Error(), "no backup store is configured") {
			t.Errorf("%s, without a store: error = %v, want a refusal", name, err)
		}
	}
}

func TestRewindLookCreatesTemporaryCopy(t *testing.T) {
	neon := newFakeNeon()
	restores, _, tools := restoreTools(nightlyBackups())
	tools.configure("orders", func(d *command.Database) { d.Provider = neon })
	change := parseChange(t, tools, "rewind look nightly orders")
	planned, err := change.Plan(t.Context())
	if err != nil || !strings.Contains(planned.View.FormatText(), "The live data does not change. dbbot deletes the copy after a day.") {
		t.Fatalf("got %v\n%s\nwant a plan that leaves the live data unchanged", err, planned.View.FormatText())
	}
	view, err := change.Run(t.Context(), sampleRequest, planned.Plan, ignoreProgress)
	const called = "dbbot-look-7-20261220-135500"
	if err != nil || !strings.Contains(view.FormatText(), called) || !neon.history.HasCopy(called) {
		t.Fatalf("got %v\n%s\nwant the copy %s", err, view.FormatText(), called)
	}
	if outcome, _, err := change.InspectOrphaned(t.Context(), sampleRequest, planned.Plan); outcome != command.ChangeDone || err != nil {
		t.Errorf("after a crash: outcome = %s, %v, want done", outcome, err)
	}
	if over, err := tools.SplitBySubject().Backups.ListExpiredCopies(t.Context(), "orders", time.Now()); err != nil || len(over) != 0 {
		t.Errorf("expired copies = %+v, %v, want none yet", over, err)
	}
	over, err := tools.SplitBySubject().Backups.ListExpiredCopies(t.Context(), "orders", time.Now().Add(25*time.Hour))
	if err != nil || len(over) != 1 || over[0].Delete(t.Context()) != nil || neon.history.HasCopy(called) {
		t.Errorf("expired copies after a day = %+v, %v, want one that can be deleted", over, err)
	}

	change = parseChange(t, tools, "rewind look orders-20261122-030000-7f3a orders")
	if planned, err = change.Plan(t.Context()); err != nil {
		t.Fatal(err)
	}
	view, err = change.Run(t.Context(), sampleRequest, planned.Plan, ignoreProgress)
	if text := view.FormatText(); err != nil || !strings.Contains(text, "orders_20261122_030000_7f3a") || !strings.Contains(text, "orders has 2,401,220 rows now, and 2,400,000 rows in the backup.") {
		t.Errorf("got %v\n%s\nwant the name of the copy and its row counts", err, text)
	}
	if _, err := change.Plan(t.Context()); err == nil || !strings.Contains(err.Error(), "is already in the database") {
		t.Errorf("second plan: error = %v, want that the copy exists", err)
	}
	change = parseChange(t, tools, "rewind forget orders_20261122_030000_7f3a orders")
	if planned, err = change.Plan(t.Context()); err != nil {
		t.Fatal(err)
	}
	if _, err = change.Run(t.Context(), sampleRequest, planned.Plan, ignoreProgress); err != nil || !slices.Contains(restores.calls, "drop orders: orders_20261122_030000_7f3a") {
		t.Errorf("got %v, calls %q, want the copy dropped", err, restores.calls)
	}
}

// If several tables have fewer rows than the copy, people choose the table: the application may have deleted the rows of the others itself.
func TestRewindLookOffersButtonForEachTableWithMissingRows(t *testing.T) {
	for missing, want := range map[string]string{
		"":                  "restore rows orders_20261122_030000_7f3a orders",
		"carts":             "restore rows orders_20261122_030000_7f3a orders",
		"carts order_items": "restore rows orders_20261122_030000_7f3a orders|restore rows orders_20261122_030000_7f3a orders public.carts|restore rows orders_20261122_030000_7f3a orders public.order_items",
	} {
		restores, _, tools := restoreTools(nightlyBackups())
		tools.Statements = stubStatementRunner{}
		for _, table := range strings.Fields(missing) {
			restores.preview.Current.DataLoss.ChangedTables = append(restores.preview.Current.DataLoss.ChangedTables,
				restore.TableChange{Name: "public." + table, LiveRows: 79, BackupRows: 475})
		}
		change := parseChange(t, tools, "rewind look orders-20261122-030000-7f3a orders")
		planned, err := change.Plan(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		view, err := change.Run(t.Context(), sampleRequest, planned.Plan, ignoreProgress)
		var calls []string
		for _, part := range view.Parts {
			for _, button := range part.Section.Buttons {
				if button.Call.Path == "restore rows" {
					calls = append(calls, command.FormatCall(button.Call))
				}
			}
		}
		if got := strings.Join(calls, "|"); err != nil || got != want {
			t.Errorf("%q: got %v, buttons %s, want %s", missing, err, got, want)
		}
	}
}

func TestRewindLiveRestoresInPlaceAndKeepsPresentState(t *testing.T) {
	neon := newFakeNeon()
	_, _, tools := restoreTools(nightlyBackups())
	requiredBackups := &fakeRequiredBackups{}
	tools.RequiredBackups = requiredBackups
	tools.configure("orders", func(d *command.Database) { d.Provider = neon })
	at := neon.history.EarliestMoment.Add(time.Hour).UTC().Truncate(time.Minute)
	words := "rewind live " + at.Format("2006-01-02T15:04Z") + " orders"
	change := parseChange(t, tools, words)
	planned, err := change.Plan(t.Context())
	if text := planned.View.FormatText(); err != nil || !strings.Contains(text, "carts, shop\n  Not only orders returns: 1 other cannot be excluded.") || !strings.Contains(text, "Lost: critical") {
		t.Fatalf("got %v\n%s\nwant a plan that names both databases and the loss", err, text)
	}
	view, err := change.Run(t.Context(), sampleRequest, planned.Plan, ignoreProgress)
	const kept = "dbbot-kept-7-20261220-135500"
	if err != nil || requiredBackups.takenCount != 0 || !slices.Equal(neon.calls, []string{"back to " + at.Format(time.TimeOnly) + ", kept " + kept}) {
		t.Fatalf("got %v, calls %q\n%s\nwant one restore in place and no backup", err, neon.calls, view.FormatText())
	}
	outcome, _ := json.Marshal(view)
	if undo := command.FormatCall(requests.FindButtonCall(approval.Request{State: approval.Succeeded, OutcomeView: outcome}, backups.RestoreDataButtonName)); undo != "rewind live "+kept+" orders" {
		t.Errorf("undo button = %q, want rewind live to %s", undo, kept)
	}
	neon.history.RetainsPresentState = false
	if _, err := change.Run(t.Context(), sampleRequest, planned.Plan, ignoreProgress); err != nil || requiredBackups.takenCount != 1 {
		t.Errorf("provider that retains nothing: got %v and %d backups, want 1", err, requiredBackups.takenCount)
	}
}

func TestRewindRefusesUnavailablePoints(t *testing.T) {
	_, _, tools := restoreTools(nightlyBackups())
	neon := newFakeNeon()
	tools.configure("orders", func(d *command.Database) { d.Provider = neon })
	for line, want := range map[string]string{
		"rewind live 2020-01-01T00:00Z orders":    "Neon has no data from 2020-01-01 00:00 UTC.",
		"rewind live 2999-01-01T00:00Z orders":    "That time is in the future.",
		"rewind look swordfish orders":            "Neon has no restore point “swordfish” of orders.",
		"rewind live latest orders":               "Restore this backup of dbbot instead: orders-20261123-030000-7f3a.",
		"rewind live 2026-12-20T14:05Z reporting": "No provider that can restore earlier data is configured for reporting.",
		"rewind forget main orders":               "There is no copy “main” of orders.",
	} {
		if _, err := parseChange(t, tools, line).Plan(t.Context()); err == nil || err.Error() != want {
			t.Errorf("%s: error = %v, want %s", line, err, want)
		}
	}
	neon.history.NoRestoreReason = "Amazon puts nothing back in place."
	if _, err := parseChange(t, tools, "rewind live nightly orders").Plan(t.Context()); err == nil || err.Error() != neon.history.NoRestoreReason {
		t.Errorf("error = %v, want %s", err, neon.history.NoRestoreReason)
	}
}

// For lost rows, dbbot prefers a backup from before the loss, because rows can be copied back from a backup.
func TestBackupBeforeFindsDataFromBeforeLoss(t *testing.T) {
	t.Parallel()
	_, _, tools := restoreTools(nightlyBackups())
	lost := func(at string) string {
		return answer.View{Parts: []answer.Part{{Section: new(tools.SplitBySubject().Backups.StateBeforeLossSection(t.Context(), backups.WantedPoint{Target: orders, TypedPoint: at}))}}}.FormatText()
	}
	if text := lost("2026-11-22T12:00Z"); !strings.Contains(text, "data from 2026-11-22 03:00") {
		t.Errorf("got %s\nwant the backup of November 22", text)
	}
	if text := lost("2026-11-14T01:00Z"); !strings.Contains(text, "data from 2026-11-14 03:00") || !strings.Contains(text, "No backup is from before 2026-11-14 01:00") {
		t.Errorf("before the oldest backup: got %s\nwant the oldest one and a note", text)
	}
	neon := newFakeNeon()
	neon.history.EarliestMoment = time.Date(2026, 11, 1, 0, 0, 0, 0, time.UTC)
	tools.configure("orders", func(d *command.Database) { d.Provider = neon })
	if text := lost("2026-11-14T01:00Z"); !strings.Contains(text, "data from 2026-11-14 00:45") {
		t.Errorf("with a provider: got %s\nwant its data from 00:45", text)
	}
}

// The state before a rewind stays at the provider until somebody releases it. The release can lose data, so it needs an approval.
func TestRestoreReleaseDeletesStateRetainedAtProvider(t *testing.T) {
	t.Parallel()
	neon := newFakeNeon()
	_, _, tools := restoreTools(nightlyBackups())
	tools.configure("orders", func(d *command.Database) { d.Provider = neon })
	tools.configure("reporting", func(d *command.Database) { d.Provider = neon })
	const kept, stays = "dbbot-kept-7-20261220-135500", "dbbot-kept-3-20261201-100000"
	neon.history.Copies = []restorepoint.Copy{
		{Name: restorepoint.TemporaryCopyName(9, sampleRequest.RequestedAt), CreatedAt: sampleRequest.RequestedAt}, {Name: kept, CreatedAt: sampleRequest.RequestedAt}, {Name: stays, NoDeleteReason: "2 branches stand on it."},
	}
	for line, want := range map[string]string{
		"restore release orders " + stays:         "Neon does not delete " + stays + ": 2 branches stand on it.",
		"restore release orders dbbot-kept-1-x":   "There is no “dbbot-kept-1-x” at Neon.",
		"restore undo orders " + kept:             "The previous data is at Neon.",
		"rewind forget " + kept + " orders":       "“" + kept + "” is not a temporary copy. It has the data from before a restore.",
		"restore release orders shop_no_such_one": "There is no “shop_no_such_one” among the previous databases.",
	} {
		if _, err := parseChange(t, tools, line).Plan(t.Context()); err == nil || err.Error() != want {
			t.Errorf("%s: error = %v, want %s", line, err, want)
		}
	}
	for _, line := range []string{"restore release orders " + kept, "restore release reporting"} { // which has no backups of dbbot's: the newest is meant
		change := parseChange(t, tools, line)
		planned, err := change.Plan(t.Context())
		if err != nil || !strings.Contains(planned.View.FormatText(), kept+" is deleted at Neon for good.") {
			t.Fatalf("%s: got %v\n%s\nwant a plan that deletes %s", line, err, planned.View.FormatText(), kept)
		}
		if outcome, _, err := change.InspectOrphaned(t.Context(), sampleRequest, planned.Plan); outcome != command.ChangeNotDone || err != nil {
			t.Errorf("outcome before the run = %s, %v, want not done", outcome, err)
		}
		if line == "restore release reporting" {
			continue
		}
		was := slices.Clone(neon.history.Copies)
		if _, err := change.Run(t.Context(), sampleRequest, planned.Plan, ignoreProgress); err != nil || neon.history.HasCopy(kept) {
			t.Errorf("got %v, copies %+v, want %s deleted", err, neon.history.Copies, kept)
		}
		if outcome, _, err := change.InspectOrphaned(t.Context(), sampleRequest, planned.Plan); outcome != command.ChangeDone || err != nil {
			t.Errorf("outcome after the run = %s, %v, want done", outcome, err)
		}
		neon.history.Copies = was
	}
}
