package storage

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/rules/approval"
	"github.com/dbbot/dbbot/ops/rules/audit"
)

func withScope(t *testing.T, scope ops.ChangeScope) func(*approval.Request) {
	t.Helper()
	view, err := json.Marshal(approval.PlanFacts{Scope: scope})
	if err != nil {
		t.Fatal(err)
	}
	return func(r *approval.Request) { r.PlanView = view }
}

func TestAuditNamesTheChangeItsRequesterAndItsApprovers(t *testing.T) {
	t.Parallel()
	s := openStore(t, newStateDatabase(t))
	tables := withScope(t, ops.ChangeScope{Tables: []string{"api_token", "password"}, TriggerTables: []string{"log"}})
	inSeries := func(r *approval.Request) {
		r.EncodedCall = ops.CommandCall{Path: "run", Args: map[string]any{approval.SeriesArg: "#1"}}.String()
	}
	breakGlass := func(r approval.Request, now time.Time) (approval.Transition, error) {
		r.RequiredApprovals.AllowsBreakGlass = true
		return r.BreakGlass(mia, "nobody is awake", now)
	}

	mustUpdate(t, s, mustCreate(t, s, tables, withApprovals(2)).ID, approveBy(lee), approveBy(mia))
	mustCreate(t, s, tables, withoutApprovals, inSeries)
	mustCreate(t, s, tables, withoutApprovals)
	mustUpdate(t, s, mustCreate(t, s).ID, breakGlass) // without a scope, like a request of an older version

	const names = " Tables: api_token, password. Tables that triggers may change: log."
	const reason = " Reason: it blocks checkout"
	want := []string{
		"Requested by U0ANA." + names + reason,
		"Requested by U0ANA. Approved by Lee (U0LEE)." + names,
		"Requested by U0ANA. Approved by Lee (U0LEE), Mia (U0MIA)." + names,
		"Requested by U0ANA. Approved as series #1 by Lee (U0LEE), Mia (U0MIA)." + names + reason,
		"Requested by U0ANA." + names + reason,
		"it blocks checkout",
		"Requested by U0ANA. Approved by Mia (U0MIA) with Break glass. Reason: nobody is awake",
	}
	var got []string
	for e := range verifiedEntries(t, s) {
		got = append(got, e.Detail)
	}
	if strings.Join(got, "\n") != strings.Join(want, "\n") {
		t.Errorf("details =\n%s\nwant\n%s", strings.Join(got, "\n"), strings.Join(want, "\n"))
	}

	decisions, err := s.ListAuditEntries(t.Context(), audit.Filter{FromState: string(approval.Pending)})
	if err != nil || len(decisions) != 3 {
		t.Errorf("got %d entries about pending requests and %v, want 3", len(decisions), err)
	}
}

func TestAuditKeepsLongListsOfMigrationsAndCountsTheRest(t *testing.T) {
	t.Parallel()
	s := openStore(t, newStateDatabase(t))
	var scope ops.ChangeScope
	for i := range maxScopeNames + 3 {
		scope.Migrations = append(scope.Migrations, fmt.Sprintf("20270101000%03d_add_delivery_notes", i+1))
	}

	mustCreate(t, s, withScope(t, scope))

	const want = "20270101000200_add_delivery_notes and 3 more. Reason: it blocks checkout"
	if got := lastEntry(t, s).Detail; !strings.HasSuffix(got, want) {
		t.Errorf("detail = %s, want the end %q", got, want)
	}
}
