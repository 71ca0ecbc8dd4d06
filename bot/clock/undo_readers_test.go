package clock

import (
	"context"
	"errors"
	"slices"
	"testing"

	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/rules/approval"
	"github.com/dbbot/dbbot/ops/status/postgres"
)

// renewalRecorder has the databases in which readers were renewed.
type renewalRecorder struct {
	UndoTableTools
	databases []string
}

func (r *renewalRecorder) RenewUndoReaders(_ context.Context, database string) (int, error) {
	r.databases = append(r.databases, database)
	return 1, nil
}

func (r *renewalRecorder) DropLeftovers(context.Context, string) error { return nil }

func TestRenewalOfReadersConnectsOnlyIfRowsMayHaveChanged(t *testing.T) {
	t.Parallel()
	backup := approval.Request{Command: "backup now"}
	for name, test := range map[string]struct {
		requests []approval.Request
		want     []string
	}{
		"no requests":          {nil, nil},
		"a migration":          {[]approval.Request{{Command: "migrate up"}}, []string{"orders"}},
		"a backup":             {[]approval.Request{backup}, nil},
		"a row fix":            {[]approval.Request{backup, {Command: command.RunInfo.Path}}, []string{"orders"}},
		"more than are listed": {slices.Repeat([]approval.Request{backup}, 200), []string{"orders"}},
	} {
		t.Run(name, func(t *testing.T) {
			n := newSchedulerFixture(t)
			recorder := &renewalRecorder{}
			n.UndoTables = recorder
			n.Options.StateDB = func() (StateDB, error) { return &finishedRequestStore{requests: test.requests}, nil }

			if err := n.renewUndoReaders(t.Context(), "orders"); err != nil {
				t.Fatal(err)
			}
			if !slices.Equal(recorder.databases, test.want) {
				t.Errorf("got renewals in %q, want %q", recorder.databases, test.want)
			}
		})
	}
}

func TestRenewalOfReadersWaitsForTheStateDatabase(t *testing.T) {
	t.Parallel()
	n := newSchedulerFixture(t)
	n.Options.StateDB = func() (StateDB, error) { return nil, ops.ErrUnavailable }

	err := n.renewUndoReaders(t.Context(), "orders")
	if !errors.Is(err, errSkipped) {
		t.Errorf("got %v, want a skipped run, which is repeated", err)
	}
}

func TestReadersAreRenewedOnlyInADatabaseThatWasJustRead(t *testing.T) {
	t.Parallel()
	n := newSchedulerFixture(t)
	recorder := &renewalRecorder{}
	n.UndoTables = recorder
	store := &finishedRequestStore{requests: []approval.Request{{Command: command.RunInfo.Path}}}
	n.Options.StateDB = func() (StateDB, error) { return store, nil }

	now := &tick{Scheduler: n.Scheduler}
	now.readings.statuses = make([]postgres.Status, 1)
	now.readings.statuses[0].Target.Database = "orders"
	for database, want := range map[string]error{"orders": nil, "sleeping": errSkipped} {
		if err := now.newUndoReadersTask(Database{Name: database}).Run(t.Context()); !errors.Is(err, want) {
			t.Errorf("%s: got %v, want %v", database, err, want)
		}
	}
	if !slices.Equal(recorder.databases, []string{"orders"}) {
		t.Errorf("got renewals in %q, want one in orders", recorder.databases)
	}
}
