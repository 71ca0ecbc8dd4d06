package migrations_test

import (
	"strings"
	"testing"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/migrations/proposal"
	"github.com/dbbot/dbbot/commands/requests"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/planner"
)

func TestUndoOfADeletionSaysThatTheDataStaysLost(t *testing.T) {
	for _, test := range []struct {
		up, down string
		isLost   bool
	}{
		{"ALTER TABLE orders DROP fax;", "ALTER TABLE orders ADD fax text;", true},
		{"DROP TABLE notes;", "CREATE TABLE notes (id bigint PRIMARY KEY);", true},
		{"DELETE FROM orders WHERE id = 1;", "SELECT 1;", true},
		{"DELETE FROM orders WHERE id = 1;", "INSERT INTO orders VALUES (1);", false},
		{"ALTER TABLE orders DROP sum;", "ALTER TABLE orders ADD sum numeric; UPDATE orders SET sum = total;", false},
		{"DROP VIEW totals;", "CREATE VIEW totals AS SELECT 1;", false},
		{"DROP TYPE mood;", "CREATE TYPE mood AS ENUM ('good');", false},
	} {
		m := NewMigrationFixture(t, planner.GolangMigrate, map[string]string{"3_a.up.sql": test.up, "3_a.down.sql": test.down})
		card := m.Plan(t, "migrate down orders").View.FirstAnswer()
		warns := strings.Contains(card.FormatText(), "stays lost") && card.Severity >= ops.Warning
		if warns != test.isLost || strings.Contains(card.Title, "without restoring data") != test.isLost {
			t.Errorf("%s: got\n%s\nwant a warning about lost data: %t", test.up, card.FormatText(), test.isLost)
		}
	}
}

func TestTitleBeginsWithTheWorstHarms(t *testing.T) {
	const rename = "ALTER TABLE orders RENAME total TO sum;"
	const reverse = "ALTER TABLE orders RENAME sum TO total;"
	const index = "CREATE INDEX ON orders (total);"
	const prismaDrop = "/*\n  Warnings:\n\n  - You are about to drop the column `x` on the `orders` table.\n*/\n" +
		"ALTER TABLE orders DROP x;"

	for _, tt := range []struct {
		files []string
		want  string
	}{
		{[]string{addGiftNote}, "Add column orders.gift_note"},
		{[]string{"ALTER TABLE orders DROP total;"}, "Loses data: Drop column orders.total"},
		{[]string{rename}, "May break live code: Rename column orders.total to sum"},
		{[]string{index}, "Blocks writes to orders for about 23 seconds: Create index on orders (total)"},
		{
			[]string{"ALTER TABLE orders DROP total; CREATE INDEX ON orders (id);"},
			"Loses data, blocks orders for about 23 seconds: " +
				"Drop column orders.total and create index on orders (id)",
		},
		{
			[]string{"ALTER TABLE orders ADD x int;", "UPDATE orders SET x = 1;"},
			"Locks many rows of orders: Update rows of table orders and add column orders.x",
		},
		{[]string{rename, reverse + addGiftNote}, "Add column orders.gift_note"},
		{[]string{"ALTER TABLE orders ADD x int;", prismaDrop + addGiftNote}, "Add column orders.gift_note"},
	} {
		r := planRequest(t, newLargeTableFixture(t, tt.files...), "migrate up orders")
		card := requests.CardView(r, requests.CardFacts{})
		isHarmful := requests.JudgeRequest(r, requests.CardFacts{}) >= ops.Warning
		if card.Title != "✋ "+tt.want || isHarmful != strings.Contains(tt.want, ": ") {
			t.Errorf("got\n%s\nwant the title %q, and warnings only if it names a harm", card.FormatText(), tt.want)
		}
		if isHarmful && card.Parts[0].Section.Severity < ops.Warning {
			t.Errorf("got\n%s\nwant the harm first", card.FormatText())
		}
	}
}

func newLargeTableFixture(t *testing.T, files ...string) *MigrationFixture {
	t.Helper()
	s := newCardFixture(t, files...)
	orders := s.Facts.Tables["public.orders"]
	orders.Rows = 10_000_000
	s.Facts.Tables["public.orders"] = orders
	return s
}

func TestColumnThatTwoFilesRenameKeepsItsWarning(t *testing.T) {
	s := newCardFixture(t, "ALTER TABLE orders RENAME total TO a;", "ALTER TABLE orders RENAME a TO b;")
	card := s.Plan(t, "migrate up orders").View.Short.FormatText()
	if !strings.Contains(card, "renamed: orders.total") {
		t.Errorf("got\n%s\nwant a warning about the name that live code uses", card)
	}
}

func TestTitleFollowsTheRehearsalOnRows(t *testing.T) {
	const change = "Create index on orders (total)"
	r := planRequest(t, newLargeTableFixture(t, "CREATE INDEX ON orders (total);"), "migrate up orders")
	for want, rehearsal := range map[string]answer.Section{
		"✋ Blocks writes to orders for about 23 seconds: ": {Severity: ops.Unknown},
		"✋ ": {Subject: proposal.LocksSubject},
		"✋ Blocks for long: ": {
			Subject:  proposal.LocksSubject,
			Severity: ops.Warning,
			Forecast: "blocks for long",
			Summary:  answer.PlainText("Nobody can write."),
		},
		"Will fail: ": {ID: requests.FailsOnRowsSectionID, Severity: ops.Critical, Forecast: "will fail"},
	} {
		facts := requests.CardFacts{Rehearsal: []answer.Section{rehearsal}}
		if got := requests.CardView(r, facts).Title; got != want+change {
			t.Errorf("got %q, want %q", got, want+change)
		}
	}
}

func TestColumnIsRequiredOnlyIfItStaysSoAfterTheLastFile(t *testing.T) {
	const require = "ALTER TABLE orders ADD x int DEFAULT 1;" +
		"ALTER TABLE orders ALTER x SET NOT NULL, ALTER x DROP DEFAULT"
	for last, want := range map[string]bool{
		addGiftNote: true,
		"ALTER TABLE orders ALTER x DROP NOT NULL": false,
		"ALTER TABLE orders ALTER x SET DEFAULT 2": false,
		"ALTER TABLE orders DROP x":                false,
	} {
		card := newCardFixture(t, require, last).Plan(t, "migrate up orders").View.Short.FormatText()
		if strings.Contains(card, "has no default after the migration") != want {
			t.Errorf("got\n%s\nwant a warning about the required column: %t", card, want)
		}
	}
}
