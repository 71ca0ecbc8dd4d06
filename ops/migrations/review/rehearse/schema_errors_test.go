package rehearse

import (
	"strings"
	"testing"

	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

// TestRehearsalFindsSchemaErrorsThatLintCannotPredict has failures that no rule of the linter predicts, because a rehearsal is
// certain of them.
func TestRehearsalFindsSchemaErrorsThatLintCannotPredict(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	h := readHistory(t, "testdata/refused.sql")
	url := clustertest.NewDatabase(t)
	clustertest.Exec(t, url, h.seed)
	w, err := newLockTracer(t.Context(), connectUnprepared(t, url), false)
	if err != nil {
		t.Fatal(err)
	}
	var trace Observation
	p := &fileRunner{lockTracer: w, trace: &trace}
	for _, text := range h.files {
		name, sql, _ := strings.Cut(text, "\n")
		trace = Observation{}
		if err := p.runSteps(t.Context(), parseSteps(sql)); err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		if trace.Failure != nil {
			trace.Failure.judgeCertainty(failureConditions{sameVersion: true, sameSchema: true})
			if err := p.exec(t.Context(), "ROLLBACK"); err != nil {
				t.Fatal(err)
			}
		}
		reported := ""
		switch {
		case trace.Failure != nil && trace.Failure.Certain:
			reported = "refused"
		case trace.Failure != nil:
			reported = "in doubt"
		}
		if _, want, _ := strings.Cut(name, ", "); reported != want {
			t.Errorf("%s: got %s, %+v, want %q", name, reported, trace.Failure, want)
		}
	}
}
