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
	past   restorepoint.History
	fault  error // of Past
	fails  error // of what changes something
	during func()
	done   []string
}

func (f *fakeProvider) ReadHistory(context.Context) (restorepoint.History, error) {
	return f.past, f.fault
}

func (f *fakeProvider) change(what string, told restorepoint.ProgressFunc) error {
	told("asking")
	f.done = append(f.done, what)
	if f.during != nil {
		f.during()
	}
	return f.fails
}

func (f *fakeProvider) EnsureCanRestoreNow(_ context.Context, name string, now time.Time, told restorepoint.ProgressFunc) (restorepoint.Point, error) {
	point := restorepoint.Point{Name: name, At: now}
	f.past.Points = append(f.past.Points, point)
	return point, f.change("made "+name, told)
}

func (f *fakeProvider) CreateCopy(_ context.Context, of restorepoint.Point, name string, told restorepoint.ProgressFunc) error {
	f.past.Copies = append(f.past.Copies, restorepoint.Copy{Name: name, CreatedAt: time.Now()})
	return f.change(fmt.Sprintf("copied %s as %s", of.At.Format(time.TimeOnly), name), told)
}

func (f *fakeProvider) DeleteCopy(_ context.Context, name string) error {
	f.past.Copies = slices.DeleteFunc(f.past.Copies, func(c restorepoint.Copy) bool { return c.Name == name })
	return f.change("removed "+name, func(string) {})
}

func (f *fakeProvider) RestoreInPlace(_ context.Context, to restorepoint.Point, kept string, told restorepoint.ProgressFunc) error {
	f.past.Copies = append(f.past.Copies, restorepoint.Copy{Name: kept, CreatedAt: time.Now()})
	return f.change(fmt.Sprintf("back to %s, kept %s", to.At.Format(time.TimeOnly), kept), told)
}

func atNeon() *fakeProvider {
	now := time.Now()
	return &fakeProvider{past: restorepoint.History{
		Service: "Neon", Scope: "the branch main of shop", EarliestMoment: now.Add(-24 * time.Hour), LatestMoment: now, NewPointKind: restorepoint.SnapshotPoint, RetainsPresentState: true,
		Databases: []string{"carts", "shop"},
		Points:    []restorepoint.Point{{Name: "nightly", At: now.Add(-3 * time.Hour).UTC()}},
	}}
}

// clocked answers the query for the database's current time.
type clocked struct{ DatabaseReader }

func (clocked) QueryJSON(context.Context, string, string) (postgres.ReportHeader, postgres.Reading[json.RawMessage]) {
	return postgres.ReportHeader{}, postgres.Reading[json.RawMessage]{Value: json.RawMessage(`{"now":"2026-12-20T14:00:00.123456+00:00"}`)}
}

var fromPolicy = policy.Rule{RestorePoint: policy.BeforeMigration}

// provided is a scene whose database belongs to a provider, and whose policy requires a restore point.
func (s *scene) provided(f *fakeProvider, keeper *fakeBackups) *scene {
	s.under(fromPolicy, keeper)
	s.tools.Reader = clocked{}
	s.tools.configure("orders", func(d *command.Database) { d.Provider = f })
	return s
}

var lately = approval.Request{ID: 7, RequestedAt: time.Date(2026, 12, 20, 13, 55, 0, 0, time.UTC)}

