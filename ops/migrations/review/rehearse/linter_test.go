package rehearse

import (
	"strings"
	"testing"

	"github.com/dbbot/dbbot/ops/migrations/review/gap"
)

func TestOnlyStatementsThatServerHasSeenCountAsTried(t *testing.T) {
	for name, tt := range map[string]struct {
		trace Observation
		want  int
	}{
		"no rehearsal":          {Observation{}, 0},
		"both passed":           {Observation{Steps: []Step{{Statements: make([]Statement, 2)}}}, 2},
		"the first failed":      {Observation{Steps: []Step{{}}, Failure: &Failure{}}, 1},
		"it is certain to fail": {Observation{Steps: []Step{{}}, Failure: &Failure{Certain: true}}, 2},
		"the second was stopped": {
			Observation{Steps: []Step{{Statements: make([]Statement, 1)}}, Gaps: gap.List{{Part: gap.Stopped}}},
			1,
		},
		"the file was skipped": {
			Observation{Steps: []Step{{Gap: gap.New(gap.ActsOutside), Statements: make([]Statement, 1)}}},
			0,
		},
	} {
		steps := parseSteps("SELECT 1; SELECT 2")
		tt.trace.AddToSteps(steps)
		if got := steps[0].Rehearsal.TriedCount; got != tt.want {
			t.Errorf("%s: got %d, want %d", name, got, tt.want)
		}
	}
}

func TestAlterTableDoesNotNameViewOfSameName(t *testing.T) {
	changes := []Change{{Removed, "column", "users.email"}, {Removed, "view", "api.users"}, {Removed, "policy", "users.email"}}
	got := listUnnamedDrops(changes, parseSteps("ALTER TABLE users DROP COLUMN email CASCADE"))
	if want := "view api.users; policy users.email"; strings.Join(got, "; ") != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestRenamedColumnIsNoUnnamedDrop(t *testing.T) {
	changes := []Change{{Removed, "column", "users.clerk_id"}, {Added, "column", "users.auth_id"}}
	if got := listUnnamedDrops(changes, parseSteps(`ALTER TABLE "users" RENAME COLUMN "clerk_id" TO "auth_id"`)); len(got) > 0 {
		t.Errorf("got %q, want nothing", got)
	}
}

func TestRenamedTableIsNoUnnamedDrop(t *testing.T) {
	changes := []Change{{Removed, "table", `"Tag"`}, {Added, "table", "labels"}}
	if got := listUnnamedDrops(changes, parseSteps(`ALTER TABLE "Tag" RENAME TO labels`)); len(got) > 0 {
		t.Errorf("got %q, want nothing", got)
	}
}

func TestDropsThatNoStatementNamesAreListed(t *testing.T) {
	changes := []Change{{Removed, "function", "touch()"}, {Removed, "trigger", `"Note".touch`}, {Added, "table", "gifts"}}
	for sql, want := range map[string]string{
		"DROP FUNCTION touch CASCADE":                                  `trigger "Note".touch`,
		"DROP FUNCTION touch CASCADE; -- DROP TRIGGER touch":           `trigger "Note".touch`,
		`drop trigger touch on "Note"; drop function touch() cascade;`: "",
	} {
		if got := strings.Join(listUnnamedDrops(changes, parseSteps(sql)), "; "); got != want {
			t.Errorf("%s: got %q, want %q", sql, got, want)
		}
	}
}

func TestColumnOfRecreatedViewIsNoUnnamedDrop(t *testing.T) {
	changes := []Change{{Removed, "column", "totals.day"}}
	for sql, want := range map[string]string{
		"DROP MATERIALIZED VIEW IF EXISTS public.totals CASCADE": "",
		"DROP VIEW totals_by_day CASCADE":                        "column totals.day",
		"DROP TYPE totals CASCADE":                               "column totals.day",
	} {
		if got := strings.Join(listUnnamedDrops(changes, parseSteps(sql)), "; "); got != want {
			t.Errorf("%s: got %q, want %q", sql, got, want)
		}
	}
}

func TestKeyOfDroppedColumnIsNoUnnamedDrop(t *testing.T) {
	changes := []Change{
		{Removed, "column", `"User".phone`},
		{Removed, "constraint", `"User"."User_phone_key"`},
		{Removed, "index", `"User_phone_idx"`},
		{Removed, "index", `"User_lower_idx"`},
		{Removed, "index", "shops_phone_idx"},
	}
	got := listUnnamedDrops(changes, parseSteps(`ALTER TABLE "User" DROP phone; DROP FUNCTION fold CASCADE`))
	if want := `index "User_lower_idx"; index shops_phone_idx`; strings.Join(got, "; ") != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
