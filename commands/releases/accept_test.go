package releases_test

import (
	"errors"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/migrations/release"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

func (t *team) expectHold(want release.Hold) {
	t.t.Helper()
	if got := t.check(); got != want {
		t.t.Fatalf("hold = %q, want %q", got, want)
	}
}

// expectQuestion returns the refusal of a call, which must have all parts.
func (t *team) expectQuestion(call ops.CommandCall, parts ...string) *ops.Error {
	t.t.Helper()
	bound, err := t.commands.Bind(call)
	testkit.FailOnError(t.t, err)
	_, err = bound.Change.Plan(t.t.Context())
	question, isQuestion := errors.AsType[*ops.Error](err)
	if !isQuestion {
		t.t.Fatalf("%s: got %v, want a question", command.FormatCall(call), err)
	}

	for _, part := range parts {
		if text := question.Message + " " + question.Hint; !strings.Contains(text, part) {
			t.t.Errorf("want %q in: %s", part, text)
		}
	}
	return question
}

func (t *team) parseCall(line string) ops.CommandCall {
	bound, err := t.commands.ParseLine(line)
	testkit.FailOnError(t.t, err)
	return bound.Call
}

// newTeamWithHeldRevert has a revert of 2_drop_fax that waits.
func newTeamWithHeldRevert(t *testing.T, tool planner.Tool) *team {
	team := newTeam(t, tool)
	team.merge("id", "2_drop_fax", "")
	team.expectHold(release.RevertedMigration)
	return team
}

func TestAcceptanceCoversOnlyWhatItsMessageShowed(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Setenv("CACHE_DIRECTORY", t.TempDir())

	for name, tt := range map[string]struct {
		tool planner.Tool
		test func(*team)
	}{
		"a question for a hold and drift":    {planner.Prisma, askAboutHoldAndDrift},
		"the same with golang-migrate":       {planner.GolangMigrate, askAboutHoldAndDrift},
		"the button leaves drift":            {planner.Goose, releaseWithoutDrift},
		"advice about files or drift":        {planner.Supabase, followOtherAdvice},
		"the typed command with only a hold": {planner.Goose, typeAcceptance},
		"the same with Supabase":             {planner.Supabase, typeAcceptance},
		"an edit in front of the revert":     {planner.Prisma, acceptEditBeforeRevert},
		"a button of an earlier hold":        {planner.Prisma, pressOutdatedButton},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			tt.test(newTeamWithHeldRevert(t, tt.tool))
		})
	}
}

const addCheckByHand = "ALTER TABLE carts ADD CONSTRAINT positive CHECK (id > 0)"

func askAboutHoldAndDrift(t *team) {
	clustertest.Exec(t.t, t.url, addCheckByHand)

	question := t.expectQuestion(t.parseCall("migrate accept orders"), "positive", "may use carts.fax")
	t.runCall(t.commands.Bind(question.Suggestions[0].Call))
	t.expectHold(release.RevertedMigration)

	t.runCall(t.commands.Bind(question.Suggestions[1].Call))
	t.expectWorkingRelease()
}

func releaseWithoutDrift(t *team) {
	clustertest.Exec(t.t, t.url, addCheckByHand)

	t.press("Accept and release")

	t.expectWorkingRelease()
	t.run("migrate accept orders drift") // it fails if nothing is left
}

func followOtherAdvice(t *team) {
	_ = t.expectQuestion(t.parseCall("migrate accept orders files"), "may use carts.fax")
	_ = t.expectQuestion(t.parseCall("migrate accept orders drift"), "no change outside migrations")
	t.expectHold(release.RevertedMigration)

	t.run("migrate accept orders release")
	t.expectWorkingRelease()
}

func typeAcceptance(t *team) {
	bound, err := t.commands.ParseLine("migrate accept orders")
	testkit.FailOnError(t.t, err)
	planned, err := bound.Change.Plan(t.t.Context())
	testkit.FailOnError(t.t, err)
	if card := planned.View.Short.FormatText(); !strings.Contains(card, "may use carts.fax") {
		t.t.Errorf("want the harm in:\n%s", card)
	}

	t.runCall(bound, nil)
	t.expectWorkingRelease()
}

func pressOutdatedButton(t *team) {
	outdated := t.printed.Buttons[0].Call
	t.merge("id", "2_drop_fax", dropFax+" ALTER TABLE carts ADD city text;")
	t.expectHold(release.EditedFile)

	_ = t.expectQuestion(outdated, "waits for another reason", "edited")
}

func acceptEditBeforeRevert(t *team) {
	t.merge("id", "1_carts", strings.Replace(createCarts, "TABLE", "TABLE IF NOT EXISTS", 1))
	t.expectHold(release.EditedFile)

	question := t.expectQuestion(t.parseCall("migrate accept orders"), "1_carts has already run", "may use carts.fax")
	t.runCall(t.commands.Bind(question.Suggestions[0].Call))

	t.expectHold(release.RevertedMigration)
}