// The card says which restore point dbbot will create, and afterwards how to return to it.
func TestARestorePointBeforeAMigration(t *testing.T) {
	neon := atNeon()
	s := newScene(t, migrate.GolangMigrate, sqlFiles).provided(neon, nil)
	planned := s.planned(t, "migrate up 1 orders")
	if text := planned.View.FormatText(); !strings.Contains(text, "Restore point: OK, a snapshot of the branch main of shop at Neon, created first\n  If that fails, nothing is migrated.") || strings.Contains(text, "Backup:") {
		t.Errorf("before:\n%s", text)
	}
	neon.during = func() {
		if s.ran != nil {
			t.Error("it ran before there was a way back")
		}
	}
	change := s.change(t, "migrate up 1 orders")
	view, err := change.Run(t.Context(), lately, planned.Plan, silentProgress)
	if err != nil || len(s.ran) != 1 || !slices.Equal(neon.done, []string{"made dbbot-7-20261220-135500"}) {
		t.Fatalf("%v, ran %d, %q", err, len(s.ran), neon.done)
	}
	if text := view.FormatText(); !strings.Contains(text, "Restore point: OK, dbbot-7-20261220-135500, 2026-12-20 14:00") {
		t.Errorf("after:\n%s", text)
	}
	outcome, _ := json.Marshal(view)
	done := approval.Request{ID: 7, State: approval.Succeeded, OutcomeView: outcome}
	for button, want := range map[string]string{
		backups.ViewPastDataButtonName: "rewind look dbbot-7-20261220-135500 orders", backups.RestoreDataButtonName: "rewind live dbbot-7-20261220-135500 orders",
	} {
		if got := command.FormatCall(requests.FindButtonCall(done, button)); got != want {
			t.Errorf("%s types %q", button, got)
		}
	}
	if said := change.DescribeDifference(planned.Plan, json.RawMessage(strings.Replace(string(planned.Plan), `"kind":"snapshot"`, `"kind":"time"`, 1))); said != "The restore point is now another one than at the approval." {
		t.Error(said)
	}
	s.fakeMigrator.found = apply.OrphanedRun{Outcome: apply.AllStepsDone}
	happened, view, err := change.InspectOrphaned(t.Context(), lately, planned.Plan)
	if err != nil || happened != command.ChangeDone || !strings.Contains(view.FormatText(), "Restore point: OK, dbbot-7-20261220-135500") {
		t.Errorf("after a crash: %s, %v\n%s", happened, err, view.FormatText())
	}
}

func TestWithoutARestorePointNothingRuns(t *testing.T) {
	neon := atNeon()
	s := newScene(t, migrate.GolangMigrate, sqlFiles).provided(neon, nil)
	planned := s.planned(t, "migrate up 1 orders")
	neon.fails = &ops.Error{Message: "Neon has room for no more.", Cause: ops.ErrOutcomeUnclear}
	_, err := s.change(t, "migrate up 1 orders").Run(t.Context(), lately, planned.Plan, silentProgress)
	if err == nil || err.Error() != "Nothing was migrated, because the restore point could not be created. Neon has room for no more." || s.ran != nil || errors.Is(err, ops.ErrOutcomeUnclear) {
		t.Errorf("%v, ran %d", err, len(s.ran))
	}
	neon.fault = &ops.Error{Message: "Neon could not be reached."}
	if _, err = s.change(t, "migrate up 1 orders").Plan(t.Context()); err == nil || !strings.Contains(err.Error(), "it cannot be created now: Neon could not be reached.") {
		t.Error(err)
	}
}

// If the provider cannot create a restore point, or if there is no provider, dbbot takes a backup instead.
func TestABackupIsTheRestorePoint(t *testing.T) {
	none := atNeon()
	none.past.NewPointKind = restorepoint.NoPoint
	for name, neon := range map[string]*fakeProvider{"no provider": nil, "a plan without": none} {
		keeper := &fakeBackups{}
		s := newScene(t, migrate.GolangMigrate, sqlFiles).under(fromPolicy, keeper)
		if neon != nil {
			s.provided(neon, keeper)
		}
		planned := s.planned(t, "migrate up 1 orders")
		view, err := s.change(t, "migrate up 1 orders").Run(t.Context(), lately, planned.Plan, silentProgress)
		if err != nil || keeper.taken != 1 || len(s.ran) != 1 {
			t.Errorf("%s: %v, taken %d", name, err, keeper.taken)
		}
		outcome, _ := json.Marshal(view)
		done := approval.Request{State: approval.Succeeded, OutcomeView: outcome}
		if look, back := command.FormatCall(requests.FindButtonCall(done, backups.ViewPastDataButtonName)), command.FormatCall(requests.FindButtonCall(done, backups.RestoreDataButtonName)); look != "rewind look orders-20261123-030000-7f3a orders" || back != "restore orders-20261123-030000-7f3a over orders" {
			t.Errorf("%s: %q, %q", name, look, back)
		}
		s.under(fromPolicy, &fakeBackups{none: true})
		if _, err := s.change(t, "migrate up 1 orders").Plan(t.Context()); err == nil || !strings.Contains(err.Error(), "no backup store is configured") {
			t.Errorf("%s, without a store: %v", name, err)
		}
	}
}

