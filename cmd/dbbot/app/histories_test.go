package app

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/pg/toolhistory"
	"github.com/dbbot/dbbot/ops/status/problem"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/historytest"
)

// historyTeam uses one migration tool. Its migrations are numbered by days.
type historyTeam struct {
	*world

	watchedTool toolhistory.Tool // zero if dbbot runs the tool
	runTool     planner.Tool
}

func (h *historyTeam) begin(t *testing.T) {
	settings := []string{withVerifiedBackups}
	if h.runTool != "" {
		const setting = `migrations: {tool: %s, dir: "${REPOSITORY}/files", rehearse: false}`
		settings = append(settings, fmt.Sprintf(setting, h.runTool))
	}

	prepare := inOrder(allowRestores, asOwner("DROP TABLE schema_migrations, goods"))
	h.world = newWorld(t, problem.DataWiped, problemRow{settings: settings, prepare: prepare})
	h.config = strings.Replace(h.config, "destroy: {allow: [engineers]}", approvedDestroyRule, 1)
	h.config = strings.Replace(h.config, "read:", "run: [rows]\n    read:", 1)
	h.shop.Dir = h.shop.Repository + "/files"

	const firstSQL = "CREATE TABLE goods (id int PRIMARY KEY, price int); CREATE TABLE notes (id int PRIMARY KEY);" +
		"CREATE TABLE polls (id int); CREATE TABLE votes (id int);"
	if h.runTool == "" {
		h.exec(historytest.CreateSQL(h.watchedTool))
		h.migrate(1, firstSQL)
		h.start()
	} else {
		h.writeMigration(1, firstSQL)
		h.start()
		h.carryOut("migrate up shop")
	}

	h.exec("INSERT INTO goods SELECT n, n FROM generate_series(1, 20) n",
		"INSERT INTO polls SELECT generate_series(1, 2000)", "INSERT INTO votes TABLE polls", "ANALYZE")
	h.runChecks()
}

const approvedDestroyRule = "destroy: {allow: [engineers], approve: {by: [leads], count: 1}}"

func (h *historyTeam) writeMigration(day int, sql string) {
	at := time.Date(2026, 1, day, 0, 0, 0, 0, time.UTC)
	path := planner.MigrationSet{Tool: h.runTool}.NewMigrationPath("", fmt.Sprint("step", day), at)
	h.shop.WriteFile(h.t, path, h.runTool.FormatMigration(sql))
}

// migrate returns a text that is part of the migration's name.
func (h *historyTeam) migrate(day int, sql string) (name string) {
	if h.runTool == "" {
		h.exec(sql + historytest.RecordSQL(h.watchedTool, day))
		return historytest.NameEntry(day)
	}

	h.writeMigration(day, sql)
	h.carryOut("migrate up shop")
	return fmt.Sprint("step", day)
}

// readHistory returns all rows of the history as a text.
func (h *historyTeam) readHistory() string {
	table := h.runTool.Definition().HistoryTable
	name := strings.TrimPrefix(fmt.Sprintf("%q.%q", table.Schema, table.Name), `"".`)
	if h.runTool == "" {
		name = historytest.QuoteTable(h.watchedTool)
	}
	return h.query("SELECT string_agg(t::text, ' ' ORDER BY t::text) FROM " + name + " t")
}

func (h *historyTeam) hasAlarmOf(kind problem.Kind) bool {
	h.kind = kind
	return h.hasAlarm()
}

// TestEachToolWorksWithEachUserOfAHistory has a subtest for each pair. A new tool joins it by its description.
func TestEachToolWorksWithEachUserOfAHistory(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()

	teams := map[string]*historyTeam{}
	for _, tool := range toolhistory.Tools {
		teams["watched "+tool.Name+" "+tool.Table] = &historyTeam{watchedTool: tool}
	}
	for _, tool := range planner.ListToolNames() {
		teams["run "+tool] = &historyTeam{runTool: planner.Tool(tool)}
	}

	for name, h := range teams {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			h.begin(t)
			before := h.createBackup()

			h.exec("DELETE FROM goods WHERE id <= 5")
			migration := h.migrate(2, "UPDATE goods SET price = price * 100; DROP TABLE polls, votes;")
			for range 4 { // drift needs three checks
				h.runChecks()
			}

			h.checkAnswersAndAlarms(t, migration)
			h.checkCopies(t, before, migration)
			after := h.createBackup()
			h.checkReplacement(t, before, migration)
			h.checkRestoredRows(t, after)
		})
	}
}

func (h *historyTeam) checkAnswersAndAlarms(t *testing.T, migration string) {
	wantedStatus := "by " + h.watchedTool.Name + ", only watched"
	wantedEvent := "a migration by " + h.watchedTool.Name
	if h.runTool != "" {
		wantedStatus = "up to date"
		wantedEvent = migration
	}

	t.Run("status", func(t *testing.T) {
		text, err := h.ask("status shop")
		testkit.FailOnError(t, err)
		expectText(t, text, wantedStatus)
	})
	t.Run("timeline", func(t *testing.T) {
		text, err := h.ask("timeline shop")
		testkit.FailOnError(t, err)
		expectText(t, text, wantedEvent)
	})
	for name, kind := range map[string]problem.Kind{"drift": problem.SchemaChanged, "loss": problem.DataWiped} {
		t.Run(name, func(t *testing.T) {
			if h.hasAlarmOf(kind) {
				t.Errorf("the migration has raised the alarm %s", kind)
			}
		})
	}
}

// checkCopies restores other rows from each copy of the backup from before the migration.
func (h *historyTeam) checkCopies(t *testing.T, backupID, migration string) {
	for i, tt := range []struct{ name, arguments string }{{"whole copy", ""}, {"partial copy", "tables=goods"}} {
		name, _ := h.copyBackup(backupID, tt.arguments)
		plan, result := h.carryOut(fmt.Sprintf("restore rows %s shop as-is goods where id = %d", name, i+1))
		h.carryOut("restore forget " + name + " shop")

		t.Run(tt.name, func(t *testing.T) {
			expectText(t, plan, migration)
			expectText(t, result, migration)
			expectNoText(t, plan, "not check")
		})
	}
}

func (h *historyTeam) checkReplacement(t *testing.T, backupID, migration string) {
	plan, result := h.carryOut("restore " + backupID + " over shop")

	t.Run("over", func(t *testing.T) {
		expectText(t, plan, migration)
		expectText(t, result, migration)
		expectText(t, result, "Migrate again")
		expectNoText(t, result, "✅")
	})
}

// checkRestoredRows needs a backup whose history has an entry that the live one lacks.
func (h *historyTeam) checkRestoredRows(t *testing.T, backupID string) {
	h.exec("DELETE FROM goods WHERE id > 15")
	history := h.readHistory()
	name, _ := h.copyBackup(backupID, "")
	h.carryOut("restore rows " + name + " shop as-is")

	t.Run("restored rows", func(t *testing.T) {
		if got := h.readHistory(); got != history {
			t.Errorf("history = %s, want %s", got, history)
		}
		if got := h.query("SELECT count(*)::text FROM goods"); got != "20" {
			t.Errorf("goods = %s, want 20", got)
		}
	})
}
