package migrations_test

import (
	"strings"
	"testing"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrate"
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
		m := NewMigrationFixture(t, migrate.GolangMigrate, map[string]string{"3_a.up.sql": test.up, "3_a.down.sql": test.down})
		card := m.Plan(t, "migrate down orders").View.FirstAnswer()
		warns := strings.Contains(card.FormatText(), "stays lost") && card.Severity >= ops.Warning
		if warns != test.isLost || strings.Contains(card.Title, "without restoring data") != test.isLost {
			t.Errorf("%s: got\n%s\nwant a warning about lost data: %t", test.up, card.FormatText(), test.isLost)
		}
	}
}
