package releases_test

import (
	"path/filepath"
	"strings"
	"testing"

	. "github.com/dbbot/dbbot/commands/commandtest"
	"github.com/dbbot/dbbot/commands/migrations"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

const raisePrices = "UPDATE prices SET cents = cents + 1;"

// newUndoingTeam has a table with a key, whose values a migration can save.
func newUndoingTeam(t *testing.T) *team {
	team := newRehearsingTeam(t)
	team.rehearser.Rehearser = team.faults.Migrator.(migrations.Rehearser)
	clustertest.Exec(t, team.url,
		"CREATE TABLE prices (id int PRIMARY KEY, cents int)",
		"INSERT INTO prices VALUES (1, 1)")
	return team
}

// releaseFile merges and runs a migration, whose release then goes live. downSQL may be empty.
func (t *team) releaseFile(name, sql, downSQL string) {
	if downSQL != "" {
		folder := Project{Dir: filepath.Join(t.dir, "prisma/migrations")}
		folder.WriteFile(t.t, name+".down.sql", downSQL)
	}
	mergeAndMigrate("id", name, sql)(t)
	t.expectWorkingRelease()
}

// describeUnmigratedRelease returns "" if the live release lacks nothing.
func (t *team) describeUnmigratedRelease() string {
	findings, err := t.tools.FindUnmigratedReleases(t.t.Context(), Orders)
	testkit.FailOnError(t.t, err)
	if len(findings) == 0 {
		return ""
	}
	return findings[0].Summary
}

func TestLiveCodeLacksUndoneFileOnlyIfSchemaOrNewRowsAreGone(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Setenv("CACHE_DIRECTORY", t.TempDir())

	for name, tt := range map[string]struct {
		sql, downSQL string
		wantsAlarm   bool
	}{
		"update":            {sql: raisePrices},
		"update in a block": {sql: "DO $$ BEGIN UPDATE prices SET cents = 2; END $$;"},
		"insert in a block": {sql: "DO $$ BEGIN INSERT INTO prices VALUES (2, 2); END $$;", wantsAlarm: true},
		"down file of rows": {sql: raisePrices, downSQL: "UPDATE prices SET cents = cents - 1;", wantsAlarm: true},
		"column and update": {sql: addCity + raisePrices, wantsAlarm: true},
		"privilege":         {sql: "GRANT SELECT ON prices TO PUBLIC;", wantsAlarm: true},
		"down file that drops what the migration found": {
			sql:        "CREATE TABLE IF NOT EXISTS prices (id int);",
			downSQL:    "DO $$ BEGIN DROP TABLE prices; END $$;",
			wantsAlarm: true,
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			team := newUndoingTeam(t)
			team.releaseFile("3_change", tt.sql, tt.downSQL)

			if tt.downSQL == "" {
				team.run("migrate down orders")
			} else {
				team.run("migrate goto 2 orders") // migrate down would prefer dbbot's reverse
			}

			if got := team.describeUnmigratedRelease(); (got != "") != tt.wantsAlarm {
				t.Errorf("finding = %q, want one: %t", got, tt.wantsAlarm)
			}
		})
	}
}

func TestUndoOfRowsHidesNoOtherUndo(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Setenv("CACHE_DIRECTORY", t.TempDir())
	team := newUndoingTeam(t)
	team.releaseFile("3_city", addCity, "")
	team.releaseFile("4_prices", raisePrices, "")

	team.run("migrate down 2 orders")
	if got := team.describeUnmigratedRelease(); !strings.HasSuffix(got, "has undone 3_city") {
		t.Errorf("finding = %q, want only the file that has added a column", got)
	}

	team.merge("id", "4_prices", "ALTER TABLE prices ADD note text;")
	team.run("migrate up to 3_city orders")
	team.run("migrate up orders")
	team.expectWorkingRelease()
	team.run("migrate down orders")
	if got := team.describeUnmigratedRelease(); !strings.HasSuffix(got, "has undone 4_prices") {
		t.Errorf("finding = %q, want the edited file", got)
	}
}