func TestLookingAtTheDataAsItWas(t *testing.T) {
	neon := atNeon()
	restores, _, tools := yard(nights())
	tools.configure("orders", func(d *command.Database) { d.Provider = neon })
	change := changes(t, tools, "rewind look nightly orders")
	planned, err := change.Plan(t.Context())
	if err != nil || !strings.Contains(planned.View.FormatText(), "The live data does not change. dbbot deletes the copy after a day.") {
		t.Fatalf("%v\n%s", err, planned.View.FormatText())
	}
	view, err := change.Run(t.Context(), lately, planned.Plan, silentProgress)
	const called = "dbbot-look-7-20261220-135500"
	if err != nil || !strings.Contains(view.FormatText(), called) || !neon.past.HasCopy(called) {
		t.Fatalf("%v\n%s", err, view.FormatText())
	}
	if happened, _, err := change.InspectOrphaned(t.Context(), lately, planned.Plan); happened != command.ChangeDone || err != nil {
		t.Errorf("after a crash: %s, %v", happened, err)
	}
	if over, err := tools.SplitBySubject().Backups.ListExpiredCopies(t.Context(), "orders", time.Now()); err != nil || len(over) != 0 {
		t.Errorf("at once: %+v, %v", over, err)
	}
	over, err := tools.SplitBySubject().Backups.ListExpiredCopies(t.Context(), "orders", time.Now().Add(25*time.Hour))
	if err != nil || len(over) != 1 || over[0].Delete(t.Context()) != nil || neon.past.HasCopy(called) {
		t.Errorf("after a day: %+v, %v", over, err)
	}

	change = changes(t, tools, "rewind look orders-20261122-030000-7f3a orders")
	if planned, err = change.Plan(t.Context()); err != nil {
		t.Fatal(err)
	}
	view, err = change.Run(t.Context(), lately, planned.Plan, silentProgress)
	if text := view.FormatText(); err != nil || !strings.Contains(text, "orders_20261122_030000_7f3a") || !strings.Contains(text, "orders has 2,401,220 rows now, and 2,400,000 rows in the backup.") {
		t.Errorf("%v\n%s", err, text)
	}
	if _, err := change.Plan(t.Context()); err == nil || !strings.Contains(err.Error(), "is already in the database") {
		t.Error(err)
	}
	change = changes(t, tools, "rewind forget orders_20261122_030000_7f3a orders")
	if planned, err = change.Plan(t.Context()); err != nil {
		t.Fatal(err)
	}
	if _, err = change.Run(t.Context(), lately, planned.Plan, silentProgress); err != nil || !slices.Contains(restores.done, "drop orders: orders_20261122_030000_7f3a") {
		t.Errorf("%v, %q", err, restores.done)
	}
}

