package migrations_test

import (
	"strings"
	"testing"

	. "github.com/dbbot/dbbot/commands/commandtest"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/review/rehearse"
)

// newFailingFixture has the pending files 0004_note, 0005_index and 0006_forget, one of which fails in the rehearsal.
func newFailingFixture(t *testing.T, step int, code, message string) *MigrationFixture {
	t.Helper()
	trace := SampleRehearsal()
	trace.Steps = trace.Steps[:step+1]
	trace.Steps[step] = rehearse.Step{}
	trace.Failure = &rehearse.Failure{
		Step:    step,
		Line:    1,
		Code:    code,
		Message: message,
		Certain: true,
	}
	return NewRehearsedFixture(t, trace)
}

func TestFailureAtExistingObjectNamesResolve(t *testing.T) {
	const resolveFirst = "mark it as applied: /db migrate resolve 0004_note applied orders."
	const resolveSecond = "/db migrate up 1 orders. Then mark it as applied: /db migrate resolve 0005_index applied"

	for _, tt := range []struct {
		step                int
		code, message, want string
	}{
		{0, "42P07", `relation "notes" already exists`, resolveFirst},
		{0, "42701", `Spalte »note« existiert bereits`, resolveFirst},
		{0, "42723", `function "f" already exists with same argument types`, resolveFirst},
		{1, "42710", `type "mood" already exists`, resolveSecond},
	} {
		s := newFailingFixture(t, tt.step, tt.code, tt.message)

		_, err := s.ParseChange(t, "migrate up orders").Plan(t.Context())
		if got := ops.ErrorMessageWithHint(err, ""); !strings.Contains(got, tt.want) {
			t.Errorf("%s: refusal = %s, want %q", tt.code, got, tt.want)
		}
		if got := AskAsText(t, AllCommands(s.Tools), "migrate plan orders"); !strings.Contains(got, tt.want) {
			t.Errorf("%s: plan = %s, want %q", tt.code, got, tt.want)
		}
	}
}

func TestOtherFailuresDoNotNameResolve(t *testing.T) {
	for _, tt := range []struct{ line, code, message string }{
		{"migrate up orders", "P0001", "the customer already exists"},
		{"migrate up orders", "42703", `column "already exists" does not exist`},
		{"migrate down orders", "42P07", `relation "notes" already exists`},
	} {
		s := newFailingFixture(t, 0, tt.code, tt.message)

		_, err := s.ParseChange(t, tt.line).Plan(t.Context())
		got := ops.ErrorMessageWithHint(err, "")
		if !strings.Contains(got, "would fail") {
			t.Fatalf("%+v: refusal = %s, want that of the rehearsal", tt, got)
		}
		if strings.Contains(got, "resolve") {
			t.Errorf("%+v: refusal = %s, want no advice to resolve", tt, got)
		}
	}
}
