package release

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/migrations/release/oldercode"
	"github.com/dbbot/dbbot/ops/testkit"
)

// These are fields of a review, as version 1 of the record stores them.
const (
	cleanReview     = `"IsComplete": true`
	uncheckedReview = `"Harms": null`
	lostKeyReview   = `"Harms": [{"Table": "public.carts", "Name": "by_code", "Sentence": "Upserts fail."}]`
	lostViewReview  = `"Harms": [{"Table": "public.open_carts", "Name": "code", "Sentence": "It lacks code."}]`
	defaultReview   = `"Harms": [{"Table": "public.carts", "Name": "code", "Sentence": "Rows no longer have NULL."}]`
	functionReview  = `"Harms": [{"Name": "total", "Sentence": "Calls fail."}]`
	deniedReview    = `"IsComplete": true, "Harms": [{"Sentence": "Permission denied."}]`
)

func TestRevertReadsStoredReview(t *testing.T) {
	const hidden, addKey = "SELECT tidy_up()", "CREATE UNIQUE INDEX by_code ON carts (code)"
	for _, tt := range []struct{ change, review, repair, want string }{
		{change: "DROP INDEX by_hand", review: cleanReview},
		{change: dropDefault, review: cleanReview + `, "CoversDefaults": true`},
		{change: narrowView, review: cleanReview},
		{change: addTag, review: uncheckedReview},

		{change: dropDefault, review: cleanReview, want: "the default of carts.state"},
		{change: narrowView, review: uncheckedReview, want: "other columns"},
		{change: narrowView, review: cleanReview + `, "Sum": "of other SQL"`, want: "other columns"},
		{change: strings.Replace(narrowView, ";", " CASCADE;", 1), review: cleanReview, want: "other columns"},
		{change: "DROP TABLE users; CREATE TABLE users ()", review: cleanReview, want: "other columns"},
		{change: "ALTER TABLE carts DROP code", review: cleanReview, want: "may use carts.code"},
		{change: "ALTER TABLE carts ADD UNIQUE (id)", review: cleanReview, want: "PostgreSQL refuses"},
		{change: "ALTER TABLE carts ALTER id TYPE text", review: cleanReview, want: "another type"},

		{change: "DROP INDEX by_code", review: lostKeyReview, want: "The review of 2_change found: Upserts fail."},
		{change: narrowView, review: lostViewReview, want: "It lacks code."},
		{change: hidden, review: lostKeyReview, want: "Upserts fail."},
		{change: hidden, review: lostKeyReview, repair: addTag, want: "Upserts fail."},
		{change: "DROP INDEX by_state; REVOKE ALL ON carts FROM app", review: deniedReview, want: "denied"},
		{change: "DROP INDEX by_state", review: strings.Replace(lostKeyReview, "code", "state", 1), want: "Upserts"},

		{change: hidden, review: lostKeyReview, repair: addKey},
		{change: "DROP INDEX by_code", review: lostKeyReview, repair: "ALTER TABLE carts ADD UNIQUE (code)"},
		{change: hidden, review: defaultReview, repair: "ALTER TABLE carts ALTER code DROP DEFAULT"},
		{change: hidden, review: lostViewReview, repair: "CREATE OR REPLACE VIEW open_carts AS SELECT * FROM carts"},
		{change: hidden, review: functionReview, repair: "CREATE FUNCTION public.total() RETURNS int RETURN 1"},

		{change: "REVOKE ALL ON carts FROM app", review: deniedReview, repair: addTag, want: "denied"},
		{change: hidden, review: defaultReview, repair: "CREATE INDEX ON carts (code)", want: "no longer have NULL"},
		{change: hidden, review: defaultReview, repair: "ALTER TABLE users ADD code text", want: "no longer have NULL"},
		{change: hidden, review: functionReview, repair: "ALTER TABLE carts ADD total int", want: "Calls fail."},
	} {
		facts := newRevertFacts(tt.change, tt.repair)
		sum := facts.Released.Migrations[1].Up.Sum
		stored := fmt.Sprintf(`{"Reviews": [{"Name": "2_change", "Sum": %q, %s}]}`, sum, tt.review)
		testkit.FailOnError(t, json.Unmarshal([]byte(stored), &facts.Harms))

		if got := Decide(facts); got.IsHeld() != (tt.want != "") || !strings.Contains(got.Effect, tt.want) {
			t.Errorf("%+v: got %q, %q", tt, got.Hold, got.Effect)
		}
	}
}

func newSteps(texts ...string) []oldercode.Step {
	return ops.Map(texts, func(sql string) oldercode.Step {
		return oldercode.Step{Name: sql, File: &planner.File{SQL: []byte(sql), Sum: sql}}
	})
}

var lostKey = map[string][]oldercode.Harm{"": {{Table: "public.carts", Name: "by_code"}}}

func TestHarmOfSeveralFilesBelongsToThoseThatMayCauseIt(t *testing.T) {
	for second, want := range map[string]string{
		"DROP INDEX by_code": "[0 1]", "SELECT drop_key('by_code')": "[0 1]", "SELECT tidy_up()": "[1 1]",
	} {
		reviews := oldercode.Record{}.AddPlan(newSteps(addTag, second), lostKey, true).Reviews
		counts := ops.Map(reviews, func(r oldercode.Review) int { return len(r.Harms) })
		if fmt.Sprint(counts) != want || reviews[0].IsComplete {
			t.Errorf("%s: got %+v, want %s harms, and no proof about a single file", second, reviews, want)
		}
	}
}

func TestLaterReviewKeepsHarmsButNotCompleteness(t *testing.T) {
	steps := newSteps("SELECT tidy_up()")
	record := oldercode.Record{}.AddPlan(steps, lostKey, true).AddPlan(steps, lostKey, true).AddPlan(steps, nil, false)
	if got := record.Reviews; len(got) != 1 || len(got[0].Harms) != 1 || got[0].IsComplete {
		t.Errorf("got %+v, want one incomplete review with one harm", got)
	}
}

func TestStoredHarmOfNewerTableBreaksNoOlderCode(t *testing.T) {
	for _, change := range []string{"DROP INDEX by_code", "SELECT tidy_up()"} {
		steps := newSteps(shopSQL, change)
		if got := oldercode.Judge(nil, steps, oldercode.Record{}.AddPlan(steps[1:], lostKey, true)); got.MayBreak() {
			t.Errorf("%s: got %+v, want nothing", change, got)
		}
	}
}

func TestCleanReviewClearsOnlyItsOwnFile(t *testing.T) {
	steps := newSteps(narrowView, narrowView+" -- again")
	for i := range steps {
		got := oldercode.Judge(nil, steps, oldercode.Record{}.AddPlan(steps[i:i+1], nil, true)).Breaks
		if len(got) != 1 || got[0].Migration == steps[i].Name {
			t.Errorf("got %+v, want only the file beside number %d", got, i)
		}
	}
}
