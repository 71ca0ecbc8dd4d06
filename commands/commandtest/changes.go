package commandtest

import (
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/rules/approval"
)

func ParseChange(t *testing.T, subject Subject, line string) ParsedChange {
	t.Helper()
	call, err := subject.CommandSet().ParseLine(line)
	if err != nil || call.Change == nil {
		t.Fatalf("%q: got %v, want a change", line, err)
	}
	return ParsedChange{call.Change, FormatBoundCall(call), call.Call.Reason}
}

// ParsedChange is a change with the text that people would type.
type ParsedChange struct {
	*command.BoundChange
	Words, Reason string
}

func IgnoreProgress(string, int64, int64) {}

// FormatBoundCall formats a call with its path, without its reason.
func FormatBoundCall(call command.BoundCall) string { return call.FormatCall(call.Call) }

// PlanAsText returns the plan as text and as data, or the error with its hint.
func PlanAsText(t *testing.T, subject Subject, line string) string {
	t.Helper()
	planned, err := ParseChange(t, subject, line).Plan(t.Context())
	if marked, ok := errors.AsType[*ops.Error](err); ok {
		return "refused: " + marked.Message + " " + marked.Hint
	}
	if err != nil {
		t.Fatal(err)
	}
	again, err := ParseChange(t, subject, line).Plan(t.Context())
	if err != nil || string(again.Plan) != string(planned.Plan) {
		t.Errorf("%s: second plan = %s, %v, want %s", line, again.Plan, err, planned.Plan)
	}
	return fmt.Sprintf("%s\n\n%s\n%+v\n", planned.View.FormatShortAndDetails(), planned.Plan, planned.DatabaseIdentity)
}

// RunAsText plans and runs a change. It returns the phases and the result.
func RunAsText(t *testing.T, subject Subject, line string) (output string, fault error) {
	t.Helper()
	change := ParseChange(t, subject, line)
	planned, err := change.Plan(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	var phases []string
	r := approval.Request{
		ID: 42, RequestedAt: BackupsReadAt, StartedAt: BackupsReadAt, Requester: AnaID, Reason: change.Reason,
	}
	view, fault := change.Run(t.Context(), r, planned.Plan, func(phase string, done, total int64) {
		phases = append(phases, fmt.Sprintf("%s %d/%d", phase, done, total))
	})
	output = fmt.Sprintf("%s\n\n%s\n", strings.Join(phases, "; "), view.FormatShortAndDetails())
	if marked, ok := errors.AsType[*ops.Error](fault); ok {
		output += "\nerror: " + marked.Message + " " + marked.Hint + "\n"
	}
	return output, fault
}

// PlanChange returns the plan of a change that dbbot must not refuse.
func PlanChange(t *testing.T, subject Subject, line string) command.PlannedChange[json.RawMessage] {
	t.Helper()
	planned, err := ParseChange(t, subject, line).Plan(t.Context())
	if err != nil {
		t.Fatalf("%s: %v", line, err)
	}
	return planned
}
