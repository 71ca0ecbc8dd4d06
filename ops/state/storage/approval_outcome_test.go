package storage

import (
	"bytes"
	"slices"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/rules/approval"
	"github.com/dbbot/dbbot/ops/rules/audit"
)

func TestExportedOutcomeSaysWhetherApprovalWasNeeded(t *testing.T) {
	t.Parallel()
	s := openStore(t, newStateDatabase(t))
	requesterSuffices := func(r *approval.Request) { r.RequiredApprovals.RequesterSuffices = true }
	inSeries := func(r *approval.Request) {
		r.EncodedCall = ops.CommandCall{Path: "run", Args: map[string]any{approval.SeriesArg: "#1"}}.String()
	}

	mustUpdate(t, s, mustCreate(t, s).ID, approveBy(lee))
	mustUpdate(t, s, mustCreate(t, s, withApprovals(2)).ID, approveBy(lee), approveBy(mia))
	mustCreate(t, s, withoutApprovals)
	mustCreate(t, s, requesterSuffices)
	mustCreate(t, s, withApprovals(2), requesterSuffices)
	mustCreate(t, s, withoutApprovals, inSeries)

	want := []struct{ event, from, outcome string }{
		{string(approval.EventRequested), "", ""},
		{"agreed", "pending", "approved"},
		{string(approval.EventRequested), "", ""},
		{string(approval.EventVoted), "pending", ""},
		{"agreed", "pending", "approved"},
		{"asked", "", "no approval needed"},
		{"asked", "", "no approval needed: requester is an approver"},
		{"asked", "", "no approval needed: requester is an approver"},
		{"asked", "", "approved with the series"},
	}

	var export bytes.Buffer
	if _, err := audit.Export(&export, s.ReadAuditChain(t.Context(), 1), 1, s.options.AuditKey); err != nil {
		t.Fatal(err)
	}
	lines := slices.Collect(strings.Lines(export.String()))
	if len(lines) != len(want)+1 {
		t.Fatalf("export has %d lines, want %d entries and a signature:\n%s", len(lines), len(want), &export)
	}
	for i, entry := range want {
		expectExportedField(t, lines[i], "event", entry.event)
		expectExportedField(t, lines[i], "from", entry.from)
		expectExportedField(t, lines[i], "outcome", entry.outcome)
	}

	reader := audit.NewExportReader(&export)
	report, err := audit.Verify(reader.Entries, 1, s.options.AuditKey, nil)
	if err != nil || report.Fault != nil || !reader.IsIntact {
		t.Errorf("fault = %v, error = %v, intact = %v; want an intact export", report.Fault, err, reader.IsIntact)
	}
}

// expectExportedField checks a field in a line of an export. If want is empty, the key must be missing.
func expectExportedField(t *testing.T, line, key, want string) {
	t.Helper()
	_, rest, hasKey := strings.Cut(line, `"`+key+`":"`)
	got, _, _ := strings.Cut(rest, `"`)
	if got != want || hasKey != (want != "") {
		t.Errorf("%s = %q (key exists: %v), want %q in %s", key, got, hasKey, want, line)
	}
}