// If several tables have fewer rows than the copy, people choose the table: the application may have deleted the rows of the others itself.
func TestChoosingTheTableToRestore(t *testing.T) {
	for missing, want := range map[string]string{
		"":                  "restore rows orders_20261122_030000_7f3a orders",
		"carts":             "restore rows orders_20261122_030000_7f3a orders",
		"carts order_items": "restore rows orders_20261122_030000_7f3a orders|restore rows orders_20261122_030000_7f3a orders public.carts|restore rows orders_20261122_030000_7f3a orders public.order_items",
	} {
		restores, _, tools := yard(nights())
		tools.Statements = able{}
		for _, table := range strings.Fields(missing) {
			restores.landing.Current.DataLoss.ChangedTables = append(restores.landing.Current.DataLoss.ChangedTables,
				restore.TableChange{Name: "public." + table, LiveRows: 79, BackupRows: 475})
		}
		change := changes(t, tools, "rewind look orders-20261122-030000-7f3a orders")
		planned, err := change.Plan(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		view, err := change.Run(t.Context(), lately, planned.Plan, silentProgress)
		var calls []string
		for _, part := range view.Parts {
			for _, button := range part.Section.Buttons {
				if button.Call.Path == "restore rows" {
					calls = append(calls, command.FormatCall(button.Call))
				}
			}
		}
		if got := strings.Join(calls, "|"); err != nil || got != want {
			t.Errorf("%q: %v, %s", missing, err, got)
		}
	}
}

func TestPuttingTheDataBack(t *testing.T) {
	neon := atNeon()
	_, _, tools := yard(nights())
	keeper := &fakeBackups{}
	tools.RequiredBackups = keeper
	tools.configure("orders", func(d *command.Database) { d.Provider = neon })
	at := neon.past.EarliestMoment.Add(time.Hour).UTC().Truncate(time.Minute)
	words := "rewind live " + at.Format("2006-01-02T15:04Z") + " orders"
	change := changes(t, tools, words)
	planned, err := change.Plan(t.Context())
	if text := planned.View.FormatText(); err != nil || !strings.Contains(text, "carts, shop\n  Not only orders returns: 1 other cannot be excluded.") || !strings.Contains(text, "Lost: critical") {
		t.Fatalf("%v\n%s", err, text)
	}
	view, err := change.Run(t.Context(), lately, planned.Plan, silentProgress)
	const kept = "dbbot-kept-7-20261220-135500"
	if err != nil || keeper.taken != 0 || !slices.Equal(neon.done, []string{"back to " + at.Format(time.TimeOnly) + ", kept " + kept}) {
		t.Fatalf("%v, %q\n%s", err, neon.done, view.FormatText())
	}
	outcome, _ := json.Marshal(view)
	if undo := command.FormatCall(requests.FindButtonCall(approval.Request{State: approval.Succeeded, OutcomeView: outcome}, backups.RestoreDataButtonName)); undo != "rewind live "+kept+" orders" {
		t.Errorf("the way forward again is %q", undo)
	}
	neon.past.RetainsPresentState = false
	if _, err := change.Run(t.Context(), lately, planned.Plan, silentProgress); err != nil || keeper.taken != 1 {
		t.Errorf("%v; a provider that keeps nothing: %d backups", err, keeper.taken)
	}
}

func TestMomentsThatNobodyCanGoBackTo(t *testing.T) {
	_, _, tools := yard(nights())
	neon := atNeon()
	tools.configure("orders", func(d *command.Database) { d.Provider = neon })
	for line, want := range map[string]string{
		"rewind live 2020-01-01T00:00Z orders":    "Neon has no data from 2020-01-01 00:00 UTC.",
		"rewind live 2999-01-01T00:00Z orders":    "That time is in the future.",
		"rewind look swordfish orders":            "Neon has no restore point “swordfish” of orders.",
		"rewind live latest orders":               "Restore this backup of dbbot instead: orders-20261123-030000-7f3a.",
		"rewind live 2026-12-20T14:05Z reporting": "No provider that can restore earlier data is configured for reporting.",
		"rewind forget main orders":               "There is no copy “main” of orders.",
	} {
		if _, err := changes(t, tools, line).Plan(t.Context()); err == nil || err.Error() != want {
			t.Errorf("%s: %v", line, err)
		}
	}
	neon.past.NoRestoreReason = "Amazon puts nothing back in place."
	if _, err := changes(t, tools, "rewind live nightly orders").Plan(t.Context()); err == nil || err.Error() != neon.past.NoRestoreReason {
		t.Error(err)
	}
}

// For lost rows, dbbot prefers a backup from before the loss, because rows can be copied back from a backup.
func TestWhereLostRowsMayBe(t *testing.T) {
	t.Parallel()
	_, _, tools := yard(nights())
	lost := func(at string) string {
		return answer.View{Parts: []answer.Part{{Section: new(tools.SplitBySubject().Backups.StateBeforeLossSection(t.Context(), backups.WantedPoint{Target: orders, TypedPoint: at}))}}}.FormatText()
	}
	if text := lost("2026-11-22T12:00Z"); !strings.Contains(text, "data from 2026-11-22 03:00") {
		t.Error(text)
	}
	if text := lost("2026-11-14T01:00Z"); !strings.Contains(text, "data from 2026-11-14 03:00") || !strings.Contains(text, "No backup is from before 2026-11-14 01:00") {
		t.Errorf("older than all: %s", text)
	}
	neon := atNeon()
	neon.past.EarliestMoment = time.Date(2026, 11, 1, 0, 0, 0, 0, time.UTC)
	tools.configure("orders", func(d *command.Database) { d.Provider = neon })
	if text := lost("2026-11-14T01:00Z"); !strings.Contains(text, "data from 2026-11-14 00:45") {
		t.Errorf("at the provider: %s", text)
	}
}

// The state before a rewind stays at the provider until somebody releases it. The release can lose data, so it needs an approval.
func TestLettingGoOfWhatAReturnKept(t *testing.T) {
	t.Parallel()
	neon := atNeon()
	_, _, tools := yard(nights())
	tools.configure("orders", func(d *command.Database) { d.Provider = neon })
	tools.configure("reporting", func(d *command.Database) { d.Provider = neon })
	const kept, stays = "dbbot-kept-7-20261220-135500", "dbbot-kept-3-20261201-100000"
	neon.past.Copies = []restorepoint.Copy{
		{Name: restorepoint.TemporaryCopyName(9, lately.RequestedAt), CreatedAt: lately.RequestedAt}, {Name: kept, CreatedAt: lately.RequestedAt}, {Name: stays, NoDeleteReason: "2 branches stand on it."},
	}
	for line, want := range map[string]string{
		"restore release orders " + stays:         "Neon does not delete " + stays + ": 2 branches stand on it.",
		"restore release orders dbbot-kept-1-x":   "There is no “dbbot-kept-1-x” at Neon.",
		"restore undo orders " + kept:             "The previous data is at Neon.",
		"rewind forget " + kept + " orders":       "“" + kept + "” is not a temporary copy. It has the data from before a restore.",
		"restore release orders shop_no_such_one": "There is no “shop_no_such_one” among the previous databases.",
	} {
		if _, err := changes(t, tools, line).Plan(t.Context()); err == nil || err.Error() != want {
			t.Errorf("%s: %v", line, err)
		}
	}
	for _, line := range []string{"restore release orders " + kept, "restore release reporting"} { // which has no backups of dbbot's: the newest is meant
		change := changes(t, tools, line)
		planned, err := change.Plan(t.Context())
		if err != nil || !strings.Contains(planned.View.FormatText(), kept+" is deleted at Neon for good.") {
			t.Fatalf("%s: %v\n%s", line, err, planned.View.FormatText())
		}
		if happened, _, err := change.InspectOrphaned(t.Context(), lately, planned.Plan); happened != command.ChangeNotDone || err != nil {
			t.Errorf("before: %s, %v", happened, err)
		}
		if line == "restore release reporting" {
			continue
		}
		was := slices.Clone(neon.past.Copies)
		if _, err := change.Run(t.Context(), lately, planned.Plan, silentProgress); err != nil || neon.past.HasCopy(kept) {
			t.Errorf("%v, left %+v", err, neon.past.Copies)
		}
		if happened, _, err := change.InspectOrphaned(t.Context(), lately, planned.Plan); happened != command.ChangeDone || err != nil {
			t.Errorf("after: %s, %v", happened, err)
		}
		neon.past.Copies = was
	}
}
