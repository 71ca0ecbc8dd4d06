package releases_test

import (
	"context"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	. "github.com/dbbot/dbbot/commands/commandtest"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/migrations/release"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

// adviceCase causes a hold, and does what dbbot prints about it.
type adviceCase struct {
	hold          release.Hold
	tool          planner.Tool // default: golang-migrate
	advice        string
	cause, follow func(*team)
}

func mergeCity(t *team)        { t.merge("city", "3_city", addCity) }
func mergeCode(t *team)        { t.merge("id") }
func pressFirstButton(t *team) { t.press("") }

// mergeAndMigrate returns a fix that merges pairs as team.commit takes them.
func mergeAndMigrate(columns string, pairs ...string) func(*team) {
	return func(t *team) {
		t.merge(columns, pairs...)
		t.run("migrate up orders")
	}
}

// revertNote lets a harmless revert go live, so that only the history knows 3_note.
func revertNote(t *team) {
	mergeAndMigrate("note", "3_note", addNote)(t)
	t.expectWorkingRelease()
	t.merge("id", "3_note", "")
	t.expectWorkingRelease()
}

// restoreOnlyFile reverts 2_drop_fax with its code, and brings only the file back.
func restoreOnlyFile(t *team) {
	t.writeCode("fax")
	t.merge("fax", "2_drop_fax", "")
	t.merge("fax", "2_drop_fax", dropFax)
}

func moveFolder(t *team) {
	t.runGit("mv", "prisma", "db")
	mergeCode(t)
}

func configureMovedFolder(t *team) {
	Configure(t.tools.Databases, "orders", func(d *command.Database) { d.Migrations.Dir = "db/migrations" })
}

const addNote = "ALTER TABLE carts ADD note text;"

var adviceCases = []adviceCase{
	{
		hold: release.PendingMigration, advice: "Request it",
		cause: mergeCity, follow: func(t *team) { t.press(answer.AskAgain) },
	},
	{
		hold: release.ToolMigration, tool: planner.Goose, advice: "rewrite it in plain SQL",
		cause:  func(t *team) { t.merge("city", "3_city", "-- +goose ENVSUB ON\nALTER TABLE carts ADD ${C} text;") },
		follow: mergeAndMigrate("city", "3_city", addCity),
	},
	{
		hold: release.RevertedMigration, tool: planner.Goose, advice: "2_drop_fax has already run",
		cause:  func(t *team) { t.merge("id", "2_drop_fax", "") },
		follow: func(t *team) { t.press("Accept and release") },
	},
	{
		hold: release.FaultyFolder, advice: "Merge a fix",
		cause:  func(t *team) { t.merge("city", "2_city", addCity) },
		follow: mergeAndMigrate("city", "2_city", "", "3_city", addCity),
	},
	{
		hold: release.MissingFolder, tool: planner.Prisma, advice: "set migrations.dir",
		cause: moveFolder, follow: configureMovedFolder,
	},
	{
		hold: release.MissingFolder, advice: "has no folder prisma/migrations",
		cause: func(t *team) {
			moveFolder(t)
			testkit.FailOnError(t.t, os.Symlink("db", filepath.Join(t.dir, "prisma")))
			mergeCode(t)
		},
		follow: configureMovedFolder,
	},
	{
		hold: release.MissingFolder, tool: planner.Supabase, advice: "restore the folder",
		cause: func(t *team) {
			t.writeCode("id")
			t.merge("id", "1_carts", "", "2_drop_fax", "")
		},
		follow: func(t *team) { t.merge("id", "1_carts", createCarts, "2_drop_fax", dropFax) },
	},
	{
		hold: release.RevertedMigration, advice: "2_drop_fax has already run",
		cause: func(t *team) {
			moveFolder(t)
			t.runGit("rm", "db/migrations/2_drop_fax.up.sql")
			mergeCode(t)
			configureMovedFolder(t)
		},
		follow: func(t *team) { t.press("Accept and release") },
	},
	{
		hold: release.RunningMigration, advice: "A migration is running",
		cause: func(t *team) {
			t.faults.isRunning = true
			mergeCode(t)
		},
		follow: func(t *team) { t.faults.isRunning = false },
	},
	{
		hold: release.FailedMigration, advice: "resolve the migration",
		cause: func(t *team) {
			mergeCity(t)
			clustertest.Exec(t.t, t.url, addCity, "UPDATE schema_migrations SET version = 3, dirty = true")
		},
		follow: func(t *team) { t.run("migrate resolve 3_city applied orders") },
	},
	{
		hold: release.OvertakenFile, advice: "higher number",
		cause:  func(t *team) { t.merge("city", "0_city", addCity) },
		follow: mergeAndMigrate("city", "0_city", "", "3_city", addCity),
	},
	{
		hold: release.IgnoredFile, advice: "Create the migration with the tool",
		cause:  func(t *team) { t.merge("city", "city", addCity) },
		follow: mergeAndMigrate("city", "city", "", "3_city", addCity),
	},
	{
		hold: release.EditedFile, advice: "put the change into a new migration",
		cause:  func(t *team) { t.merge("city", "2_drop_fax", dropFax+addCity) },
		follow: mergeAndMigrate("city", "2_drop_fax", dropFax, "3_city", addCity),
	},
	{
		hold: release.ReusedVersion, advice: "3_note has already run under the same number",
		cause: func(t *team) {
			revertNote(t)
			mergeCity(t)
		},
		follow: mergeAndMigrate("city", "3_note", addNote, "3_city", "", "4_city", addCity),
	},
	{
		hold: release.ReusedVersion, tool: planner.Supabase, advice: "under its old name",
		cause:  func(t *team) { t.merge("city", "2_drop_fax", "", "3_drop_fax", dropFax, "2_city", addCity) },
		follow: mergeAndMigrate("city", "2_drop_fax", dropFax, "3_drop_fax", "", "2_city", "", "3_city", addCity),
	},
	{
		hold: release.MissingFile, advice: "the folder lacks 3_note",
		cause: func(t *team) {
			revertNote(t)
			t.merge("city", "4_city", addCity)
		},
		follow: mergeAndMigrate("city", "3_note", addNote),
	},
	{
		hold: release.RepeatedMigration, tool: planner.Prisma, advice: "mark it as applied",
		cause: func(t *team) {
			t.merge("id", "1_carts", "", "2_drop_fax", "", "3_all", "CREATE TABLE carts (id int);")
		},
		follow: func(t *team) { t.press("Mark as applied") },
	},
	{
		hold: release.RevertedMigration, advice: "add a migration that undoes them",
		cause:  func(t *team) { t.merge("fax", "2_drop_fax", "") },
		follow: mergeAndMigrate("fax", "2_drop_fax", dropFax, "3_fax", "ALTER TABLE carts ADD fax text;"),
	},
	{
		hold: release.RevertedMigration, advice: "may use carts.fax",
		cause:  func(t *team) { t.merge("id", "2_drop_fax", "") },
		follow: func(t *team) { t.press("Accept and release") },
	},
	{
		hold: release.RevertedMigration, advice: "Add a migration that undoes the change",
		cause: restoreOnlyFile, follow: mergeAndMigrate("fax", "3_fax", "ALTER TABLE carts ADD fax text;"),
	},
	{
		hold: release.RevertedMigration, tool: planner.Prisma, advice: "bring the newer code back",
		cause: restoreOnlyFile,
		follow: func(t *team) {
			t.runGit("rm", "app.sql") // the newer code had no such file
			mergeCode(t)
		},
	},
	{
		hold:   release.RevertedMigration,
		tool:   planner.Supabase,
		advice: "2_drop_fax is back, but the code may",
		cause: func(t *team) {
			restoreOnlyFile(t)
			mergeCode(t)
		},
		follow: func(t *team) { t.press("Accept and release") },
	},
	{
		hold: release.MissingMigration, tool: planner.Prisma, advice: "Create the migration",
		cause: func(t *team) {
			t.writeModels("city String?")
			t.merge("city")
		},
		follow: mergeAndMigrate("city", "3_city", addCity),
	},
	{
		hold: release.UnreadDatabase, advice: "a commit with the migrations and models of the last release goes live",
		cause: func(t *team) {
			t.faults.isDown = true
			mergeCity(t)
		},
		follow: func(t *team) { t.merge("id", "3_city", "") },
	},
	{
		hold: release.NoCommit, advice: "without a commit",
		cause: func(t *team) { t.build("id", "") }, follow: pressFirstButton,
	},
	{
		hold: release.Unchecked, advice: "Could not check",
		cause: func(t *team) { t.build("id", strings.Repeat("a", 40)) }, follow: pressFirstButton,
	},
	{
		hold: release.UnmergedMigration, advice: "Merge that into the branch",
		cause: func(t *team) {
			t.runGit("switch", "--create", "city")
			mergeCity(t)
			t.runGit("switch", "main")
		},
		follow: func(t *team) {
			t.runGit("merge", "city")
			t.run("migrate up orders")
		},
	},
	{
		hold: release.ReplacedMigration, advice: "That commit must go live instead",
		cause: func(t *team) {
			mergeCity(t)
			t.startBuild("id", t.commit("3_city", ""))
		},
		follow: func(t *team) { t.vercel.FinishBuild("dpl_2", Noon) },
	},
	{
		hold: release.RolledBack, advice: "Promote this deployment",
		cause: func(t *team) {
			mergeCode(t)
			t.expectWorkingRelease()
			mergeCode(t)
			t.run("deploy rollback web")
		},
		follow: pressFirstButton,
	},
	{
		hold: release.ChosenRelease, advice: "Only a person can replace it",
		cause: func(t *team) {
			mergeCode(t)
			mergeCode(t)
			t.vercel.ForcePromote("dpl_1")
		},
		follow: pressFirstButton,
	},
	{
		hold: release.UncheckedAncestry, advice: "Could not check if its commit is based",
		cause: func(t *team) {
			Configure(t.tools.Databases, "orders", func(d *command.Database) {
				d.Migrations.Repository = shallowRepository{t.repository}
			})
			mergeCode(t)
		},
		follow: pressFirstButton,
	},
	{
		hold: release.UnrelatedCommit, advice: "not based on the live commit",
		cause: func(t *team) {
			t.runGit("commit", "--amend", "--message", "Rewritten")
			mergeCode(t)
		},
		follow: pressFirstButton,
	},
}

type shallowRepository struct{ planner.Repository }

func (shallowRepository) HasRecentAncestor(context.Context, string, string) (bool, error) {
	return false, &ops.Error{Message: "The host sends no history."}
}

func TestAdviceOfEachHoldLeadsToWorkingRelease(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Setenv("CACHE_DIRECTORY", t.TempDir())

	for _, tt := range adviceCases {
		t.Run(string(tt.hold), func(t *testing.T) {
			t.Parallel()
			team := newTeam(t, tt.tool)
			tt.cause(team)

			got := team.check()
			if text := team.printed.FormatText(); got != tt.hold || !strings.Contains(text, tt.advice) {
				t.Fatalf("got %q, want %q and %q in:\n%s", got, tt.hold, tt.advice, text)
			}
			if tt.hold == release.MissingMigration {
				list := team.listDeployments()
				if text := list.FormatText(); list.Severity != ops.Warning || !strings.Contains(text, "carts.city") {
					t.Errorf("want a warning with the reason in:\n%s", text)
				}
			}

			tt.follow(team)
			team.expectWorkingRelease()
		})
	}
}

func TestEachHoldHasAdviceCase(t *testing.T) {
	source, err := os.ReadFile(filepath.Join("..", "..", "ops", "migrations", "release", "decide.go"))
	testkit.FailOnError(t, err)

	holds := regexp.MustCompile(`Hold = "(\w+)"`).FindAllStringSubmatch(string(source), -1)
	if len(holds) == 0 {
		t.Fatal("got no holds, want those of decide.go")
	}
	for _, hold := range holds {
		if !slices.ContainsFunc(adviceCases, func(c adviceCase) bool { return string(c.hold) == hold[1] }) {
			t.Errorf("no case follows the advice for %s", hold[1])
		}
	}
}

func TestRollbackCardKnowsDropThatBranchHasReverted(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Setenv("CACHE_DIRECTORY", t.TempDir())
	team := newTeam(t, planner.GolangMigrate)
	mergeAndMigrate("1", "3_drop_id", "ALTER TABLE carts DROP id;")(team)
	team.expectWorkingRelease()
	team.commit("3_drop_id", "")

	if text := PlanAsText(t, team.tools, "deploy rollback web"); !strings.Contains(text, "may use carts.id") {
		t.Errorf("want the dropped column in:\n%s", text)
	}
}

func TestDeferralAfterSecondMergeReleasesFirstCommit(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Setenv("CACHE_DIRECTORY", t.TempDir())
	team := newTeam(t, planner.GolangMigrate)
	team.merge("1", "3_drop_id", "ALTER TABLE carts DROP id;")
	team.merge("city", "4_city", addCity)
	expectRefusal := func(line, want string) {
		if text := PlanAsText(t, team, line); !strings.Contains(text, want) {
			t.Errorf("%s: want %q in:\n%s", line, want, text)
		}
	}
	expectRefusal("migrate defer to 3 orders", "No waiting release has 3_drop_id without 4_city")

	team.check()
	team.run("migrate defer orders") // as the buttons of older versions
	expectRefusal("migrate up orders", "runs after the next release")

	team.check()
	if live := team.vercel.Live().ID; live != "dpl_1" {
		t.Fatalf("%s is live, want the commit with the drop", live)
	}
	clustertest.Exec(t, team.url, team.queries[0])

	team.run("migrate up orders")
	team.expectWorkingRelease()
}

func TestRestoredFileIsNoHotfixDuringOutage(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Setenv("CACHE_DIRECTORY", t.TempDir())
	team := newTeam(t, planner.GolangMigrate)
	team.faults.isDown = true
	restoreOnlyFile(team)

	if got := team.check(); got != release.UnreadDatabase {
		t.Errorf("got %q, want a hold", got)
	}
}
