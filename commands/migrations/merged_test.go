package migrations

import (
	"strings"
	"testing"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/rules/approval"
)

func TestEndedOfferIsGreenOnlyIfHistoryHasNewMigrations(t *testing.T) {
	applied := []planner.Migration{{Name: "1_users", Version: 1}, {Name: "2_email", Version: 2}, {Name: "3_index", Version: 3}}
	for name, tt := range map[string]struct {
		offeredAt string
		status    planner.Status
		severity  ops.Severity
		title     string
	}{
		"applied":       {"1", planner.Status{Applied: applied}, ops.OK, "2 merged migrations are applied on shop"},
		"the first one": {"", planner.Status{Applied: applied[:1]}, ops.OK, "1 merged migration is applied on shop"},
		"failed":        {"1", planner.Status{Applied: applied[:2], Failed: []string{"3_index"}}, ops.Critical, "Migration 3_index failed on shop"},
		"file deleted":  {"1", planner.Status{Applied: applied[:1]}, ops.NoSeverity, "These migrations are no longer offered for shop"},
		"migrated down": {"2", planner.Status{Applied: applied[:1]}, ops.NoSeverity, "These migrations are no longer offered for shop"},
	} {
		tt.status.Tool = planner.GolangMigrate
		merged := MergedMigrations{Target: ops.Target{Database: "shop"}, status: tt.status}
		if view := merged.EndedOfferView(tt.offeredAt, nil); view.Severity != tt.severity || view.Title != tt.title {
			t.Errorf("%s: card = %q as %q, want %q as %q", name, view.Title, view.Severity, tt.title, tt.severity)
		}
	}
}

func TestRequestRepeatsOnlyFilesThatEarlierOneLeftPending(t *testing.T) {
	request := func(plan string) approval.Request { return approval.Request{Command: "migrate up", Plan: []byte(plan)} }
	earlier := request(`{"from":"1","steps":[{"from":"1","sum":"a"},{"from":"2","sum":"b"}]}`)
	for plan, want := range map[string]bool{
		`{"from":"1","steps":[{"sum":"a"},{"sum":"b"},{"sum":"later"}]}`: true,
		`{"from":"2","steps":[{"sum":"b"}]}`:                             true,
		`{"from":"7","steps":[{"sum":"a"},{"sum":"b"}]}`:                 true,
		`{"from":"1","steps":[{"sum":"corrected"},{"sum":"b"}]}`:         false,
		`{"from":"1","steps":[{"sum":"a"}]}`:                             false,
	} {
		if got := RepeatsFiles(request(plan), earlier); got != want {
			t.Errorf("%s: got %t, want %t", plan, got, want)
		}
	}
}

func TestRequestIsOutdatedByPendingFileBeforeOneOfItsOwn(t *testing.T) {
	plan := MigrationPlan{Steps: []plannedStep{{Name: "2_drop"}, {Name: "4_index"}}}
	for pending, want := range map[string]struct{ steps, skipped string }{
		"2_drop 4_index":                {"2_drop 4_index", ""},
		"2_drop 4_index 5_later":        {"2_drop 4_index", ""},
		"1_copy 2_drop 4_index":         {"1_copy 2_drop 4_index", "1_copy"},
		"2_drop 3_fill 4_index 5_later": {"2_drop 3_fill 4_index", "3_fill"},
	} {
		for _, tool := range []planner.Tool{planner.GolangMigrate, planner.Drizzle, planner.Prisma, planner.Goose} {
			status := planner.Status{Tool: tool}
			for name := range strings.FieldsSeq(pending) {
				status.Pending = append(status.Pending, planner.Migration{Name: name, Up: &planner.File{}})
			}

			steps, err := planUpSteps(status, wantedSteps{}.limitToPlan(plan))
			names := ops.Map(steps, func(s planner.Step) string { return s.Migration.Name })
			if err != nil || strings.Join(names, " ") != want.steps {
				t.Errorf("%s with %s: steps = %v, %v; want %s", tool, pending, names, err, want.steps)
			}
			if skipped, _, _ := strings.Cut(plan.explainSkippedFile(status), " "); skipped != want.skipped {
				t.Errorf("%s with %s: skipped file = %q, want %q", tool, pending, skipped, want.skipped)
			}
		}
	}
}

func TestFileIsLateOnlyIfItsVersionAppearsBelowAppliedOne(t *testing.T) {
	a, b := planner.Migration{Name: "1_a", Version: 1}, planner.Migration{Name: "2_b", Version: 2}
	c, renamed := planner.Migration{Name: "3_c", Version: 3}, planner.Migration{Name: "2_old", Version: 2}
	now := planner.Status{Applied: []planner.Migration{a, b, c}}
	for name, tt := range map[string]struct {
		before planner.Status
		want   string
	}{
		"overtaken":        {planner.Status{Applied: []planner.Migration{a, c}}, "2_b"},
		"two overtaken":    {planner.Status{Applied: []planner.Migration{c}}, "1_a 2_b"},
		"first check":      {planner.Status{}, ""},
		"run by the tool":  {planner.Status{Applied: []planner.Migration{a}}, ""},
		"renamed":          {planner.Status{Applied: []planner.Migration{a, renamed, c}}, ""},
		"restored":         {planner.Status{Applied: []planner.Migration{a, c}, MissingFromFolder: []string{"2_b"}}, ""},
		"reported earlier": {planner.Status{Applied: []planner.Migration{a, c}, OutOfOrder: []string{"2_b"}}, ""},
	} {
		before := MergedMigrations{status: tt.before}.Summarize().History
		if got := strings.Join(listLateMigrations(before, now), " "); got != tt.want {
			t.Errorf("%s: got %q, want %q", name, got, tt.want)
		}
	}
}
