package releases_test

import (
	"bytes"
	"cmp"
	"strings"
	"testing"

	. "github.com/dbbot/dbbot/commands/commandtest"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/migrations/release/harmstore"
	"github.com/dbbot/dbbot/ops/migrations/release/oldercode"
	"github.com/dbbot/dbbot/ops/migrations/review"
	"github.com/dbbot/dbbot/ops/migrations/review/compare"
	"github.com/dbbot/dbbot/ops/migrations/review/lint"
	"github.com/dbbot/dbbot/ops/migrations/review/rehearse"
	"github.com/dbbot/dbbot/ops/rules/task"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
	"github.com/dbbot/dbbot/ops/testkit/tasktest"
)

const (
	objectsWithoutFileSQL = `CREATE TABLE tags (code text UNIQUE, state text NOT NULL DEFAULT 'new');
		CREATE VIEW all_tags AS SELECT code FROM tags;
		CREATE FUNCTION tidy_up() RETURNS void LANGUAGE sql AS 'ALTER TABLE tags DROP CONSTRAINT tags_code_key'`
	widenView = "DROP VIEW all_tags; CREATE VIEW all_tags AS SELECT code, state FROM tags;"
)

func newRehearsingTeam(t *testing.T) *team {
	team := newTeam(t, planner.GolangMigrate)
	team.rehearser.isOn = true
	clustertest.Exec(t, team.url, objectsWithoutFileSQL)
	return team
}

func TestRevertAndRollbackReadHarmsOfReview(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Setenv("CACHE_DIRECTORY", t.TempDir())

	for name, tt := range map[string]struct {
		sql, want     string
		isUnrehearsed bool
	}{
		"hidden drop of a key": {sql: "SELECT tidy_up();", want: "found: tags (code) loses its unique key"},
		"allowed warning": {
			sql:  "-- dbbot:allow required-column the new code fills it\nALTER TABLE tags ALTER state DROP DEFAULT;",
			want: "found: Older code may leave out tags.state",
		},
		"narrower view": {sql: strings.Replace(widenView, "code, ", "", 1), want: "may read all_tags.code"},
		"wider view":    {sql: widenView},
		"no rehearsal":  {sql: widenView, isUnrehearsed: true, want: "may need other columns of all_tags"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			team := newRehearsingTeam(t)
			team.rehearser.isOn = !tt.isUnrehearsed
			mergeAndMigrate("id", "3_change", tt.sql)(team)
			team.expectWorkingRelease()

			card := PlanAsText(t, team.tools, "deploy rollback web")
			if !strings.Contains(card, cmp.Or(tt.want, "dropped nothing")) {
				t.Errorf("want %q in:\n%s", tt.want, card)
			}

			team.merge("id", "3_change", "")
			isHeld := team.check() != ""
			if text := team.printed.FormatText(); isHeld != (tt.want != "") || !strings.Contains(text, tt.want) {
				t.Errorf("held = %t, want %q in:\n%s", isHeld, tt.want, text)
			}
		})
	}
}

func TestOpenRequestWithoutRecordStaysValidAndGetsOne(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Setenv("CACHE_DIRECTORY", t.TempDir())
	team := newRehearsingTeam(t)
	team.merge("id", "3_change", "SELECT tidy_up();")
	call, err := team.commands.ParseLine("migrate up orders")
	testkit.FailOnError(t, err)

	team.rehearser.isOn = false // as an older version, which stored no harms
	approved, err := call.Change.Plan(t.Context())
	testkit.FailOnError(t, err)
	testkit.FailOnError(t, oldercode.Records.Write(t.Context(), team.tools.TaskRecords, "orders", oldercode.Record{}))

	team.rehearser.isOn = true
	beforeRun, err := call.Change.LimitToPlan(approved.Plan).Plan(t.Context())
	if err != nil || !bytes.Equal(beforeRun.Plan, approved.Plan) {
		t.Fatalf("got %s, %v, want %s", beforeRun.Plan, err, approved.Plan)
	}

	record, err := oldercode.Records.Read(t.Context(), team.tools.TaskRecords, "orders")
	got := record.Value.Reviews
	if err != nil || len(got) != 1 || len(got[0].Harms) != 2 {
		t.Fatalf("got %+v, %v, want one review with two harms", got, err)
	}
	if got[0].Harms[0].Name != "tags_code_key" || got[0].Harms[1].Name != "tidy_up" {
		t.Errorf("got %+v, want the lost key, and the function that needs it", got[0].Harms)
	}
}

func TestUnreadableRecordIsNoEvidence(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Setenv("CACHE_DIRECTORY", t.TempDir())
	team := newTeam(t, planner.GolangMigrate)
	mergeAndMigrate("id", "3_city", addCity)(team)
	team.expectWorkingRelease()
	damaged := task.Kind[int]{Name: oldercode.Records.Name, Version: oldercode.Records.Version}
	testkit.FailOnError(t, damaged.Write(t.Context(), team.tools.TaskRecords, "orders", 1))

	if card := PlanAsText(t, team.tools, "deploy rollback web"); !strings.Contains(card, "checked only their SQL") {
		t.Errorf("want the gap in:\n%s", card)
	}

	team.merge("id", "3_city", "")
	if team.check() == "" {
		t.Error("the revert is released, want a hold")
	}
}

func TestReviewThatWarnsOfDefaultOrDoubtsItKeepsRevertWaiting(t *testing.T) {
	sql := []byte("ALTER TABLE carts ALTER state DROP DEFAULT")
	migration := planner.Migration{Name: "3_change", Up: &planner.File{SQL: sql, Sum: "sum"}}
	warning := lint.Finding{
		Rule:            lint.DefaultRule,
		Level:           lint.Warning,
		Table:           "public.carts",
		Name:            "state",
		Message:         "New rows get NULL in carts.state.",
		IsFromRehearsal: true,
		NeedsJudgement:  true,
	}
	const reliesOnDefault = "This code may rely on the default of carts.state, which 3_change dropped."
	doubt := warning
	doubt.Level = lint.Note

	for name, tt := range map[string]struct {
		findings []lint.Finding
		want     string
	}{
		"warning":    {[]lint.Finding{warning}, "The review of 3_change found: New rows get NULL in carts.state."},
		"doubt":      {[]lint.Finding{doubt}, reliesOnDefault},
		"no finding": {},
	} {
		t.Run(name, func(t *testing.T) {
			var result review.Result
			result.TracedSteps = lint.ParseSteps([]planner.Step{{Migration: migration}})
			result.Rehearsal.Comparison = &compare.Report{}
			result.Rehearsal.Steps = make([]rehearse.Step, 1)
			result.ReplaceFindings(tt.findings)
			store := &tasktest.MemoryStore{}
			testkit.FailOnError(t, harmstore.SaveReview(t.Context(), store, "orders", result))
			record, err := oldercode.Records.Read(t.Context(), store, "orders")
			testkit.FailOnError(t, err)

			breaks := oldercode.Judge(nil, []oldercode.Step{oldercode.NewStep(migration)}, record.Value).Breaks

			sentences := ops.Map(breaks, func(b oldercode.Break) string { return b.Sentence })
			if got := strings.Join(sentences, " "); got != tt.want {
				t.Errorf("reason = %q, want %q", got, tt.want)
			}
		})
	}
}
