package releases_test

import (
	"strings"
	"testing"

	. "github.com/dbbot/dbbot/commands/commandtest"
	"github.com/dbbot/dbbot/commands/migrations"
	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/migrations/release"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

// recordVersion3 has the statements with which each tool records a migration without a checksum.
var recordVersion3 = map[planner.Tool]string{
	planner.Goose:         "INSERT INTO goose_db_version (version_id, is_applied) VALUES (3, true)",
	planner.Dbmate:        "INSERT INTO schema_migrations VALUES ('3')",
	planner.GolangMigrate: "UPDATE schema_migrations SET version = 3",
	planner.Supabase:      "INSERT INTO supabase_migrations.schema_migrations (version) VALUES ('3')",
}

// runWithTool applies SQL as version 3, without dbbot.
func (t *team) runWithTool(sql string) { clustertest.Exec(t.t, t.url, sql, recordVersion3[t.tool]) }

// checkMerges is the background check in which dbbot sees the applied files.
func (t *team) checkMerges() {
	tools, _ := t.tools.Migrations.(migrations.Tools)
	_, err := tools.CheckMergedMigrations(t.t.Context(), Orders, migrations.MergeSummary{})
	testkit.FailOnError(t.t, err)
}

func releaseNoteOfTool(t *team) {
	t.merge("note", "3_note", addNote)
	t.runWithTool(addNote)
	t.checkMerges()
	t.expectWorkingRelease()
}

func revertNoteOfTool(t *team) {
	releaseNoteOfTool(t)
	t.merge("id", "3_note", "")
	t.checkMerges()
	t.expectWorkingRelease()
}

// seenFileCases apply to all tools without checksums, unless they name one.
var seenFileCases = map[string]adviceCase{
	"reused number": {
		hold:   release.ReusedVersion,
		advice: "3_note has already run under the same number",
		cause: func(t *team) {
			revertNoteOfTool(t)
			mergeCity(t)
		},
		follow: mergeAndMigrate("city", "3_note", addNote, "3_city", "", "4_city", addCity),
	},
	"number of an unmerged branch": {
		tool:   planner.Goose,
		hold:   release.ReusedVersion,
		advice: "a higher number than all that have run",
		cause: func(t *team) {
			t.runWithTool(addNote)
			t.checkMerges()
			mergeCity(t)
		},
		follow: mergeAndMigrate("city", "3_city", "", "4_city", addCity),
	},
	"run before its merge": {
		tool:   planner.Dbmate,
		hold:   release.ReusedVersion,
		advice: "If this same file has already run",
		cause: func(t *team) {
			t.runWithTool(addCity)
			t.checkMerges()
			mergeCity(t)
		},
		follow: func(t *team) { t.press("Accept and release") },
	},
	"renumbered": {
		hold:   release.RepeatedMigration,
		advice: "4_note has probably already run as 3_note",
		cause: func(t *team) {
			releaseNoteOfTool(t)
			t.merge("note", "3_note", "", "4_note", addNote)
		},
		follow: func(t *team) { t.press("Mark as applied") },
	},
	"comment": {
		tool: planner.Supabase,
		cause: func(t *team) {
			releaseNoteOfTool(t)
			t.merge("note", "3_note", "-- For gifts.\n"+addNote)
		},
	},
	"hold from before the first sighting": {
		tool:   planner.GolangMigrate,
		hold:   release.ReusedVersion,
		advice: "3_note has already run under the same number",
		cause: func(t *team) {
			t.merge("note", "3_note", addNote)
			t.runWithTool(addNote)
			t.expectWorkingRelease()
			t.merge("city", "3_note", "", "3_city", addCity)
			t.check()
		},
		follow: mergeAndMigrate("city", "3_note", addNote, "3_city", "", "4_city", addCity),
	},
	"undone, and applied with another file": {
		cause: func(t *team) {
			revertNoteOfTool(t)
			mergeCity(t)
			clustertest.Exec(t.t, t.url, removeVersion3[t.tool])
			t.runWithTool(addCity)
		},
	},
}

var removeVersion3 = map[planner.Tool]string{
	planner.Goose:         "DELETE FROM goose_db_version WHERE version_id = 3",
	planner.Dbmate:        "DELETE FROM schema_migrations WHERE version = '3'",
	planner.GolangMigrate: "UPDATE schema_migrations SET version = 2",
	planner.Supabase:      "DELETE FROM supabase_migrations.schema_migrations WHERE version = '3'",
}

func TestGateJudgesFilesThatOnlyTheToolHasRun(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Setenv("CACHE_DIRECTORY", t.TempDir())

	for tool := range recordVersion3 {
		for name, tt := range seenFileCases {
			if tt.tool != "" && tt.tool != tool {
				continue
			}
			t.Run(string(tool)+" "+name, func(t *testing.T) {
				t.Parallel()
				team := newTeam(t, tool)
				tt.cause(team)
				team.checkMerges()

				if got := team.check(); got != tt.hold {
					t.Fatalf("got the hold %q, want %q:\n%s", got, tt.hold, team.printed.FormatText())
				}
				if text := team.printed.FormatText(); !strings.Contains(text, tt.advice) {
					t.Fatalf("want %q in:\n%s", tt.advice, text)
				}

				if tt.follow != nil {
					tt.follow(team)
				}
				team.expectWorkingRelease()
			})
		}
	}
}
