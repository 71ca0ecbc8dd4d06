package neon

import (
	"context"
	"net/http"
	"os"
	"slices"
	"testing"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/connect"
	"github.com/dbbot/dbbot/ops/pg/scratchdb"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
	"github.com/dbbot/dbbot/ops/testkit/emulator"
)

func TestMain(m *testing.M) { os.Exit(clustertest.Run(m)) }

func copyAllTables(t *testing.T, rows RowSource) scratchdb.Copy {
	t.Helper()
	findServer := func(context.Context) (ops.Secret, error) {
		t.Error("findServer was called, want no server for a branch")
		return "", nil
	}
	copied, err := rows.CopyTables(t.Context(), "orders", findServer, func(scratchdb.RowOrigin) (scratchdb.TableSelection, error) {
		return scratchdb.TableSelection{}, nil
	})
	if err != nil || !copied.Origin.IsPresent {
		t.Fatalf("got %v, %+v, want a copy of the present rows", err, copied.Origin)
	}
	return copied
}

func TestOnlyOrphanedRehearsalBranchesAreDeleted(t *testing.T) {
	t.Parallel()
	n := newEmulator()
	n.HistoryRetention = 0
	longAgo, inAnHour := time.Now().Add(-time.Hour), time.Now().Add(time.Hour) // a branch is created an hour before its last use
	n.AddPreviewBranch("dbbot-look-0-20261201-030000", longAgo, 0)             // an earlier version has left it
	n.AddPreviewBranch("dbbot-look-0-20261201-030001-killed", inAnHour, 0)
	n.AddPreviewBranch("dbbot-look-0-20261201-030002", inAnHour, 0) // an earlier version may still use it
	n.AddPreviewBranch("dbbot-look-12-20261201-030000", longAgo, 0)
	staying := []string{"main", "dbbot-look-0-20261201-030002", "dbbot-look-12-20261201-030000"}
	rows := RowSource{Branch: newTestBranch(t, n, "only-for-tests", ""), LiveURL: ops.Secret(clustertest.NewDatabase(t))}
	first, second := copyAllTables(t, rows), copyAllTables(t, rows)
	// The locks of these rehearsals are not on the server of another branch.
	other := RowSource{Branch: newTestBranch(t, n, "only-for-tests", staying[2]), LiveURL: ops.Secret("postgres://" + clustertest.UnusedAddress(t) + "/none")}
	if err := other.DeleteOrphanedBranches(t.Context()); err != nil {
		t.Error(err)
	}
	if names := n.BranchNames(); len(names) != len(staying)+2 || !slices.Equal(names[:len(staying)], staying) {
		t.Errorf("branches during two rehearsals = %q, want %q and 2 more", names, staying)
	}
	if names := n.BranchNames(); n.BranchExpiry(names[len(names)-1]).IsZero() {
		t.Error("the branch has no expiry, want one in case dbbot never starts again")
	}
	for _, copied := range []scratchdb.Copy{first, second} {
		if err := copied.Drop(t.Context()); err != nil {
			t.Error(err)
		}
	}
	if names := n.BranchNames(); !slices.Equal(names, staying) {
		t.Errorf("branches afterwards = %q, want %q", names, staying)
	}
}

func TestRehearsalBranchURLUsesItsOwnHostAndPassword(t *testing.T) {
	t.Parallel()
	const name = "dbbot-look-0-20261201-030000-abc"
	for _, tt := range []struct{ live, copyPassword, want string }{
		{"postgres://shop:secret@ep-main-pooler.eu-central-1.aws.neon.tech/orders?sslmode=require", "", "postgres://shop:secret@127.0.0.1/orders?sslmode=require"},
		{"postgres://shop:secret@ep-main.eu-central-1.aws.neon.tech:6432/orders?sslmode=require", "other", "postgres://shop:other@127.0.0.1:6432/orders?sslmode=require"},
		{"postgres://shop:secret@ep-main.eu-central-1.aws.neon.tech/orders?sslmode=require&options=endpoint%3Dep-main", "", "postgres://shop:secret@127.0.0.1/orders?sslmode=require"},
	} {
		n := newEmulator()
		n.CopyPassword = tt.copyPassword
		n.AddPreviewBranch(name, time.Now(), 0)
		live, _ := connect.ParseAddress(ops.Secret(tt.live))
		got, err := RowSource{Branch: newTestBranch(t, n, "only-for-tests", "")}.readBranchURL(t.Context(), name, live)
		if err != nil || got.Reveal() != tt.want {
			t.Errorf("%s: URL = %s, %v, want %s", tt.live, got.Reveal(), err, tt.want)
		}
	}
}

func TestBranchIsCreatedWithoutExpiryOnlyAfterRefusal(t *testing.T) {
	t.Parallel()
	const name = "dbbot-look-0-20261201-030000-abc"
	for _, status := range []int{0, http.StatusBadRequest, http.StatusForbidden} {
		n := newEmulator()
		n.InjectFaults(emulator.InjectedFault{Method: http.MethodPost, Status: status})

		err := RowSource{Branch: newTestBranch(t, n, "only-for-tests", "")}.createExpiringBranch(t.Context(), name)
		if err != nil || !slices.Contains(n.BranchNames(), name) || n.BranchExpiry(name).IsZero() == (status == 0) {
			t.Errorf("status %d: got %v and %q, want the branch, with an expiry only if Neon accepts it", status, err, n.BranchNames())
		}
	}
}
