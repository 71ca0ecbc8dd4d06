package statecmd

import (
	"encoding/json"
	"strings"
	"testing"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/rules/approval"
)

// Scripts can list requests without knowing the id of the workspace.
func TestRequestsCommandListsAndFiltersRequests(t *testing.T) {
	t.Parallel()
	a := newInstallation(t)
	a.writeFile(t, "dbbot.yml", "databases: [{name: orders, environment: production, url: \"${DATABASE_URL}\"}]\n"+
		"policy: [{environments: ['*'], operate: {allow: [everyone]}}]\naudit: {key: \"${DBBOT_AUDIT_KEY}\"}\n")
	for _, user := range []string{"U0ANA", "U0BEN"} {
		draft := approval.Request{
			IdempotencyKey: user, Command: "cancel", EncodedCall: "cancel 42 orders", Risk: ops.RiskOperate, Target: ops.Target{Database: "orders", Environment: "production"},
			DatabaseIdentity: approval.DatabaseIdentity{System: "7", Database: "orders"}, Requester: ops.PersonID{Team: "T0DEMO", User: user},
			Plan: []byte(`{"for": "` + user + `"}`), PlanView: []byte("{}"), RequiredApprovals: approval.RequiredApprovals{Groups: []string{"leads"}, Count: 1, Timeout: time.Hour},
		}
		draft.Digest = approval.Digest(draft.Command, draft.DatabaseIdentity, draft.Plan)
		if _, created, err := a.store.CreateRequest(t.Context(), func(now time.Time) (approval.Transition, error) { return approval.NewRequest(draft, now) }); err != nil || !created {
			t.Fatalf("CreateRequest = %v, %v, want a new request", created, err)
		}
	}
	var line requestJSONLine
	out := a.expectRun(t, 0, "U0BEN", "requests", "--by", "U0BEN", "--json")
	if err := json.Unmarshal([]byte(out), &line); err != nil || line.Requester != "U0BEN" || line.State != approval.Pending || line.Needed != 1 {
		t.Errorf("want Ben's pending request as JSON, got %v: %s", err, out)
	}
	if out := a.expectRun(t, 0, "#2", "requests", "all"); strings.Count(out, "cancel 42 orders") != 2 {
		t.Errorf("want both requests, got: %s", out)
	}
	a.expectRun(t, 0, "No open requests.", "requests", "--by", "U0NOBODY")
}
